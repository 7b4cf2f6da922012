/**
 * Ends an upgrade: surveys the members' releases, and proposes what `core/metadata/Upgrade` decides.
 *
 * A node responds only after all its other layers are built, so a release that cannot start never
 * ends an upgrade. A standalone node decides at that point. In a cluster, the controller decides in the background.
 */

import { newestOf } from "@chronik-effect/core/metadata/Formats.ts"
import {
  decideUpgrade,
  membersOf,
  type NodeRelease,
  type UpgradeStatus
} from "@chronik-effect/core/metadata/Upgrade.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import type { Configuration } from "@chronik-effect/core/raft/Entry.ts"
import { Context, Data, Effect, Layer, Option, Queue, Schedule, Scope } from "effect"
import { supervise, withBackoff } from "../actor/Supervisor.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { Release } from "../config/Release.ts"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import { asIdle } from "../observe/Fibers.ts"
import type { Observability } from "../observe/Observability.ts"
import { ClusterPeers, type PeerRpc } from "../peer/PeerRpc.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"

/** The limit for each of the three steps of an attempt: the read of the metadata, the survey and the commit. */
const STEP_TIMEOUT_MS = 3_000
const RETRY_MS_MIN = 20
const RETRY_MS_MAX = 5_000
const SETTLE_RETRY_MS = 100
const FIRST_FORMAT_MS = 3_000
const DISK_FULL =
  'The disk of this node is full, so the data keeps its format. Free some space, and run "cluster finish-upgrade".'

/** An attempt has no known outcome, and can be repeated. */
export class UpgradeUnconfirmed extends Data.TaggedError("UpgradeUnconfirmed")<{ readonly message: string }> {}

export interface Attempt {
  /** The status that the survey found. */
  readonly status: UpgradeStatus
  /** Whether the cluster has then raised its format to the target. */
  readonly hasEnded: boolean
}

export class Upgrade extends Context.Service<
  Upgrade,
  {
    /** Lets this node count as upgraded. Run it once, when nothing else can fail the startup. */
    readonly confirmStart: Effect.Effect<void, UpgradeUnconfirmed, Scope.Scope | Observability>
    /** Lets this node count as upgraded during its startup. That is safe only while the cluster has no data. */
    readonly confirmEarly: Effect.Effect<void, never, Observability>
    /**
     * Ends the upgrade of a cluster without data, unless an older release prevents that. A hold stops it at `heldFormat`,
     * the format of the data that is about to be restored. A node that has never registered does not count, because it has
     * nothing to go back to.
     */
    readonly settle: (heldFormat: number) => Effect.Effect<void>
    /** Gives a new cluster a moment to reach this release's format. Only the first run on a new directory waits. */
    readonly awaitFirstFormat: Effect.Effect<unknown>
    /** Returns whether this node holds the upgrade. */
    readonly isHeld: () => boolean
    /** Ends the upgrade in spite of any hold, if every member supports the new format. */
    readonly finish: Effect.Effect<Attempt, UpgradeUnconfirmed>
    /** Returns the release's item in this node's health report. */
    readonly report: () => Extract<HealthItem, { item: "release" }>
  }
>()("chronik/Upgrade") {
  static readonly layer: Layer.Layer<
    Upgrade,
    UpgradeUnconfirmed,
    NodeConfig | NodeIdentity | MetadataLog | MetadataStore | ClusterPeers | Observability
  > = Layer.effect(
    Upgrade,
    Effect.suspend(() => make())
  )
}

interface Parts {
  readonly nodeId: number
  readonly own: () => NodeRelease
  readonly lacksSpace: () => boolean
  readonly log: MetadataLog["Service"]
  readonly metadata: MetadataStore["Service"]
  /** Undefined on a standalone node. */
  readonly peers: PeerRpc["Service"] | undefined
}

const make = Effect.fnUntraced(function* () {
  const { nodeId, holdsUpgrade: hasSetting = false } = yield* NodeConfig
  const { directoryFormat, fresh, heldAt } = yield* NodeIdentity
  const { version, formats } = yield* Release
  const log = yield* MetadataLog
  const metadata = yield* MetadataStore
  const peers = (yield* ClusterPeers)?.rpc
  const { format } = newestOf(formats)
  const { current, lacksSpace } = directoryFormat
  const isHeld = (): boolean => hasSetting || heldAt === current()
  const own = (): NodeRelease => ({ version, format, directoryFormat: current(), holdsUpgrade: isHeld() })
  const describe = () => Effect.sync(() => ({ ...own(), lacksSpace: lacksSpace() }))
  const parts: Parts = { nodeId, own, lacksSpace, log, metadata, peers }
  const { shared, image } = metadata
  // A new directory has no previous release, and records its format in the space that the WAL has prepared.
  if (fresh && shared === undefined && !isHeld()) yield* attempt(parts, false)
  const serve = peers?.serve("DescribeRelease", describe) ?? Effect.void
  const confirmEarly = yield* Effect.cached(Scope.provide(serve, yield* Effect.scope))
  const confirmStart = Effect.gen(function* () {
    yield* confirmEarly
    if (isHeld()) return yield* Effect.logInfo(holdMessage(own()))
    if (image().format >= format) return
    if (shared === undefined)
      return yield* lacksSpace() ? Effect.logWarning(DISK_FULL) : Effect.asVoid(attempt(parts, false))
    const options = { name: "upgrade", part: "metadata", waits: { queue: "the other nodes" }, restart: withBackoff }
    yield* supervise(options, Effect.scoped(endWhenReady(parts, shared)))
  })
  const reached = Effect.gen(function* () {
    while (fresh && !isHeld() && image().format < format) yield* metadata.awaitOffset(image().offset + 1)
  })
  return Upgrade.of({
    confirmStart,
    confirmEarly,
    isHeld,
    settle: (heldFormat) => settle(parts, heldFormat),
    awaitFirstFormat: yield* Effect.cached(Effect.timeoutOption(reached, FIRST_FORMAT_MS)),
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
    : `The data directory already has format ${format}, so --hold-upgrade cannot take this node back to an older ` +
      "release. It will hold the next upgrade."

const releaseOf = ({ nodeId, own, peers }: Parts, node: number): Effect.Effect<NodeRelease | null | undefined> => {
  if (node === nodeId) return Effect.sync(own)
  if (peers === undefined) return Effect.undefined
  return peers.call(node, "DescribeRelease", {}).pipe(
    Effect.map(({ lacksSpace, ...release }) => (lacksSpace ? undefined : release)),
    Effect.catch(() => Effect.undefined),
    Effect.timeoutOrElse({ duration: STEP_TIMEOUT_MS, orElse: () => Effect.undefined })
  )
}

const attempt = Effect.fnUntraced(function* (
  parts: Parts,
  isRequested: boolean,
  configuration: () => Configuration = () => parts.log.quorum().configuration,
  formatMax: number = Number.POSITIVE_INFINITY
): Effect.fn.Return<Attempt, UpgradeUnconfirmed> {
  const { metadata } = parts
  const { shared } = metadata
  if (shared !== undefined && !(yield* shared.awaitCurrent(STEP_TIMEOUT_MS)))
    return yield* new UpgradeUnconfirmed({ message: 'This node cannot reach a controller. Check "cluster status".' })
  const image = metadata.image()
  const members = membersOf(image, configuration())
  const releases = yield* Effect.forEach(members, (node) => releaseOf(parts, node), { concurrency: "unbounded" })
  const capped = releases.map((release) => release && { ...release, format: Math.min(release.format, formatMax) })
  const survey = new Map(members.map((node, i) => [node, capped[i]]))
  const { status, command } = decideUpgrade({ image, configuration: configuration(), survey, isRequested })
  if (command === undefined) return { status, hasEnded: false }
  if (parts.lacksSpace()) return yield* new UpgradeUnconfirmed({ message: DISK_FULL })
  // A standalone node waits for its disk, because nothing would repeat the attempt.
  const result = yield* Effect.mapError(
    metadata.propose(command, shared === undefined ? Number.POSITIVE_INFINITY : STEP_TIMEOUT_MS),
    ({ message }) => new UpgradeUnconfirmed({ message })
  )
  if (result._tag === "Rejected") return yield* new UpgradeUnconfirmed({ message: result.message })
  return { status, hasEnded: true }
})

const settle = (parts: Parts, heldFormat: number): Effect.Effect<void> => {
  const registered = (): Configuration => ({ ...parts.log.quorum().configuration, voters: [], learners: [] })
  const isBehind = ({ state, format }: UpgradeStatus): boolean => state === "held" && format < heldFormat
  return attempt(parts, false, registered).pipe(
    Effect.flatMap((first) =>
      isBehind(first.status) ? attempt(parts, true, registered, heldFormat) : Effect.succeed(first)
    ),
    Effect.map(
      ({ status, hasEnded }) =>
        hasEnded || status.older.length > 0 || (status.state !== "in-progress" && !isBehind(status))
    ),
    Effect.catch(({ message }) => Effect.as(Effect.logDebug(`The upgrade has not ended yet. ${message}`), false)),
    Effect.repeat({ schedule: Schedule.spaced(SETTLE_RETRY_MS), until: (isSettled) => isSettled }),
    Effect.asVoid
  )
}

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
