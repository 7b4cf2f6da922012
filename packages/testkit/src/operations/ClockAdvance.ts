/**
 * Advances a test clock. Only the age of data and of record locks changes: clients keep real time, and so do sessions,
 * leases and elections.
 *
 * An advance is one leap, or one per transaction timeout on the way, because an abort writes markers, which then age.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import type { NodeServices } from "@chronik-effect/server/admin/AdminServer.ts"
import type { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import type { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { afterNextPoll } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { ShareGroups } from "@chronik-effect/server/share/ShareGroups.ts"
import type { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import type { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import type { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { Effect, Exit, Fiber } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { checkLeap, logKey, nextStepMs, withEnds, withLeap } from "../rules/Leaps.ts"
import { abortTimedOut, awaitMarkers, expireOffsetsAndIds, transactionDeadlinesMs } from "./ClockCoordinators.ts"
import { settleJobs, skipWaits } from "./ClockJobs.ts"
import { ageLogs, canCommit, isCompacted } from "./ClockLogs.ts"
import { waitFor } from "./Wait.ts"

export interface Advance {
  readonly ms: number
  /** Whether the time counts toward the timeouts of open transactions. */
  readonly transactions?: boolean | undefined
  readonly timeoutMs?: number | undefined
}

/** Skips time. Resolves once everything that became due is committed. */
export function advanceClock(harness: Harness, { ms, transactions = false, timeoutMs }: Advance): Promise<void> {
  const advance = Effect.gen(function* () {
    // Locks age once, and first: a record that is delivered again keeps its new lock.
    yield* finishRequests(harness)
    yield* onNodes(
      harness,
      ShareGroups.use((shares) => shares.advanceLocks(ms))
    )
    let remainingMs = ms
    do {
      yield* finishRequests(harness)
      const deadlinesMs = transactions ? (yield* onNodes(harness, transactionDeadlinesMs)).flat() : []
      const stepMs = nextStepMs(deadlinesMs, remainingMs)
      yield* leap(harness, stepMs, transactions)
      yield* runChecks(harness, transactions)
      remainingMs -= stepMs
    } while (remainingMs > 0)
  })
  return harness.inTurn(async () => {
    harness.servingNode()
    checkLeap(harness.clock.state.leaps, ms)
    await harness.clock.prepare(timeoutMs)
    await settleJobs(harness)
    await run(harness, "the effects of the skipped time to be committed", advance, timeoutMs)
    // Waits end last, so that a job that becomes due is not aged by the time that it has waited.
    await skipWaits(harness, ms, timeoutMs)
  })
}

/** Applies the skipped time to nodes that have missed it, and to new leaders. */
export async function catchUpWithClock(harness: Harness, timeoutMs: number | undefined): Promise<void> {
  const { clock } = harness
  const catchUp = Effect.gen(function* () {
    yield* finishRequests(harness)
    const ends = yield* endOffsets(harness)
    clock.state = { ...clock.state, leaps: withEnds(clock.state.leaps, ends) }
    yield* runChecks(
      harness,
      clock.state.leaps.all.some(({ transactions }) => transactions)
    )
  })
  await run(harness, "the nodes to catch up with the clock", catchUp, timeoutMs)
}

const run = (harness: Harness, what: string, work: Effect.Effect<void>, timeoutMs: number | undefined): Promise<void> =>
  waitFor(harness, { what, timeoutMs, check: () => Effect.as(work, { value: undefined }) })

type Services = NodeServices | Retention | LogCleaner | Flusher | GroupCoordinator | TransactionCoordinator

/** Runs an effect on every serving node. A node that stops meanwhile interrupts it, and has no result. */
const onNodes = <A, E>(harness: Harness, effect: Effect.Effect<A, E, Services>): Effect.Effect<ReadonlyArray<A>> =>
  Effect.suspend(() => {
    // A node's context has all of its services, although its type lists only those that the admin API uses.
    const onNode = Effect.flatMap(Effect.forkScoped(effect as Effect.Effect<A, E, NodeServices>), Fiber.await)
    const running = harness.nodes.filter(({ isServing }) => isServing).map((node) => node.run(onNode))
    return Effect.flatMap(
      Effect.promise(() => Promise.all(running)),
      (exits) => Effect.orDie(Effect.all(exits.filter((exit) => !Exit.hasInterrupts(exit))))
    )
  })

const allReplicas = (harness: Harness): Effect.Effect<ReadonlyArray<Partition>> =>
  Effect.map(
    onNodes(
      harness,
      Partitions.useSync((partitions) => [...partitions.all()])
    ),
    (byNode) => byNode.flat()
  )

const nextPoll = Effect.callback<void>((resume) => afterNextPoll(() => resume(Effect.void)))

/** Reads what clients have sent, and waits until their writes are committed. */
const finishRequests = Effect.fnUntraced(function* (harness: Harness) {
  // The first poll may already be in progress.
  yield* Effect.andThen(nextPoll, nextPoll)
  yield* onNodes(harness, awaitMarkers)
  const replicas = yield* allReplicas(harness)
  const committed = new Map<string, number>()
  for (const leader of replicas.filter(canCommit)) {
    yield* awaitCommitted(harness, leader, leader.logEndOffset, () => canCommit(leader))
    committed.set(logKey(leader), leader.highWatermark)
  }
  // Each replica compacts for itself, and only up to the high watermark that it knows.
  for (const follower of replicas.filter(isCompacted)) {
    yield* awaitCommitted(
      harness,
      follower,
      committed.get(logKey(follower)) ?? 0,
      () => follower.follows && !follower.isIsolated
    )
  }
})

/** Waits until a replica's high watermark reaches `offset`, for as long as `isPossible` holds. */
const awaitCommitted = Effect.fnUntraced(function* (
  harness: Harness,
  replica: Partition,
  offset: number,
  isPossible: () => boolean
) {
  while (replica.highWatermark < offset && replica.closedWith === ErrorCode.NONE && isPossible()) {
    const seen = replica.highWatermark
    const moved = Effect.callback<void>((resume) => {
      if (replica.highWatermark !== seen) return resume(Effect.void)
      const wait = new ByteWait(() => {
        wait.cancel()
        afterNextPoll(() => resume(Effect.void))
      })
      wait.addPartition(replica.readable(false), Number.MAX_SAFE_INTEGER)
      wait.waitFor(1)
      return Effect.sync(() => wait.cancel())
    })
    yield* Effect.raceFirst(moved, harness.nextChange())
  }
})

/** Returns the committed end of every log, or Infinity if none of its replicas is serving. */
const endOffsets = Effect.fnUntraced(function* (harness: Harness) {
  const ends = new Map<string, number>()
  for (const replica of yield* allReplicas(harness)) {
    ends.set(logKey(replica), Math.max(ends.get(logKey(replica)) ?? 0, replica.highWatermark))
  }
  for (const topics of yield* onNodes(
    harness,
    MetadataStore.useSync((metadata) => [...metadata.image().topics()])
  )) {
    for (const { topicId, partitions } of topics) {
      const keys = partitions.map(({ partition }) => logKey({ topicId, partition }))
      for (const key of keys) ends.getOrInsert(key, Number.POSITIVE_INFINITY)
    }
  }
  return ends
})

const leap = Effect.fnUntraced(function* (harness: Harness, ms: number, transactions: boolean) {
  const { clock } = harness
  const ends = yield* endOffsets(harness)
  const now = Effect.clockWith(({ currentTimeMillis }) => currentTimeMillis)
  const atMillis = yield* now
  // A connected producer keeps real time and expects its ids to stay valid.
  const leaps = withLeap(
    withEnds(clock.state.leaps, ends),
    { atMillis, ms, transactions, producers: !clock.hasProducers },
    ends
  )
  clock.state = { ...clock.state, leaps }
  // Leave the leap's millisecond, so that no later timestamp can be taken for an earlier one.
  yield* Effect.sleep(2)
})

const runChecks = Effect.fnUntraced(function* (harness: Harness, transactions: boolean) {
  yield* onNodes(harness, ageLogs(harness.clock))
  if (transactions) yield* onNodes(harness, abortTimedOut)
  yield* onNodes(harness, expireOffsetsAndIds)
  harness.changed()
})
