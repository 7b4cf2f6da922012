/**
 * Delivers the records of this node's partitions to share groups (KIP-932). It keeps one actor per group that has a
 * session here, and routes calls between partition leaders and group coordinators. Membership is the coordinator's job.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ShareCall, ShareInspection, ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import { leaderBytes } from "@chronik-effect/core/share/ShareLeader.ts"
import { keyOf, type ShareRequest, type ShareResult } from "@chronik-effect/core/share/ShareRequest.ts"
import { ShareStatistics } from "@chronik-effect/core/share/ShareStatistics.ts"
import type { SharePartitionId } from "@chronik-effect/core/share/StateCommands.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { Context, Effect, FiberSet, Layer, Semaphore } from "effect"
import { Actor } from "../actor/Actor.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { GrowingTimeout } from "../actor/GrowingTimeout.ts"
import { WallClock } from "../actor/WallClock.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { GroupCoordinator, periodically } from "../coordinator/GroupCoordinator.ts"
import { StoredState } from "../memory/StoredState.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { deriveConditions, NodeHealth } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"
import { ClusterPeers, REQUEST_TIMEOUT_MS } from "../peer/PeerRpc.ts"
import { Partitions } from "../replication/Partitions.ts"
import { TieredLogs } from "../replication/TieredLogs.ts"
import { Retention } from "../storage/cleaning/Retention.ts"
import { appendDeadLetters } from "./DeadLetters.ts"
import { deletionWarner } from "./DeletionWarnings.ts"
import { ShareActor } from "./ShareActor.ts"
import { ShareMemory } from "./ShareMemory.ts"
import { progressOf, type ShareProgress } from "./ShareProgress.ts"
import type { ShareServices } from "./ShareServices.ts"
import { listShareGroups, unfinishedJobs } from "./UnfinishedJobs.ts"

const UNAVAILABLE: ShareReply = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, partitions: [] }
const COLD_READS_MAX = 4
const REFUND_TIMEOUT_MS = 5_000
const DELETION_CHECK_MS_MIN = 1_000

export class ShareGroups extends Context.Service<
  ShareGroups,
  {
    /** Handles a ShareFetch or ShareAcknowledge request. Completes when the state behind the result is committed. */
    readonly request: (groupId: string, request: ShareRequest) => Effect.Effect<ShareResult>
    /** Ends the sessions of a closed connection, which releases their records. */
    readonly disconnected: (connection: ShareRequest["connection"]) => void
    /** Must run before a shutdown closes the connections. */
    readonly beginShutdown: Effect.Effect<void>
    /** Returns the progress of any share group in the cluster, or GROUP_ID_NOT_FOUND. */
    readonly progress: (groupId: string) => Effect.Effect<ShareProgress>
    readonly statistics: () => Readonly<ShareStatistics>
    /** Makes this node's locks older, and completes when their expirations are committed. */
    readonly advanceLocks: (ms: number) => Effect.Effect<void>
  }
>()("chronik/ShareGroups") {
  static readonly layer: Layer.Layer<
    ShareGroups,
    never,
    | MetadataStore
    | Partitions
    | Deadlines
    | NodeConfig
    | GroupCoordinator
    | Retention
    | ClusterPeers
    | Observability
    | StoredState
    | TieredLogs
    | WallClock
  > = Layer.effect(
    ShareGroups,
    Effect.suspend(() => make)
  )
}

const make = Effect.gen(function* () {
  const actors = new Map<string, ShareActor>()
  /** The group that a connection uses, or null if it uses several. */
  const connections = new WeakMap<ShareRequest["connection"], string | null>()
  const services = yield* makeServices(actors)
  const start = (groupId: string): ShareActor => {
    const actor = new ShareActor(groupId, services, () => actors.delete(groupId))
    actors.set(groupId, actor)
    return actor
  }
  const wakeAll = (): void => {
    for (const actor of actors.values()) actor.wake()
  }
  const unfollow = services.partitions.onLeadership(wakeAll)
  const unsubscribe = services.metadata.subscribe(({ groupConfigsChanged, brokerConfigsChanged }) => {
    for (const groupId of brokerConfigsChanged ? actors.keys() : groupConfigsChanged)
      actors.get(groupId)?.settingsChanged()
  })
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      unfollow()
      unsubscribe()
      for (const actor of actors.values()) actor.stop()
    })
  )
  yield* deriveConditions(() => [...actors.values()].flatMap((actor) => actor.condition() ?? []))
  const health = yield* NodeHealth
  // Without a controller, this node cannot tell whether it still leads its partitions.
  yield* deriveConditions(() =>
    health.has("no-controller") ? [] : [...actors.values()].flatMap((actor) => actor.stoppage() ?? [])
  )
  yield* watchDeletions(services)
  const retention = yield* Retention
  retention.respect(unfinishedJobs(services))
  return ShareGroups.of({
    request: (groupId, request) =>
      Effect.suspend(() => {
        const known = connections.get(request.connection)
        if (known !== groupId) connections.set(request.connection, known === undefined ? groupId : null)
        return (actors.get(groupId) ?? start(groupId)).request(request)
      }),
    disconnected: (connection) => {
      const groupId = connections.get(connection)
      if (groupId === null) wakeAll()
      else if (groupId !== undefined) actors.get(groupId)?.wake()
    },
    beginShutdown: Effect.suspend(() => {
      services.isStopping = true
      return services.isEmbedded && actors.size > 0 ? refundAttempts([...actors.values()]) : Effect.void
    }),
    progress: (groupId) => progressOf(services, groupId),
    statistics: () => services.statistics,
    advanceLocks: (ms) =>
      Effect.suspend(() => Effect.forEach([...actors.values()], (actor) => actor.ageLocks(ms), { discard: true }))
  })
})

const refundAttempts = (actors: ReadonlyArray<ShareActor>): Effect.Effect<void> =>
  Effect.forEach(actors, (actor) => actor.refundAttempts(), { concurrency: "unbounded", discard: true }).pipe(
    Effect.timeoutOrElse({
      duration: REFUND_TIMEOUT_MS,
      orElse: () =>
        Effect.logWarning("The state of share groups was not stored in time. Records in flight may lose an attempt.")
    })
  )

/** No leader watches the logs for a group without members, so its coordinator reads its progress, which warns. */
const watchDeletions = Effect.fnUntraced(function* (services: ShareServices) {
  const { list } = yield* GroupCoordinator
  const running = yield* Semaphore.make(1)
  const check = Effect.flatMap(list([], ["share"]), ({ value: groups = [] }) =>
    Effect.forEach(groups, ({ groupId }) => progressOf(services, groupId), { discard: true })
  )
  yield* periodically(
    services.deadlines,
    () => Math.max(DELETION_CHECK_MS_MIN, services.metadata.brokerConfig().integer("log.retention.check.interval.ms")),
    () => services.fork(Effect.asVoid(running.withPermitsIfAvailable(1)(check)))
  )
})

/** Counts the share leaders in the node's account. What they admit is in the statistics at once, so nothing is held. */
const makeAdmit = Effect.fnUntraced(function* (statistics: ShareStatistics) {
  const ledger = yield* (yield* StoredState).openLedger()
  ledger.measure = () => ({ share_partitions: leaderBytes(statistics) })
  ledger.account.loaded(ledger)
  return (bytes: number): string | undefined => {
    const problem = ledger.admit("share_partitions", bytes, "growth")
    ledger.settle()
    return problem?.[1]
  }
})

const makeServices = Effect.fnUntraced(function* (actors: ReadonlyMap<string, ShareActor>) {
  const { nodeId, isEmbedded = false, durability } = yield* NodeConfig
  const partitions = yield* Partitions
  const coordinator = yield* GroupCoordinator
  const metadata = yield* MetadataStore
  const cluster = yield* ClusterPeers
  const peers = cluster?.rpc
  const clock = yield* Effect.clockWith(Effect.succeed)
  const now = (): number => Number(clock.monotonicTimeNanosUnsafe()) / 1e6

  const serve = (call: ShareCall): Effect.Effect<ShareReply> => {
    if (call._tag === "AppendDeadLetters") {
      const appended = appendDeadLetters(partitions.servingById(call.topicId, call.partition), call.batch)
      return Effect.map(appended, (errorCode) => ({ errorCode, partitions: [] }))
    }
    if (call._tag === "ListShareGroups") return listShareGroups(services, coordinator, call.partitions)
    if (call._tag !== "InspectShares") return coordinator.ask(call)
    const inspected = call.partitions.flatMap((id) => inspect(partitions, actors.get(call.groupId), id) ?? [])
    return Effect.succeed({ errorCode: ErrorCode.NONE, partitions: [], inspected })
  }
  const unavailable = () => Effect.succeed(UNAVAILABLE)
  const timeout = new GrowingTimeout(REQUEST_TIMEOUT_MS)
  const call: ShareServices["call"] = (node, request) => {
    if (peers === undefined) return serve(request)
    const reply = node === nodeId ? serve(request) : Effect.catch(peers.call(node, "Share", { request }), unavailable)
    return timeout.limit(reply, unavailable)
  }
  if (peers !== undefined) yield* peers.serve("Share", ({ request }) => serve(request))

  const statistics = new ShareStatistics()
  const services: ShareServices = {
    metadata,
    partitions,
    tiers: yield* TieredLogs,
    deadlines: yield* Deadlines,
    statistics,
    admit: yield* makeAdmit(statistics),
    hasPeers: peers !== undefined,
    isEmbedded: isEmbedded && durability !== "ephemeral",
    isStopping: false,
    coldReads: yield* Semaphore.make(COLD_READS_MAX),
    memory: new ShareMemory(MEMORY.shareBytes),
    spawn: yield* Actor.spawner,
    fork: yield* FiberSet.makeRuntime<never, void, never>(),
    now,
    stampMs: (yield* WallClock).stampMs,
    warnOfDeletion: deletionWarner(now),
    uuid: coordinator.kafkaUuid,
    call,
    callCoordinator: (command) => call(coordinator.leaderOf(command.groupId), command),
    outageOf: (groupId) => {
      const node = coordinator.leaderOf(groupId)
      const isLost = cluster?.outages().some(({ peer }) => peer === node) === true
      const isRunning =
        isLost &&
        metadata
          .image()
          .liveBrokers()
          .some((broker) => broker.nodeId === node)
      return isRunning ? { leader: nodeId, coordinator: node } : undefined
    }
  }
  return services
})

const inspect = (
  partitions: Partitions["Service"],
  actor: ShareActor | undefined,
  id: SharePartitionId
): ShareInspection | undefined => {
  const found = partitions.servingById(id.topicId, id.partition)
  if (typeof found === "number" || !found.isEpochCommitted) return undefined
  const records = actor?.leader.partitions.get(keyOf(id))?.records
  const { logStartOffset, highWatermark: endOffset } = found
  return { ...id, logStartOffset, endOffset, inFlight: records?.locked ?? 0, redelivered: records?.redelivered ?? 0 }
}
