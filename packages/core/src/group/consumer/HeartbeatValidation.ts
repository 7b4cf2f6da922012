/**
 * Validation of a ConsumerGroupHeartbeat that does not depend on the group's state.
 *
 * The messages and the order of the checks match Kafka's, because clients show the messages to users. The size limits
 * at the end are specific to chronik-effect.
 */
import { ErrorCode } from "../../model/ErrorCode.ts"
import {
  type ConsumerHeartbeatCommand,
  type ConsumerHeartbeatResult,
  consumerHeartbeatError
} from "../model/Commands.ts"
import {
  type ConsumerEnvironment,
  IDENTITY_LENGTH_MAX,
  SUBSCRIBED_CHARACTERS_MAX,
  SUBSCRIBED_TOPICS_MAX,
  TOPIC_NAME_LENGTH_MAX
} from "../state/ConsumerEnvironment.ts"

export const JOIN_EPOCH = 0
export const LEAVE_EPOCH = -1
/** The epoch with which a static member leaves temporarily. */
export const STATIC_LEAVE_EPOCH = -2

export const validateHeartbeat = (
  environment: ConsumerEnvironment,
  command: ConsumerHeartbeatCommand
): ConsumerHeartbeatResult | undefined => {
  const problem = findInvalidField(command) ?? findExceededLimit(command)
  if (problem !== undefined) return consumerHeartbeatError(ErrorCode.INVALID_REQUEST, problem)
  const { serverAssignor } = command
  if (serverAssignor !== null && !environment.assignors.some((name) => name === serverAssignor)) {
    const supported = environment.assignors.join(", ")
    return consumerHeartbeatError(
      ErrorCode.UNSUPPORTED_ASSIGNOR,
      `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${supported}.`
    )
  }
  return undefined
}

export const isBlank = (text: string | null): boolean => text !== null && text.trim() === ""

const findInvalidField = (command: ConsumerHeartbeatCommand): string | undefined => {
  const { memberEpoch } = command
  const leaving = memberEpoch === LEAVE_EPOCH || memberEpoch === STATIC_LEAVE_EPOCH
  if (isBlank(command.memberId) && (command.requireMemberId || memberEpoch > JOIN_EPOCH || leaving)) {
    return "MemberId can't be empty."
  }
  if (isBlank(command.groupId)) return "GroupId can't be empty."
  if (isBlank(command.instanceId)) return "InstanceId can't be empty."
  if (isBlank(command.rackId)) return "RackId can't be empty."
  if (memberEpoch === JOIN_EPOCH) {
    if (command.rebalanceTimeoutMs === -1) return "RebalanceTimeoutMs must be provided in first request."
    if (command.topicPartitions === null || command.topicPartitions.length > 0) {
      return "TopicPartitions must be empty when (re-)joining."
    }
    if (command.subscribedTopicNames === null && command.subscribedTopicRegex === null) {
      return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
    }
  } else if (memberEpoch === STATIC_LEAVE_EPOCH) {
    if (command.instanceId === null) return "InstanceId can't be null."
  } else if (memberEpoch < STATIC_LEAVE_EPOCH) return "MemberEpoch is invalid."
  return undefined
}

const findExceededLimit = (command: ConsumerHeartbeatCommand): string | undefined => {
  const identities = [command.memberId, command.instanceId, command.rackId]
  if (identities.some((text) => text !== null && text.length > IDENTITY_LENGTH_MAX)) {
    return `MemberId, InstanceId and RackId can have up to ${IDENTITY_LENGTH_MAX} characters.`
  }
  const names = command.subscribedTopicNames ?? []
  if (names.length > SUBSCRIBED_TOPICS_MAX) {
    return `SubscribedTopicNames can have up to ${SUBSCRIBED_TOPICS_MAX} names; a regular expression has no such limit.`
  }
  if (names.reduce((sum, name) => sum + name.length, 0) > SUBSCRIBED_CHARACTERS_MAX) {
    return (
      `SubscribedTopicNames can have up to ${SUBSCRIBED_CHARACTERS_MAX} characters in total; use a regular ` +
      "expression instead."
    )
  }
  if (names.some((name) => name.length > TOPIC_NAME_LENGTH_MAX)) {
    return `SubscribedTopicNames contains a name longer than ${TOPIC_NAME_LENGTH_MAX} characters, the maximum for a topic.`
  }
  return undefined
}

/**
 * Validates the regular expression. It is checked last, after the member, because compiling is the only expensive
 * check.
 */
export const rejectRegex = (
  environment: ConsumerEnvironment,
  regex: string | null
): ConsumerHeartbeatResult | undefined => {
  if (regex === null || regex === "") return undefined
  if (regex.length > IDENTITY_LENGTH_MAX) {
    return consumerHeartbeatError(
      ErrorCode.INVALID_REGULAR_EXPRESSION,
      `SubscribedTopicRegex can have up to ${IDENTITY_LENGTH_MAX} characters.`
    )
  }
  const compiled = environment.compileRegex(regex)
  if (!("reason" in compiled)) return undefined
  return consumerHeartbeatError(
    ErrorCode.INVALID_REGULAR_EXPRESSION,
    `SubscribedTopicRegex \`${regex}\` is not a valid regular expression: ${compiled.reason}.`
  )
}
