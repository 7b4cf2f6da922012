/**
 * The workload of a compacted partition between two crashes: keyed appends, cleaner passes, reads while files are replaced,
 * and clock jumps that expire tombstones. `KeyedLog` defines the valid results.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Clock, Effect } from "effect"
import { readAll } from "./DurabilityModel.ts"
import type { KeyedLog } from "./KeyedLog.ts"
import { NODE_ID, type StorageStack } from "./StorageStack.ts"

export const TOPIC_ID = "TTTTTTTTTTTTTTTTTTTTTA"
export const DELETE_RETENTION_MS = 60_000

/** The real clock plus an offset that the test controls. */
export class ShiftedTime {
  shiftMs = 0

  readonly provide = <A, E>(effect: Effect.Effect<A, E>): Effect.Effect<A, E> =>
    Effect.clockWith((real) => {
      const now = () => real.currentTimeMillisUnsafe() + this.shiftMs
      const clock: Clock.Clock = Object.assign(Object.create(real) as Clock.Clock, {
        currentTimeMillisUnsafe: now,
        currentTimeMillis: Effect.sync(now)
      })
      return Effect.provideService(effect, Clock.Clock, clock)
    })
}

export const compactedTopic = (configs: Readonly<Record<string, string>> = {}): Command => ({
  _tag: "CreateTopic",
  name: "kv",
  topicId: TOPIC_ID,
  internal: false,
  partitions: [{ replicas: [NODE_ID], isr: [NODE_ID], leader: NODE_ID }],
  configs: Object.entries({
    "cleanup.policy": "compact",
    "segment.bytes": "20000",
    "min.cleanable.dirty.ratio": "0.2",
    "delete.retention.ms": String(DELETE_RETENTION_MS),
    "file.delete.delay.ms": "0",
    ...configs
  })
})

export interface CleaningRun {
  readonly stack: StorageStack
  readonly log: KeyedLog
  readonly random: Prng
  readonly time: ShiftedTime
  readonly isAlive: () => boolean
}

export const partitionOf = (stack: StorageStack) => stack.partitions.findById(TOPIC_ID, 0)!
const nowOf = ({ stack }: CleaningRun) => stack.stores.context.nowMillis()

/** Checks all readable records against the records that were sent. */
export const verifyWhole = Effect.fnUntraced(function* (life: CleaningRun) {
  const { log, stack } = life
  const partition = partitionOf(stack)
  const { logStartOffset: start, highWatermark: end } = partition
  const untouchedFrom = partition.store.segments.endOffset
  const bytes = yield* readAll(partition, start, end)
  if (!life.isAlive()) return bytes
  log.verify(bytes, { start, end, nowMillis: nowOf(life), untouchedFrom: Math.max(0, untouchedFrom) })
  return bytes
})

const append = (life: CleaningRun) =>
  Effect.forEach(
    Array.from({ length: life.random.between(1, 8) }),
    () => life.log.append(partitionOf(life.stack), life.random, nowOf(life), life.isAlive),
    { concurrency: "unbounded", discard: true }
  )

/** Runs a cleaner pass while reads at random offsets are in flight. */
const cleanUnderReaders = (life: CleaningRun) => {
  const { stack, random } = life
  const reader = Effect.suspend(() => {
    const partition = partitionOf(stack)
    const { logStartOffset, highWatermark } = partition
    const from = random.between(logStartOffset, highWatermark)
    return from === highWatermark
      ? Effect.void
      : readAll(partition, from, highWatermark, random.pick([300, 3_000])).pipe(
          Effect.tap((bytes) => Effect.sync(() => verifyPart(life, bytes, highWatermark)))
        )
  })
  return Effect.all([stack.cleaner.round, reader, reader, reader], { concurrency: "unbounded", discard: true })
}

/** Checks the result of an in-flight read, whether it came from the old or the new files. */
const verifyPart = ({ log, isAlive, stack }: CleaningRun, bytes: Uint8Array, end: number): void => {
  if (!isAlive() || bytes.length === 0) return
  const { segments } = partitionOf(stack).store
  const nowMillis = stack.stores.context.nowMillis()
  const start = RecordBatch.baseOffset(bytes, 0)
  log.verify(bytes, { start, end, nowMillis, untouchedFrom: segments.endOffset, isUnderSwap: true })
}

/**
 * Sets cleanup.policy. Only an uncompacted topic writes large batches directly to its files, and they remain when
 * compaction is enabled again.
 */
export const setPolicy = ({ stack }: CleaningRun, value: "compact" | "delete") =>
  stack.metadata.propose(
    {
      _tag: "AlterConfigs",
      resourceType: 2,
      resource: TOPIC_ID,
      changes: [{ name: "cleanup.policy", op: 0, value }]
    },
    60_000
  )

/** Runs `steps` steps. Results after a crash are ignored. */
export const runCleaning = Effect.fnUntraced(function* (life: CleaningRun, steps: number) {
  const { random, stack } = life
  for (let step = 0; step < steps && life.isAlive(); step++) {
    const dice = random.below(100)
    if (dice < 65) yield* append(life)
    else if (dice < 70) yield* setPolicy(life, random.pick(["compact", "delete"]))
    else if (dice < 82) yield* cleanUnderReaders(life)
    else if (dice < 87) yield* stack.flusher.flushNow(partitionOf(stack).store)
    else if (dice < 89) yield* stack.flusher.erase
    else if (dice < 92) {
      life.time.shiftMs += random.pick([1_000, DELETE_RETENTION_MS])
    } else {
      yield* verifyWhole(life)
      if (life.isAlive()) life.log.verifyProducers(partitionOf(stack), nowOf(life))
    }
    life.log.throwIfViolated()
  }
  yield* stack.wal.awaitDurable
})
