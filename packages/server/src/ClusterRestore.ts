/** Adds the restore from an archive to a node's start. Its code is loaded only if there is one. */

import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { Effect, Layer } from "effect"
import { layerDevWarnings } from "./config/Logging.ts"
import type { NodeConfigShape } from "./config/NodeConfig.ts"
import { MetadataStore } from "./metadata/MetadataStore.ts"
import { checkProtection } from "./metadata/ProtectionRecord.ts"
import { watchRestore } from "./metadata/RestoreWatch.ts"
import { KafkaListener } from "./network/KafkaListener.ts"
import type * as Startup from "./restore/Startup.ts"

export type RestoreCode = typeof Startup

const load = (code: RestoreCode | undefined): Effect.Effect<RestoreCode> =>
  code ? Effect.succeed(code) : Effect.promise(() => import("./restore/Startup.ts"))

/** `Claimed` precedes the Kafka listener. `Completed` follows it, because the restore is a Kafka client of the nodes. */
export const restoreLayers = (
  { restore, dev }: NodeConfigShape,
  host: Startup.RestoreHost,
  code: RestoreCode | undefined
) => ({
  Claimed: Layer.effectDiscard(
    restore === undefined ? Effect.void : Effect.flatMap(load(code), ({ beginRestore }) => beginRestore(restore, host))
  ).pipe(Layer.provide(layerDevWarnings(dev))),
  Completed: Layer.effectDiscard(
    Effect.gen(function* () {
      const { disconnectAll } = yield* KafkaListener
      yield* watchRestore((hasBegun) => hasBegun && disconnectAll())
      if (restore === undefined && !isRestoring((yield* MetadataStore).image())) return
      yield* (yield* load(code)).completeRestore(host)
      // A node without the setting has not read the point, and learns of its ACLs only now.
      yield* checkProtection
    })
  ).pipe(Layer.provide(layerDevWarnings(dev)))
})
