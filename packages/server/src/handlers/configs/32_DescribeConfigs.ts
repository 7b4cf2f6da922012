/**
 * DescribeConfigs (key 32): returns the configs of topics, brokers, groups and client metrics subscriptions, and this
 * node's log level. Every known key is listed with its value, source and synonyms.
 *
 * Versions: v1 sources and synonyms; v3 types and documentation; v4 flexible.
 *
 * Resource types: 2 topic, 4 broker (the name "" selects the cluster-wide defaults), 8 broker loggers, 16 client
 * metrics, 32 group.
 *
 * Edge cases:
 * - A null or empty `configurationKeys` selects all keys. Unknown keys are omitted without an error.
 * - Defaults must be included, or tools that compare the result with a desired state break.
 * - A resource that is listed twice gets two results.
 * - A request for only the broker key `HEALTH_KEY` returns the node's health report instead (`core/node/HealthReport`).
 */

import { ConfigSource } from "@chronik-effect/core/config/BrokerConfig.ts"
import { displayText } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { effectiveConfigs } from "@chronik-effect/core/config/TopicSettings.ts"
import { ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { encodeHealthItem, HEALTH_KEY, type HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import {
  DescribeConfigsApi,
  type DescribeConfigsRequest,
  type DescribeConfigsResponse
} from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { Effect, HashMap, Option } from "effect"
import { Archive } from "../../archive/service/Archive.ts"
import { makeDiskReport, makeHealthReport, makeReleaseReport, makeWarningReport } from "../../cluster/HealthReport.ts"
import { LogLevels } from "../../config/LogLevels.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { tooManyResources } from "../../metadata/ConfigChanges.ts"
import {
  brokerEntries,
  type ConfigEntry,
  clientMetricsEntries,
  clusterDefaultEntries,
  groupEntries,
  topicEntries
} from "../../metadata/ConfigEntries.ts"
import { loggerEntries } from "../../metadata/LoggerConfigs.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Handler } from "../request/Handler.ts"
import { makeArchiveReport } from "./ArchiveReport.ts"

type Resource = DescribeConfigsRequest["resources"][number]
type ResourceResponse = DescribeConfigsResponse["results"][number]
type Described =
  { readonly entries: ReadonlyArray<ConfigEntry> } | { readonly errorCode: ErrorCode; readonly message: string }

const BROKER_LOGGER = 8
const STRING_TYPE = 2

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const levels = yield* LogLevels
  const archive = yield* Archive
  const { nodeId } = yield* NodeConfig
  const reports = yield* Effect.all([
    makeHealthReport,
    makeDiskReport,
    makeArchiveReport,
    makeReleaseReport,
    makeWarningReport
  ])

  const describe = ({ resourceType, resourceName: name, configurationKeys: keys }: Resource): Described => {
    switch (resourceType) {
      case ConfigResource.TOPIC:
        return describeTopic(store, name)
      case ConfigResource.BROKER:
        if (name === "") return { entries: clusterDefaultEntries(store.brokerConfig()) }
        return (
          checkNodeId(name, nodeId, `expected ${nodeId} or empty string,`) ?? {
            entries:
              keys?.join() === HEALTH_KEY
                ? reports.flatMap((report) => report().map(healthEntry))
                : brokerEntries(store.brokerConfig())
          }
        )
      case BROKER_LOGGER:
        if (name === "") return invalid("Broker id must not be empty")
        return checkNodeId(name, nodeId, `expected ${nodeId}`) ?? { entries: loggerEntries(levels) }
      case ConfigResource.CLIENT_METRICS:
        if (name === "") return invalid("Client metrics subscription name must not be empty")
        return {
          entries: clientMetricsEntries(Option.getOrUndefined(HashMap.get(store.image().clientMetrics, name)))
        }
      case ConfigResource.GROUP:
        return name === ""
          ? invalid("Group name must not be empty")
          : { entries: groupEntries(store.image().groupConfig(name), store.brokerConfig()) }
      default:
        return invalid(`Unsupported resource type: ${resourceType}`)
    }
  }

  const handler: Handler<DescribeConfigsRequest, DescribeConfigsResponse> = {
    api: DescribeConfigsApi,
    handle: (request) =>
      Effect.map(archive && request.resources.some(asksForHealth) ? archive.refresh : Effect.void, () => ({
        throttleTimeMs: 0,
        results:
          tooManyResources(request.resources)?.map((rejected) => ({ ...rejected, configs: [] })) ??
          request.resources.map((resource) => responseOf(resource, describe(resource), request))
      }))
  }
  return handler
})

const asksForHealth = ({ resourceType, configurationKeys: keys }: Resource): boolean =>
  resourceType === ConfigResource.BROKER && keys?.length === 1 && keys[0] === HEALTH_KEY

const healthEntry = (item: HealthItem): ConfigEntry => ({
  name: HEALTH_KEY,
  value: encodeHealthItem(item),
  readOnly: true,
  configSource: ConfigSource.DEFAULT,
  isSensitive: false,
  synonyms: [],
  configType: STRING_TYPE,
  documentation: null
})

const describeTopic = (store: MetadataStore["Service"], name: string): Described => {
  const problem = topicNameProblem(name)
  if (problem !== undefined) return { errorCode: ErrorCode.INVALID_TOPIC_EXCEPTION, message: problem }
  const topic = store.image().topic(name)
  return topic === undefined
    ? { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: `The topic '${name}' does not exist.` }
    : { entries: topicEntries(effectiveConfigs(topic), store.brokerConfig()) }
}

/** Returns an error if `name` is not this node's id, and undefined otherwise. */
const checkNodeId = (name: string, nodeId: number, expected: string): Described | undefined => {
  if (!/^[+-]?\d{1,10}$/.test(name)) return invalid(`Broker id must be an integer, but it is: ${displayText(name)}`)
  return Number(name) === nodeId ? undefined : invalid(`Unexpected broker id, ${expected} but received ${name}`)
}

const invalid = (message: string): Described => ({ errorCode: ErrorCode.INVALID_REQUEST, message })

const responseOf = (resource: Resource, described: Described, request: DescribeConfigsRequest): ResourceResponse => {
  const { resourceType, resourceName, configurationKeys } = resource
  if (!("entries" in described)) {
    return { errorCode: described.errorCode, errorMessage: described.message, resourceType, resourceName, configs: [] }
  }
  const wanted =
    configurationKeys === null || configurationKeys.length === 0 ? undefined : new Set<string>(configurationKeys)
  return {
    errorCode: ErrorCode.NONE,
    errorMessage: "",
    resourceType,
    resourceName,
    configs: described.entries
      .filter((entry) => wanted === undefined || wanted.has(entry.name))
      .map((entry) => ({
        ...entry,
        synonyms: request.includeSynonyms ? entry.synonyms : [],
        documentation: request.includeDocumentation ? entry.documentation : null
      }))
  }
}
