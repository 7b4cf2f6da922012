/**
 * Connects one replica's state machine to its log in storage and to the requests that are waiting on its partition.
 *
 * Each state machine write becomes WAL records and a change to the `PartitionStore` in a single step. Append requests
 * for followers use the stored bytes without copying. They are slices of the commit ring (the in-memory buffer of the
 * newest WAL records) or of file buffers, and a lease keeps that memory from being reused until the request has been
 * sent.
 */
import { unreachable } from "@chronik-effect/core/base/Assert.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { LogRead, ReplicaShell } from "@chronik-effect/core/node/HostedReplica.ts"
import { failureFromDefect, type ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { ownedBatches } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import {
  baseOffset as baseOffsetOf,
  endOffset as endOffsetOf,
  NO_PRODUCER_ID,
  partitionLeaderEpoch,
  producerId,
  sizeInBytes
} from "@chronik-effect/core/record/RecordBatch.ts"
import type { AppendRequest, Batch } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { RecoveredReplica } from "@chronik-effect/core/replication/Assignment.ts"
import type { OffsetAndEpoch } from "@chronik-effect/core/replication/OffsetAndEpoch.ts"
import type { Discard, ReplicaWrite, SaveState } from "@chronik-effect/core/replication/Output.ts"
import type { SendPlan } from "@chronik-effect/core/replication/SendPlan.ts"
import { Cause, Effect } from "effect"
import { DiskError } from "../io/Disk.ts"
import { monotonicMicros } from "../io/EventLoopTick.ts"
import type { Recorder } from "../observe/Recorder.ts"
import { type PartitionStore, Read } from "../storage/log/PartitionStore.ts"
import { saveLeaderProducers } from "../storage/log/PartitionStoreSnapshots.ts"
import { StorageError } from "../storage/log/SegmentsContext.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import { type CatchUpReader, type CatchUpThrottle, CHUNK_BYTES } from "./CatchUpThrottle.ts"
import type { Partition } from "./Partition.ts"
import type { ReassignmentThrottle } from "./ReassignmentThrottle.ts"
import type { Attempt, ReplicaWrites } from "./ReplicaWrites.ts"
import type { SavedRecords } from "./SavedRecords.ts"

export interface ReplicaParts {
  readonly wal: Wal["Service"]
  readonly writes: ReplicaWrites
  readonly nowMillis: () => number
  readonly runFork: (effect: Effect.Effect<void>) => void
  /** Called when a read for the peer can be retried, because the data that it had to wait for is available. */
  readonly readable: (replica: PartitionReplica, peer: number) => void
  readonly history: CatchUpThrottle
  readonly saved?: SavedRecords
  /** Whether another replica of the partition is out of sync or unreachable. */
  readonly isDegraded?: (partition: Partition) => boolean
  readonly throttle?: ReassignmentThrottle<PartitionReplica>
  /** Returns the bytes that this replica's state machine has sent to the peer and that are not yet acknowledged. */
  readonly unconfirmedBytes: (replica: PartitionReplica, peer: number) => number
  readonly drop: (partition: Partition, at: number) => void
  readonly recorder: Recorder
}

/** One disk read for a peer that is far behind. */
interface DiskRead {
  readonly from: number
  readonly read: Read | undefined
}

/** The delay before a failed read is retried. */
const READ_RETRY_MS = 1_000

/** The minimum interval between high watermark records while a replica is missing. */
const HIGH_WATERMARK_WRITE_INTERVAL_MS = 100

const EMPTY_READ: LogRead<Uint8Array> = { batches: [], bytes: 0 }

export class PartitionReplica implements ReplicaShell<Uint8Array>, CatchUpReader {
  readonly partition: Partition
  readonly #store: PartitionStore
  readonly #parts: ReplicaParts
  /** Disk reads in progress or ready, by peer. */
  readonly #diskReads = new Map<number, DiskRead>()
  /** The offset at which the last read from the store started, by peer. */
  readonly #readFrom = new Map<number, number>()
  /** The last read error that was logged, by peer. */
  readonly #readErrors = new Map<number, string>()
  /**
   * Whether a write has thrown. Later writes are then dropped, because they must not reach the log without the failed
   * write.
   */
  #isBroken = false
  #persistedMicros = Number.NEGATIVE_INFINITY

  constructor(partition: Partition, parts: ReplicaParts) {
    this.partition = partition
    this.#store = partition.store
    this.#parts = parts
  }

  // --- writes

  write(sequence: number, write: ReplicaWrite<Uint8Array>): void {
    const { writes } = this.#parts
    if (write._tag !== "Batches" && write._tag !== "Bulk") return this.#enqueue(sequence, write)
    const { batches } = write
    let appended = 0
    if (write._tag === "Batches" && !writes.isWaiting && !this.#isBroken) {
      appended = this.#appendNext(write, sequence)
      if (appended > 0 && batches[appended - 1]!.endOffset === write.endOffset) return
    }
    // The remaining batches may have to wait, and their bytes are only borrowed, so copy them.
    this.#enqueue(sequence, { ...write, batches: ownedBatches(batches.slice(appended)) })
  }

  /**
   * Queues a write. If the replica is removed while the write waits, the write is dropped: after a checkpoint, recovery
   * would attribute it to the replica's next log. The exception is a promise (the stored vow to reject older leader
   * epochs), which is always written.
   */
  #enqueue(sequence: number, write: ReplicaWrite<Uint8Array>): void {
    const store = this.#store
    const attempt = this.#attempt(sequence, write)
    this.#parts.writes.put(() => {
      if (store.deleted || this.#isBroken) return write._tag !== "Promise" || store.notePromise(write.epoch)
      try {
        return attempt()
      } catch (defect) {
        this.#isBroken = true
        this.failed(failureFromDefect(defect), defect)
        return true
      }
    })
  }

  /**
   * The fast path for nearly every write: appends batches as long as they start at the log end and the WAL has space.
   * Returns the number appended.
   */
  #appendNext(
    { batches, endOffset }: Extract<ReplicaWrite<Uint8Array>, { _tag: "Batches" }>,
    sequence: number
  ): number {
    let appended = 0
    for (const batch of batches) {
      if (batch.baseOffset !== this.#store.logEndOffset) break
      if (!this.#appendOne(batch, batch.endOffset === endOffset ? sequence : 0)) break
      appended++
    }
    return appended
  }

  /** Returns a retryable attempt for the write. A retry does not repeat the steps that have already been written. */
  #attempt(sequence: number, write: ReplicaWrite<Uint8Array>): Attempt {
    const store = this.#store
    switch (write._tag) {
      case "Promise":
        return () => store.notePromise(write.epoch) && store.mark(sequence)
      case "Marker":
        return () => store.beginEpoch(write.marker.epoch, write.marker.unclean) && store.mark(sequence)
      case "HighWatermark":
        return () => store.noteHighWatermark(write.offset) && store.mark(sequence)
      case "LogStart":
        return () => this.#startAt(write.offset) && store.mark(sequence)
      case "Truncate":
        return () => this.#truncate(write.to) && store.mark(sequence)
      case "Reset":
        return () => this.#reset(write.to, write.unclean, write.state) && store.mark(sequence)
      case "Batches":
        return this.#append(write.batches, write.endOffset, sequence)
      case "Bulk": {
        const epochs = [...write.markers]
        const appends = write.batches.map((batch) => this.#append([batch], batch.endOffset, 0))
        return () => {
          while (appends.length > 0 || epochs.length > 0) {
            const next = write.batches[write.batches.length - appends.length]
            const startsEpoch = epochs[0] !== undefined && (next === undefined || epochs[0].offset <= next.baseOffset)
            if (!(startsEpoch ? store.beginEpoch(epochs[0]!.epoch, epochs[0]!.unclean) : appends[0]!())) return false
            if (startsEpoch) epochs.shift()
            else appends.shift()
          }
          return store.mark(sequence)
        }
      }
      default:
        return unreachable(write)
    }
  }

  /**
   * Returns an attempt to append the batches. Offsets that no batch covers were compacted away. Storage does not allow
   * gaps, so empty batches (fillers) cover those offsets.
   */
  #append(batches: ReadonlyArray<Batch<Uint8Array>>, endOffset: number, sequence: number): Attempt {
    let dense: ReadonlyArray<Batch<Uint8Array>> | undefined
    let next = 0
    return () => {
      // Compute this now and not when the state machine emitted the write, because earlier writes may have been waiting
      // for space.
      dense ??= withoutGaps(this.#store, batches, endOffset)
      for (; next < dense.length; next++) {
        if (!this.#appendOne(dense[next]!, next === dense.length - 1 ? sequence : 0)) return false
      }
      return dense.length > 0 || sequence === 0 || this.#store.mark(sequence)
    }
  }

  /**
   * Truncates the log. A truncation point inside a compacted range removes the whole filler batch that covers the
   * range, so a new filler is appended up to that point.
   */
  #truncate({ epoch, offset }: OffsetAndEpoch): boolean {
    const store = this.#store
    if (!store.truncateTo(offset, epoch)) return false
    return store.logEndOffset >= offset || this.#appendOne(filler(store.logEndOffset, offset, epoch), 0)
  }

  /** Appends a batch exactly as it is in the leader's log. Its bytes already contain the offsets and the epoch. */
  #appendOne({ baseOffset, endOffset, data }: Batch<Uint8Array>, writeSequence: number): boolean {
    const { nowMillis, recorder } = this.#parts
    const address = this.#store.append(data, 0, data.length, baseOffset, partitionLeaderEpoch(data, 0), writeSequence)
    if (address < 0) return false
    recorder.replicated(this.#store.logId, endOffset, data.length, address, monotonicMicros())
    if (producerId(data, 0) !== NO_PRODUCER_ID) {
      this.#store.producers.appended(data, 0, baseOffset, nowMillis())
      this.partition.transactions.updateLastStableOffset(this.partition.watermarks)
    }
    return true
  }

  #startAt(offset: number): boolean {
    this.#store.startAt(offset)
    this.partition.wakeReaders()
    return this.#store.noteLogStart()
  }

  /** Drops the whole log and restarts it at `to`. */
  #reset(to: OffsetAndEpoch, unclean: boolean, state: Uint8Array | undefined): boolean {
    const store = this.#store
    if (!store.truncateTo(store.logStartOffset)) return false
    store.startAt(to.offset)
    if (!store.noteLogStart() || !store.beginEpoch(to.epoch, unclean)) return false
    if (state !== undefined) {
      store.producers.decode(state)
      this.#saveProducers()
    }
    return true
  }

  /**
   * Saves the producer state after a reset. If the disk is full, the reset continues anyway, because the reset may be
   * what frees space. The unsaved state is lost only if the node crashes before the next flush.
   */
  #saveProducers(): void {
    try {
      saveLeaderProducers(this.#store)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const { topic, partition } = this.partition
      this.#store.context.report(
        `Cannot save the producer state of ${topic}-${partition}. ${error.message} If the node crashes before ` +
          `disk space is available again, retries of records below offset ${this.#store.logStartOffset} may be ` +
          "stored twice."
      )
    }
  }

  save(discard: Discard, frame: AppendRequest<Uint8Array>): SaveState {
    return this.#parts.saved?.save(this.#store, discard, frame) ?? "not-saved"
  }

  // --- reads for followers

  /**
   * Returns 0, so the state machine treats the whole log as its tail and sends it in ordinary append requests. Flushed
   * segment files are read in the same way as newer records.
   */
  tailOffset(): number {
    return 0
  }

  read(plan: SendPlan): LogRead<Uint8Array> | undefined {
    const { from, limit, node } = plan
    if (limit <= from) return EMPTY_READ
    const diskRead = this.#diskReads.get(node)
    if (diskRead !== undefined) {
      if (diskRead.read === undefined) return undefined
      this.#diskReads.delete(node)
      if (diskRead.from === from) return logRead(diskRead.read, limit)
      release(diskRead.read)
    }
    const isCatchUp = from < this.partition.highWatermark
    const { history, throttle } = this.#parts
    if (isCatchUp && (throttle?.isThrottled(this, node) || !history.mayRead(this, node))) return undefined
    const newest = isCatchUp ? undefined : this.#readNewestBatch(from, limit)
    if (newest !== undefined) return newest
    // Verify data that has to be resent, because the follower may have rejected it as damaged.
    const isRepeated = from <= (this.#readFrom.get(node) ?? -1)
    this.#readFrom.set(node, from)
    const read = this.#readNow(from, limit, Math.min(plan.maxBytes, CHUNK_BYTES), isCatchUp || isRepeated)
    if (isCatchUp) history.recordRead(this, node, read.bytes)
    if (read.cold !== undefined) {
      const pendingRead = { from, read: undefined }
      this.#diskReads.set(node, pendingRead)
      this.#readFromDisk(plan, read.cold, () => this.#diskReads.get(node) === pendingRead)
      return undefined
    }
    if (isCatchUp) throttle?.recordRead(this, node, read.bytes)
    if (read.bytes > 0) return logRead(read, limit)
    // The state machine has records that have not reached the store yet. Retry the read after the queued writes.
    release(read)
    this.#parts.writes.put(() => {
      this.#parts.readable(this, node)
      return true
    })
    return undefined
  }

  /**
   * Reads without waiting. Disk errors and damage are left to `#readFromDisk`, which logs them and retries, because throwing
   * here would abort the tick for all replicas.
   */
  #readNow(offset: number, endOffset: number, maxBytes: number, verifiesAll: boolean): Read {
    try {
      return this.#store.read(offset, endOffset, maxBytes, true, verifiesAll)
    } catch (error) {
      if (!(error instanceof StorageError)) throw error
      const read = new Read(offset)
      read.cold = { offset, endOffset, maxBytes, minOneBatch: true, verifiesAll }
      return read
    }
  }

  /**
   * The fast path for what a follower nearly always needs: only the most recent batch, which is still in the commit
   * ring.
   */
  #readNewestBatch(baseOffset: number, endOffset: number): LogRead<Uint8Array> | undefined {
    const { index } = this.#store
    const i = index.size - 1
    if (i < 0 || index.baseOffset(i) !== baseOffset || index.endOffsetOf(i) !== endOffset) return undefined
    const { wal } = this.#parts
    const data = wal.view(index.address(i), index.length(i))
    const lease = data && wal.lease(index.address(i))
    if (data === undefined || lease === undefined) return undefined
    const batch = { epoch: partitionLeaderEpoch(data, 0), baseOffset, endOffset, data }
    return { batches: [batch], bytes: data.length, release: lease.release }
  }

  readable(peer: number): void {
    this.#parts.readable(this, peer)
  }

  unconfirmedBytes(peer: number): number {
    return this.#parts.unconfirmedBytes(this, peer) + (this.#diskReads.has(peer) ? CHUNK_BYTES : 0)
  }

  /**
   * Reads from disk for a follower. `isAwaited` returns whether the result is still needed; it is not needed once this
   * replica stops leading. A read can fail because the log was truncated or compacted meanwhile. This method then
   * schedules a retry, because on an idle partition the follower would otherwise wait until the next write.
   */
  #readFromDisk({ from, node }: SendPlan, cold: NonNullable<Read["cold"]>, isAwaited: () => boolean): void {
    const { runFork, readable } = this.#parts
    const { topic, partition } = this.partition
    const tryAgain = Effect.sync(() => {
      if (!isAwaited()) return
      this.#diskReads.delete(node)
      readable(this, node)
    })
    const failed = (cause: Cause.Cause<unknown>) =>
      Effect.suspend(() => {
        const error = Cause.squash(cause)
        const reason = error instanceof StorageError ? error.message : Cause.pretty(cause)
        const line = `Cannot read ${topic}-${partition} at offset ${from} for node ${node}; retrying. ${reason}`
        if (this.#readErrors.get(node) !== line) this.#store.context.report(line)
        this.#readErrors.set(node, line)
        return Effect.andThen(Effect.sleep(READ_RETRY_MS), tryAgain)
      })
    runFork(
      this.#store.readCold(cold).pipe(
        Effect.tap((read) =>
          Effect.sync(() => {
            if (!isAwaited()) return release(read)
            this.#diskReads.set(node, { from, read })
            this.#parts.throttle?.recordRead(this, node, read.bytes)
            readable(this, node)
          })
        ),
        Effect.asVoid,
        Effect.catchCause((cause) => (isAwaited() && !Cause.hasInterruptsOnly(cause) ? failed(cause) : Effect.void))
      )
    )
  }

  /** Releases the reads for followers, once this replica no longer leads. */
  #releaseReads(): void {
    for (const { read } of this.#diskReads.values()) if (read !== undefined) release(read)
    this.#diskReads.clear()
    this.#readFrom.clear()
    this.#readErrors.clear()
  }

  /**
   * Returns the producer state as of the log start offset, by truncating a copy of the current state. That is
   * sufficient, because the follower learns about later writes from the records themselves.
   */
  startState(): Uint8Array | undefined {
    const { producers, logStartOffset } = this.#store
    if (logStartOffset === 0 || producers.isEmpty) return undefined
    const state = new ProducerState()
    state.decode(producers.encode())
    state.truncateTo(logStartOffset)
    return state.encode()
  }

  // --- events from the state machine

  committed(offset: number): void {
    this.partition.committed(offset)
    if (this.#parts.isDegraded?.(this.partition) === true) this.#persistHighWatermark()
  }

  /**
   * Writes the high watermark to the WAL, so that this node can detect lost records after a restart. Records committed
   * by a bare majority are lost if a member of that majority is restored from a snapshot, and only this WAL record can
   * prove the loss.
   */
  #persistHighWatermark(): void {
    const nowMicros = monotonicMicros()
    const { highWatermark } = this.partition
    const isStored = !this.#parts.writes.isWaiting && !this.#store.deleted && highWatermark <= this.#store.logEndOffset
    if (
      !isStored ||
      highWatermark <= this.#store.notedHighWatermark ||
      nowMicros - this.#persistedMicros < HIGH_WATERMARK_WRITE_INTERVAL_MS * 1_000
    )
      return
    if (this.#store.noteHighWatermark(highWatermark)) this.#persistedMicros = nowMicros
  }

  leads(epoch: number): void {
    this.partition.becameLeader(epoch)
  }

  epochCommitted(): void {
    this.partition.epochCommitted()
  }

  leftEpoch(): void {
    this.#releaseReads()
    this.partition.leftEpoch()
  }

  confirmed(): void {}

  transferAborted(): void {
    this.partition.resumeAppends()
  }

  logStartHeld(offset: number): void {
    this.partition.logStartHeld(offset)
  }

  failed(failure: ReplicaFailure, defect?: unknown): void {
    if (defect !== undefined) this.partition.failWithDefect(defect)
    else this.#store.fail(failure)
  }

  dropped(at: number): void {
    this.#releaseReads()
    this.#parts.history.remove(this)
    this.#parts.drop(this.partition, at)
  }
}

const filler = (baseOffset: number, endOffset: number, epoch: number): Batch<Uint8Array> => ({
  epoch,
  baseOffset,
  endOffset,
  data: fillerBatch(baseOffset, endOffset, epoch)
})

const withoutGaps = (
  { logEndOffset, epochs }: PartitionStore,
  batches: ReadonlyArray<Batch<Uint8Array>>,
  endOffset: number
): ReadonlyArray<Batch<Uint8Array>> => {
  const epoch = Math.max(0, epochs.latestEpoch)
  const dense: Array<Batch<Uint8Array>> = []
  let next = logEndOffset
  for (const batch of batches) {
    if (batch.baseOffset > next) dense.push(filler(next, batch.baseOffset, epoch))
    dense.push(batch)
    next = batch.endOffset
  }
  if (endOffset > next) dense.push(filler(next, endOffset, epoch))
  return dense
}

const release = (read: Read): void => {
  for (const lease of read.leases) lease.release()
}

/** Splits a read into individual batches, up to `limit`. */
const logRead = (read: Read, limit: number): LogRead<Uint8Array> => {
  const batches: Array<Batch<Uint8Array>> = []
  let bytes = 0
  for (const slice of read.slices) {
    for (let at = 0; at < slice.length; ) {
      const size = sizeInBytes(slice, at)
      const endOffset = endOffsetOf(slice, at)
      if (endOffset <= limit) {
        const data = size === slice.length ? slice : slice.subarray(at, at + size)
        batches.push({ epoch: partitionLeaderEpoch(slice, at), baseOffset: baseOffsetOf(slice, at), endOffset, data })
        bytes += size
      }
      at += size
    }
  }
  return { batches, bytes, release: read.leases.length === 0 ? undefined : () => release(read) }
}

/** Returns a replica's state as recovered from its store. All of it is durable. */
export const recoveredReplica = (store: PartitionStore): RecoveredReplica => {
  const { logStartOffset, logEndOffset, epochs } = store
  const pairs = epochs.toPairs()
  const markers: Array<{ readonly epoch: number; readonly offset: number; readonly unclean: boolean }> = []
  for (let i = 0; i + 1 < pairs.length; i += 2) {
    const epoch = pairs[i]! < 0 ? ~pairs[i]! : pairs[i]!
    markers.push({ epoch, offset: pairs[i + 1]!, unclean: pairs[i]! < 0 })
  }
  const first = markers[0]
  // Every log starts in epoch 0, even if nothing was written in that epoch.
  if (first === undefined) markers.push({ epoch: 0, offset: logStartOffset, unclean: false })
  else if (logStartOffset === 0 && first.epoch > 0) markers.unshift({ epoch: 0, offset: 0, unclean: false })
  return {
    markers,
    logStartOffset,
    logEndOffset,
    highWatermark: Math.max(logStartOffset, Math.min(store.notedHighWatermark, logEndOffset)),
    promised: Math.max(store.promised, markers.at(-1)!.epoch)
  }
}
