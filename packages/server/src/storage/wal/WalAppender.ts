/**
 * The appender is the front end of the write-ahead log (WAL). It places records into the current block in the commit
 * ring (the WAL's memory buffer), and passes finished blocks to the committer.
 *
 * `reserve` is the hot path of the whole node: it writes nine bytes, appends to two typed arrays and allocates nothing.
 * All limits (the end of the chunk, the block and the preallocated file, and the pending bytes) are combined into one
 * address when a block is opened. A record that crosses this address takes the slow path, which opens the next block or
 * rejects the record.
 *
 * **Tiers** The end of the preallocated space is kept for whatever frees space. From the end backward: the clean
 * shutdown mark, a quarter of `metadataReserveBytes` for Edit records, and the rest of it for all records but batches.
 * Essential batches may use the first half of those bytes. The first two tiers are always kept, because a full disk may
 * be detected only after the space has been used, and an unfinished spare segment is removed then.
 *
 * The appender deliberately does no I/O and never waits. It returns -1 for a rejection, and `Wal.awaitSpace` later
 * signals that a retry is worthwhile. Blocks are pooled; a block belongs to the committer from `take` until `recycle`.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import {
  alignUp,
  BATCH_HEADER_BYTES,
  BLOCK_ALIGNMENT,
  BLOCK_HEADER_BYTES,
  CHUNK_OVERHEAD_BYTES,
  CLEAN_STOP,
  encodeRecordHeader,
  isBatchKind,
  isExcludedFromCrc,
  RECORD_HEADER_BYTES,
  WalRecordKind
} from "@chronik-effect/core/wal/Block.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { CommitRing } from "./CommitRing.ts"
import type { ExtraSync, WalEvents } from "./Wal.ts"
import type { WalSegmentFile } from "./WalFile.ts"
import type { WalMaintainer } from "./WalMaintainer.ts"
import type { WalSegments } from "./WalSegments.ts"

/** Only the appender changes a block. */
export type WalBlock = Readonly<Block>

interface Block {
  sequence: number
  segment: WalSegmentFile
  start: number
  end: number
  count: number
  logIds: Uint32Array
  endOffsets: Float64Array
  /** The ranges that the block's CRC excludes, as pairs of positions in the chunk. */
  readonly gaps: Array<number>
  gapCount: number
  flags: number
  /** The other files that must be synced with this block. */
  also: Array<ExtraSync>
  /** The bytes that this block's direct writes put into other files. */
  directBytes: number
}

export interface AppenderOptions {
  readonly segmentBytes: number
  readonly blockBytesMax: number
  readonly pendingBytesMax: number
  readonly metadataReserveBytes: number
  /** The sequence number of the last block on disk. */
  readonly lastSequence: number
  readonly events: Pick<WalEvents["Service"], "opened" | "reserved">
}

const STOP_MARK_BYTES = 2 * BLOCK_ALIGNMENT
/** A deletion needs two blocks: one for its edit, and a later one that proves that the edit is durable. */
const EDIT_RESERVE_BYTES_MIN = 2 * BLOCK_ALIGNMENT
/** The share of the pending limit above which the WAL is under pressure. */
const PRESSURE_SHARE = 1 / 4
/** The kind that selects the limits of an essential batch. Its record is an ordinary batch. */
const ESSENTIAL_BATCH = -1
const NO_BLOCK = -1
const LOG_ID_MAX = 0xffffffff

export class WalAppender {
  readonly recordBytesMax: number

  readonly #ring: CommitRing
  readonly #segments: WalSegments
  readonly #maintainer: WalMaintainer
  readonly #options: AppenderOptions
  /** The preallocated bytes that only Edit records and the clean shutdown mark may use. */
  readonly #lastTiersBytes: number
  readonly #sealed: Array<Block> = []
  readonly #pool: Array<Block> = []
  #open: Block | undefined
  #bytes: Uint8Array
  #chunkBase: number
  /** The end of the last record, where the next one starts. */
  #end: number
  #durableAddress: number
  /** The address up to which the open block accepts records, or -1 if no block is open. */
  #editLimit = NO_BLOCK
  #metadataLimit = NO_BLOCK
  #batchLimit = NO_BLOCK
  /** The limit for producers' batches, which must not get too far ahead of the flusher. */
  #producerLimit = NO_BLOCK
  #sequence: number
  /** The directly written bytes that are not yet known to be durable. */
  #directBytes = 0
  /** The size of the batches that producers and leaders have added since startup. */
  #batchBytes = 0
  /** An address in the newest of those batches. */
  #batchAddress = NO_BLOCK
  #rejected = false
  #full = false
  #stopped = false
  /** Whether the next block goes into the next segment, regardless of the space left in this one. */
  #isEnding = false
  /** The end of the latest block that a producer has tried to open. */
  #wantedEnd = 0
  /** Set while space is withheld. */
  #onWithheld: (() => void) | undefined = undefined

  constructor(ring: CommitRing, segments: WalSegments, maintainer: WalMaintainer, options: AppenderOptions) {
    assert(options.pendingBytesMax <= 2 * ring.chunkBytes, "pending bytes must leave half of the ring to readers")
    assert(options.blockBytesMax <= ring.chunkBytes, "a block must fit into one chunk")
    this.#ring = ring
    this.#segments = segments
    this.#maintainer = maintainer
    this.#options = options
    this.#lastTiersBytes = STOP_MARK_BYTES + Math.max(EDIT_RESERVE_BYTES_MIN, options.metadataReserveBytes / 4)
    this.#sequence = options.lastSequence
    this.#end = segments.head.startAddress
    this.#chunkBase = this.#end
    this.#durableAddress = this.#end
    this.recordBytesMax = ring.chunkBytes - CHUNK_OVERHEAD_BYTES
    ring.enter(this.#end)
    this.#bytes = ring.chunkAt(this.#end)
  }

  /** The end address of all reserved records. */
  get end(): number {
    return this.#end
  }

  /** The address below which everything is on disk. */
  get durableAddress(): number {
    return this.#durableAddress
  }

  get pendingBytes(): number {
    return this.#end - this.#durableAddress
  }

  /** Whether a reservation failed for lack of disk space, and there is still none. */
  get full(): boolean {
    return this.#full && this.#maintainer.cannotGrow
  }

  /** See `Wal.isUnderPressure`. */
  get isUnderPressure(): boolean {
    return (
      this.#rejected ||
      this.pendingBytes > this.#options.pendingBytesMax * PRESSURE_SHARE ||
      this.#maintainer.isUnderPressure
    )
  }

  /** See `Wal.producersWait`. */
  get producersWait(): boolean {
    return this.#wantedEnd > this.#maintainer.producerEnd
  }

  get rejected(): boolean {
    return this.#rejected
  }

  reserve(kind: number, logId: number, length: number, endOffset: number): number {
    assert(
      length >= 0 && logId >= 0 && logId <= LOG_ID_MAX,
      "a WAL record needs a non-negative length and a 32-bit log id"
    )
    const limit = kind === WalRecordKind.Batch ? this.#producerLimit : this.#limitOf(kind)
    if (this.#end + RECORD_HEADER_BYTES + length > limit && !this.#openBlock(kind, length)) return -1
    const header = this.#end
    if (kind === WalRecordKind.Batch) this.#countBatch(header, length)
    const block = this.#open!
    const place = header - this.#chunkBase
    encodeRecordHeader(this.#bytes, place, kind, logId, length)
    const n = block.count
    if (n === block.logIds.length) grow(block)
    block.logIds[n] = logId
    block.endOffsets[n] = endOffset
    block.count = n + 1
    if (isExcludedFromCrc(kind, length)) {
      const payload = place + RECORD_HEADER_BYTES
      const at = 2 * block.gapCount++
      block.gaps[at] = payload + BATCH_HEADER_BYTES
      block.gaps[at + 1] = payload + length
    }
    this.#end = header + RECORD_HEADER_BYTES + length
    this.#options.events.reserved()
    return header + RECORD_HEADER_BYTES
  }

  #countBatch(address: number, bytes: number): void {
    this.#batchBytes += bytes
    this.#batchAddress = address
  }

  /** Tells the budget for other work about the producers. Doing so for each block spares the records a clock reading. */
  #reportProducers(): void {
    const isWaiting = this.#batchAddress >= this.#durableAddress
    this.#maintainer.budget.produced(this.#batchBytes, monotonicMicros() / 1000, isWaiting)
  }

  /** See `Wal.reserveEssential`. */
  reserveEssential(logId: number, length: number, endOffset: number): number {
    if (!this.#maintainer.hasShareForBatches || !this.#openBlock(ESSENTIAL_BATCH, length)) return -1
    // The limit is exact, so that no other batch can follow in the same space.
    this.#producerLimit = this.#end + RECORD_HEADER_BYTES + length
    return this.reserve(WalRecordKind.Batch, logId, length, endOffset)
  }

  #limitOf(kind: number): number {
    if (kind === WalRecordKind.Relocated) return this.#batchLimit
    return kind === WalRecordKind.Edit ? this.#editLimit : this.#metadataLimit
  }

  /** A direct write adds data, so its Edit record must fit under the limits for batches. */
  canReserveDirect(bytes: number, length: number): boolean {
    const directBytes = this.#directBytes + bytes
    if (this.#directBytes > 0 && directBytes > this.#options.pendingBytesMax) return this.#reject()
    if (this.#end + RECORD_HEADER_BYTES + length <= this.#batchLimit) return true
    return length <= this.recordBytesMax && this.#openBlock(WalRecordKind.Relocated, length)
  }

  reserveDirect(
    logId: number,
    length: number,
    endOffset: number,
    bytes: number,
    also: ReadonlyArray<ExtraSync>
  ): number {
    const address = this.reserve(WalRecordKind.Edit, logId, length, endOffset)
    assert(address >= 0, "space must be checked before a direct write is recorded")
    const block = this.#open!
    this.#countBatch(address - RECORD_HEADER_BYTES, bytes)
    block.directBytes += bytes
    this.#directBytes += bytes
    this.#maintainer.countDirectWrite(bytes)
    for (const one of also) {
      if (block.also.some(({ path }) => path === one.path)) one.release()
      else block.also.push(one)
    }
    return address
  }

  /** Opens a block with space for the given record. Returns false, with nothing changed, if there is no space. */
  #openBlock(kind: number, length: number): boolean {
    assert(length <= this.recordBytesMax, `a WAL record must not exceed ${this.recordBytesMax} bytes`)
    const size = BLOCK_HEADER_BYTES + RECORD_HEADER_BYTES + length
    let start = alignUp(this.#end)
    const chunkEnd = this.#chunkBase + this.#ring.chunkBytes
    if (start + size > chunkEnd) start = chunkEnd
    if (this.#stopped) return this.#reject()
    const pending = this.#end > this.#durableAddress
    if (pending && start + size - this.#durableAddress > this.#options.pendingBytesMax) return this.#reject()
    const isFromProducer = kind === WalRecordKind.Batch
    if (this.#onWithheld !== undefined && isBatchKind(kind)) {
      if (isFromProducer) this.#onWithheld()
      return this.#rejectForSegment(kind)
    }
    if (isFromProducer) this.#wantedEnd = start + size + this.#lastTiersBytes
    if (isFromProducer && this.producersWait) return this.#reject()
    const { head, spare } = this.#segments
    const { segmentBytes } = this.#options
    // If the head segment cannot grow on a full disk, move on to a complete spare. Recycled segments may occupy exactly
    // the space that the head would need.
    const isAllocated = start + size <= this.#allocatedEnd(kind)
    const isStuck = this.#maintainer.noSpace && this.#end > head.startAddress && !isAllocated
    const mustEnd = this.#isEnding || (isStuck && spare?.filled === segmentBytes)
    const fitsSpare = spare !== undefined && Math.min(size + this.#lastTiersBytes, segmentBytes) <= spare.filled
    if ((mustEnd && !pending && fitsSpare) || start + size > this.#segmentEnd(kind)) {
      if (!fitsSpare) return this.#rejectForSegment(kind)
      this.#seal()
      this.#maintainer.advance(this.#end)
      this.#isEnding = false
      start = spare.startAddress
      // The skipped range does not count as pending data.
      if (!pending) this.#durableAddress = start
    } else if (!isAllocated) return this.#rejectForSegment(kind)
    this.#seal()
    this.#startBlock(start)
    this.#setLimits(start, size)
    this.#options.events.opened(this.#sequence)
    return true
  }

  /**
   * Ends the head (open) segment, unless it is empty. The ring cannot skip over data in flight, so this takes effect
   * with the first record that is reserved while everything is durable and a spare segment is ready. A node that is
   * never that idle fills its segments soon anyway.
   */
  endSegment(): void {
    this.#isEnding = this.#end > this.#segments.head.startAddress
  }

  /** See `Wal.withholdSpace`. */
  withholdSpace(onRejected: (() => void) | undefined): void {
    this.#onWithheld = onRejected
    this.#batchLimit = NO_BLOCK
    this.#producerLimit = NO_BLOCK
    this.#maintainer.withhold(onRejected !== undefined)
  }

  /** Returns the address up to which a record of this kind may use the head once the head is fully preallocated. */
  #segmentEnd(kind: number): number {
    return this.#segments.head.startAddress + this.#options.segmentBytes - this.#keptBytes(kind, true)
  }

  /** Returns the address up to which a record of this kind may use the preallocated part of the head. */
  #allocatedEnd(kind: number): number {
    const { head } = this.#segments
    const { noSpace, isOutOfSpace } = this.#maintainer
    return head.startAddress + head.filled - this.#keptBytes(kind, noSpace || isOutOfSpace)
  }

  /**
   * Returns the bytes that a record of this kind must leave free. If the head cannot grow and has no successor, batches
   * leave space to metadata, so that the node can still learn of a deletion.
   */
  #keptBytes(kind: number, isHeadFinal: boolean): number {
    if (kind === WalRecordKind.Edit) return STOP_MARK_BYTES
    if (!isHeadFinal || this.#segments.spare !== undefined) return this.#lastTiersBytes
    const share = isBatchKind(kind) ? 1 : kind === ESSENTIAL_BATCH ? 1 / 2 : 0
    return Math.max(this.#lastTiersBytes, STOP_MARK_BYTES + share * this.#options.metadataReserveBytes)
  }

  #reject(): false {
    this.#rejected = true
    return false
  }

  #rejectForSegment(kind: number): false {
    if (kind === ESSENTIAL_BATCH) this.#maintainer.demandForBatch()
    else this.#maintainer.demand(!isBatchKind(kind))
    if (this.#maintainer.cannotGrow) {
      this.#full = true
      this.#maintainer.ranOut()
    }
    return this.#reject()
  }

  #startBlock(start: number): void {
    assert(this.#open === undefined, "a block must be sealed before the next one starts")
    assert(start >= this.#end && start % BLOCK_ALIGNMENT === 0, "a block must be aligned, and follow all records")
    const { chunkBytes } = this.#ring
    const base = start - (start % chunkBytes)
    // The constructor has already entered the very first chunk.
    if (base !== this.#chunkBase) {
      assert(base - this.#durableAddress <= 3 * chunkBytes, "the ring must overwrite only bytes that are on disk")
      this.#ring.enter(base, this.#durableAddress)
      this.#chunkBase = base
      this.#bytes = this.#ring.chunkAt(base)
    }
    const block = this.#pool.pop() ?? makeBlock(this.#segments.head)
    block.sequence = ++this.#sequence
    block.segment = this.#segments.head
    block.start = start
    block.count = 0
    block.gapCount = 0
    block.flags = 0
    block.also = []
    block.directBytes = 0
    this.#open = block
    this.#end = start + BLOCK_HEADER_BYTES
  }

  #setLimits(start: number, size: number): void {
    const base = Math.min(
      this.#chunkBase + this.#ring.chunkBytes,
      start + Math.max(size, this.#options.blockBytesMax),
      Math.max(start + size, this.#durableAddress + this.#options.pendingBytesMax)
    )
    this.#editLimit = Math.min(base, this.#allocatedEnd(WalRecordKind.Edit))
    this.#metadataLimit = Math.min(base, this.#allocatedEnd(WalRecordKind.Metadata))
    if (this.#onWithheld !== undefined) return
    this.#batchLimit = Math.min(base, this.#allocatedEnd(WalRecordKind.Batch), this.#segmentEnd(WalRecordKind.Batch))
    this.#producerLimit = Math.min(this.#batchLimit, Math.max(start + size, this.#maintainer.producerEnd))
  }

  #clearLimits(): void {
    this.#editLimit = NO_BLOCK
    this.#metadataLimit = NO_BLOCK
    this.#batchLimit = NO_BLOCK
    this.#producerLimit = NO_BLOCK
  }

  #seal(): void {
    const block = this.#open
    if (block === undefined) return
    assert(this.#end <= this.#chunkBase + this.#ring.chunkBytes, "a block must lie within one chunk")
    block.end = this.#end
    this.#open = undefined
    this.#clearLimits()
    this.#sealed.push(block)
  }

  /** The segment of the next block to write, or undefined if there is no such block. */
  get nextSegment(): WalSegmentFile | undefined {
    return (this.#sealed[0] ?? this.#open)?.segment
  }

  /** Takes the next block to write, sealing the current block if necessary. There must be one. */
  take(): WalBlock {
    if (this.#sealed.length === 0) this.#seal()
    assert(this.#sealed.length > 0, "there must be a block to take")
    this.#reportProducers()
    return this.#sealed.shift()!
  }

  /** Called when the oldest block in flight is durable, before its writers are notified. */
  committed(block: WalBlock): void {
    assert(this.#durableAddress <= block.start, "the durable address must not move back")
    assert(block.end <= this.#end, "only reserved records can be durable")
    this.#durableAddress = block.end
  }

  recycle(block: WalBlock): void {
    assert(block.end <= this.#durableAddress, "a block must be durable before it is reused")
    this.#reportProducers()
    this.#maintainer.blockDone(block.end)
    this.#directBytes -= block.directBytes
    assert(this.#directBytes >= 0, "each direct write must be counted once")
    this.#pool.push(block)
  }

  /** Called when space may have become available, so rejected reservations are worth retrying. */
  progressed(): void {
    this.#rejected = false
    if (!this.#maintainer.cannotGrow) this.#full = false
  }

  stop(): void {
    this.#stopped = true
    this.#clearLimits()
  }

  /**
   * Returns an empty block for the clean shutdown mark, if the head has space for it. Call it after `stop`, with
   * nothing pending.
   */
  stopMark(): WalBlock | undefined {
    assert(this.#stopped && this.nextSegment === undefined, "the clean shutdown mark must be the last block")
    const { head } = this.#segments
    const start = alignUp(this.#end)
    if (start + BLOCK_HEADER_BYTES > head.startAddress + head.filled) return undefined
    this.#startBlock(start)
    this.#open!.flags = CLEAN_STOP
    return this.take()
  }
}

const makeBlock = (segment: WalSegmentFile): Block => ({
  sequence: 0,
  segment,
  start: 0,
  end: 0,
  count: 0,
  logIds: new Uint32Array(64),
  endOffsets: new Float64Array(64),
  gaps: [],
  gapCount: 0,
  flags: 0,
  also: [],
  directBytes: 0
})

function grow(block: Block): void {
  const logIds = new Uint32Array(2 * block.logIds.length)
  logIds.set(block.logIds)
  const endOffsets = new Float64Array(logIds.length)
  endOffsets.set(block.endOffsets)
  block.logIds = logIds
  block.endOffsets = endOffsets
}
