/**
 * ConsumerGroupDescribe (key 69): returns the state, members and assignments of groups that use the consumer protocol
 * (KIP-848).
 *
 * Versions: v1 the type of each member, classic or consumer (KIP-1099).
 *
 * A group that uses another protocol gets GROUP_ID_NOT_FOUND with an explanation. Clients then fall back to
 * DescribeGroups.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  ConsumerGroupDescribeApi,
  type ConsumerGroupDescribeRequest,
  type ConsumerGroupDescribeResponse
} from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { OPERATIONS_NOT_REQUESTED } from "../../metadata/ClusterView.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { GROUP_OPERATIONS } from "./15_DescribeGroups.ts"
import { servesConsumerGroups } from "./68_ConsumerGroupHeartbeat.ts"
import { forEachGroup } from "./ForEachGroup.ts"

export const make = Effect.gen(function* () {
  const groups = yield* GroupCoordinator
  const metadata = yield* MetadataStore

  const describe = (groupId: string, operations: number) => {
    if (!servesConsumerGroups(metadata)) {
      return Effect.succeed(
        rejected(groupId, ErrorCode.UNSUPPORTED_VERSION, "The consumer group protocol is disabled.")
      )
    }
    if (groupId === "") return Effect.succeed(rejected(groupId, ErrorCode.INVALID_GROUP_ID, null))
    return Effect.map(groups.describeConsumer(groupId), ({ errorCode, value }) => {
      if (value === undefined) return rejected(groupId, errorCode, null)
      const members = value.members.map(({ assignment, targetAssignment, ...member }) => ({
        ...member,
        assignment: { topicPartitions: assignment },
        targetAssignment: { topicPartitions: targetAssignment }
      }))
      const authorizedOperations = value.errorCode === ErrorCode.NONE ? operations : OPERATIONS_NOT_REQUESTED
      return { ...value, members, authorizedOperations }
    })
  }

  const handler: Handler<ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse> = {
    api: ConsumerGroupDescribeApi,
    handle: ({ groupIds, includeAuthorizedOperations }) => {
      const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_REQUESTED
      return Effect.map(
        forEachGroup(groupIds, (groupId) => describe(groupId, operations)),
        (responses) => ({ throttleTimeMs: 0, groups: responses })
      )
    }
  }
  return handler
})

const rejected = (groupId: string, errorCode: ErrorCode, errorMessage: string | null) => ({
  errorCode,
  errorMessage,
  groupId,
  groupState: "",
  groupEpoch: 0,
  assignmentEpoch: 0,
  assignorName: "",
  members: [],
  authorizedOperations: OPERATIONS_NOT_REQUESTED
})
