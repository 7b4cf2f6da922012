/**
 * Appends one batch to a partition's log: checks it against its producer's state, assigns offsets, copies it into the
 * commit ring (the in-memory buffer of the newest WAL records) and registers its waiter.
 *
 * All of this happens without suspending. Offsets are therefore assigned without gaps, and WAL order equals offset
 * order. Nothing here waits for the disk.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { lastOffsetDelta, maxTimestamp, NO_PRODUCER_ID, producerId } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { logAssertion } from "../actor/Assertions.ts"
import type { Read } from "../storage/log/LogReader.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import { StorageError } from "../storage/segment/StorageError.ts"
import type { Append, QueueReason } from "./Append.ts"
import type { CommitPath } from "./CommitPath.ts"
import type { PartitionState } from "./PartitionState.ts"

/** Runs an effect in the background, in the node's scope. */
export type Fork = (effect: Effect.Effect<void>) => void

export class Appender {
  readonly #state: PartitionState
  readonly #commit: CommitPath
  readonly #fork: Fork

  constructor(state: PartitionState, commit: CommitPath, fork: Fork) {
    this.#state = state
    this.#commit = commit
    this.#fork = fork
  }

  /** Appends or rejects the batch. If it has to wait instead, returns the reason; the same append is then retried. */
  append(append: Append, nowMicros: number): QueueReason | undefined {
    const state = this.#state
    const commit = this.#commit
    const { store } = state
    const { bytes, start, end } = append
    if (append.waiter.hasTimedOut === true) {
      state.noteRejected(bytes, start)
      return void append.complete(ErrorCode.REQUEST_TIMED_OUT)
    }
    const admission = commit.admit(append)
    if (typeof admission === "string") return admission
    if (admission !== ErrorCode.NONE) return void append.complete(admission)
    const producer = producerId(bytes, start)
    if (append.importSource !== state.config.settings.importSource) {
      if (append.coordinatorVersion < 0) {
        append.importSource = state.config.settings.importSource
        return void append.complete(ErrorCode.INVALID_TOPIC_EXCEPTION)
      }
      // A transaction whose batches were all rejected must still end, but its marker must not take an offset.
      if (!state.transactions.isOpen(producer)) return void append.complete(ErrorCode.NONE)
    }
    if (producer !== NO_PRODUCER_ID && this.#rejectOrDeduplicate(append, nowMicros)) return undefined
    const baseOffset = state.watermarks.logEndOffset
    if (append.expectedOffset >= 0 && append.expectedOffset !== baseOffset)
      return void append.complete(ErrorCode.OFFSET_OUT_OF_RANGE)
    const endOffset = baseOffset + lastOffsetDelta(bytes, start) + 1
    const sequence = commit.writeSequence(endOffset)
    const address = store.append(bytes, start, end, baseOffset, commit.appendEpoch, sequence, append.isEssential)
    if (address < 0) {
      const mayWait = !state.wal.full() || (append.isEssential && state.wal.admitsEssential())
      return mayWait ? "wal-space" : void append.complete(ErrorCode.KAFKA_STORAGE_ERROR)
    }
    if (producer !== NO_PRODUCER_ID) store.producers.appended(bytes, start, baseOffset, state.nowMillis())
    append.baseOffset = baseOffset
    append.endOffset = endOffset
    append.appendedMicros = nowMicros
    append.logId = store.logId
    append.leaderEpoch = commit.appendEpoch
    append.address = address
    commit.appended(append)
    if (producer !== NO_PRODUCER_ID) {
      state.transactions.appended(producer)
      if (state.expectedRetries.size > 0) state.expectedRetries.remove(producer)
      state.updateLastStableOffset()
    }
    state.appendedBytes += end - start
    state.appendedRecords += endOffset - baseOffset
    append.release()
    return undefined
  }

  /**
   * Checks the batch against its producer's state. Returns true if it was rejected or is a duplicate, in which case it
   * is not appended.
   */
  #rejectOrDeduplicate(append: Append, nowMicros: number): boolean {
    const { store, transactions, expectedRetries, nowMillis } = this.#state
    const { bytes, start, coordinatorVersion } = append
    let errorCode: ErrorCode
    if (coordinatorVersion >= 0) errorCode = transactions.checkCoordinatorBatch(bytes, start, coordinatorVersion)
    else {
      const check = store.producers.check(bytes, start, nowMillis())
      const { duplicate } = check
      errorCode = check.errorCode
      if (duplicate !== undefined) {
        this.#completeDuplicate(append, duplicate.baseOffset, duplicate.endOffset)
        return true
      }
      if (errorCode === ErrorCode.NONE) errorCode = transactions.checkProducerBatch(bytes, start, append.verification)
      if (
        errorCode === ErrorCode.NONE &&
        expectedRetries.size > 0 &&
        expectedRetries.isExpectedBefore(bytes, start, nowMicros / 1000)
      )
        errorCode = ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    }
    if (errorCode === ErrorCode.NONE) return false
    // Return NOT_LEADER_OR_FOLLOWER instead if this node may have missed batches sent to a newer leader. Its producer
    // state could then be stale, and many clients treat producer errors as fatal.
    const isStateCurrent = coordinatorVersion >= 0 || !this.#commit.mayBeDeposed
    append.complete(isStateCurrent ? errorCode : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    return true
  }

  /**
   * Handles a retry of a batch that is already in the log. The retry completes together with the original batch, which
   * may not be durable yet.
   */
  #completeDuplicate(append: Append, baseOffset: number, endOffset: number): void {
    const { store, config, watermarks, waiters } = this.#state
    append.baseOffset = baseOffset
    append.endOffset = endOffset
    append.release()
    if (config.settings.timestampType === "LogAppendTime") {
      const time = storedTime(store, baseOffset, endOffset)
      if (typeof time !== "number") {
        // The batch is in a segment file and therefore committed, so wait only for the timestamp lookup.
        return this.#fork(
          Effect.map(time, (found) => {
            append.storedTime = found
            append.complete(ErrorCode.NONE)
          })
        )
      }
      append.storedTime = time
    }
    if (endOffset <= watermarks.highWatermark) append.complete(ErrorCode.NONE)
    else waiters.pushDuplicate(append)
  }
}

/**
 * Returns the log append time of the batch at `baseOffset`, or an effect that reads it from disk. Returns -1 if the
 * batch is gone or unreadable: a damaged file is no reason to reject the retry of a stored batch, and the damage is
 * reported to readers.
 */
const storedTime = (store: PartitionStore, baseOffset: number, endOffset: number): number | Effect.Effect<number> => {
  const inWal = store.index.indexOfExact(baseOffset)
  if (inWal >= 0) return store.index.maxTimestamp(inWal)
  try {
    const read = store.read(baseOffset, endOffset, 1, true)
    if (read.cold === undefined) return timeIn(read)
    return Effect.catchCause(Effect.map(store.readCold(read.cold), timeIn), (cause) =>
      Effect.as(logAssertion(cause), -1)
    )
  } catch (error) {
    if (!(error instanceof StorageError)) throw error
    return -1
  }
}

const timeIn = (read: Read): number => {
  const [batch] = read.slices
  const time = batch === undefined ? -1 : maxTimestamp(batch, 0)
  for (const lease of read.leases) lease.release()
  return time
}
