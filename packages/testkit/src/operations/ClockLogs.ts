/**
 * Takes the logs of one node through skipped time. The node's own retention and cleaner do the work.
 *
 * The node stops only at the deadlines of compaction, because a tombstone's retention starts with the pass that first
 * sees it. Other results do not depend on when the check runs.
 */
import { segmentMsMax } from "@chronik-effect/core/log/SegmentRolls.ts"
import { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { ageClockMillis, onAgeClock, segmentOnAgeClock } from "@chronik-effect/server/storage/cleaning/Ages.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Retention } from "@chronik-effect/server/storage/cleaning/Retention.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Effect } from "effect"
import type { Clock } from "../harness/Clock.ts"
import { nextStepMs } from "../rules/Leaps.ts"

/** Whether a replica leads, and can commit. */
export const canCommit = (partition: Partition): boolean =>
  partition.leads && !partition.isIsolated && !partition.lacksReplicas

export const isCompacted = ({ internal, settings, store }: Partition): boolean =>
  !internal && settings.compacts && store.failure === undefined

export const ageLogs = Effect.fnUntraced(function* (clock: Clock) {
  const { nodeId } = yield* NodeConfig
  const partitions = yield* Partitions
  const retention = yield* Retention
  const starts = new Map([...partitions.all()].map((partition) => [partition, partition.logStartOffset]))
  const compacted = () => [...partitions.all()].filter(isCompacted).map(({ store }) => store)
  while (true) {
    yield* retention.round
    yield* compact(compacted())
    const reachedMs = clock.reachedMs(nodeId)
    if (reachedMs >= clock.elapsedMs) break
    clock.reach(nodeId, reachedMs + nextStepMs(compacted().flatMap(compactionDeadlinesMs), clock.elapsedMs - reachedMs))
  }
  for (const [partition, start] of starts) {
    expireProducers(partition.store)
    if (partition.logStartOffset === start || !canCommit(partition)) continue
    // Wait until the new log start is committed. If the leader changes first, its successor applies retention again.
    yield* Effect.ignore(partition.deleteRecords(partition.logStartOffset))
  }
  yield* (yield* Wal).awaitDurable
})

const compact = Effect.fnUntraced(function* (stores: ReadonlyArray<PartitionStore>) {
  if (stores.length === 0 || !(yield* MetadataStore).brokerConfig().boolean("log.cleaner.enable")) return
  const flusher = yield* Flusher
  const cleaner = yield* LogCleaner
  // Kafka rolls an old segment only when the next record arrives. A test should not have to send that record.
  for (const store of stores) if (rollMillis(store) <= ageClockMillis(store.context)) yield* flusher.flushNow(store)
  while ((yield* cleaner.round) > 0);
})

/** Returns when the active segment is too old, or Infinity if it is empty. */
const rollMillis = (store: PartitionStore): number => {
  const active = store.rolls.segments().at(-1)
  if (active === undefined || store.rolls.activeBaseOffset() >= active.endOffset) return Number.POSITIVE_INFINITY
  const { baseOffset, firstTimestamp, createdMillis } = active
  const startMillis = onAgeClock(store, baseOffset, firstTimestamp < 0 ? createdMillis : firstTimestamp)
  return startMillis + segmentMsMax(store.identity.settings()) + 1
}

/** Returns the time until each moment at which a pass may become due. */
const compactionDeadlinesMs = (store: PartitionStore): ReadonlyArray<number> => {
  const { minCompactionLagMs, maxCompactionLagMs } = store.identity.settings()
  const lags = store.rolls
    .segments()
    .filter(({ endOffset }) => endOffset > store.manifest.state.cleanedOffset)
    .map((segment) => segmentOnAgeClock(store, segment))
    .flatMap((segment) => [segment.maxTimestamp + minCompactionLagMs, segment.firstTimestamp + maxCompactionLagMs + 1])
  const nowMillis = ageClockMillis(store.context)
  return [rollMillis(store), store.manifest.state.deleteHorizonMillis, ...lags].map((millis) => millis - nowMillis)
}

/** Forgets the producers that skipped time has expired. Appends do not consult the clock, so they pay nothing for it. */
const expireProducers = ({ producers, context, listener }: PartitionStore): void => {
  let newestExpired = -1
  for (const { lastAppendMillis } of producers.entries()) {
    const ageMs = context.nowMillis() - lastAppendMillis + context.skipped.sinceMs(lastAppendMillis, "producers")
    if (ageMs >= producers.expirationMs) newestExpired = Math.max(newestExpired, lastAppendMillis)
  }
  if (newestExpired < 0) return
  // One call may scan only some of the tables.
  for (const _ of producers.tables) listener.expireProducers(newestExpired + producers.expirationMs)
}
