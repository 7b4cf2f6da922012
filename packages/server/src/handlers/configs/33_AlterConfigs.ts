/**
 * AlterConfigs (key 33): replaces all configs of a topic, broker, group or client metrics subscription. A key that the
 * request omits loses its value, unless that would delete data (`core/metadata/OmittedConfigs.ts`). Only old tools use
 * this API; IncrementalAlterConfigs changes single keys.
 *
 * Versions: v2 flexible.
 *
 * Edge cases: a null value gets INVALID_REQUEST, loggers cannot be changed through this API, and `validateOnly` changes
 * nothing.
 */
import { displayText } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { decideReplaceConfigs } from "@chronik-effect/core/metadata/DecideConfigs.ts"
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

/** KafkaJS hides the response's message, and shows only "Configuration is invalid". */
const logRejection = (responses: ReadonlyArray<ResourceResponse>): Effect.Effect<void> => {
  const rejected = responses.find(({ errorCode }) => errorCode === ErrorCode.INVALID_CONFIG)
  if (rejected === undefined) return Effect.void
  const resource = displayText(rejected.resourceName)
  return Effect.annotateLogs(Effect.logWarning(`Rejected an AlterConfigs request. ${rejected.errorMessage}`), {
    resource
  })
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
        Effect.tap(logRejection),
        Effect.map((responses) => ({ throttleTimeMs: 0, responses }))
      )
    }
  }
  return handler
})
