/**
 * Finishes the reads of a fetch that did not fit into one callback.
 *
 * A **cold** read probably needs the disk, and runs in the thread pool. A **postponed** read belongs to a large fetch
 * of old records while producers are active. Such a fetch reads in steps, and rests between them as the node's budget
 * says (`core/quota/WorkBudget`), so that consumers that read from the start take only a part of the event loop.
 */

import type { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import { Effect } from "effect"
import { BackgroundPace, startStep } from "../../storage/wal/BackgroundPace.ts"
import { type PartitionRead, type ReadOptions, readPartition, releaseReads, STEP_BYTES } from "./FetchRead.ts"
import { gathered } from "./GatheredReads.ts"
import { logReadError, readErrorCode } from "./ReadErrors.ts"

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

/** Copies now what the response would otherwise copy for all partitions at once. */
const gatheredRead = (found: PartitionRead): PartitionRead =>
  found.read && found.partition ? { ...found, read: gathered(found.read, found.partition) } : found

/** Reads a fetch's partitions, beginning with `readFirst`. If that fails, it releases the reads. The caller must check access again. */
export const readLate = (
  options: ReadOptions,
  readFirst: () => ReadonlyArray<PartitionRead>,
  maxBytes: number,
  budget: WorkBudget
): Effect.Effect<ReadonlyArray<PartitionRead>> =>
  Effect.suspend(() => {
    const pace = new BackgroundPace(budget, "late-read")
    let endStep = startStep()
    const reads = [...readFirst()]
    return Effect.gen(function* () {
      let bytes = reads.reduce((sum, { read }) => sum + (read?.bytes ?? 0), 0)
      let step = endStep(bytes)
      for (const [i, found] of reads.entries()) {
        if (found.isPostponed) {
          if (step.bytes >= STEP_BYTES) {
            yield* pace.rest(step)
            step = startStep()(0)
          }
          // A step leaves out the cold reads, which do not hold the event loop.
          endStep = startStep()
          reads[i] = gatheredRead(readPartition(options, found.target, maxBytes - bytes, false, false))
          const read = endStep(reads[i].read?.bytes ?? 0)
          step = { ...step, bytes: step.bytes + read.bytes, tookMs: step.tookMs + read.tookMs }
          bytes += read.bytes
        } else reads[i] = gatheredRead(found)
        reads[i] = yield* finishCold(reads[i])
      }
      return reads
    }).pipe(Effect.onError(() => Effect.sync(() => releaseReads(reads))))
  })
