import { describe, expect, it } from "vitest"
import {
  EPOCH_START_RECORD_BYTES,
  OFFSET_RECORD_BYTES,
  POSITION_RECORD_BYTES,
  readEpochStartRecord,
  readOffsetRecord,
  readPositionRecordEpoch,
  writeEpochStartRecord,
  writeOffsetRecord,
  writePositionRecord
} from "../../src/log/WalRecords.ts"

describe("WalRecords", () => {
  it("reads a position and a bare offset with the same reader", () => {
    const bytes = new Uint8Array(32).fill(0xff)
    writePositionRecord(bytes, 4, 7, 2 ** 40)
    expect(readOffsetRecord(bytes, 4)).toBe(2 ** 40)
    expect(readPositionRecordEpoch(bytes, 4, POSITION_RECORD_BYTES)).toBe(7)

    writeOffsetRecord(bytes, 4, 5)
    expect(readOffsetRecord(bytes, 4)).toBe(5)
    // Bytes after the WAL record are not read.
    expect(readPositionRecordEpoch(bytes, 4, OFFSET_RECORD_BYTES)).toBe(-1)
  })

  it("reads epoch start records in order", () => {
    const bytes = new Uint8Array(3 + 2 * EPOCH_START_RECORD_BYTES)
    writeEpochStartRecord(bytes, 3, 1, 10)
    writeEpochStartRecord(bytes, 3 + EPOCH_START_RECORD_BYTES, 2, 2 ** 41)
    const seen: Array<readonly [number, number]> = []
    readEpochStartRecord(bytes, 3, 2 * EPOCH_START_RECORD_BYTES, (epoch, offset) => seen.push([epoch, offset]))
    expect(seen).toEqual([
      [1, 10],
      [2, 2 ** 41]
    ])
  })
})
