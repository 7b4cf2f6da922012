/**
 * The log interface that a coordinator needs from its partition: appending its own batches, and reading the whole log
 * when it loads.
 *
 * The interface is kept narrow so that a coordinator can also run on an in-memory log.
 */

import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import type { Work } from "@chronik-effect/core/base/Work.ts"
import type { BatchOrigin } from "@chronik-effect/core/coordinator/Decision.ts"
import { Tombstones } from "@chronik-effect/core/log/Tombstones.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import {
  isControl,
  isTransactional,
  producerEpoch,
  producerId,
  sizeInBytes
} from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Cause, Data, Effect } from "effect"
import type { Append, AppendFailed } from "../replication/Append.ts"
import type { Partition } from "../replication/Partition.ts"
import type { Read } from "../storage/log/LogReader.ts"
import { StorageError } from "../storage/segment/StorageError.ts"

/** The log could not be read to its end. The coordinator never serves from partial state. */
export class CoordinatorLogUnreadable extends Data.TaggedError("CoordinatorLogUnreadable")<{
  readonly message: string
  readonly cause?: unknown
}> {}

export interface CoordinatorLog {
  readonly name: string
  readonly topic: string
  readonly partition: number
  /** Returns the maximum batch size that the log accepts. */
  readonly batchBytesMax: () => number
  /** Completes when the batch is committed. The bytes must not change until then. See `Append.isEssential`. */
  readonly append: (
    batch: Uint8Array,
    transactionVersion?: number,
    isEssential?: boolean
  ) => Effect.Effect<unknown, AppendFailed>
  /** Describes what the append in progress is waiting for. Returns undefined if there is none. */
  readonly waitsFor: () => string | undefined
  /**
   * Visits the committed records in order. It may leave out a value that a later tombstone deletes. Views of a record
   * are valid only until `visit` returns.
   */
  readonly replay: (visit: VisitRecord) => Effect.Effect<void, CoordinatorLogUnreadable>
  /** Returns whether the log is damaged and has no other replica, so that only an operator can make it readable. */
  readonly needsRepair?: () => boolean
  /** Returns the partition's leader epoch. A later coordinator has a higher one. */
  readonly leaderEpoch: () => number
}

/** A visitor for one record. `origin` is set for transactional records, including markers. */
export type VisitRecord = (record: RecordReader, origin: BatchOrigin | undefined) => void

/** The allowances for a batch's header, and for one record's length fields and deltas. */
export const BATCH_OVERHEAD_BYTES = 61
const RECORD_OVERHEAD_BYTES = 40

/** Returns an upper bound on the size of a record in a batch. */
export const bytesOf = ({ key, value }: { readonly key: Uint8Array; readonly value: Uint8Array | null }): number =>
  key.length + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES

const READ_BYTES = 256 * 1024
const RECORDS_PER_STEP = 16
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024

export const partitionLog = (partition: Partition): CoordinatorLog => {
  const name = `${partition.topic}-${partition.partition}`
  let pending: Append | undefined
  return {
    name,
    topic: partition.topic,
    partition: partition.partition,
    batchBytesMax: () => partition.settings.maxMessageBytes,
    append: (batch, transactionVersion, isEssential = false) =>
      Effect.ensuring(
        partition.appendBatch(batch, transactionVersion, (append) => {
          append.isEssential = isEssential
          pending = append
        }),
        Effect.sync(() => {
          pending = undefined
        })
      ),
    waitsFor: () => pending && `the write to ${name} is not committed: ${partition.waitOf(pending).waitsFor}`,
    needsRepair: () => partition.isOnlyReplica && partition.store.failure !== undefined,
    leaderEpoch: () => partition.leaderEpoch,
    replay: Effect.fnUntraced(function* (visit) {
      // The end is fixed during loading: only this coordinator appends, and not until it has loaded.
      const [start, end] = [partition.logStartOffset, partition.highWatermark]
      const tombstones = new Tombstones(start, end, MEMORY.cleanerBytes)
      yield* visitLog(partition, start, end, (record) => tombstones.note(record))
      yield* visitLog(partition, start, end, (record, origin) => {
        if (origin?.control === true || !tombstones.deletes(record)) visit(record, origin)
      })
    })
  }
}

const visitLog = Effect.fnUntraced(function* (partition: Partition, start: number, end: number, visit: VisitRecord) {
  const name = `${partition.topic}-${partition.partition}`
  for (let offset = start; offset < end;) {
    yield* pace
    const read = yield* readSome(partition, offset, end)
    const batches = concatBytes(read.slices)
    for (const lease of read.leases) lease.release()
    yield* inSlices(visitBatches(name, batches, visit))
    if (read.nextOffset <= offset) {
      return yield* new CoordinatorLogUnreadable({
        message: `${name} has no batch at offset ${offset} although it ends at ${end}`
      })
    }
    offset = read.nextOffset
  }
})

const reasonOf = (cause: Cause.Cause<unknown>): string => {
  const error = Cause.squash(cause)
  return error instanceof StorageError ? error.message : Cause.pretty(cause)
}

const readSome = (partition: Partition, offset: number, end: number): Effect.Effect<Read, CoordinatorLogUnreadable> =>
  Effect.suspend(() => {
    const read = partition.read(offset, end, READ_BYTES, true)
    return read.cold === undefined ? Effect.succeed(read) : partition.store.readCold(read.cold)
  }).pipe(
    Effect.catchCause((cause) =>
      Effect.fail(
        new CoordinatorLogUnreadable({
          message: `${partition.topic}-${partition.partition} cannot be read at offset ${offset}. ${reasonOf(cause)}`,
          cause
        })
      )
    )
  )

/** Visits the records of complete batches. Throws if they do not parse, which is a bug because their CRC was valid. */
export function* visitBatches(name: string, bytes: Uint8Array, visit: VisitRecord): Work<void> {
  for (let pos = 0; pos < bytes.length; pos += sizeInBytes(bytes, pos)) {
    const origin = isTransactional(bytes, pos) ? originAt(bytes, pos) : undefined
    const records = openRecords(bytes, pos, decompress, DECOMPRESSED_BYTES_MAX)
    if (records instanceof CompressionFault)
      throw new Error(`${name}: a batch cannot be decompressed: ${records.message}`)
    while (records.next()) {
      visit(records, origin)
      if (records.index % RECORDS_PER_STEP === 0) yield
    }
    if (records.malformed) throw new Error(`${name}: a batch is malformed: ${records.problem}`)
  }
}

const originAt = (bytes: Uint8Array, pos: number): BatchOrigin => ({
  producerId: producerId(bytes, pos),
  producerEpoch: producerEpoch(bytes, pos),
  transactionVersion: 0,
  control: isControl(bytes, pos)
})
