/**
 * Finishes the reads of a fetch that did not fit into one callback.
 *
 * A **cold** read probably needs the disk, and runs in the thread pool. A **postponed** read belongs to a large fetch
 * of old records while producers are active. Such a fetch reads in steps and rests between them, so that a consumer that
 * reads from the start takes only a part of the event loop. It rests only while it is much faster than the producers.
 */
import { Effect } from "effect"
import { afterMillis, monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { type PartitionRead, type ReadOptions, readPartition, releaseReads, STEP_BYTES } from "./FetchRead.ts"
import { gathered } from "./GatheredReads.ts"
import { logReadError, readErrorCode } from "./ReadErrors.ts"

/** A rest lasts this many times as long as the step before it. Sending the bytes costs about as much as reading them. */
const REST_FACTOR = 4
const REST_MS_MAX = 10
const SPEED_MIN = 3

export const isLate = ({ read, isPostponed }: PartitionRead): boolean =>
  read?.cold !== undefined || isPostponed === true

const finishCold = (found: PartitionRead): Effect.Effect<PartitionRead> => {
  const { partition, read } = found
  if (partition === undefined || read?.cold === undefined) return Effect.succeed(found)
  return partition.store.readCold(read.cold).pipe(
    Effect.map((done): PartitionRead => ({ ...found, read: done })),
    Effect.catchCause((cause) => {
      const failed = { ...found, read: undefined, errorCode: readErrorCode(partition, cause) }
      return Effect.as(logReadError(partition, "A cold fetch", cause), failed)
    })
  )
}

const rest = (ms: number): Effect.Effect<void> =>
  Effect.callback((resume) => Effect.sync(afterMillis(Math.ceil(ms), () => resume(Effect.void))))

/** Copies now what the response would otherwise copy for all partitions at once. */
const gatheredRead = (found: PartitionRead): PartitionRead =>
  found.read && found.partition ? { ...found, read: gathered(found.read, found.partition) } : found

/**
 * Finishes the reads in place, or releases them if it fails. `producedBytes` returns the size of all batches that the
 * node has received. The caller must check access again.
 */
export const finishReads = Effect.fnUntraced(
  function* (
    options: ReadOptions,
    reads: Array<PartitionRead>,
    maxBytes: number,
    producedBytes: () => number
  ): Effect.fn.Return<ReadonlyArray<PartitionRead>> {
    const producedBefore = producedBytes()
    let bytes = reads.reduce((sum, { read }) => sum + (read?.bytes ?? 0), 0)
    let step = { bytes, ms: 0 }
    for (const [i, found] of reads.entries()) {
      if (found.isPostponed) {
        if (step.bytes >= STEP_BYTES) {
          const isAhead = bytes >= SPEED_MIN * (producedBytes() - producedBefore)
          if (isAhead) yield* rest(Math.min(REST_FACTOR * step.ms, REST_MS_MAX))
          step = { bytes: 0, ms: 0 }
        }
        const startMicros = monotonicMicros()
        reads[i] = gatheredRead(readPartition(options, found.target, maxBytes - bytes, false, false))
        step.ms += (monotonicMicros() - startMicros) / 1000
        step.bytes += reads[i].read?.bytes ?? 0
        bytes += reads[i].read?.bytes ?? 0
      } else reads[i] = gatheredRead(found)
      reads[i] = yield* finishCold(reads[i])
    }
    return reads
  },
  (finishing, _options, reads) => Effect.onError(finishing, () => Effect.sync(() => releaseReads(reads)))
)
