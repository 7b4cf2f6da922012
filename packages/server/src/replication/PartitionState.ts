/**
 * The state of one partition on this node: its log, its watermarks, and the requests that wait on it. It belongs
 * to the partition's actor. Other code reads it through `Partition`.
 */

import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { Arrivals } from "@chronik-effect/core/log/Arrivals.ts"
import { ExpectedRetries } from "@chronik-effect/core/log/ExpectedRetries.ts"
import type { TransactionTable } from "@chronik-effect/core/log/TransactionTable.ts"
import { hasRecords, type Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Batches } from "@chronik-effect/core/proposer/Batches.ts"
import { WaiterQueue } from "@chronik-effect/core/proposer/WaiterQueue.ts"
import { NO_PRODUCER_ID, producerId } from "@chronik-effect/core/record/RecordBatch.ts"
import { Watermarks } from "@chronik-effect/core/replication/Watermarks.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { Passages } from "../observe/Passages.ts"
import type { PartitionStore } from "../storage/log/PartitionStore.ts"
import type { Wal } from "../storage/wal/Wal.ts"
import type { Append } from "./Append.ts"
import { PartitionTransactions } from "./PartitionTransactions.ts"
import type { WaitingReaders } from "./WaitingReaders.ts"

/** What the metadata says about a partition. */
export interface PartitionConfig {
  readonly leaderEpoch: number
  /** The number of full replicas, in sync or not, excluding replicas that are being added. */
  readonly replicas: number
  readonly inSyncReplicas: number
  readonly settings: TopicSettings
  readonly tier?: Tier | undefined
}

/** What all partitions of a node share. */
export interface SharedParts {
  readonly wal: Wal["Service"]
  readonly batches: Batches
  readonly passages: Passages
  readonly nowMillis: () => number
}

export class PartitionState {
  readonly store: PartitionStore
  readonly wal: Wal["Service"]
  /** Returns the wall-clock time in milliseconds, for producer state. */
  readonly nowMillis: () => number
  readonly transactions: PartitionTransactions
  readonly expectedRetries = new ExpectedRetries()
  /** The appends that wait for the high watermark. */
  readonly waiters: WaiterQueue<Append>
  /** The acks=1 appends of a replicated partition, which wait for this node's disk or the commit, whichever is first. */
  readonly localWaiters: WaiterQueue<Append>
  config: PartitionConfig
  /** In a cluster, the replica state machine's watermarks replace the initial ones. */
  watermarks: Watermarks
  readers: WaitingReaders | undefined
  /** Totals since the process started, for metrics. */
  appendedBytes = 0
  appendedRecords = 0
  /** On a follower, the batches below this offset were committed before they were sent, so they may have any age. */
  copiedBelow = 0
  /** The highest offset that was committed before this replica had the records below it. */
  copiedEnd = 0
  readonly arrivals: Arrivals
  readonly passages: Passages
  /** When the log start moved. Undefined until it first does. */
  starts: Arrivals | undefined
  readonly #firstStart: number
  /** When this node learned of the current leader epoch. */
  epochStartMs: number
  /** A shortcut to `store.producers.transactions`. Each commit checks it, and the long way costs two cache misses. */
  readonly #transactionTable: TransactionTable

  constructor(store: PartitionStore, config: PartitionConfig, { wal, batches, passages, nowMillis }: SharedParts) {
    this.passages = passages
    this.store = store
    this.config = config
    this.wal = wal
    this.nowMillis = nowMillis
    this.epochStartMs = nowMillis()
    this.arrivals = new Arrivals(store.logEndOffset, this.epochStartMs)
    this.waiters = new WaiterQueue(batches)
    this.localWaiters = new WaiterQueue(batches)
    // Start with the whole log committed: recovery has verified every batch on this node's disk.
    this.watermarks = new Watermarks(store.logStartOffset, store.logEndOffset, store.logEndOffset)
    this.#firstStart = this.logStartOffset
    this.transactions = new PartitionTransactions(store.producers)
    this.#transactionTable = store.producers.transactions
    this.updateLastStableOffset()
  }

  updateLastStableOffset(): void {
    if (this.#transactionTable.isEmpty) return
    const { watermarks } = this
    const held = watermarks.lastStableOffset
    this.transactions.updateLastStableOffset(watermarks)
    if (watermarks.lastStableOffset > held)
      this.passages.stable(this.store.logId, held, watermarks.lastStableOffset, monotonicMicros())
  }

  /** Completes the appends below the new high watermark with `errorCode`, and wakes the readers that now have enough. */
  committed(offset: number, errorCode: ErrorCode): void {
    this.updateLastStableOffset()
    this.arrivals.reached(offset, this.nowMillis())
    this.waiters.completeBelow(offset, errorCode)
    this.readers?.moved(offset, this.watermarks.lastStableOffset, this.store.index)
  }

  /** The first offset that clients can read. In a tiered log, it may be in the archive. */
  get logStartOffset(): number {
    const [{ tier }, { logStartOffset }] = [this.config, this.watermarks]
    if (tier === undefined) return logStartOffset
    return hasRecords(tier) ? tier.startOffset : Math.max(tier.startOffset, logStartOffset)
  }

  noteStart(): void {
    const start = this.logStartOffset
    if (this.starts === undefined && start <= this.#firstStart) return
    this.starts ??= new Arrivals(this.#firstStart, this.arrivals.startMs)
    this.starts.reached(start, this.nowMillis())
  }

  /** Returns a start that the log had at that time, and since when it had it. Before the log was opened, it is the first. */
  startAt(timeMs: number): { readonly start: number; readonly sinceMs: number } {
    const start = this.starts?.endAt(timeMs) ?? this.#firstStart
    return { start, sinceMs: this.starts?.timeOf(start - 1) ?? this.arrivals.startMs }
  }

  /** Wakes all readers after a change other than new records. */
  wakeReaders(): void {
    this.noteStart()
    this.readers?.wakeAll()
  }

  failWaiters(errorCode: ErrorCode): void {
    this.waiters.failAll(errorCode)
    this.localWaiters.failAll(errorCode)
  }

  /** Records that a producer's batch was temporarily rejected, so that the batches sent after it cannot overtake it. */
  noteRejected(batch: Uint8Array, start: number, atMs?: number): void {
    const id = producerId(batch, start)
    if (id !== NO_PRODUCER_ID && this.store.producers.epochOf(id) < 0)
      this.expectedRetries.recordRejection(batch, start, atMs ?? monotonicMicros() / 1000)
  }
}
