/**
 * The mailbox message for an append to a partition, and the callbacks that report its outcome.
 *
 * An `Append` is one record batch for one partition. Its waiter is the object that receives the outcome, such as a
 * produce request. The append waits in its partition's `WaiterQueue` until its end offset is durable (acks=1) or
 * committed (acks=all). The waiter then gets exactly one call of `appended`, with success or an error
 * code. An append with acks=0 gets that call only if it fails or is a duplicate.
 *
 * **Bytes** The batch is in memory that the waiter owns (a socket's receive memory or a coordinator's buffer). The
 * partition copies the batch once, into the commit ring (the in-memory buffer of the newest WAL records), and then
 * immediately calls `waiter.copied`. After that, the memory may be reused.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Batch } from "@chronik-effect/core/proposer/Batch.ts"
import type { Waiter } from "@chronik-effect/core/proposer/WaiterQueue.ts"
import { Data, Deferred, type Effect, Exit } from "effect"
import type { Verification } from "./PartitionTransactions.ts"

/**
 * Receives the outcome of an append. Called by the partition's actor, so it must not throw or block.
 */
export interface AppendWaiter {
  /** Called when the batch has been copied into the commit ring or rejected, so its memory is no longer needed. */
  readonly copied: (append: Append) => void
  /**
   * Called with the final result. On `NONE`, `append.baseOffset` is the batch's offset (for a duplicate, the original's
   * offset).
   */
  readonly appended: (append: Append, errorCode: ErrorCode) => void
  /** Whether the client was told that its request timed out. A batch that is not in the log yet is then dropped. */
  readonly hasTimedOut?: boolean
}

/**
 * Why a partition temporarily cannot accept appends: the write-ahead log has no space, its leadership is being
 * transferred, or the node has lost contact with the controller.
 */
export type QueueReason = "wal-space" | "leadership-transfer" | "no-controller"

export const QUEUE_REASONS: Record<QueueReason, string> = {
  "wal-space": "the write-ahead log has no space",
  "leadership-transfer": "the partition's leadership is being transferred",
  "no-controller": "this node cannot reach the controller"
}

/** What an unfinished append is waiting for. */
export interface AppendWait {
  readonly stage: "mailbox" | "local-disk" | "replicas"
  /** A short sentence without a period, such as "node 3 has not acknowledged offset 41". */
  readonly waitsFor: string
  /** The followers that have not acknowledged the append. */
  readonly nodes: ReadonlyArray<number>
}

export const waitForLocalDisk = ({ endOffset }: Append): AppendWait => ({
  stage: "local-disk",
  waitsFor: `the local disk has not synced offset ${endOffset - 1}`,
  nodes: []
})

export class Append implements Waiter {
  readonly _tag = "Append"
  readonly waiter: AppendWaiter
  /** An object that the waiter uses to identify this append. */
  readonly tag: unknown
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
  /** 0, 1 or -1 as in the Kafka protocol. */
  readonly acks: number
  /** The first offset of the batch in the log, or -1 until it is assigned. */
  baseOffset = -1
  /** The exclusive end offset. The append is complete when the log reaches it. */
  endOffset = -1
  appendedMicros = 0
  /** When the append was sent to the partition, if it then had to wait in the mailbox. Otherwise 0. */
  queuedMicros = 0
  /** What held up the mailbox during that time. */
  queuedFor: QueueReason | undefined = undefined
  /** For a duplicate on a log-append-time topic, the timestamp of the original batch. Otherwise -1. */
  storedTime = -1
  /** For the first batch of a transaction, the verification that the partition is part of that transaction. */
  verification: Verification | undefined = undefined
  /**
   * Whether the broker itself wrote this batch. Such a batch must be rejected immediately or not at all: after a
   * rejection, its writer reloads its state from the log, and would miss anything appended later.
   */
  isInternal = false
  /** Whether the batch can lead to free space, so that it may use the reserve of a full disk. */
  isEssential = false
  /** For a coordinator's own transactional batch, the transaction version. -1 for a producer's batch. */
  coordinatorVersion = -1
  /** If not -1, the batch is rejected unless it would get this base offset. */
  expectedOffset = -1
  /** The batch is rejected unless this is the topic's `import.source`, which is normally empty. It then has the topic's. */
  importSource = ""
  /** The id of the log that the batch was appended to. */
  logId = 0
  leaderEpoch = -1
  /** The batch's address in the write-ahead log, or -1 if it was not written there (a duplicate, for example). */
  address = -1
  isPatient = false
  batch: Batch | undefined = undefined
  #isReleased = false
  #isCompleted = false

  constructor(waiter: AppendWaiter, tag: unknown, bytes: Uint8Array, start: number, end: number, acks: number) {
    this.waiter = waiter
    this.tag = tag
    this.bytes = bytes
    this.start = start
    this.end = end
    this.acks = acks
  }

  /** Tells the waiter that the batch's memory is no longer needed. Later calls do nothing. */
  release(): void {
    if (this.#isReleased) return
    this.#isReleased = true
    this.waiter.copied(this)
  }

  /** Gives the waiter its result. Later calls do nothing, because a defect may reject an append that is waiting. */
  complete(errorCode: ErrorCode): void {
    if (this.#isCompleted) return
    this.#isCompleted = true
    this.release()
    this.waiter.appended(this, errorCode)
  }
}

/** One of the broker's own appends was not committed. `errorCode` is the code that a client would have received. */
export class AppendFailed extends Data.TaggedError("AppendFailed")<{ readonly errorCode: ErrorCode }> {
  override get message() {
    return `the append was rejected or not committed (error code ${this.errorCode})`
  }
}

/** A waiter for one of the broker's own appends: a Deferred that completes with the base offset. */
export class DeferredAppend implements AppendWaiter {
  readonly #deferred = Deferred.makeUnsafe<number, AppendFailed>()
  readonly await: Effect.Effect<number, AppendFailed> = Deferred.await(this.#deferred)

  copied(): void {}

  appended(append: Append, errorCode: ErrorCode): void {
    Deferred.doneUnsafe(
      this.#deferred,
      errorCode === ErrorCode.NONE ? Exit.succeed(append.baseOffset) : Exit.fail(new AppendFailed({ errorCode }))
    )
  }
}
