/**
 * Gives a share group's state machine access to a partition's log. The state machine cannot wait, so data that needs the
 * disk or the archive is read in the background and kept for a few seconds.
 */
import type { AbortedTransaction } from "@chronik-effect/core/archive/Format.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ByteWait } from "@chronik-effect/core/purgatory/ByteWait.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { LogBatch, LogBatches, ShareLog } from "@chronik-effect/core/share/ShareLog.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { Cause, Effect } from "effect"
import type { Partition } from "../replication/Partition.ts"
import type { ColdRead, Read } from "../storage/log/LogReader.ts"
import type { ShareServices } from "./ShareServices.ts"

const COLD_READ_BYTES = 256 * 1024
/** How long a failed read is reported before the log is read again. */
const FAILURE_MS = 1_000

interface ColdData {
  readonly slices: ReadonlyArray<Uint8Array>
  readonly offset: number
  readonly nextOffset: number
  /** If this count has changed, it is no longer known which of the batches were aborted. */
  readonly cleanings?: number
  /** Set if the batches are from the tier, whose transactions the local log has forgotten. */
  readonly aborted?: ReadonlyArray<AbortedTransaction>
}

export const releaseRead = ({ leases }: Read): void => {
  for (const lease of leases) lease.release()
}

export class PartitionLog implements ShareLog {
  readonly source: Partition
  readonly topic: string
  readonly leaderEpoch: number
  readonly #services: ShareServices
  readonly #wake: () => void
  readonly #wait: ByteWait
  /** Whether only committed records are watched. Undefined if the log is not watched. */
  #watchesCommitted: boolean | undefined
  #cold: ColdData | "pending" | undefined
  #failedAt: number | undefined
  #hasTierFailed = false

  constructor(source: Partition, services: ShareServices, wake: () => void) {
    this.source = source
    this.topic = source.topic
    this.leaderEpoch = source.epoch
    this.#services = services
    this.#wake = wake
    this.#wait = new ByteWait(() => {
      this.#watchesCommitted = undefined
      wake()
    })
  }

  get isCurrent(): boolean {
    const { source } = this
    return source.serves && source.epoch === this.leaderEpoch && source.closedWith === ErrorCode.NONE
  }
  get isReady(): boolean {
    return this.source.isEpochCommitted && !this.source.settings.isRestoring
  }
  get startOffset(): number {
    return this.source.logStartOffset
  }

  isOffloaded(offset: number): boolean {
    return offset < this.source.localStartOffset && offset >= this.startOffset
  }

  endOffset(committedOnly: boolean): number {
    return committedOnly ? this.source.lastStableOffset : this.source.highWatermark
  }

  /** Returns the offset up to which this log has the records that the leader of an epoch could have delivered. */
  endOfEpoch(leaderEpoch: number): number {
    const { highWatermark, store } = this.source
    const { endOffset } = store.epochs.endOffsetFor(leaderEpoch, highWatermark)
    return endOffset < 0 ? highWatermark : Math.min(highWatermark, endOffset)
  }

  read(offset: number, maxBytes: number, committedOnly: boolean): LogBatches | "pending" | "failed" {
    const cold = this.#cold
    if (cold === "pending") return cold
    if (this.#failedAt !== undefined && this.#services.now() < this.#failedAt + FAILURE_MS) return "failed"
    const { cleanings } = this.source.store.producers.transactions
    const isOffloaded = this.isOffloaded(offset)
    const isUsable = cold !== undefined && (isOffloaded ? cold.aborted !== undefined : cold.cleanings === cleanings)
    if (isUsable && cold.offset <= offset && offset < cold.nextOffset)
      return { batches: this.#batchesOf(cold, offset, maxBytes, committedOnly), release: () => {} }
    this.dropCache()
    if (isOffloaded) return this.#readTier(offset, maxBytes)
    try {
      const read = this.source.read(offset, this.endOffset(committedOnly), maxBytes, true)
      if (read.cold !== undefined) return this.#readCold(read.cold, cleanings)
      return {
        batches: this.#batchesOf(read, offset, read.bytes, committedOnly),
        release: () => releaseRead(read)
      }
    } catch (error) {
      this.#services.fork(this.#failed(offset, Cause.fail(error)))
      return "failed"
    }
  }

  #readCold(plan: ColdRead, cleanings: number): "pending" {
    const { offset } = plan
    assert(this.#cold === undefined, "a log must have at most one cold read or cache")
    this.#cold = "pending"
    this.source.store.readCold({ ...plan, maxBytes: Math.max(plan.maxBytes, COLD_READ_BYTES) }).pipe(
      Effect.map((read) => {
        const slices = read.slices.map((slice) => new Uint8Array(slice))
        this.#cold = { slices, offset, nextOffset: read.nextOffset, cleanings }
        this.#services.memory.setCached(this, read.bytes)
        countGarbage(read.bytes)
        return releaseRead(read)
      }),
      this.#services.coldReads.withPermits(1),
      Effect.catchCause((cause) => this.#failed(offset, cause)),
      Effect.map(this.#wake),
      this.#services.fork
    )
    return "pending"
  }

  /** A failure is reported once and late, because clients fetch again at once, and an outage can last for hours. */
  #readTier(offset: number, maxBytes: number): "pending" | "failed" {
    if (this.#hasTierFailed) {
      this.#hasTierFailed = false
      return "failed"
    }
    this.#cold = "pending"
    this.#services.tiers.read(this.source, offset, Math.max(maxBytes, COLD_READ_BYTES)).pipe(
      Effect.map(({ batches, nextOffset, aborted }) => {
        this.#cold = { slices: [batches], offset, nextOffset, aborted }
        this.#services.memory.setCached(this, batches.length)
        return countGarbage(batches.length)
      }),
      Effect.catch(() =>
        Effect.map(Effect.sleep(FAILURE_MS), () => {
          this.#cold = undefined
          this.#hasTierFailed = true
        })
      ),
      Effect.catchCause((cause) => this.#failed(offset, cause)),
      Effect.map(this.#wake),
      this.#services.fork
    )
    return "pending"
  }

  #failed(offset: number, cause: Cause.Cause<unknown>): Effect.Effect<void> {
    this.#cold = undefined
    this.#failedAt = this.#services.now()
    return Effect.logError(`A share fetch from ${this.source.name} at offset ${offset} failed: ${Cause.pretty(cause)}`)
  }

  #batchesOf(
    { slices, aborted }: Pick<ColdData, "slices" | "aborted">,
    offset: number,
    maxBytes: number,
    committedOnly: boolean
  ): Array<LogBatch> {
    const { transactions } = this.source.store.producers
    const wasAborted = (producerId: number, at: number): boolean =>
      aborted?.some((one) => one.producerId === producerId && one.firstOffset <= at && at <= one.lastOffset) ??
      transactions.isAborted(producerId, at)
    const endOffset = this.endOffset(committedOnly)
    const batches: Array<LogBatch> = []
    let left = maxBytes
    for (const slice of slices) {
      for (let pos = 0, size = 0; pos < slice.length && left > 0; pos += size) {
        size = RecordBatch.sizeInBytes(slice, pos)
        const firstOffset = RecordBatch.baseOffset(slice, pos)
        const lastOffset = firstOffset + RecordBatch.lastOffsetDelta(slice, pos)
        if (lastOffset < offset || lastOffset >= endOffset) continue
        const isAborted =
          committedOnly &&
          RecordBatch.isTransactional(slice, pos) &&
          wasAborted(RecordBatch.producerId(slice, pos), firstOffset)
        const isDeliverable =
          !isAborted && !RecordBatch.isControl(slice, pos) && RecordBatch.recordsCount(slice, pos) > 0
        batches.push({ firstOffset, lastOffset, isDeliverable, bytes: slice.subarray(pos, pos + size) })
        left -= size
      }
    }
    return batches
  }

  watch(committedOnly: boolean): void {
    if (this.#watchesCommitted === committedOnly) return
    this.#watchesCommitted = committedOnly
    this.#wait.cancel()
    this.#wait.addPartition(this.source.readable(committedOnly), Number.POSITIVE_INFINITY)
    this.#wait.waitFor(1)
  }

  dropCache(): void {
    if (typeof this.#cold !== "object") return
    this.#cold = undefined
    this.#services.memory.setCached(this, 0)
  }

  close(): void {
    this.dropCache()
    this.#wait.cancel()
  }
}
