/** Stops a start that `core/metadata/Protection.ts` rejects, and records the settings of one that it allows. */
import { missingProtection, protectionOf, storedFor } from "@chronik-effect/core/metadata/Protection.ts"
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import { Effect, Layer, Schedule } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { InvalidNodeConfig, NodeConfig } from "../config/NodeConfig.ts"
import { startOf } from "../config/StartProtection.ts"
import { asIdle } from "../observe/Fibers.ts"
import type { Observability } from "../observe/Observability.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"
import { MetadataStore } from "./MetadataStore.ts"

type Node = NodeConfig | NodeIdentity | MetadataStore

const RETRY_MS = 1_000
/** An election explains the earlier failures. */
const WARNED_ATTEMPT = 10

/** The node must have registered, so that its metadata is current. An ephemeral node has at most a copy of stored data. */
export const checkProtection: Effect.Effect<void, InvalidNodeConfig, Node> = Effect.gen(function* () {
  const config = yield* NodeConfig
  const { nodeId, directoryId } = yield* NodeIdentity
  const metadata = yield* MetadataStore
  if (config.durability === "ephemeral") return
  const stored = storedFor(metadata.image(), nodeId, directoryId)
  const problems = missingProtection(stored, startOf(config, metadata.brokerConfig()))
  if (problems.length > 0) return yield* new InvalidNodeConfig({ problems })
})

/** Writes the record as soon as the cluster's format allows it. A start does not wait for that, because its disk may be full. */
export const layerProtectionRecord: Layer.Layer<never, never, Node | Observability> = Layer.effectDiscard(
  Effect.gen(function* () {
    const config = yield* NodeConfig
    const { nodeId, directoryId } = yield* NodeIdentity
    const metadata = yield* MetadataStore
    const { protection } = VARIABLES
    const record = { directoryId, settings: protectionOf(startOf(config)) }
    const change = () => protection.change(metadata.image(), record, String(nodeId))
    const isRecorded = (): boolean => change().expected === change().value
    const write = Effect.gen(function* () {
      while (metadata.image().format < protection.firstFormat)
        yield* asIdle(metadata.awaitOffset(metadata.image().offset + 1))
      let attempts = 0
      const report = ({ message }: { readonly message: string }): Effect.Effect<void> =>
        (++attempts === WARNED_ATTEMPT ? Effect.logWarning : Effect.logDebug)(
          `This node's settings are not recorded yet, so its next start would be compared with older ones. ${message}`
        )
      yield* Effect.suspend(() => metadata.propose(change())).pipe(
        Effect.catch(report),
        Effect.repeat({ until: isRecorded, schedule: Schedule.spaced(RETRY_MS) })
      )
    })
    if (isRecorded()) return
    const waits = { deferred: "the end of the upgrade" }
    yield* supervise({ name: "settings record", part: "metadata", waits, restart: withBackoff }, write)
  })
)
