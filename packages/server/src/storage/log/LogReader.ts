/**
 * Assembles the result of a read: first from segment files, then from the write-ahead log (WAL).
 *
 * Files yield one slice per read of up to 1 MiB, ending at a batch boundary. The commit ring (the in-memory buffer of
 * the newest WAL records) yields one view per batch, with a lease that keeps its memory from being reused. WAL data
 * that has left the ring is read in runs of adjacent batches, with one system call per run.
 *
 * Data from disk is verified before it is returned. Each batch's CRC is checked (once while the bytes are recent, and
 * on every read after that). Batches must also be contiguous and have the recorded leader epoch, because the CRC covers
 * neither the base offset nor the leader epoch.
 */
import type { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Cause, Effect } from "effect"
import type { DiskFile } from "../../io/Disk.ts"
import type { Lease } from "../../io/Slabs.ts"
import type { FileSpan } from "./FileSpan.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import { batchSizeAt, type SegmentFile, storageError } from "./SegmentFile.ts"
import type { PooledBuffer } from "./SegmentFileBuffers.ts"
import { BUFFER_BYTES } from "./SegmentFileBuffers.ts"
import { StorageError } from "./SegmentsContext.ts"
import { recordReadTime } from "./SlowReads.ts"

/** The bytes that may lie between an index entry and the wanted batch. */
const INDEX_SLACK_BYTES = 8 * 1024
const STEPPED_BYTES_MIN = 32 * 1024
/**
 * A gap of up to this size between two batches of a partition is read too, which is cheaper than another system call.
 */
const RUN_GAP_BYTES = 4 * 1024

/** The result of `PartitionStore.read`. The reader must release all leases when it is done with the slices. */
export class Read {
  readonly slices: Array<Uint8Array> = []
  readonly leases: Array<Lease> = []
  /** The total size of the slices. For a cold read, an estimate. */
  bytes = 0
  /**
   * Whether the slices include a batch with records. Until they do, another batch is added whatever its size, because
   * some clients treat a response with only empty batches (left by compaction) as the end of the log.
   */
  hasRecords = false
  /** The size of the pooled buffers that the leases hold. It exceeds `bytes` if only part of a buffer is used. */
  pinnedBytes = 0
  /** The offset at which the next read starts. */
  nextOffset: number
  cold: ColdRead | undefined
  /** Replaces `slices`. Set only by `readSpan`. */
  span: FileSpan | undefined

  /** Whether checksums are verified even for recently written bytes. */
  readonly verifiesAll: boolean

  constructor(offset: number, verifiesAll = false) {
    this.nextOffset = offset
    this.verifiesAll = verifiesAll
  }
}

/** A read that should not run on the event loop's thread. */
export interface ColdRead {
  readonly offset: number
  readonly endOffset: number
  readonly maxBytes: number
  readonly minOneBatch: boolean
  readonly verifiesAll?: boolean
}

/** Fills `read`, starting at `read.nextOffset`. */
export const readInto = (
  store: PartitionStore,
  read: Read,
  endOffset: number,
  maxBytes: number,
  minOneBatch: boolean
): void => {
  const { segments } = store
  try {
    while (read.nextOffset < endOffset && read.nextOffset < segments.endOffset) {
      const file = segments.find(read.nextOffset)
      if (file.baseOffset > read.nextOffset) throw file.damaged(`offset ${read.nextOffset} is missing before this file`)
      const scanStart = file.scanStart(read.nextOffset)
      if (!file.isWarm(scanStart.position) || store.context.disk.nowMicros() < store.context.poolUntilMicros) {
        // A read is either entirely cold or not at all. Return the data found so far; the next fetch starts with the
        // cold part.
        if (read.bytes > 0) return
        read.cold = { offset: read.nextOffset, endOffset, maxBytes, minOneBatch, verifiesAll: read.verifiesAll }
        read.bytes = Math.max(1, Math.min(maxBytes, file.size - scanStart.position))
        return
      }
      const scan = new FileScan(store, file, read, endOffset, maxBytes, minOneBatch)
      while (!scan.done) {
        const buffer = store.context.buffers.lease(scan.want)
        const length = readFile(store, file, buffer, scan)
        scan.accept(buffer, length)
      }
      if (scan.full || read.nextOffset < file.endOffset) return
    }
    if (read.nextOffset < endOffset) readWal(store, read, endOffset, maxBytes, minOneBatch)
  } catch (error) {
    for (const lease of read.leases) lease.release()
    throw readFailed(store, error)
  }
}

/** Returns the error to throw for a failed read. Fails the replica if the error shows damage. */
export const readFailed = (store: PartitionStore, error: unknown): unknown => {
  const cause = storageError(store.segments.directory, error)
  store.failIfDamaged(cause)
  return cause
}

const missingOffsetError = (store: PartitionStore, offset: number): StorageError =>
  new StorageError({
    path: store.segments.directory,
    reason: `offset ${offset} is neither in a segment file nor in the WAL`,
    isDamage: true
  })

const readFile = (store: PartitionStore, file: SegmentFile, buffer: PooledBuffer, scan: FileScan): number => {
  const { disk, handles } = store.context
  try {
    const started = disk.nowMicros()
    const length = handles.get(file.logPath).read(buffer.bytes, 0, scan.want, scan.position)
    recordReadTime(store.context, started)
    return length
  } catch (error) {
    buffer.release()
    throw error
  }
}

/** Reads data that is not in the page cache, one chunk at a time through the thread pool. */
export const readCold = Effect.fnUntraced(function* (store: PartitionStore, plan: ColdRead) {
  const read = new Read(plan.offset, plan.verifiesAll)
  const { segments } = store
  // The log start has moved meanwhile. The next read finds that the offset is out of range.
  if (plan.offset < store.logStartOffset) return read
  if (plan.offset >= segments.endOffset) {
    return yield* new StorageError({
      path: segments.directory,
      reason: `the log changed before offset ${plan.offset} could be read. Try again`
    })
  }
  const file = segments.find(plan.offset)
  file.retain()
  yield* Effect.onExit(readColdFile(store, file, read, plan), (exit) =>
    Effect.sync(() => {
      file.release()
      if (exit._tag === "Success") return
      for (const lease of read.leases) lease.release()
      // Retention or compaction may have removed the file from the log meanwhile.
      if (segments.files.includes(file)) store.failIfDamaged(Cause.squash(exit.cause))
    })
  )
  return read
})

const readColdFile = Effect.fnUntraced(function* (
  store: PartitionStore,
  file: SegmentFile,
  read: Read,
  plan: ColdRead
) {
  const { version } = file
  if (file.baseOffset > plan.offset) return yield* missingOffsetError(store, plan.offset)
  const make = () => new FileScan(store, file, read, plan.endOffset, plan.maxBytes, plan.minOneBatch)
  const scan = yield* attempt(file, make)
  while (!scan.done) {
    const handle = yield* attempt(file, () => store.context.handles.pin(file.logPath))
    const buffer = store.context.buffers.lease(scan.want)
    const length = yield* readLater(handle, buffer, scan).pipe(
      Effect.mapError((error) => storageError(file.logPath, error) as StorageError),
      Effect.onExit((exit) =>
        Effect.sync(() => {
          store.context.handles.unpin(file.logPath, handle)
          if (exit._tag === "Failure") buffer.release()
        })
      ),
      // The thread pool writes into the buffer until it calls back, so the buffer must not be released earlier.
      Effect.uninterruptible
    )
    if (file.version !== version) {
      buffer.release()
      return yield* new StorageError({ path: file.logPath, reason: "the log was truncated during the read. Try again" })
    }
    yield* attempt(file, () => scan.accept(buffer, length))
  }
})

const readLater = (handle: DiskFile, buffer: PooledBuffer, scan: FileScan) =>
  Effect.callback<number, unknown>((resume) => {
    handle.readLater(buffer.bytes, 0, scan.want, scan.position, (error, length) =>
      resume(error === undefined ? Effect.succeed(length) : Effect.fail(error))
    )
  })

/** Turns expected disk errors into failures. Defects remain defects. */
const attempt = <A>(file: SegmentFile, run: () => A): Effect.Effect<A, StorageError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      const cause = storageError(file.logPath, error)
      return cause instanceof StorageError ? Effect.fail(cause) : Effect.die(error)
    }
  })

/**
 * Extracts the wanted batches from chunks of one file. The caller does the I/O: it reads `want` bytes at `position`
 * until `done`.
 */
class FileScan {
  position: number
  want: number
  done = false
  /** Whether a limit was reached before the end of the file. */
  full = false

  readonly #store: PartitionStore
  readonly #file: SegmentFile
  readonly #read: Read
  readonly #endOffset: number
  readonly #maxBytes: number
  readonly #minOneBatch: boolean
  #expected: number
  readonly #firstBatchLastOffset: number

  constructor(
    store: PartitionStore,
    file: SegmentFile,
    read: Read,
    endOffset: number,
    maxBytes: number,
    minOneBatch: boolean
  ) {
    this.#store = store
    this.#file = file
    this.#read = read
    this.#endOffset = Math.min(endOffset, file.endOffset)
    this.#maxBytes = maxBytes
    this.#minOneBatch = minOneBatch
    const scanStart = file.scanStart(read.nextOffset)
    this.position = scanStart.position
    this.#expected = scanStart.baseOffset
    this.#firstBatchLastOffset = scanStart.lastOffset
    if (scanStart.baseOffset === read.nextOffset) this.want = this.#chunkSize(0)
    // Read only the header, to skip a large batch.
    else if (file.indexGapBytes(read.nextOffset) > STEPPED_BYTES_MIN)
      this.want = this.#cappedToFile(RecordBatch.HEADER_BYTES)
    else this.want = this.#chunkSize(INDEX_SLACK_BYTES)
  }

  /**
   * Processes the bytes read at `position`. Takes ownership of `buffer`, which is either attached to the result or
   * released.
   */
  accept(buffer: PooledBuffer, length: number): void {
    let kept = false
    try {
      kept = this.#extractBatches(buffer, length)
    } finally {
      if (!kept) buffer.release()
    }
  }

  #extractBatches(buffer: PooledBuffer, length: number): boolean {
    const { bytes } = buffer
    const read = this.#read
    const available = this.#file.size - this.position
    const requestedBytes = this.want
    let pos = 0
    let start = -1
    while (read.nextOffset < this.#endOffset) {
      if (pos + RecordBatch.HEADER_BYTES > length) {
        this.want = this.#chunkSize(INDEX_SLACK_BYTES)
        break
      }
      const size = this.#checkedSizeAt(bytes, pos, available - pos)
      const end = RecordBatch.endOffset(bytes, pos)
      const wanted = end > read.nextOffset
      if (wanted && end <= this.#endOffset && this.#isFull(size)) {
        this.full = true
        break
      }
      if (wanted && pos + size > length) {
        this.want = Math.max(size, this.#chunkSize(0))
        break
      }
      if (end > this.#endOffset) {
        // Verify this batch before stopping. Read limits fall on batch boundaries, so its last offset may be corrupt,
        // and an empty result would look like "no data yet".
        this.#verify(bytes, pos, pos + size, this.position)
        this.full = true
        break
      }
      this.#expected = end
      if (wanted) {
        if (start < 0) start = pos
        if (!read.hasRecords) read.hasRecords = RecordBatch.recordsCount(bytes, pos) > 0
        read.nextOffset = end
        read.bytes += size
      }
      pos += size
    }
    this.position += pos
    this.done = this.full || read.nextOffset >= this.#endOffset
    // Either the file is shorter than the log says, or its batches end before the offsets that it should hold.
    if (!this.done && (this.position >= this.#file.size || (pos === 0 && length < requestedBytes))) {
      throw this.#file.damaged(
        `its batches end at ${this.position + (pos === 0 ? length : 0)}, before offset ${this.#endOffset}`
      )
    }
    if (start < 0) return false
    this.#verify(bytes, start, pos, this.position - pos)
    read.slices.push(bytes.subarray(start, pos))
    read.leases.push(buffer)
    read.pinnedBytes += buffer.bytes.length
    this.#file.readEndedAt(read.nextOffset, this.position)
    return true
  }

  #isFull(size: number): boolean {
    const read = this.#read
    return read.bytes + size > this.#maxBytes && !(this.#minOneBatch && !read.hasRecords)
  }

  #checkedSizeAt(bytes: Uint8Array, pos: number, available: number): number {
    const size = batchSizeAt(bytes, pos, this.#expected, available)
    const isExpectedBatch = this.#expected >= 0 || RecordBatch.lastOffset(bytes, pos) === this.#firstBatchLastOffset
    if (size > 0 && isExpectedBatch && RecordBatch.endOffset(bytes, pos) <= this.#file.endOffset) return size
    throw this.#file.damaged(`there is no valid next batch at position ${this.position + pos}`)
  }

  #verify(bytes: Uint8Array, start: number, end: number, position: number): void {
    const isVerified = !this.#read.verifiesAll && this.#file.isVerified(position + start, position + end)
    for (let pos = start; pos < end; pos += RecordBatch.sizeInBytes(bytes, pos)) {
      if ((isVerified || RecordBatch.verifyCrc(bytes, pos)) && hasRecordedEpoch(this.#store, bytes, pos)) continue
      // Make sure that no later read skips the check.
      this.#file.verifiedTo = this.#file.verifiedFrom
      throw this.#file.damaged(`the batch at position ${position + pos} has an invalid checksum`)
    }
    this.#file.markVerified(position + start, position + end)
  }

  /** Returns the size of the next chunk: the space left in the response, capped at one pooled buffer. */
  #chunkSize(slack: number): number {
    const space = Math.max(RecordBatch.HEADER_BYTES, this.#maxBytes - this.#read.bytes)
    return this.#cappedToFile(Math.min(BUFFER_BYTES, space + slack))
  }

  #cappedToFile(bytes: number): number {
    return Math.min(bytes, this.#file.size - this.position)
  }
}

const hasRecordedEpoch = (store: PartitionStore, bytes: Uint8Array, pos: number): boolean => {
  const recordedEpoch = store.epochs.epochAt(RecordBatch.baseOffset(bytes, pos))
  const epoch = RecordBatch.partitionLeaderEpoch(bytes, pos)
  // The epoch list is bounded, so its first entry also stands for the epochs that were dropped from it.
  return (
    recordedEpoch < 0 ||
    recordedEpoch === epoch ||
    (recordedEpoch === store.epochs.firstEpoch && epoch >= 0 && epoch < recordedEpoch)
  )
}

const readWal = (
  store: PartitionStore,
  read: Read,
  endOffset: number,
  maxBytes: number,
  minOneBatch: boolean
): void => {
  const { index, context } = store
  const { wal } = context
  let chunk: Uint8Array | undefined
  if (index.size === 0 && read.bytes === 0) throw missingOffsetError(store, read.nextOffset)
  for (let i = index.indexOf(read.nextOffset); i < index.size; i++) {
    const length = index.length(i)
    if (index.baseOffset(i) > read.nextOffset) {
      if (read.bytes > 0) return
      throw missingOffsetError(store, read.nextOffset)
    }
    if (index.endOffsetOf(i) > endOffset) return
    if (read.bytes + length > maxBytes && !(minOneBatch && !read.hasRecords)) return
    const address = index.address(i)
    const view = wal.view(address, length)
    if (view === undefined) {
      i = readRun(store, read, i, endOffset, maxBytes)
      continue
    }
    const pinned = chunk !== undefined && wal.chunkAt(address) === chunk
    const lease = pinned ? undefined : wal.lease(address)
    if (pinned || lease !== undefined) {
      if (lease !== undefined) {
        read.leases.push(lease)
        chunk = wal.chunkAt(address)
      }
      read.slices.push(view)
    } else {
      // Slow readers already pin the maximum share of the ring, so this reader gets a copy.
      read.slices.push(new Uint8Array(view))
    }
    read.bytes += length
    read.hasRecords = true
    read.nextOffset = index.endOffsetOf(i)
  }
}

/**
 * Reads batch `first`, and the batches right after it that have also left the ring, with one system call. Returns the
 * index of the last one.
 */
const readRun = (store: PartitionStore, read: Read, first: number, endOffset: number, maxBytes: number): number => {
  const { index, context } = store
  const { wal } = context
  const from = index.address(first)
  const segment = Math.floor(from / wal.segmentBytes)
  let last = first
  let end = from + index.length(first)
  let bytes = read.bytes + index.length(first)
  for (let i = first + 1; i < index.size && index.endOffsetOf(i) <= endOffset; i++) {
    const address = index.address(i)
    bytes += index.length(i)
    const next = address + index.length(i)
    if (address < end || address - end > RUN_GAP_BYTES || next - from > BUFFER_BYTES || bytes > maxBytes) break
    if (Math.floor(next / wal.segmentBytes) !== segment || wal.view(address, index.length(i)) !== undefined) break
    last = i
    end = next
  }
  const buffer = context.buffers.lease(end - from)
  read.leases.push(buffer)
  read.pinnedBytes += buffer.bytes.length
  wal.read(from, end - from, buffer.bytes, 0)
  for (let i = first; i <= last; i++) {
    const pos = index.address(i) - from
    checkWalBatch(store, i, buffer.bytes, pos)
    read.slices.push(buffer.bytes.subarray(pos, pos + index.length(i)))
    read.bytes += index.length(i)
  }
  read.hasRecords = true
  read.nextOffset = index.endOffsetOf(last)
  return last
}

/** Throws `StorageError` unless the bytes at `pos` are batch `i` of the index. */
export const checkWalBatch = (store: PartitionStore, i: number, bytes: Uint8Array, pos: number): void => {
  const { index } = store
  const isExpected =
    RecordBatch.sizeInBytes(bytes, pos) === index.length(i) &&
    RecordBatch.baseOffset(bytes, pos) === index.baseOffset(i) &&
    RecordBatch.verifyCrc(bytes, pos) &&
    hasRecordedEpoch(store, bytes, pos)
  if (isExpected) return
  const reason = `the batch at offset ${index.baseOffset(i)} is damaged in the WAL (address ${index.address(i)})`
  throw readFailed(store, new StorageError({ path: store.segments.directory, reason, isDamage: true }))
}

/**
 * Returns batch `i` of the WAL tier, as a view of the ring or else read into `buffer` and verified. Throws
 * `StorageError`.
 */
export const walBatch = (store: PartitionStore, i: number, buffer: Uint8Array): Uint8Array => {
  const { wal } = store.context
  const length = store.index.length(i)
  const view = wal.view(store.index.address(i), length)
  if (view !== undefined) return view
  const into = length <= buffer.length ? buffer : new Uint8Array(length)
  try {
    wal.read(store.index.address(i), length, into, 0)
  } catch (error) {
    throw readFailed(store, error)
  }
  checkWalBatch(store, i, into, 0)
  return into.subarray(0, length)
}

/**
 * Returns the append time to assume for a batch found in the log: its timestamp, or the current time if that is later.
 * Record timestamps come from the client and may be years old, and a producer that expires too early could have a retry
 * stored twice.
 */
export const lastSeenMillis = (store: PartitionStore, maxTimestamp: number): number =>
  Math.max(maxTimestamp, store.context.nowMillis())

/**
 * Rebuilds the producer state from the log's batch headers, starting at `fromOffset`, up to which `producers` is
 * already current.
 */
export const replayProducers = (
  store: PartitionStore,
  producers: ProducerState = store.producers,
  fromOffset = -1
): void => {
  // Keep the state for deleted records, which the log cannot provide. Truncate it at the first stored batch and not at
  // the log start, which may be within a batch or a file.
  if (fromOffset < 0) producers.truncateTo(firstAvailableOffset(store))
  replayFiles(store, producers, fromOffset)
  const buffer = store.context.buffers.lease(BUFFER_BYTES)
  try {
    for (let i = store.index.indexOf(fromOffset); i < store.index.size; i++) {
      const batch = walBatch(store, i, buffer.bytes)
      producers.appended(batch, 0, store.index.baseOffset(i), lastSeenMillis(store, RecordBatch.maxTimestamp(batch, 0)))
    }
  } catch (error) {
    throw storageError(store.segments.directory, error)
  } finally {
    buffer.release()
  }
  producers.transactions.startAt(store.cleanedOffset)
}

const firstAvailableOffset = ({ segments, index, logStartOffset }: PartitionStore): number => {
  if (segments.files.length > 0) return segments.firstOffset
  return index.size > 0 ? index.firstOffset : logStartOffset
}

/** The part of `replayProducers` that reads files. Returns the offset up to which it read without a gap. */
export const replayFiles = (store: PartitionStore, producers: ProducerState, fromOffset: number): number => {
  let next = Math.max(fromOffset, store.logStartOffset)
  const visit = (bytes: Uint8Array, pos: number): boolean => {
    const baseOffset = RecordBatch.baseOffset(bytes, pos)
    const endOffset = RecordBatch.endOffset(bytes, pos)
    if (endOffset <= fromOffset) return true
    producers.appended(bytes, pos, baseOffset, lastSeenMillis(store, RecordBatch.maxTimestamp(bytes, pos)))
    if (baseOffset <= next) next = Math.max(next, endOffset)
    return true
  }
  for (const file of store.segments.files) {
    if (file.endOffset <= fromOffset) continue
    const scanStart = file.scanStart(Math.max(fromOffset, file.baseOffset))
    // If the scan finds nothing at the index entry, scan from the start. An index is not synced with its file, so the
    // entry may be wrong.
    if (file.scan(scanStart, visit) === scanStart.position)
      file.scan({ position: 0, baseOffset: file.baseOffset, lastOffset: -1 }, visit)
  }
  return next
}
