/** Verifies a direct write whose sync may not have finished before a crash. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Edit } from "@chronik-effect/core/log/Edit.ts"
import { HEADER_BYTES, verifyCrc } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Disk } from "../../io/disk/Disk.ts"
import { LOG_SUFFIX, segmentName } from "../segment/Names.ts"
import { batchSizeAt } from "../segment/SegmentFile.ts"

/** The headers contain the offsets, the epochs and the batches' own CRCs, so they identify a write completely. */
export const addHeaderCrc = (disk: Disk["Service"], crc: number, bytes: Uint8Array, pos: number): number =>
  disk.crc32(bytes.subarray(pos, pos + HEADER_BYTES), crc)

/**
 * Returns whether the file has exactly the bytes that the edit describes. They may exist only in the page cache, so
 * they are then rewritten and synced, together with their names. Throws `DiskError`.
 */
export const secureDirectWrite = (disk: Disk["Service"], topicsDirectory: string, edit: Edit): boolean => {
  assert(edit._tag === "ExtendFile" && edit.direct !== undefined, "only a direct write can be verified")
  const { position, headersCrc } = edit.direct
  const directory = disk.join(topicsDirectory, edit.direct.directory)
  const name = segmentName(edit.file) + LOG_SUFFIX
  if (!disk.list(directory).includes(name)) return false
  const file = disk.open(disk.join(directory, name), "write")
  try {
    const bytes = new Uint8Array(edit.file.size - position)
    if (file.read(bytes, 0, bytes.length, position) < bytes.length) return false
    let crc = 0
    for (let pos = 0, size = 0; pos < bytes.length; pos += size) {
      size = pos + HEADER_BYTES > bytes.length ? 0 : batchSizeAt(bytes, pos, -1, bytes.length - pos)
      if (size === 0 || !verifyCrc(bytes, pos)) return false
      crc = addHeaderCrc(disk, crc, bytes, pos)
    }
    if (crc !== headersCrc) return false
    file.write(bytes, 0, bytes.length, position)
    file.datasyncNow()
  } finally {
    file.close()
  }
  disk.syncDirectory(directory)
  disk.syncDirectory(topicsDirectory)
  return true
}
