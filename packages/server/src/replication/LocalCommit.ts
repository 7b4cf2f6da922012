/** The commit path of a standalone node: this node leads every partition, and everything durable is committed. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Deferred, Effect, Exit } from "effect"
import { OWN_DISK } from "../observe/Passages.ts"
import { type Append, AppendFailed, type AppendWait, waitForLocalDisk } from "./Append.ts"
import type { CommitPath, DeletionReply } from "./CommitPath.ts"
import type { PartitionState } from "./PartitionState.ts"

const STORAGE_ERROR = new AppendFailed({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR })

export class LocalCommit implements CommitPath {
  /** No other replica can take over, so the partition stays offline until the node restarts. */
  readonly restart = "never"
  readonly isLeader = true
  readonly isFollower = false
  /** Clients have no other node to go to, so their writes wait for a stalled disk. */
  readonly standing = "leading"
  readonly isEpochCommitted = true
  readonly isIsolated = false
  readonly mayBeDeposed = false
  readonly heldByAll = Number.POSITIVE_INFINITY
  readonly #state: PartitionState

  constructor(state: PartitionState) {
    this.#state = state
  }

  get epoch(): number {
    return this.#state.config.leaderEpoch
  }
  get appendEpoch(): number {
    return this.epoch
  }
  get lacksReplicas(): boolean {
    const { inSyncReplicas, replicas, settings } = this.#state.config
    return inSyncReplicas < Math.min(settings.minInsyncReplicas, replicas)
  }

  matchOffsetOf(): number {
    return -1
  }

  waitOf(append: Append): AppendWait {
    return waitForLocalDisk(append)
  }

  admit(): ErrorCode {
    return ErrorCode.NONE
  }

  awaitRetry(): Effect.Effect<void> {
    // A failed WAL closes the partition, which rejects the postponed message.
    return Effect.catchTag(this.#state.wal.awaitSpace, "WalFailed", () => Effect.never)
  }

  writeSequence(endOffset: number): number {
    return endOffset
  }

  appended(append: Append): void {
    this.#state.watermarks.appended(append.baseOffset, append.endOffset)
    if (append.acks !== 0) this.#state.waiters.push(append)
  }

  durable(endOffset: number, nowMicros: number): void {
    const { watermarks, passages, store } = this.#state
    const before = watermarks.highWatermark
    if (!watermarks.committed(endOffset)) return
    passages.durable(store.logId, before, endOffset, nowMicros, OWN_DISK)
    this.#state.committed(endOffset, ErrorCode.NONE)
  }

  startAt(offset: number): void {
    if (!this.#state.watermarks.startsAt(offset)) return
    this.#state.store.startAt(offset)
    this.#state.wakeReaders()
  }

  deleteRecords(offset: number, reply: DeletionReply): boolean {
    const { store, wal, watermarks } = this.#state
    this.startAt(offset)
    if (store.context.journal.drain()) {
      // The sender waits for the fsync even if the log start did not move: the request that moved it may still be open.
      const synced = Effect.mapError(wal.awaitDurable, () => STORAGE_ERROR)
      Deferred.doneUnsafe(reply, Effect.as(synced, watermarks.logStartOffset))
    } else if (wal.full()) Deferred.doneUnsafe(reply, Exit.fail(STORAGE_ERROR))
    return Deferred.isDoneUnsafe(reply)
  }

  failureChanged(): boolean {
    return this.#state.store.failure?.kind === "broken"
  }

  onDefect(): boolean {
    return true
  }

  close(): void {}
}
