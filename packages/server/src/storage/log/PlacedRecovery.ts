/**
 * Recovers batches that were written directly to segment files (`PlacedBatches`).
 *
 * Each `Placed` record states that the files are valid up to the end of its batch. That is not certain for the last
 * group commits before a crash, so their data is read back, and the log ends before the first batch with an invalid
 * checksum. Such a batch was never acknowledged. Valid data may exist only in the page cache, so it is rewritten and
 * synced, together with the file names, before it becomes visible.
 */
import { endOffset, sizeInBytes, verifyCrc } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Queue } from "effect"
import { supervise } from "../../actor/Supervisor.ts"
import type { DiskFile } from "../../io/Disk.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { batchSizeAt, LOG_SUFFIX, segmentName } from "./SegmentFile.ts"
import type { StoreContext } from "./SegmentsContext.ts"
import type { RecoveredStream } from "./StreamRecovery.ts"

/** A direct write, as described by a `Placed` record. */
export interface PlacedWrite {
  /** The base offset of the file. */
  readonly file: number
  /** The file position at which the write started. */
  readonly from: number
  readonly isProven: boolean
}

const PIECE_BYTES = 1 << 20
const PROOF_DELAY_MS = 50

/**
 * Ensures that a WAL block follows each direct write, even if the node goes idle. A later block proves that the large
 * batch reached its file. Without it, recovery would mistake damage for a torn write, and the replica would forget a
 * batch that it has acknowledged.
 */
export const provePlaced = Effect.fnUntraced(function* (context: StoreContext) {
  const placed = yield* Queue.sliding<PartitionStore>(1)
  context.onPlaced = (store) => void Queue.offerUnsafe(placed, store)
  const prove = Effect.gen(function* () {
    const store = yield* Queue.take(placed)
    yield* Effect.sleep(PROOF_DELAY_MS)
    yield* context.wal.flushed
    // If the WAL has no space, other blocks are about to be written anyway.
    if (!store.deleted) store.mark(0)
  })
  yield* supervise(
    { name: "direct write confirmer", part: "log", waits: { queue: "a direct write" }, restart: "always" },
    Effect.catchTag(Effect.forever(prove), "WalFailed", () => Effect.void)
  )
})

/**
 * Verifies the direct writes, and removes the batches that are in files from the WAL tier. Returns whether the log had
 * to be truncated, which must then be recorded in the WAL before anything is appended.
 */
export const settlePlaced = (context: StoreContext, directory: string, recovered: RecoveredStream): boolean => {
  const unproven = recovered.placed.filter(({ written }) => !written.isProven)
  const torn = unproven.find(({ written, endOffset }) => !isWhole(context, directory, written, endOffset))
  // The names of new files may not be durable yet either.
  if (unproven.length > 0 && torn !== unproven[0]) context.disk.syncDirectory(directory)
  if (torn !== undefined) recovered.cutPlaced(torn)
  recovered.placedAreSettled()
  return torn !== undefined
}

const isWhole = (context: StoreContext, directory: string, { file, from }: PlacedWrite, end: number): boolean => {
  const { disk } = context
  const path = disk.join(directory, segmentName(file) + LOG_SUFFIX)
  if (!disk.exists(path)) return false
  const handle = disk.open(path, "write")
  try {
    const length = wholeLength(handle, from, end)
    if (length < 0) return false
    writeAgain(handle, from, length)
    return true
  } finally {
    handle.close()
  }
}

/**
 * Returns the size of the batches from position `from` to the one that ends at offset `end`, or -1 unless all are
 * present and valid.
 */
const wholeLength = (file: DiskFile, from: number, end: number): number => {
  const size = file.size()
  const header = new Uint8Array(64)
  let expected = -1
  let position = from
  while (expected < end) {
    file.read(header, 0, header.length, position)
    const length = position + header.length > size ? 0 : batchSizeAt(header, 0, expected, size - position)
    if (length === 0) return -1
    const batch = new Uint8Array(length)
    if (file.read(batch, 0, length, position) < length || !verifyCrc(batch, 0)) return -1
    expected = endOffset(batch, 0)
    position += sizeInBytes(batch, 0)
  }
  return expected === end ? position - from : -1
}

const writeAgain = (file: DiskFile, from: number, length: number): void => {
  const piece = new Uint8Array(Math.min(PIECE_BYTES, length))
  for (let at = 0; at < length; at += piece.length) {
    const read = file.read(piece, 0, Math.min(piece.length, length - at), from + at)
    file.write(piece, 0, read, from + at)
  }
  file.datasyncNow()
}
