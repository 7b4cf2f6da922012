/**
 * What stands behind the machine of one replica: its log in storage, and its partition with those who wait for it.
 *
 * The machine's writes become frames of the WAL and changes of the `PartitionStore`, in one step each. Frames for followers are
 * read from the store as they lie there: slices of the commit ring or of files, leased until they have left.
 */
import { unreachable } from "@chronik-effect/core/base/Assert.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import type { LogRead, ReplicaShell } from "@chronik-effect/core/node/HostedReplica.ts"
import { brokenBy, type ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { ownedBatches } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import {
  baseOffset as baseOffsetOf,
  endOffset as endOffsetOf,
  NO_PRODUCER_ID,
  partitionLeaderEpoch,
  producerId,
  sizeInBytes
} from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecoveredReplica } from "@chronik-effect/core/replication/Assignment.ts"
import type { Batch, Frame } from "@chronik-effect/core/replication/Frame.ts"
import type { Discard, ReplicaWrite, SaveState } from "@chronik-effect/core/replication/Output.ts"
import type { Point } from "@chronik-effect/core/replication/Point.ts"
import type { SendPlan } from "@chronik-effect/core/replication/SendPlan.ts"
import { Cause, Effect } from "effect"
import { DiskError } from "../io/Disk.ts"
import { monotonicMicros } from "../io/Turn.ts"
import type { Recorder } from "../observe/Recorder.ts"
import { type PartitionStore, Read } from "../storage/log/PartitionStore.ts"
import { saveGivenProducers } from "../storage/log/PartitionStoreSnapshots.ts"
import { StorageError } from "../storage/log/SegmentsContext.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import { type HistoryReader, type HistoryReads, PIECE_BYTES } from "./HistoryReads.ts"
import type { MoveThrottle } from "./MoveThrottle.ts"
import type { Partition } from "./Partition.ts"
import type { Attempt, ReplicaWrites } from "./ReplicaWrites.ts"
import type { SavedRecords } from "./SavedRecords.ts"

export interface ReplicaParts {
  readonly wal: Wal["Service"]
  readonly writes: ReplicaWrites
  readonly nowMillis: () => number
  readonly runFork: (effect: Effect.Effect<void>) => void
  /** What could not be read for the peer at once is at hand. */
  readonly readable: (replica: PartitionReplica, peer: number) => void
  readonly history: HistoryReads
  readonly saved?: SavedRecords
  /** Another replica of the partition is out of sync or out of reach. */
  readonly isDegraded?: (partition: Partition) => boolean
  readonly throttle?: MoveThrottle<PartitionReplica>
  /** Sent to the peer by this replica's machine, and not yet confirmed. */
  readonly unconfirmedBytes: (replica: PartitionReplica, peer: number) => number
  readonly drop: (partition: Partition, at: number) => void
  readonly recorder: Recorder
}

/** One read from the disk for a peer that is far behind. */
interface WarmRead {
  readonly from: number
  readonly read: Read | undefined
}

/** A read that failed is tried again after so long. */
const READ_AGAIN_MS = 1_000

/** Between two notes of the high watermark while a replica is missing. */
const NOTE_MS = 100

const NOTHING: LogRead<Uint8Array> = { batches: [], bytes: 0 }

export class PartitionReplica implements ReplicaShell<Uint8Array>, HistoryReader {
  readonly partition: Partition
  readonly #store: PartitionStore
  readonly #parts: ReplicaParts
  /** By peer. */
  readonly #warm = new Map<number, WarmRead>()
  /** By peer: where the last read from the store began. */
  readonly #readFrom = new Map<number, number>()
  /** By peer: the last read error that was logged. */
  readonly #readErrors = new Map<number, string>()
  /** A write threw: later ones must not reach the log without it. */
  #isBroken = false
  #notedMicros = Number.NEGATIVE_INFINITY

  constructor(partition: Partition, parts: ReplicaParts) {
    this.partition = partition
    this.#store = partition.store
    this.#parts = parts
  }

  // --- writes

  write(sequence: number, write: ReplicaWrite<Uint8Array>): void {
    const { writes } = this.#parts
    if (write._tag !== "Batches" && write._tag !== "Bulk") return this.#put(sequence, write)
    const { batches } = write
    let taken = 0
    if (write._tag === "Batches" && !writes.isWaiting && !this.#isBroken) {
      taken = this.#appendNext(write, sequence)
      if (taken > 0 && batches[taken - 1]!.endOffset === write.endOffset) return
    }
    // The rest may have to wait, and its bytes are only lent.
    this.#put(sequence, { ...write, batches: ownedBatches(batches.slice(taken)) })
  }

  /** Of a replica that leaves while it waits only a promise is written: behind a checkpoint, a start would take the rest for the next log. */
  #put(sequence: number, write: ReplicaWrite<Uint8Array>): void {
    const store = this.#store
    const attempt = this.#attempt(sequence, write)
    this.#parts.writes.put(() => {
      if (store.deleted || this.#isBroken) return write._tag !== "Promise" || store.notePromise(write.epoch)
      try {
        return attempt()
      } catch (defect) {
        this.#isBroken = true
        this.failed(brokenBy(defect), defect)
        return true
      }
    })
  }

  /** What nearly every write is: batches that continue the log as it stands. Answers how many did so, and found room. */
  #appendNext(
    { batches, endOffset }: Extract<ReplicaWrite<Uint8Array>, { _tag: "Batches" }>,
    sequence: number
  ): number {
    let taken = 0
    for (const batch of batches) {
      if (batch.baseOffset !== this.#store.logEndOffset) break
      if (!this.#appendOne(batch, batch.endOffset === endOffset ? sequence : 0)) break
      taken++
    }
    return taken
  }

  /** Each step may be done again: what is there already is not written twice. */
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
            const begins = epochs[0] !== undefined && (next === undefined || epochs[0].offset <= next.baseOffset)
            if (!(begins ? store.beginEpoch(epochs[0]!.epoch, epochs[0]!.unclean) : appends[0]!())) return false
            if (begins) epochs.shift()
            else appends.shift()
          }
          return store.mark(sequence)
        }
      }
      default:
        return unreachable(write)
    }
  }

  /** Offsets that no batch covers were compacted: storage knows no gaps, so batches without records stand for them. */
  #append(batches: ReadonlyArray<Batch<Uint8Array>>, endOffset: number, sequence: number): Attempt {
    let dense: ReadonlyArray<Batch<Uint8Array>> | undefined
    let next = 0
    return () => {
      // Now, and not when the machine wrote it: what it wrote before may have waited for room.
      dense ??= withoutGaps(this.#store, batches, endOffset)
      for (; next < dense.length; next++) {
        if (!this.#appendOne(dense[next]!, next === dense.length - 1 ? sequence : 0)) return false
      }
      return dense.length > 0 || sequence === 0 || this.#store.mark(sequence)
    }
  }

  /** A cut inside of what was compacted takes the whole batch that stood for it: the part before the cut comes back. */
  #truncate({ epoch, offset }: Point): boolean {
    const store = this.#store
    if (!store.truncateTo(offset, epoch)) return false
    return store.logEndOffset >= offset || this.#appendOne(filler(store.logEndOffset, offset, epoch), 0)
  }

  /** As the leader's log has it: offsets and epoch are in the bytes. */
  #appendOne({ baseOffset, endOffset, data }: Batch<Uint8Array>, news: number): boolean {
    const { nowMillis, recorder } = this.#parts
    const address = this.#store.append(data, 0, data.length, baseOffset, partitionLeaderEpoch(data, 0), news)
    if (address < 0) return false
    recorder.replicated(this.#store.stream, endOffset, data.length, address, monotonicMicros())
    if (producerId(data, 0) !== NO_PRODUCER_ID) {
      this.#store.producers.appended(data, 0, baseOffset, nowMillis())
      this.partition.transactions.settle(this.partition.watermarks)
    }
    return true
  }

  #startAt(offset: number): boolean {
    this.#store.startAt(offset)
    this.partition.wakeReaders()
    return this.#store.noteLogStart()
  }

  /** The log is dropped and begins at `to`. */
  #reset(to: Point, unclean: boolean, state: Uint8Array | undefined): boolean {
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

  /** The reset does not wait for room, because it may be what frees the disk. Only a crash before the next settling loses the state. */
  #saveProducers(): void {
    try {
      saveGivenProducers(this.#store)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const { topic, partition } = this.partition
      this.#store.context.report(
        `Cannot save the producer state of ${topic}-${partition}. ${error.message} If the node crashes before it has room again, retries of records below offset ${this.#store.logStartOffset} may be stored twice.`
      )
    }
  }

  save(discard: Discard, frame: Frame<Uint8Array>): SaveState {
    return this.#parts.saved?.save(this.#store, discard, frame) ?? "not-saved"
  }

  // --- reads for followers

  /** Everything is sent as a tail: settled files are read like the rest. */
  tailOffset(): number {
    return 0
  }

  read(plan: SendPlan): LogRead<Uint8Array> | undefined {
    const { from, limit, node } = plan
    if (limit <= from) return NOTHING
    const warm = this.#warm.get(node)
    if (warm !== undefined) {
      if (warm.read === undefined) return undefined
      this.#warm.delete(node)
      if (warm.from === from) return logRead(warm.read, limit)
      release(warm.read)
    }
    const isHistory = from < this.partition.highWatermark
    const { history, throttle } = this.#parts
    if (isHistory && (throttle?.holdsBack(this, node) || !history.mayRead(this, node))) return undefined
    const newest = isHistory ? undefined : this.#newest(from, limit)
    if (newest !== undefined) return newest
    // A follower rejects a damaged batch, so the leader checks what it has to send a second time.
    const isRepeated = from <= (this.#readFrom.get(node) ?? -1)
    this.#readFrom.set(node, from)
    const read = this.#readNow(from, limit, Math.min(plan.maxBytes, PIECE_BYTES), isHistory || isRepeated)
    if (isHistory) history.wasRead(this, node, read.bytes)
    if (read.cold !== undefined) {
      const asked = { from, read: undefined }
      this.#warm.set(node, asked)
      this.#fetch(plan, read.cold, () => this.#warm.get(node) === asked)
      return undefined
    }
    if (isHistory) throttle?.wasRead(this, node, read.bytes)
    if (read.bytes > 0) return logRead(read, limit)
    // What the machine has is still on its way into the store.
    release(read)
    this.#parts.writes.put(() => {
      this.#parts.readable(this, node)
      return true
    })
    return undefined
  }

  /** What the disk refuses or has damaged is left to `#fetch`, which says so and tries again: the caller is the turn of all replicas. */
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

  /** What a follower nearly always lacks: the one batch that was appended last, which lies in the ring. */
  #newest(baseOffset: number, endOffset: number): LogRead<Uint8Array> | undefined {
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
    return this.#parts.unconfirmedBytes(this, peer) + (this.#warm.has(peer) ? PIECE_BYTES : 0)
  }

  /**
   * `isAwaited`: the replica still leads here. Nobody else asks for what could not be read: the log may have been cut or compacted
   * meanwhile, and on a quiet partition a follower would wait for the rest of it until something is written.
   */
  #fetch({ from, node }: SendPlan, cold: NonNullable<Read["cold"]>, isAwaited: () => boolean): void {
    const { runFork, readable } = this.#parts
    const { topic, partition } = this.partition
    const tryAgain = Effect.sync(() => {
      if (!isAwaited()) return
      this.#warm.delete(node)
      readable(this, node)
    })
    const failed = (cause: Cause.Cause<unknown>) =>
      Effect.suspend(() => {
        const error = Cause.squash(cause)
        const reason = error instanceof StorageError ? error.message : Cause.pretty(cause)
        const line = `${topic}-${partition} cannot be read for node ${node} at offset ${from}; it is tried again. ${reason}`
        if (this.#readErrors.get(node) !== line) this.#store.context.report(line)
        this.#readErrors.set(node, line)
        return Effect.andThen(Effect.sleep(READ_AGAIN_MS), tryAgain)
      })
    runFork(
      this.#store.readCold(cold).pipe(
        Effect.tap((read) =>
          Effect.sync(() => {
            if (!isAwaited()) return release(read)
            this.#warm.set(node, { from, read })
            this.#parts.throttle?.wasRead(this, node, read.bytes)
            readable(this, node)
          })
        ),
        Effect.asVoid,
        Effect.catchCause((cause) => (isAwaited() && !Cause.hasInterruptsOnly(cause) ? failed(cause) : Effect.void))
      )
    )
  }

  /** What was read for followers that this replica has no more. */
  #forgetReads(): void {
    for (const { read } of this.#warm.values()) if (read !== undefined) release(read)
    this.#warm.clear()
    this.#readFrom.clear()
    this.#readErrors.clear()
  }

  /**
   * What producers had done before the log start: those who wrote later are known from what they wrote, so the state of now, cut
   * there, has all that is needed.
   */
  startState(): Uint8Array | undefined {
    const { producers, logStartOffset } = this.#store
    if (logStartOffset === 0 || producers.isEmpty) return undefined
    const state = new ProducerState()
    state.decode(producers.encode())
    state.truncateTo(logStartOffset)
    return state.encode()
  }

  // --- what became true

  committed(offset: number): void {
    this.partition.committed(offset)
    if (this.#parts.isDegraded?.(this.partition) === true) this.#noteCommitted()
  }

  /** What a bare majority has committed is lost if one of them is restored from a snapshot. After a restart only this note proves the loss. */
  #noteCommitted(): void {
    const nowMicros = monotonicMicros()
    const { highWatermark } = this.partition
    const isStored = !this.#parts.writes.isWaiting && !this.#store.deleted && highWatermark <= this.#store.logEndOffset
    if (!isStored || highWatermark <= this.#store.notedHighWatermark || nowMicros - this.#notedMicros < NOTE_MS * 1_000)
      return
    if (this.#store.noteHighWatermark(highWatermark)) this.#notedMicros = nowMicros
  }

  leads(epoch: number): void {
    this.partition.leadsIn(epoch)
  }

  epochCommitted(): void {
    this.partition.epochCommitted()
  }

  leftEpoch(): void {
    this.#forgetReads()
    this.partition.leftEpoch()
  }

  confirmed(): void {}

  goesOn(): void {
    this.partition.goOn()
  }

  logStartHeld(offset: number): void {
    this.partition.logStartHeld(offset)
  }

  failed(failure: ReplicaFailure, defect?: unknown): void {
    if (defect !== undefined) this.partition.broke(defect)
    else this.#store.fail(failure)
  }

  dropped(at: number): void {
    this.#forgetReads()
    this.#parts.history.forget(this)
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

/** The batches of a read, each by itself, up to `limit`. */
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

/** A replica as its store has it. Everything in it is durable. */
export const recoveredReplica = (store: PartitionStore): RecoveredReplica => {
  const { logStartOffset, logEndOffset, epochs } = store
  const pairs = epochs.toPairs()
  const markers: Array<{ readonly epoch: number; readonly offset: number; readonly unclean: boolean }> = []
  for (let i = 0; i + 1 < pairs.length; i += 2) {
    const epoch = pairs[i]! < 0 ? ~pairs[i]! : pairs[i]!
    markers.push({ epoch, offset: pairs[i + 1]!, unclean: pairs[i]! < 0 })
  }
  const first = markers[0]
  // Every log begins in epoch 0, also when nothing was written in it.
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
