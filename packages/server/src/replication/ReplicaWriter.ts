/**
 * Applies the writes of a replica state machine. Each write becomes WAL records and a change to the `PartitionStore` in
 * a single step. A write that finds no space in the WAL waits in `ReplicaWrites`, and returns to the partition's actor
 * as a signal.
 */

import { unreachable } from "@chronik-effect/core/base/Assert.ts"
import { FILLER_OFFSETS_MAX, fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { AFTER_MERGED_MIN } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { ownedBatches } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import { NO_PRODUCER_ID, partitionLeaderEpoch, producerId } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Batch } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { RecoveredReplica } from "@chronik-effect/core/replication/Assignment.ts"
import type { ReplicaWrite } from "@chronik-effect/core/replication/Output.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { Recorder } from "../observe/Recorder.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import type { PartitionState } from "./PartitionState.ts"
import type { Attempt, ReplicaWrites } from "./ReplicaWrites.ts"

export interface WriterParts {
  readonly writes: ReplicaWrites
  readonly recorder: Recorder
}

export interface QueuedWrite {
  readonly _tag: "Write"
  readonly attempt: Attempt
  isDone: boolean
}

/** The minimum interval between high watermark records while a replica is missing. */
const HIGH_WATERMARK_WRITE_INTERVAL_MS = 100

export class ReplicaWriter {
  readonly #state: PartitionState
  readonly #store: PartitionStore
  readonly #parts: WriterParts
  readonly #retry: (queued: QueuedWrite) => void
  readonly #holdsGroups: boolean
  #isBroken = false
  /** The latest truncation or reset. Once it is done, the stored log is a prefix of the state machine's log. */
  #truncation: QueuedWrite | undefined
  #persistedMicros = Number.NEGATIVE_INFINITY

  /** `retry` passes a queued write to the partition's actor, which calls `run`. */
  constructor(state: PartitionState, parts: WriterParts, retry: (queued: QueuedWrite) => void) {
    this.#state = state
    this.#store = state.store
    this.#parts = parts
    this.#holdsGroups = state.store.identity.topic === OFFSETS_TOPIC
    this.#retry = retry
  }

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
   * Queues a write. If the replica is removed while the write waits, the write is dropped. The exception is a promise
   * (the stored vow to reject older leader epochs), which is always written.
   */
  #enqueue(sequence: number, write: ReplicaWrite<Uint8Array>): void {
    const store = this.#store
    const queued: QueuedWrite = { _tag: "Write", attempt: this.#attempt(sequence, write), isDone: false }
    if (write._tag === "Truncate" || write._tag === "Reset") this.#truncation = queued
    if (write._tag === "LogStart") this.#startEarly(write.offset)
    let isRetry = false
    this.#parts.writes.put(() => {
      if (queued.isDone) return true
      if (store.deleted || this.#isBroken) {
        if (write._tag === "Promise") store.notePromise(write.epoch)
        return true
      }
      if (isRetry) this.#retry(queued)
      else this.run(queued)
      return queued.isDone || this.#isBroken
    })
    isRetry = true
  }

  /** On a full disk, a deletion overtakes the queued writes, because they may be waiting for the space that it frees. */
  #startEarly(offset: number): void {
    const store = this.#store
    if (!this.#parts.writes.isWaiting || this.#isBroken || store.deleted || this.#truncation?.isDone === false) return
    if (store.context.wal.problem() === "full") store.startAt(Math.min(offset, store.logEndOffset))
  }

  /** Makes one attempt at a queued write. Only the partition's actor calls it. */
  run(queued: QueuedWrite): void {
    if (!queued.isDone && !this.#isBroken) queued.isDone = queued.attempt()
  }

  /** Drops all waiting and later writes, because they must not reach the log without a write that has failed. */
  stop(): void {
    this.#isBroken = true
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
    const edit = (change: () => void, rest: Attempt = () => true): Attempt => {
      let isChanged = false
      return () => {
        if (!isChanged) change()
        isChanged = true
        return rest() && store.mark(sequence)
      }
    }
    switch (write._tag) {
      case "Promise":
        return edit(() => store.notePromise(write.epoch))
      case "Marker":
        return edit(() => store.beginEpoch(write.marker.epoch, write.marker.unclean))
      case "HighWatermark":
        return edit(() => store.noteHighWatermark(write.offset))
      case "LogStart":
        return edit(() => {
          store.startAt(write.offset)
          this.#state.wakeReaders()
        })
      case "Truncate":
        return edit(
          () => store.truncateTo(write.to.offset, write.to.epoch),
          () => this.#fillTo(write.to.offset)
        )
      case "Reset":
        return edit(() => store.reset(write.to.offset, write.to.epoch, write.unclean, write.state))
      case "Batches":
        return this.#append(write.batches, write.endOffset, sequence)
      case "Bulk": {
        const epochs = [...write.markers]
        const appends = write.batches.map((batch) => this.#append([batch], batch.endOffset, 0))
        return () => {
          while (appends.length > 0 || epochs.length > 0) {
            const next = write.batches[write.batches.length - appends.length]
            const startsEpoch = epochs[0] !== undefined && (next === undefined || epochs[0].offset <= next.baseOffset)
            if (startsEpoch && !this.#fillTo(epochs[0]!.offset)) return false
            if (startsEpoch) store.beginEpoch(epochs[0]!.epoch, epochs.shift()!.unclean)
            else if (appends[0]!()) appends.shift()
            else return false
          }
          return this.#fillTo(write.end.offset) && store.mark(sequence)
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
    let next = 0
    return () => {
      for (; next < batches.length; next++) {
        const batch = batches[next]!
        if (!this.#fillTo(batch.baseOffset)) return false
        if (!this.#appendOne(batch, batch.endOffset === endOffset ? sequence : 0)) return false
      }
      if (batches.at(-1)?.endOffset === endOffset) return true
      return this.#fillTo(endOffset) && (sequence === 0 || this.#store.mark(sequence))
    }
  }

  /**
   * Appends as many fillers as it takes to reach `offset`. Each has the epoch of its first offset, which reads verify.
   * A truncation needs this too, because a point inside a compacted range removes the whole filler that covers it.
   */
  #fillTo(offset: number): boolean {
    while (this.#store.logEndOffset < offset) {
      const { logEndOffset: baseOffset, epochs } = this.#store
      const endOffset = Math.min(offset, baseOffset + FILLER_OFFSETS_MAX)
      const epoch = Math.max(0, epochs.epochAt(baseOffset))
      if (!this.#appendOne({ epoch, baseOffset, endOffset, data: fillerBatch(baseOffset, endOffset, epoch) }, 0))
        return false
    }
    return true
  }

  /** Appends a batch exactly as it is in the leader's log. Its bytes already contain the offsets and the epoch. */
  #appendOne({ baseOffset, endOffset, data }: Batch<Uint8Array>, writeSequence: number): boolean {
    const { recorder } = this.#parts
    // While the disk is full, `AppendQueue` admits batches of this topic only for the sake of an essential one.
    const isEssential = this.#holdsGroups && this.#state.wal.problem() === "full"
    const epoch = partitionLeaderEpoch(data, 0)
    const address = this.#store.append(data, 0, data.length, baseOffset, epoch, writeSequence, isEssential)
    if (address < 0) return false
    recorder.replicated(
      this.#store.logId,
      endOffset,
      data.length,
      address,
      monotonicMicros(),
      this.#store.identity.topic
    )
    if (producerId(data, 0) !== NO_PRODUCER_ID) {
      this.#store.producers.appended(data, 0, baseOffset, this.#state.nowMillis(), baseOffset < this.#state.copiedBelow)
      this.#state.updateLastStableOffset()
    }
    return true
  }

  /**
   * Writes the high watermark to the WAL, so that this node can detect lost records after a restart. Records committed
   * by a bare majority are lost if a member of that majority is restored from a snapshot, and only this WAL record can
   * prove the loss.
   */
  persistHighWatermark(): void {
    const nowMicros = monotonicMicros()
    const { highWatermark } = this.#state.watermarks
    const isStored = !this.#parts.writes.isWaiting && !this.#store.deleted && highWatermark <= this.#store.logEndOffset
    if (
      !isStored ||
      highWatermark <= this.#store.manifest.state.highWatermark ||
      nowMicros - this.#persistedMicros < HIGH_WATERMARK_WRITE_INTERVAL_MS * 1_000
    )
      return
    this.#store.noteHighWatermark(highWatermark)
    this.#persistedMicros = nowMicros
  }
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
  // Every log starts in epoch 0, even if nothing was written in that epoch. But a merged entry must stay the first, or a
  // follower would take the batches of the epochs in it for damaged.
  const startsAtOrigin = logStartOffset === 0 && epochs.size < AFTER_MERGED_MIN
  if (first === undefined) markers.push({ epoch: 0, offset: logStartOffset, unclean: false })
  else if (startsAtOrigin && first.epoch > 0) markers.unshift({ epoch: 0, offset: 0, unclean: false })
  return {
    markers,
    logStartOffset,
    logEndOffset,
    highWatermark: Math.max(logStartOffset, Math.min(store.manifest.state.highWatermark, logEndOffset)),
    promised: Math.max(store.manifest.state.promised, markers.at(-1)!.epoch)
  }
}
