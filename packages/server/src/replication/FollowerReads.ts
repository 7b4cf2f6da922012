/**
 * Reads a leader's log for its followers. Append requests use the stored bytes without copying. They are slices of the
 * commit ring (the in-memory buffer of the newest WAL records) or of file buffers, and a lease keeps that memory from
 * being reused until the request has been sent.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { LogRead } from "@chronik-effect/core/node/HostedReplica.ts"
import {
  baseOffset as baseOffsetOf,
  endOffset as endOffsetOf,
  partitionLeaderEpoch,
  sizeInBytes,
  verifyCrc
} from "@chronik-effect/core/record/RecordBatch.ts"
import type { Batch } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { ReadAppended } from "@chronik-effect/core/replication/Proposing.ts"
import type { SendPlan } from "@chronik-effect/core/replication/SendPlan.ts"
import { Cause, Effect } from "effect"
import { logAssertion } from "../actor/Assertions.ts"
import { emptyRead, type Read } from "../storage/log/LogReader.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import type { PooledBuffer, SegmentFileBuffers } from "../storage/segment/SegmentFileBuffers.ts"
import { StorageError } from "../storage/segment/StorageError.ts"
import type { Append } from "./Append.ts"
import type { Fork } from "./Appender.ts"
import { type CatchUpReader, type CatchUpThrottle, CHUNK_BYTES } from "./CatchUpThrottle.ts"
import type { PartitionState } from "./PartitionState.ts"
import type { ReassignmentThrottle } from "./ReassignmentThrottle.ts"
import type { ReplicaWrites } from "./ReplicaWrites.ts"

export interface ReadParts {
  readonly writes: ReplicaWrites
  readonly fork: Fork
  readonly history: CatchUpThrottle
  readonly throttle?: ReassignmentThrottle<FollowerReads>
}

/** The replica that the reads are for. */
export interface ReadingReplica extends CatchUpReader {
  /** Returns whether the peer is being added to the partition. */
  readonly isLearner: (peer: number) => boolean
}

/** One disk read for a peer that is far behind. */
interface DiskRead {
  readonly from: number
  readonly read: Read | undefined
  /** False once the read has succeeded or failed. */
  isRunning: boolean
}

/** The delay before a failed read is retried. */
const READ_RETRY_MS = 1_000
const COPIED_BYTES_MAX = 4 * 1024

const EMPTY_READ: LogRead<Uint8Array> = { batches: [], bytes: 0 }

export class FollowerReads implements CatchUpReader {
  readonly #state: PartitionState
  readonly #store: PartitionStore
  readonly #parts: ReadParts
  readonly #replica: ReadingReplica
  /** Disk reads in progress or ready, by peer. */
  readonly #diskReads = new Map<number, DiskRead>()
  /** The offset at which the last read from the store started, by peer. */
  readonly #readFrom = new Map<number, number>()
  /** The offset of the last failed read, by peer. A retry is not logged again. */
  readonly #failedFrom = new Map<number, number>()

  constructor(state: PartitionState, parts: ReadParts, replica: ReadingReplica) {
    this.#state = state
    this.#store = state.store
    this.#parts = parts
    this.#replica = replica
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
    const isCatchUp = from < this.#state.watermarks.highWatermark
    const { history, throttle } = this.#parts
    if (isCatchUp && (throttle?.isThrottled(this, node) || !history.mayRead(this, node))) return undefined
    const newest = isCatchUp ? undefined : this.#readNewest(from, limit)
    if (newest !== undefined) return newest
    // Verify data that has to be resent, because the follower may have rejected it as damaged.
    const isRepeated = from <= (this.#readFrom.get(node) ?? -1)
    this.#readFrom.set(node, from)
    const read = this.#readNow(from, limit, Math.min(plan.maxBytes, CHUNK_BYTES), isCatchUp || isRepeated)
    if (isCatchUp) history.recordRead(read.bytes)
    if (read.cold !== undefined) {
      const pendingRead = { from, read: undefined, isRunning: true }
      this.#diskReads.set(node, pendingRead)
      this.#readFromDisk(plan, read.cold, () => this.#diskReads.get(node) === pendingRead)
      return undefined
    }
    if (isCatchUp) throttle?.recordRead(this, node, read.bytes)
    if (read.bytes > 0) return logRead(read, limit)
    // The state machine has records that have not reached the store yet. Retry the read after the queued writes.
    release(read)
    this.#parts.writes.put(() => {
      this.readable(node)
      return true
    })
    return undefined
  }

  /**
   * Reads without waiting. Disk errors and damage are left to `#readFromDisk`, which logs them and retries, because
   * throwing here would mark the replica as broken.
   */
  #readNow(offset: number, endOffset: number, maxBytes: number, verifiesAll: boolean): Read {
    try {
      return this.#store.read(offset, endOffset, maxBytes, true, verifiesAll)
    } catch (error) {
      if (!(error instanceof StorageError)) throw error
      return { ...emptyRead(offset), cold: { offset, endOffset, maxBytes, minOneBatch: true, verifiesAll } }
    }
  }

  /**
   * The fast path for what a follower nearly always needs: only the most recent batch, which is still in the commit
   * ring.
   */
  readonly #readNewest = (baseOffset: number, endOffset: number): LogRead<Uint8Array> | undefined => {
    const { index } = this.#store
    const i = index.size - 1
    if (i < 0 || index.baseOffset(i) !== baseOffset || index.endOffsetOf(i) !== endOffset) return undefined
    const { wal } = this.#state
    const view = wal.view(index.address(i), index.length(i))
    // The ordinary read reports the damage.
    if (view === undefined || (this.#store.context.verifiesRecent && !verifyCrc(view, 0))) return undefined
    const lease = wal.lease(index.address(i))
    // A node with little memory gives no leases. The ordinary read copies a large batch into a pooled buffer.
    if (lease === undefined && view.length > COPIED_BYTES_MAX) return undefined
    const data = lease === undefined ? new Uint8Array(view) : view
    const batch = { epoch: partitionLeaderEpoch(data, 0), baseOffset, endOffset, data }
    return { batches: [batch], bytes: data.length, release: lease?.release }
  }

  /** Returns the function that reads the batch that is being appended. It is valid until the append is released. */
  readerOf({ bytes, start, end }: Append): ReadAppended<Uint8Array> {
    const { index, context } = this.#store
    // Only a direct write leaves the log without batches in the WAL.
    return index.size > 0 ? this.#readNewest : sharedCopy(context.buffers, bytes.subarray(start, end))
  }

  /** Called when a read for the peer can be retried, because the data that it had to wait for is available. */
  readable(peer: number): void {
    this.#replica.readable(peer)
  }

  isLearner(peer: number): boolean {
    return this.#replica.isLearner(peer)
  }

  isReading(peer: number): boolean {
    return this.#diskReads.get(peer)?.isRunning === true
  }

  /**
   * Reads from disk for a follower. `isAwaited` returns whether the result is still needed; it is not needed once this
   * replica stops leading. A read can fail because the log was truncated or compacted meanwhile. This method then
   * schedules a retry, because on an idle partition the follower would otherwise wait until the next write.
   */
  #readFromDisk({ from, node }: SendPlan, cold: NonNullable<Read["cold"]>, isAwaited: () => boolean): void {
    const { topic, partition } = this.#store.identity
    const tryAgain = Effect.sync(() => {
      if (!isAwaited()) return
      this.#diskReads.delete(node)
      this.readable(node)
    })
    const failed = (cause: Cause.Cause<unknown>) =>
      Effect.suspend(() => {
        const error = Cause.squash(cause)
        const reason = error instanceof StorageError ? error.message : Cause.pretty(cause)
        if (this.#failedFrom.get(node) !== from)
          this.#store.context.report(
            `Cannot read ${topic}-${partition} at offset ${from} for node ${node}; retrying. ${reason}`
          )
        this.#failedFrom.set(node, from)
        this.#diskReads.get(node)!.isRunning = false
        return Effect.andThen(Effect.sleep(READ_RETRY_MS), tryAgain)
      })
    this.#parts.fork(
      this.#store.readCold(cold).pipe(
        Effect.tap((read) =>
          Effect.sync(() => {
            if (!isAwaited()) return release(read)
            this.#diskReads.set(node, { from, read, isRunning: false })
            this.#parts.throttle?.recordRead(this, node, read.bytes)
            this.readable(node)
          })
        ),
        Effect.asVoid,
        Effect.catchCause((cause) =>
          isAwaited() && !Cause.hasInterruptsOnly(cause) ? failed(cause) : logAssertion(cause)
        )
      )
    )
  }

  /** Releases the reads for followers, once this replica no longer leads. */
  release(): void {
    for (const { read } of this.#diskReads.values()) if (read !== undefined) release(read)
    this.#diskReads.clear()
    this.#readFrom.clear()
    this.#failedFrom.clear()
  }

  /**
   * Returns the producer state as of the log start offset, by truncating a copy of the current state. That is
   * sufficient, because the follower learns about later writes from the records themselves.
   */
  startState(): Uint8Array | undefined {
    const { producers, logStartOffset } = this.#store
    if (logStartOffset === 0 || producers.isEmpty) return undefined
    return producers.copyAt(logStartOffset).encode()
  }
}

/** Gives all followers one copy of a directly written batch, which each would otherwise read back from its file. */
export const sharedCopy = (buffers: SegmentFileBuffers, batch: Uint8Array): ReadAppended<Uint8Array> => {
  let buffer: PooledBuffer
  let readers = 0
  return (baseOffset, endOffset) => {
    assert(baseOffsetOf(batch, 0) === baseOffset, "a direct write must set the base offset in the producer's batch")
    if (readers++ === 0) {
      buffer = buffers.lease(batch.length)
      // The send window counts the batch, and not its buffer.
      if (buffers.isWasted(buffer, batch.length)) {
        buffer.release()
        buffer = { bytes: new Uint8Array(batch.length), release: () => {} }
      }
      buffer.bytes.set(batch)
    }
    let isHeld = true
    const data = buffer.bytes.subarray(0, batch.length)
    return {
      batches: [{ epoch: partitionLeaderEpoch(data, 0), baseOffset, endOffset, data }],
      bytes: data.length,
      release: () => {
        if (isHeld && --readers === 0) buffer.release()
        isHeld = false
      }
    }
  }
}

const release = (read: Read): void => {
  for (const lease of read.leases) lease.release()
}

/** Splits a read into individual batches, up to `limit`. */
const logRead = (read: Read, limit: number): LogRead<Uint8Array> => {
  const batches: Array<Batch<Uint8Array>> = []
  let bytes = 0
  for (const slice of read.slices) {
    for (let at = 0; at < slice.length;) {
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
