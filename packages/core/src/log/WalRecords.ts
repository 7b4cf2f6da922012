/**
 * Payload formats of the WAL records that change a partition's log, other than record batches.
 *
 * ```
 *   Truncate       offset i64   removes everything from this offset on, in segment files too
 *                  [epoch i32]  the last epoch to keep. If absent, all epochs that start at the offset are removed
 *   LogStart       offset i64   removes everything below. If beyond the log end, the log is reset to start there
 *   HighWatermark  offset i64   everything below is committed
 *   Promise        epoch i32    this replica no longer accepts, appends or sends anything in a lower epoch
 *   Hosted         offset i64   the metadata offset at which this node created the empty log
 *                  [dropped u8 = 1]   or at which it dropped the log, voiding earlier records except the promise
 *   Marker         (epoch i32, start offset i64)…   epoch starts, oldest first; an unclean epoch as its complement
 * ```
 * A batch record holds the record batch verbatim and needs no codec. A large batch is written directly to its segment
 * file, and the WAL holds only a reference:
 * ```
 *   Placed         file i64     the base offset of the segment file, which is its name
 *                  from i64     the file position where the write started; this batch is the last of that write
 *                  header       the batch header, 61 bytes
 * ```
 * The reference is valid if every batch of that write has a correct checksum. It then confirms that the segment files
 * are correct up to the end of the batch.
 */
import { readInt32, readInt64, writeInt32, writeInt64 } from "../base/Bytes.ts"
import { BATCH_HEADER_BYTES } from "../wal/Block.ts"

export const OFFSET_RECORD_BYTES = 8
export const DIRECT_RECORD_BYTES = 16 + BATCH_HEADER_BYTES
export const POSITION_RECORD_BYTES = 12
export const EPOCH_START_RECORD_BYTES = 12

export const writeOffsetRecord = (into: Uint8Array, at: number, offset: number): void => writeInt64(into, at, offset)

export const readOffsetRecord = (bytes: Uint8Array, at: number): number => readInt64(bytes, at)

export const PROMISE_RECORD_BYTES = 4
export const DROPPED_RECORD_BYTES = 9

export const writePromiseRecord = (into: Uint8Array, at: number, epoch: number): void => writeInt32(into, at, epoch)

export const readPromiseRecord = (bytes: Uint8Array, at: number): number => readInt32(bytes, at)

export const writeDroppedRecord = (into: Uint8Array, at: number, offset: number): void => {
  writeInt64(into, at, offset)
  into[at + OFFSET_RECORD_BYTES] = 1
}

export const isDroppedRecord = (bytes: Uint8Array, at: number, length: number): boolean =>
  length >= DROPPED_RECORD_BYTES && bytes[at + OFFSET_RECORD_BYTES] === 1

/** Writes a direct-write record for the batch that starts at `batch[pos]`. */
export const writeDirectRecord = (
  into: Uint8Array,
  at: number,
  file: number,
  from: number,
  batch: Uint8Array,
  pos: number
): void => {
  writeInt64(into, at, file)
  writeInt64(into, at + 8, from)
  into.set(batch.subarray(pos, pos + BATCH_HEADER_BYTES), at + DIRECT_HEADER_AT)
}

/** The position of the batch header within a direct-write record. */
export const DIRECT_HEADER_AT = 16

export const readDirectRecord = (bytes: Uint8Array, at: number): { readonly file: number; readonly from: number } => ({
  file: readInt64(bytes, at),
  from: readInt64(bytes, at + 8)
})

/** Writes a log position, the payload of a Truncate record. */
export const writePositionRecord = (into: Uint8Array, at: number, epoch: number, offset: number): void => {
  writeInt64(into, at, offset)
  writeInt32(into, at + OFFSET_RECORD_BYTES, epoch)
}

/** Reads the epoch of a log position, or returns -1 if the record has only an offset. */
export const readPositionRecordEpoch = (bytes: Uint8Array, at: number, length: number): number =>
  length >= POSITION_RECORD_BYTES ? readInt32(bytes, at + OFFSET_RECORD_BYTES) : -1

export const writeEpochStartRecord = (
  into: Uint8Array,
  at: number,
  epoch: number,
  startOffset: number,
  unclean = false
): void => {
  writeInt32(into, at, unclean ? ~epoch : epoch)
  writeInt64(into, at + 4, startOffset)
}

export const readEpochStartRecord = (
  bytes: Uint8Array,
  at: number,
  length: number,
  visit: (epoch: number, startOffset: number, unclean: boolean) => void
): void => {
  for (let pos = at; pos + EPOCH_START_RECORD_BYTES <= at + length; pos += EPOCH_START_RECORD_BYTES) {
    const epoch = readInt32(bytes, pos)
    visit(epoch < 0 ? ~epoch : epoch, readInt64(bytes, pos + 4), epoch < 0)
  }
}
