/**
 * AlterConfigs (key 33): replaces all configs of a topic, broker, group or client metrics subscription. A key that the
 * request omits loses its value. Only old tools use this API; IncrementalAlterConfigs changes single keys.
 *
 * Versions: v2 flexible.
 *
 * Edge cases: a null value gets INVALID_REQUEST, loggers cannot be changed through this API, and `validateOnly` changes
 * nothing.
 */
import { TIERED } from "@chronik-effect/core/config/TierConfigs.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import { ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { decideReplaceConfigs } from "@chronik-effect/core/metadata/DecideConfigs.ts"
import { disablingProblem, omissionProblem } from "@chronik-effect/core/metadata/TieredTopics.ts"
import { isTiered } from "@chronik-effect/core/metadata/Tiers.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterConfigsApi,
  type AlterConfigsRequest,
  type AlterConfigsResponse
} from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { alterEach, type ResourceResponse, tooManyResources } from "../../metadata/ConfigChanges.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { withUsableStores } from "../../metadata/StoreChanges.ts"
import type { Handler } from "../request/Handler.ts"

type Resource = AlterConfigsRequest["resources"][number]

/** Returns whether the new configs would turn off a topic's tier, or reset a retention that keeps its records. */
function deletesTieredRecords(
  store: MetadataStore["Service"],
  { resourceType, resourceName, configs }: Resource
): boolean {
  const topic = resourceType === ConfigResource.TOPIC ? store.image().topic(resourceName) : undefined
  if (topic === undefined) return false
  const after = { configs: new Map(configs.map(({ name, value }) => [name, value ?? ""])) }
  const omitted = [...topic.configs.keys()].filter((name) => !after.configs.has(name) && name !== IMPORT_SOURCE)
  const loss = isTiered(after)
    ? omissionProblem(topic.configs, omitted, store.brokerConfig())
    : disablingProblem(topic, after)
  return loss !== undefined
}

/** KafkaJS hides the response's message, and shows only "Configuration is invalid". */
const logKeptTier = (
  store: MetadataStore["Service"],
  resources: ReadonlyArray<Resource>,
  responses: ReadonlyArray<ResourceResponse>
): Effect.Effect<void> => {
  const rejected = new Set(
    responses.filter(({ errorCode }) => errorCode === ErrorCode.INVALID_CONFIG).map(({ resourceName }) => resourceName)
  )
  const kept = resources.find((one) => rejected.has(one.resourceName) && deletesTieredRecords(store, one))
  if (kept === undefined) return Effect.void
  return Effect.logWarning(
    `Rejected an AlterConfigs request that would delete records of topic ${kept.resourceName}. It replaces all configs, so list all that the topic has, including ${TIERED} and its retention.`
  )
}

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const { liveStores } = yield* NodeConfig
  const handler: Handler<AlterConfigsRequest, AlterConfigsResponse> = {
    api: AlterConfigsApi,
    handle: ({ resources, validateOnly }) => {
      const tooMany = tooManyResources(resources)
      if (tooMany !== undefined) return Effect.succeed({ throttleTimeMs: 0, responses: tooMany })
      return alterEach(store, resources, validateOnly, ({ resourceType, resourceName, configs }) =>
        withUsableStores(
          decideReplaceConfigs({ resourceType, resourceName, values: configs }, store.image(), store.brokerConfig()),
          store.brokerConfig(),
          liveStores
        )
      ).pipe(
        Effect.tap((responses) => logKeptTier(store, resources, responses)),
        Effect.map((responses) => ({ throttleTimeMs: 0, responses }))
      )
    }
  }
  return handler
})
