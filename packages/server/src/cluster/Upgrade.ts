/**
 * Ends an upgrade, by itself or when an operator asks for it (`UpgradeAttempt.ts`).
 *
 * A node responds only after all its other layers are built, so a release that cannot start never
 * ends an upgrade. A standalone node decides at that point. In a cluster, the controller decides in the background.
 */

import { membersOf, type NodeRelease } from "@chronik-effect/core/metadata/Upgrade.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { Context, Effect, Layer, Option, Queue, type Scope } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import type { NodeConfig } from "../config/NodeConfig.ts"
import type { MetadataLog } from "../metadata/MetadataLog.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import { asIdle } from "../observe/Fibers.ts"
import type { Observability } from "../observe/Observability.ts"
import type { ClusterPeers } from "../peer/PeerRpc.ts"
import type { NodeIdentity } from "../storage/directory/NodeIdentity.ts"

import {
  type Attempt,
  attempt,
  DISK_FULL,
  makeParts,
  type Parts,
  serveRelease,
  type UpgradeUnconfirmed
} from "./UpgradeAttempt.ts"

const RETRY_MS_MIN = 20
const RETRY_MS_MAX = 5_000

export class Upgrade extends Context.Service<
  Upgrade,
  {
    /** Lets this node count as upgraded. Run it once, when nothing else can fail the startup. */
    readonly confirmStart: Effect.Effect<void, UpgradeUnconfirmed, Scope.Scope | Observability>
    /** Ends the upgrade in spite of any hold, if every member supports the new format. */
    readonly finish: Effect.Effect<Attempt, UpgradeUnconfirmed>
    /** Returns the release's item in this node's health report. */
    readonly report: () => Extract<HealthItem, { item: "release" }>
  }
>()("chronik/Upgrade") {
  static readonly layer: Layer.Layer<
    Upgrade,
    never,
    NodeConfig | NodeIdentity | MetadataLog | MetadataStore | ClusterPeers
  > = Layer.effect(
    Upgrade,
    Effect.suspend(() => make())
  )
}

const make = Effect.fnUntraced(function* () {
  const parts = yield* makeParts()
  const { own, lacksSpace, log, metadata } = parts
  const { shared, image } = metadata
  const confirmStart = Effect.gen(function* () {
    yield* serveRelease(parts)
    if (own().holdsUpgrade) return yield* Effect.logInfo(holdMessage(own()))
    if (image().format >= own().format) return
    if (shared === undefined)
      return yield* lacksSpace() ? Effect.logWarning(DISK_FULL) : Effect.asVoid(attempt(parts, false))
    const options = { name: "upgrade", part: "metadata", waits: { queue: "the other nodes" }, restart: withBackoff }
    yield* supervise(options, Effect.scoped(endWhenReady(parts, shared)))
  })
  return Upgrade.of({
    confirmStart,
    finish: attempt(parts, true),
    report: () => ({
      item: "release",
      release: own(),
      lacksSpace: lacksSpace(),
      clusterFormat: image().format,
      members: membersOf(image(), log.quorum().configuration)
    })
  })
})

const holdMessage = ({ format, directoryFormat }: NodeRelease): string =>
  directoryFormat < format
    ? `The upgrade to data format ${format} is held, so this node can return to a release that supports format ` +
      `${directoryFormat}. To end the upgrade, run "chronik-effect cluster finish-upgrade".`
    : `The data directory has this release's newest format, ${format}, so there is no upgrade to hold. The node can ` +
      "return to any release that supports that format. --hold-upgrade will hold the next upgrade."

/** Makes an attempt whenever this node is the controller and the nodes have changed, until the upgrade has ended. */
const endWhenReady = Effect.fnUntraced(function* (
  parts: Parts,
  shared: SharedStore
): Effect.fn.Return<void, never, Scope.Scope> {
  const { metadata, own } = parts
  const isPending = (): boolean => metadata.image().format < own().format
  const changes = yield* Queue.sliding<void>(1)
  const wake = (): void => void Queue.offerUnsafe(changes, undefined)
  const unsubscribe = metadata.subscribe(({ brokersChanged }) => {
    if (brokersChanged || !isPending()) wake()
  })
  yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
  yield* shared.watchLeader({ tell: wake })
  // No event says that a node has become reachable, or has finished its startup.
  const needsRetry = attempt(parts, false).pipe(
    Effect.map(({ status, hasEnded }) => !hasEnded && status.state !== "held"),
    Effect.catch(({ message }) => Effect.as(Effect.logDebug(`The upgrade has not ended yet. ${message}`), true))
  )
  let retryMs = RETRY_MS_MIN
  while (isPending()) {
    const retries = shared.log.leads() && (yield* needsRetry)
    const change = Queue.take(changes)
    const changed = yield* asIdle(retries ? Effect.timeoutOption(change, retryMs) : Effect.asSome(change))
    retryMs = Option.isSome(changed) ? RETRY_MS_MIN : Math.min(2 * retryMs, RETRY_MS_MAX)
  }
})
