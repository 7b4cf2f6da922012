/** Writes the segment files of one salvaged log, and describes them for the manifest. The node builds their indexes. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import { LeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Disk, DiskFile } from "../io/disk/Disk.ts"
import { LOG_SUFFIX, segmentName } from "../storage/segment/Names.ts"
import { FILE_OFFSETS_MAX } from "./SegmentScan.ts"

const FILE_BYTES_MAX = 1 << 30
const BUFFER_BYTES = 1 << 20

export class LogWriter {
  readonly files: Array<{ -readonly [Field in keyof FileEntry]: FileEntry[Field] }> = []
  readonly epochs = LeaderEpochs.fromPairs([])
  readonly #disk: Disk["Service"]
  readonly #directory: string
  readonly #epochMax: number
  #file: DiskFile | undefined
  #buffered: Array<Uint8Array> = []
  #writtenBytes = 0
  #endOffset: number

  constructor(disk: Disk["Service"], directory: string, startOffset: number, epochMax: number) {
    this.#disk = disk
    this.#directory = directory
    this.#endOffset = startOffset
    this.#epochMax = epochMax
  }

  get endOffset(): number {
    return this.#endOffset
  }

  /** Covers the offsets up to `offset` with empty batches, as compaction does. Clients skip them. */
  skipTo(offset: number): void {
    while (this.#endOffset < offset) {
      this.append(fillerBatch(this.#endOffset, Math.min(offset, this.#endOffset + FILE_OFFSETS_MAX), 0))
    }
  }

  /** Appends a batch, which must not change afterward. */
  append(batch: Uint8Array): void {
    const [baseOffset, endOffset] = [RecordBatch.baseOffset(batch, 0), RecordBatch.endOffset(batch, 0)]
    assert(baseOffset === this.#endOffset || this.files.length === 0, "the batches of a log must have no gaps")
    // No checksum covers the leader epoch, so an impossible one is replaced.
    const epoch = RecordBatch.partitionLeaderEpoch(batch, 0)
    this.epochs.assign(epoch <= this.#epochMax ? Math.max(0, epoch) : 0, baseOffset)
    RecordBatch.setPartitionLeaderEpoch(batch, 0, this.epochs.latestEpoch)
    const last = this.files.at(-1)
    if (last && (last.size + batch.length > FILE_BYTES_MAX || endOffset - last.baseOffset > FILE_OFFSETS_MAX))
      this.endFile()
    if (this.#file === undefined) this.#startFile(baseOffset)
    const entry = this.files.at(-1)!
    const timestamp = RecordBatch.maxTimestamp(batch, 0)
    if (entry.firstTimestamp < 0) entry.firstTimestamp = timestamp
    if (timestamp > entry.maxTimestamp)
      Object.assign(entry, { maxTimestamp: timestamp, maxTimestampOffset: endOffset - 1 })
    entry.size += batch.length
    entry.endOffset = this.#endOffset = endOffset
    this.#buffered.push(batch)
    if (entry.size - this.#writtenBytes >= BUFFER_BYTES) this.#write()
  }

  /** Makes the current file durable. The next batch starts a new one. */
  endFile(): void {
    if (this.#file === undefined) return
    this.#write()
    this.#file.datasyncNow()
    this.#file.close()
    this.#file = undefined
    this.#disk.syncDirectory(this.#directory)
  }

  #startFile(baseOffset: number): void {
    const times = { firstTimestamp: -1, maxTimestamp: -1, maxTimestampOffset: baseOffset }
    const entry = { baseOffset, id: 0, endOffset: baseOffset, size: 0, ...times, isClosed: true }
    this.#disk.makeDirectory(this.#directory)
    this.#file = this.#disk.open(this.#disk.join(this.#directory, segmentName(entry) + LOG_SUFFIX), "create")
    this.#writtenBytes = 0
    this.files.push(entry)
  }

  #write(): void {
    const bytes = concatBytes(this.#buffered)
    this.#file!.write(bytes, 0, bytes.length, this.#writtenBytes)
    this.#writtenBytes += bytes.length
    this.#buffered = []
  }
}
