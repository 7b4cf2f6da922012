/** Derives the conditions of a node's host, settings and certificates. */

import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { directoryWithoutSync } from "@chronik-effect/platform/files/DirectorySync.ts"
import { MEMORY_BYTES_MIN } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { memoryBytes } from "@chronik-effect/platform/runtime/Host.ts"
import { Clock, Effect } from "effect"
import { NodeConfig, type NodeConfigShape } from "../config/NodeConfig.ts"
import { restrictsClients } from "../config/Protection.ts"
import { Disk } from "../io/disk/Disk.ts"
import { isOpenToAll } from "../io/disk/FileAccess.ts"
import { hasWeakSync } from "../io/disk/FileSyncs.ts"
import { deriveConditions } from "../observe/NodeHealth.ts"

/** A container runtime may round the limit down to whole pages, or count in megabytes. */
const MEMORY_SHARE_MIN = 0.95

/** Derives the conditions, and logs those that already hold. */
export const deriveAndLog = (source: () => ReadonlyArray<NodeReason>) =>
  Effect.andThen(
    deriveConditions(source),
    Effect.suspend(() => Effect.forEach(source(), (reason) => Effect.logWarning(conditionOf(reason).message)))
  )

/** Finds the conditions that only a restart ends. */
function* hostConditions({ durability }: NodeConfigShape, disk: Disk["Service"]): Iterable<NodeReason> {
  // The process remembers this directory, and may have run another node on it before.
  const unsynced = directoryWithoutSync()
  if (unsynced !== undefined && disk.exists(unsynced))
    yield { _tag: "sync-unsupported", by: "file-system", directory: unsynced }
  if (durability === "durable" && hasWeakSync()) yield { _tag: "sync-unsupported", by: "runtime" }
  const bytes = memoryBytes()
  if (bytes < MEMORY_SHARE_MIN * MEMORY_BYTES_MIN) yield { _tag: "memory-low", bytes, bytesMin: MEMORY_BYTES_MIN }
}

function* settingConditions(config: NodeConfigShape, isSecured: boolean): Iterable<NodeReason> {
  const { dataDir, durability, gate, volatileStorage: storage } = config
  if (storage !== undefined) yield { _tag: "directory-volatile", directory: dataDir, storage }
  // An existing directory may have these permissions, and a node never changes them.
  if (durability !== "ephemeral" && isSecured && isOpenToAll(dataDir, "wal"))
    yield { _tag: "directory-exposed", directory: dataDir, command: command("chmod", "o-rwx", dataDir) }
  if (gate?.isReady === false && gate.failure !== undefined) yield { _tag: "apply-failing", ...gate.failure }
}

/** Run it after the startup has bound its ports and created files. Only an attempt shows that a directory cannot be synced. */
export const deriveHostConditions = Effect.gen(function* () {
  const config = yield* NodeConfig
  const ofHost = [...hostConditions(config, yield* Disk)]
  const isSecured = restrictsClients({ ...config, broker: config.broker.staticValues })
  yield* deriveAndLog(() => [...ofHost, ...settingConditions(config, isSecured)])
  if (config.liveStores.inUse.size === 0) return
  const { certificateConditions } = yield* Effect.promise(() => import("../network/CertificateConditions.ts"))
  const clock = yield* Clock.Clock
  yield* deriveAndLog(() => certificateConditions(config.liveStores, clock.currentTimeMillisUnsafe()))
})
