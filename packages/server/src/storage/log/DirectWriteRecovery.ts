/**
 * Recovers batches that were written directly to segment files (`DirectWrites`).
 *
 * Each `Placed` record in the WAL states that the files are valid up to the end of its batch. For the last group
 * commits before a crash, the file sync may not have finished. Their data is therefore read back, and the log ends
 * before the first batch with an invalid checksum. Such a batch was never acknowledged. Valid data may exist only in
 * the page cache, so it is rewritten and synced, together with its directory entry, before it becomes visible.
 */
import { endOffset, sizeInBytes, verifyCrc } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Queue } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import type { DiskFile } from "../../io/Disk.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { batchSizeAt, LOG_SUFFIX, segmentName } from "./SegmentFile.ts"
import type { StoreContext } from "./SegmentsContext.ts"
import type { RecoveredLog } from "./WalLogRecovery.ts"

/** A direct write, as described by a `Placed` record. */
export interface RecoveredDirectWrite {
  /** The base offset of the file. */
  readonly file: number
  /** The file position at which the write started. */
  readonly from: number
  readonly isProven: boolean
}

const CHUNK_BYTES = 1 << 20
const PROOF_DELAY_MS = 50

/**
 * Ensures that a WAL block follows each direct write, even if the node goes idle. That later block proves that the
 * large batch reached its file. Without the proof, recovery would mistake damage for a torn write, and the replica
 * would forget a batch that it has acknowledged.
 */
export const confirmDirectWrites = Effect.fnUntraced(function* (context: StoreContext) {
  const directWrites = yield* Queue.sliding<PartitionStore>(1)
  context.onDirectWrite = (store) => void Queue.offerUnsafe(directWrites, store)
  const prove = Effect.gen(function* () {
    const store = yield* Queue.take(directWrites)
    yield* Effect.sleep(PROOF_DELAY_MS)
    yield* context.wal.awaitDurable
    // Write a no-op record. It may fail for lack of WAL space, but then other blocks are about to be written anyway.
    if (!store.deleted) store.mark(0)
  })
  yield* supervise(
    { name: "direct write confirmer", part: "log", waits: { queue: "a direct write" }, restart: withBackoff },
    Effect.catchTag(Effect.forever(prove), "WalFailed", () => Effect.void)
  )
})

/**
 * Verifies the direct writes, and removes the batches that are in files from the recovered list of WAL batches. Returns
 * whether the log had to be truncated. The caller must record such a truncation in the WAL before anything is appended.
 */
export const recoverDirectWrites = (context: StoreContext, directory: string, recovered: RecoveredLog): boolean => {
  const unproven = recovered.direct.filter(({ written }) => !written.isProven)
  const torn = unproven.find(({ written, endOffset }) => !isIntact(context, directory, written, endOffset))
  // Sync the directory too, because the names of new files may not be durable yet.
  if (unproven.length > 0 && torn !== unproven[0]) context.disk.syncDirectory(directory)
  if (torn !== undefined) recovered.truncateDirect(torn)
  recovered.markDirectFlushed()
  return torn !== undefined
}

const isIntact = (
  context: StoreContext,
  directory: string,
  { file, from }: RecoveredDirectWrite,
  end: number
): boolean => {
  const { disk } = context
  const path = disk.join(directory, segmentName(file) + LOG_SUFFIX)
  if (!disk.exists(path)) return false
  const handle = disk.open(path, "write")
  try {
    const length = intactLength(handle, from, end)
    if (length < 0) return false
    rewriteAndSync(handle, from, length)
    return true
  } finally {
    handle.close()
  }
}

/**
 * Returns the size of the batches from position `from` to the one that ends at offset `end`, or -1 unless all are
 * present and valid.
 */
const intactLength = (file: DiskFile, from: number, end: number): number => {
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

const rewriteAndSync = (file: DiskFile, from: number, length: number): void => {
  const chunk = new Uint8Array(Math.min(CHUNK_BYTES, length))
  for (let at = 0; at < length; at += chunk.length) {
    const read = file.read(chunk, 0, Math.min(chunk.length, length - at), from + at)
    file.write(chunk, 0, read, from + at)
  }
  file.datasyncNow()
}
