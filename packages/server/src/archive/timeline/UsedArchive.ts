/** Keeps a node whose data directory is missing from starting an empty cluster beside the archive of its old one. */
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { readTimelines } from "@chronik-effect/transfer/archive/Journal.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, HashMap } from "effect"
import { InvalidNodeConfig, NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"

const CHECK_MS = 10_000

/** A store that cannot be read does not stop the start, because the archiver reports it. */
export const rejectUsedArchive = Effect.fnUntraced(function* (
  store: ObjectStore
): Effect.fn.Return<void, InvalidNodeConfig, NodeConfig | MetadataStore> {
  const { restore, dataDir, durability } = yield* NodeConfig
  const { image, shared } = yield* MetadataStore
  const isNew = (): boolean =>
    HashMap.isEmpty(image().fields.topicsByName) &&
    VARIABLES.ownership.keys(image()).length === 0 &&
    !VARIABLES.restorePlan.isSet(image())
  if (restore !== undefined || !isNew()) return
  const timelines = yield* readTimelines(store).pipe(
    Effect.timeout(CHECK_MS),
    Effect.catch(({ message }) => Effect.as(Effect.logDebug(`Cannot check whose archive this is. ${message}`), []))
  )
  if (timelines.length === 0) return
  // Another node of a new cluster may have begun the archive meanwhile.
  if (shared !== undefined && !(yield* shared.awaitCurrent(CHECK_MS))) return
  if (!isNew()) return
  const check =
    durability === "ephemeral" ? "" : ` Check that ${dataDir} is the right directory, and that its volume is mounted.`
  const problem =
    `This node has no data, but ${store.location} is the archive of an earlier cluster.${check} To continue that ` +
    `cluster from its archive, add ${localCommand("--restore-from", store.location)}. For a new cluster, set --archive to an empty location.`
  return yield* new InvalidNodeConfig({ problems: [problem] })
})
