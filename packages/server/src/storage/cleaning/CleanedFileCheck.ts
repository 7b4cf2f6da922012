/**
 * The final check of a cleaned file before it replaces the original files. The file is read back completely: its
 * batches must be contiguous, have valid checksums, and cover all its offsets and all its bytes.
 *
 * A bug in the cleaner or a misdirected write therefore costs a pass, never a record. The check deliberately does not
 * verify that the right records survived; the tests of `core/log/CleanBatch` cover that.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import type { CleanWork } from "../log/CleanWork.ts"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import { StorageError } from "../segment/StorageError.ts"
import { walkBatches } from "./CleanReader.ts"

/** Checks a file whose size and end offset are set. Fails if the file must not become part of the log. */
export const checkCleanedFile = Effect.fnUntraced(function* (
  file: SegmentFile,
  work: CleanWork
): Effect.fn.Return<void, DiskError | StorageError> {
  let checkedBytes = 0
  let endOffset = file.baseOffset
  // The check takes no rests, because the file was just written and is read from the page cache.
  yield* walkBatches(file, file.start, { work }, (bytes, pos, size) => {
    checkedBytes += size
    endOffset = RecordBatch.endOffset(bytes, pos)
    return undefined
  }).pipe(
    // Damage in the copy must not fail the replica, whose files are intact. Any other error keeps its reason.
    Effect.mapError((error) =>
      error._tag === "StorageError" && error.isDamage ? mismatchError(file, error.message) : error
    )
  )
  if (checkedBytes === file.size && endOffset === file.endOffset) return
  return yield* mismatchError(
    file,
    `it holds ${checkedBytes} of ${file.size} bytes and ends at offset ${endOffset} instead of ${file.endOffset}`
  )
})

const mismatchError = (file: SegmentFile, detail: string): StorageError =>
  new StorageError({ path: file.logPath, reason: { _tag: "compacted-copy-differs", detail } })
