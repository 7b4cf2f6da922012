/**
 * What a start makes of batches that were put straight into files (`PlacedBatches`).
 *
 * Each `Placed` frame says that the files are right up to its batch's end. Of the last flights before a crash that is not known:
 * what they wrote is read back, and where a checksum is wrong the log ends before it. Nobody was told that it was there. What is right
 * may stand in the page cache only, so it is written again and synced, with the names, before anybody hears of it.
 */
import { endOffset, sizeInBytes, verifyCrc } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Queue } from "effect"
import { supervise } from "../../actor/Supervisor.ts"
import type { DiskFile } from "../../io/Disk.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { batchSizeAt, LOG_SUFFIX, segmentName } from "./SegmentFile.ts"
import type { StoreContext } from "./SegmentsContext.ts"
import type { RecoveredStream } from "./StreamRecovery.ts"

/** From a `Placed` frame. */
export interface PlacedWrite {
  /** Base offset of the file. */
  readonly file: number
  /** Position where the write began. */
  readonly from: number
  readonly isProven: boolean
}

const PIECE_BYTES = 1 << 20
const PROOF_DELAY_MS = 50

/**
 * A later block of the WAL proves that a large batch reached its file, so one is written even if the node goes idle. Without it a
 * start would take damage for a torn write, and the replica would forget a batch that it has acknowledged.
 */
export const provePlaced = Effect.fnUntraced(function* (context: StoreContext) {
  const placed = yield* Queue.sliding<PartitionStore>(1)
  context.onPlaced = (store) => void Queue.offerUnsafe(placed, store)
  const prove = Effect.gen(function* () {
    const store = yield* Queue.take(placed)
    yield* Effect.sleep(PROOF_DELAY_MS)
    yield* context.wal.flushed
    // If the WAL has no room, other blocks are about to be written.
    if (!store.deleted) store.mark(0)
  })
  yield* supervise(
    { name: "large batch proof", part: "log", waits: { queue: "a large batch" }, restart: "always" },
    Effect.catchTag(Effect.forever(prove), "WalFailed", () => Effect.void)
  )
})

/**
 * Takes out of the WAL's part what is in files. Answers whether something had to be cut: the WAL must then be told before anything
 * is appended.
 */
export const settlePlaced = (context: StoreContext, directory: string, recovered: RecoveredStream): boolean => {
  const unproven = recovered.placed.filter(({ written }) => !written.isProven)
  const torn = unproven.find(({ written, endOffset }) => !isWhole(context, directory, written, endOffset))
  // The names of new files were on their way to the disk with them.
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

/** Bytes of the batches from `from` to the one that ends at `end`; -1 unless all are there and right. */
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
