/**
 * The config rules for each resource type: its keys, its current overrides, the values that unset keys inherit, and
 * which combinations are valid. `DecideConfigs` has the logic that all types share.
 *
 * Error codes and messages follow Kafka, where they differ by type: an invalid value is INVALID_CONFIG for a topic but
 * INVALID_REQUEST for a broker.
 */

import { HashMap, Option, Result } from "effect"
import { type BrokerConfig, DEFAULT_FACTOR, REPLICAS_CONFIG } from "../config/BrokerConfig.ts"
import { BROKER_CONFIGS } from "../config/BrokerConfigDefinitions.ts"
import { brokerRulesProblem } from "../config/BrokerRules.ts"
import { CLIENT_METRICS_CONFIGS, clientMetricsProblem } from "../config/ClientMetricsConfig.ts"
import {
  type ConfigDefinition,
  displayText,
  invalidReason,
  isTooLong,
  VALUE_BYTES_MAX
} from "../config/ConfigDefinition.ts"
import { GROUP_CONFIGS, groupConfigsProblem } from "../config/GroupConfig.ts"
import { definitionOf } from "../config/ListenerConfig.ts"
import { THROTTLED_RATES } from "../config/ReassignmentThrottle.ts"
import { runTimeProblem } from "../config/SettingRule.ts"
import { TOPIC_CONFIGS } from "../config/TopicConfig.ts"
import { brokerValueOf, topicConfigsProblem } from "../config/TopicValues.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { ConfigResource } from "./Command.ts"
import { type Decision, type Rejection, reject, topicNameProblem } from "./Decide.ts"
import { MEMBERSHIP_CONFIG } from "./DesiredMembership.ts"
import { importConfigProblem } from "./ImportSupport.ts"
import type { MetadataImage } from "./MetadataImage.ts"
import { validationProblem } from "./RegistryNodes.ts"
import { tieredDefaultProblem, tieredTopicProblem } from "./TieredTopics.ts"
import { visibleConfigs } from "./WantedReplicas.ts"

/** The maximum number of groups with their own configs. The same limit applies to client metrics subscriptions. */
export const NAMED_RESOURCES_MAX = 10_000
export const GROUP_CONFIGS_ADVICE: string =
  'Deleting a group keeps its configs. List them with "chronik-effect config describe group", and remove all configs ' +
  'of an unused group with "chronik-effect config alter group GROUP --unset NAME".'
export const SUBSCRIPTIONS_ADVICE = 'Remove unused subscriptions with "kafka-client-metrics.sh --delete".'
/**
 * The maximum number of keys for one broker or for the cluster default. The limit is needed because unknown keys are
 * stored too.
 */
const BROKER_KEYS_MAX = 1_000
const KEY_LENGTH_MAX = 249
/** The maximum number of problems listed in one error message, which can be at most 32,767 bytes. */
const PROBLEMS_SHOWN_MAX = 10

export interface ConfigTarget {
  readonly resourceType: ConfigResource
  /** The resource's identifier in the command. */
  readonly resource: string
  readonly overrides: ReadonlyMap<string, string>
  /** Returns the value of a key that has no override, or "" if it has no default. */
  readonly inherited: (name: string) => string
  /** Returns the reason why the values are invalid, if any. `set` lists the keys that the request sets. */
  readonly problem: (values: ReadonlyMap<string, string>, set: ReadonlyArray<string>) => Rejection | undefined
  /** Returns whether the key supports APPEND and SUBTRACT. */
  readonly isList: (name: string) => boolean
  /** Returns Kafka's error message for a list operation on a key that is not a list. */
  readonly noList: (name: string, operation: "APPEND" | "SUBTRACT") => string
}

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

export const targetOf = (
  { resourceType, resourceName }: Resource,
  image: MetadataImage,
  broker: BrokerConfig
): Decision<ConfigTarget> => {
  switch (resourceType) {
    case ConfigResource.TOPIC:
      return topicTarget(resourceName, image, broker)
    case ConfigResource.BROKER:
      return brokerTarget(resourceName, image, broker)
    case ConfigResource.GROUP:
      return groupTarget(resourceName, image, broker)
    case ConfigResource.CLIENT_METRICS:
      return clientMetricsTarget(resourceName, image)
    default:
      return reject(ErrorCode.INVALID_REQUEST, `Unknown resource type ${resourceType}`)
  }
}

const NONE: ReadonlyMap<string, string> = new Map()

const invalidConfig = (message: string | undefined): Rejection | undefined =>
  message === undefined ? undefined : { errorCode: ErrorCode.INVALID_CONFIG, message }

const invalidRequest = (message: string): Rejection => ({ errorCode: ErrorCode.INVALID_REQUEST, message })

const notAList = (name: string, operation: string): string =>
  `Can't ${operation} to key ${name} because its type is not LIST.`

const topicTarget = (name: string, image: MetadataImage, broker: BrokerConfig): Decision<ConfigTarget> => {
  if (name === "") return reject(ErrorCode.INVALID_REQUEST, "Default topic resources are not allowed.")
  const nameProblem = topicNameProblem(name)
  if (nameProblem !== undefined) return reject(ErrorCode.INVALID_TOPIC_EXCEPTION, nameProblem)
  const topic = image.topic(name)
  if (topic === undefined) return reject(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${name}' does not exist.`)
  return Result.succeed({
    resourceType: ConfigResource.TOPIC,
    resource: topic.topicId,
    overrides: visibleConfigs(topic.configs),
    inherited: (key) => {
      const definition = TOPIC_CONFIGS.get(key)
      return definition === undefined ? "" : brokerValueOf(definition, broker)
    },
    problem: (values) =>
      invalidConfig(
        topicConfigsProblem(values, broker) ??
          validationProblem(values, image, topic.configs) ??
          importConfigProblem(values, topic.internal) ??
          tieredTopicProblem({ ...topic, configs: values }, image, broker, topic)
      ),
    isList: (key) => TOPIC_CONFIGS.get(key)?.type === "list",
    noList: notAList
  })
}

// --- groups and subscriptions: any name is allowed, and the resource need not exist yet

const groupTarget = (name: string, image: MetadataImage, broker: BrokerConfig): Decision<ConfigTarget> =>
  name === ""
    ? reject(ErrorCode.INVALID_REQUEST, "Default group resources are not allowed.")
    : Result.succeed({
        ...namedTarget(ConfigResource.GROUP, name, image.groupConfigs, GROUP_CONFIGS),
        problem: (values) =>
          checkResourceCount(name, image.groupConfigs, GROUP_CONFIGS_ADVICE) ??
          invalidConfig(groupConfigsProblem(values, broker))
      })

const clientMetricsTarget = (name: string, image: MetadataImage): Decision<ConfigTarget> =>
  name === ""
    ? reject(ErrorCode.INVALID_REQUEST, "Subscription name can't be empty")
    : Result.succeed({
        ...namedTarget(ConfigResource.CLIENT_METRICS, name, image.clientMetrics, CLIENT_METRICS_CONFIGS),
        problem: (values) => {
          const problem = checkResourceCount(name, image.clientMetrics, SUBSCRIPTIONS_ADVICE) ?? checkLengths(values)
          if (problem !== undefined) return problem
          const found = clientMetricsProblem(values)
          if (found === undefined) return undefined
          return found.kind === "config" ? invalidConfig(found.message) : invalidRequest(found.message)
        }
      })

type Named = HashMap.HashMap<string, ReadonlyMap<string, string>>

const namedTarget = (
  resourceType: ConfigResource,
  resource: string,
  existing: Named,
  definitions: ReadonlyMap<string, ConfigDefinition>
): Omit<ConfigTarget, "problem"> => ({
  resourceType,
  resource,
  overrides: Option.getOrElse(HashMap.get(existing, resource), () => NONE),
  inherited: (key) => definitions.get(key)?.default ?? "",
  // Kafka's controller has no schema for these resources, so it treats none of their keys as a list.
  isList: () => false,
  noList: notAList
})

const checkResourceCount = (name: string, existing: Named, advice: string): Rejection | undefined =>
  HashMap.has(existing, name) || HashMap.size(existing) < NAMED_RESOURCES_MAX
    ? undefined
    : {
        errorCode: ErrorCode.POLICY_VIOLATION,
        message: `The limit of ${NAMED_RESOURCES_MAX} resources of this type with their own configs has been reached. ${advice}`
      }

// --- brokers

/** Returns the broker's config with other dynamic values, either for one node or, with the resource "", for all. */
export const brokerWith = (
  broker: BrokerConfig,
  resource: string,
  values: ReadonlyMap<string, string>
): BrokerConfig =>
  resource === "" ? broker.withDynamic(values, broker.dynamicOwn) : broker.withDynamic(broker.dynamicDefault, values)

const brokerTarget = (name: string, image: MetadataImage, broker: BrokerConfig): Decision<ConfigTarget> => {
  const own = broker.text("node.id") ?? ""
  if (name !== "") {
    if (!/^[+-]?\d{1,10}$/.test(name)) {
      return reject(ErrorCode.INVALID_REQUEST, `Node id must be an integer, but it is: ${displayText(name)}`)
    }
    if (Number(name) !== Number(own)) {
      return reject(ErrorCode.INVALID_REQUEST, `Unexpected broker id, expected ${own}, but received ${name}`)
    }
  }
  const resource = name === "" ? "" : own
  return Result.succeed({
    resourceType: ConfigResource.BROKER,
    resource,
    overrides: visibleConfigs(image.brokerConfigs.get(resource) ?? NONE),
    inherited: (key) => broker.text(key) ?? "",
    problem: (values, set) => {
      const problem =
        checkDynamicKeys(resource, set) ??
        checkLengths(values) ??
        checkIneffectiveKeys(
          values,
          set,
          resource === "" ? undefined : broker.text("listener.security.protocol.map")!
        ) ??
        brokerValuesProblem(values, set)
      if (problem !== undefined) return problem
      const changed = brokerWith(broker, resource, values)
      const ruleProblem = brokerRulesProblem(changed) ?? tieredDefaultProblem(image, broker, changed)
      return ruleProblem === undefined ? undefined : invalidRequest(ruleProblem)
    },
    isList: (key) => BROKER_CONFIGS.get(key)?.type === "list",
    noList: (key, operation) => `Config value ${operation.toLowerCase()} is not allowed for config key: ${key}`
  })
}

const checkDynamicKeys = (resource: string, set: ReadonlyArray<string>): Rejection | undefined => {
  // A command of 0.2.0 sets this key after a private call has lost its connection. That would skip `decideMembership`.
  if (set.includes(MEMBERSHIP_CONFIG))
    return invalidRequest(`${MEMBERSHIP_CONFIG} is no broker config. Use "cluster add-node" or "cluster remove-node".`)
  const keysWhere = (is: (definition: ConfigDefinition | undefined) => boolean) =>
    set.filter((name) => is(BROKER_CONFIGS.get(name))).join(", ")
  const fixed = keysWhere((definition) => definition?.mutability === "read-only")
  if (fixed !== "") return invalidRequest(`Cannot update these configs dynamically: [${fixed}]`)
  const own = keysWhere((definition) => definition?.mutability === "per-broker")
  if (own !== "" && resource === "") {
    return invalidRequest(`Cannot update these configs at default cluster level, broker id must be specified: [${own}]`)
  }
  const passwordKeys = keysWhere((definition) => definition?.type === "password")
  return passwordKeys === ""
    ? undefined
    : invalidRequest(
        `These security configs can be dynamically updated only per-listener using the listener prefix: [${passwordKeys}]`
      )
}

/** Rejects security settings that would have no effect. */
const checkIneffectiveKeys = (
  values: ReadonlyMap<string, string>,
  set: ReadonlyArray<string>,
  protocols: string | undefined
): Rejection | undefined => {
  const problems = set.flatMap((name) => runTimeProblem(name, values.get(name) ?? "", protocols) ?? [])
  const shown = problems.slice(0, PROBLEMS_SHOWN_MAX)
  if (problems.length > shown.length) shown.push(`The list leaves out ${problems.length - shown.length} more.`)
  return problems.length === 0 ? undefined : invalidRequest(shown.join(" "))
}

/**
 * Validates broker config values. Unknown keys are allowed: Kafka keeps them for plugins and treats them as sensitive.
 */
const brokerValuesProblem = (
  values: ReadonlyMap<string, string>,
  set: ReadonlyArray<string>
): Rejection | undefined => {
  if (values.size > BROKER_KEYS_MAX) {
    return invalidRequest(`A broker can have at most ${BROKER_KEYS_MAX} dynamic configs.`)
  }
  for (const [name, text] of values) {
    const key = name === REPLICAS_CONFIG ? DEFAULT_FACTOR : name
    const definition = set.includes(name) ? (THROTTLED_RATES.get(key) ?? definitionOf(key)) : BROKER_CONFIGS.get(key)
    const reason = definition === undefined ? undefined : invalidReason(definition, text)
    if (reason !== undefined) return invalidRequest(reason)
  }
  return undefined
}

const checkLengths = (values: ReadonlyMap<string, string>): Rejection | undefined => {
  for (const [name, text] of values) {
    if (name === "" || name.length > KEY_LENGTH_MAX) {
      return invalidRequest(`A config key must have 1 to ${KEY_LENGTH_MAX} characters: ${displayText(name)}`)
    }
    if (isTooLong(text)) {
      return invalidRequest(`The value of ${displayText(name)} is longer than ${VALUE_BYTES_MAX} bytes.`)
    }
  }
  return undefined
}
