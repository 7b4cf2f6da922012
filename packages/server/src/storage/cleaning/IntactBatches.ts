/**
 * Finds the intact batches of a segment file that may be damaged, short or missing. Unlike the other readers, it
 * continues after damage. It reads on the calling thread, so the caller must yield between two steps.
 */
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import type { ReadonlyLeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { DiskError, type DiskFile } from "../../io/disk/Disk.ts"
import { batchSizeAt, type SegmentFile } from "../segment/SegmentFile.ts"

const WINDOW_BYTES = 1 << 18
const PAGE_BYTES = 4096

export interface IntactBatch {
  /** Valid until the next step. */
  readonly bytes: Uint8Array
  /** Whether its base offset or leader epoch was wrong, and has been corrected. The checksum covers neither. */
  readonly isCorrected: boolean
}

export class IntactBatches {
  /** The file as it was at the start. The last file of a log may grow meanwhile. */
  readonly entry: FileEntry
  readonly #epochs: ReadonlyLeaderEpochs
  readonly #handle: DiskFile | undefined
  #window = new Uint8Array(0)
  #windowAt = 0
  #position = 0
  #offset: number
  /** Whether a batch ended exactly at the position, so that the next batch's base offset is known. */
  #isInStep = true

  /** Opens the file by name, because a cached descriptor outlives a deletion. Call `close` once. Throws `DiskError`. */
  constructor(file: SegmentFile, epochs: ReadonlyLeaderEpochs) {
    const { disk } = file.context
    this.entry = file.entry
    this.#epochs = epochs
    this.#offset = file.baseOffset
    this.#handle = disk.exists(file.logPath) ? disk.open(file.logPath, "read") : undefined
  }

  get isDone(): boolean {
    return this.#handle === undefined || this.#position + RecordBatch.HEADER_BYTES > this.entry.size
  }

  close(): void {
    this.#handle?.close()
  }

  /** Returns the next batch, or undefined if there is none within one window. Throws `DiskError`. */
  step(): IntactBatch | undefined {
    for (const limit = this.#position + WINDOW_BYTES; !this.isDone && this.#position < limit;) {
      const batch = this.#batchHere()
      if (batch !== undefined) return batch
      this.#position += this.#isInStep ? this.#damagedSize() : 1
      this.#isInStep = false
    }
    return undefined
  }

  #batchHere(): IntactBatch | undefined {
    const header = this.#read(this.#position, RecordBatch.HEADER_BYTES)
    const size = RecordBatch.sizeInBytes(header, 0)
    if (size < RecordBatch.HEADER_BYTES || size > this.entry.size - this.#position) return undefined
    const baseOffset = this.#isInStep ? this.#offset : RecordBatch.baseOffset(header, 0)
    const endOffset = baseOffset + RecordBatch.lastOffsetDelta(header, 0) + 1
    // The damaged bytes held at least one offset.
    const follows = this.#isInStep || (baseOffset > this.#offset && batchSizeAt(header, 0, -1, size) > 0)
    if (!follows || endOffset <= baseOffset || endOffset > this.entry.endOffset) return undefined
    const bytes = this.#read(this.#position, size)
    if (!RecordBatch.verifyCrc(bytes, 0)) return undefined
    const hasEpoch = this.#hasEpoch(baseOffset, RecordBatch.partitionLeaderEpoch(bytes, 0))
    const isCorrected =
      !hasEpoch || RecordBatch.baseOffset(bytes, 0) !== baseOffset || batchSizeAt(bytes, 0, -1, size) === 0
    if (isCorrected && !this.#isInStep) return undefined
    RecordBatch.setBaseOffset(bytes, 0, baseOffset)
    if (!hasEpoch) RecordBatch.setPartitionLeaderEpoch(bytes, 0, this.#epochs.epochAt(baseOffset))
    bytes[RecordBatch.MAGIC_AT] = RecordBatch.MAGIC
    this.#position += size
    this.#offset = endOffset
    this.#isInStep = true
    return { bytes, isCorrected }
  }

  /** The first recorded epoch also stands for the earlier ones, which have been dropped from the list. */
  #hasEpoch(offset: number, epoch: number): boolean {
    const recorded = this.#epochs.epochAt(offset)
    return (
      recorded < 0 || recorded === epoch || (recorded === this.#epochs.firstEpoch && epoch >= 0 && epoch < recorded)
    )
  }

  /**
   * Returns the size of the damaged batch at the position if its header is still right, and otherwise 1. Skipping the
   * batch as a whole keeps a batch inside one of its records from being taken for a part of the log.
   */
  #damagedSize(): number {
    const header = this.#read(this.#position, RecordBatch.HEADER_BYTES)
    const size = batchSizeAt(header, 0, -1, this.entry.size - this.#position)
    const endOffset = this.#offset + RecordBatch.lastOffsetDelta(header, 0) + 1
    if (size === 0) return 1
    const isLast = this.#position + size === this.entry.size && endOffset === this.entry.endOffset
    const next = this.#read(this.#position + size, RecordBatch.HEADER_BYTES)
    return isLast || RecordBatch.baseOffset(next, 0) === endOffset ? size : 1
  }

  /** Returns bytes of the file. Those that it lacks, or that the disk cannot read, are zeros. */
  #read(position: number, length: number): Uint8Array {
    if (position < this.#windowAt || position + length > this.#windowAt + this.#window.length) {
      this.#window = new Uint8Array(Math.max(length, Math.min(WINDOW_BYTES, this.entry.size)))
      this.#windowAt = position
      if (!this.#fill(0, this.#window.length)) {
        for (let at = 0; at < this.#window.length;) {
          const rest = Math.min(PAGE_BYTES - ((position + at) % PAGE_BYTES), this.#window.length - at)
          this.#fill(at, rest)
          at += rest
        }
      }
    }
    return this.#window.subarray(position - this.#windowAt, position - this.#windowAt + length)
  }

  /** Returns false if the range has a bad sector. Any other error says nothing about the file, and is thrown. */
  #fill(at: number, length: number): boolean {
    try {
      this.#handle!.read(this.#window, at, length, this.#windowAt + at)
      return true
    } catch (error) {
      if (error instanceof DiskError && error.code === "EIO") return false
      throw error
    }
  }
}
