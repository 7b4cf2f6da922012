/**
 * The committer is the back end of the WAL. It writes blocks, syncs them, and reports when they are durable.
 *
 * The batch proposer decides when a block is written. `write` puts the header and CRC into the ring, does one write on
 * this thread, and starts one sync in the thread pool. At most two blocks are in flight, and both are in the same
 * segment. The committer's fiber wakes when a sync has returned, and completes the durable blocks in order.
 *
 * **Failure** The first failed write or sync fails the WAL. No later group commit completes, even if its own sync
 * succeeded, because the kernel reports an error only once and then marks the pages clean (rule 34).
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { blockCrc, emptyHeader, encodeHeader, type Geometry, VERSION } from "@chronik-effect/core/wal/Block.ts"
import type { Salt } from "@chronik-effect/core/wal/Scanner.ts"
import { Deferred, Effect, Exit } from "effect"
import { type Disk, DiskError } from "../../io/disk/Disk.ts"
import { afterCallback } from "../../io/process/EventLoopTick.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { CommitRing } from "./CommitRing.ts"
import { type BatchNotification, type BlockWriter, type WalEvents, WalFailed, type WalStats } from "./Wal.ts"
import type { WalAppender, WalBlock } from "./WalAppender.ts"
import type { WalFolder } from "./WalFile.ts"
import type { WalSegments } from "./WalSegments.ts"
import { Signal } from "./WalSignal.ts"

const COMMITS_IN_FLIGHT_MAX = 2
const PAGE_BYTES = 4096

export interface CommitterOptions extends Pick<WalFolder, "disk" | "syncs"> {
  readonly geometry: Geometry
  readonly salt: Salt
  /** The sequence number and CRC of the last block on disk. */
  readonly lastSequence: number
  readonly lastCrc: number
  readonly events: WalEvents["Service"]
  readonly measures: MeasureSet
  readonly lockLost: () => string | undefined
  /** Called when a block has been written and is waiting for its sync. */
  readonly onBusy: () => void
}

/** A group commit: a written block whose sync is in progress. Two of these objects exist and are reused. */
interface GroupCommit {
  block: WalBlock | undefined
  writtenAtMicros: number
  durableAtMicros: number
  state: "syncing" | "durable" | "failed"
  error: DiskError | undefined
  /** The number of outstanding syncs, for the block itself and for the files of its direct writes. */
  syncs: number
  readonly synced: (error: DiskError | undefined) => void
}

interface DurableWaiter {
  readonly address: number
  readonly deferred: Deferred.Deferred<void, WalFailed>
}

type Notification = { -readonly [K in keyof BatchNotification]: BatchNotification[K] }

export class WalCommitter implements BlockWriter {
  readonly syncs: boolean
  readonly #disk: Disk["Service"]
  readonly #ring: CommitRing
  readonly #segments: WalSegments
  readonly #appender: WalAppender
  readonly #options: CommitterOptions
  readonly #signal = new Signal()
  readonly #inFlight: Array<GroupCommit> = []
  readonly #idleCommits: Array<GroupCommit> = []
  readonly #durableWaiters: Array<DurableWaiter> = []
  /** The header of the next block. Between writes, it keeps the last CRC and the last durable sequence number. */
  readonly #header = emptyHeader()
  readonly #notification: Notification
  readonly #totals = { blocks: 0, frames: 0, bytes: 0, lastSyncMicros: 0 }
  #failure: WalFailed | undefined
  #spaceAvailable: Deferred.Deferred<void, WalFailed> | undefined
  #progress: Deferred.Deferred<void, WalFailed> | undefined
  #syncing = 0
  #onSyncsFinished: (() => void) | undefined

  constructor(ring: CommitRing, segments: WalSegments, appender: WalAppender, options: CommitterOptions) {
    this.syncs = options.syncs
    this.#disk = options.disk
    this.#ring = ring
    this.#segments = segments
    this.#appender = appender
    this.#options = options
    const header = this.#header
    header.version = VERSION
    header.chunkLog2 = Math.log2(options.geometry.chunkBytes)
    header.segmentChunks = options.geometry.segmentChunks
    header.saltLow = options.salt.low
    header.saltHigh = options.salt.high
    header.durableSequence = options.lastSequence
    header.previousCrc = options.lastCrc
    const none = { logIds: [], endOffsets: [], writtenAtMicros: 0, durableAtMicros: 0 }
    this.#notification = { sequence: 0, count: 0, endAddress: 0, ...none }
    for (let i = 0; i < COMMITS_IN_FLIGHT_MAX; i++) this.#idleCommits.push(this.#makeCommit())
  }

  get stats(): Pick<WalStats, "blocks" | "frames" | "bytes" | "lastSyncMicros" | "flights" | "waitingMicros"> {
    return { ...this.#totals, flights: this.#inFlight.length, waitingMicros: this.waitingMicros }
  }

  /** How long the oldest block in flight has been waiting for the disk, or 0 if there is none. */
  get waitingMicros(): number {
    const oldest = this.#inFlight[0]
    return oldest?.state === "syncing" ? this.#disk.nowMicros() - oldest.writtenAtMicros : 0
  }

  /** The committer's fiber. It ends only by failing. */
  readonly run: Effect.Effect<never, WalFailed> = Effect.gen({ self: this }, function* (this: WalCommitter) {
    while (true) {
      yield* this.#signal.wait
      this.#complete()
      if (this.#failure !== undefined) return yield* Effect.fail(this.#failure)
    }
  })

  /** Blocks of two segments are never in flight together. */
  get canWrite(): boolean {
    if (this.#failure !== undefined || this.#inFlight.length === COMMITS_IN_FLIGHT_MAX) return false
    const segment = this.#appender.nextSegment
    return segment !== undefined && (this.#inFlight.length === 0 || this.#inFlight[0]!.block!.segment === segment)
  }

  write(sequence: number): void {
    assert(this.canWrite, "at most two blocks may be in flight, and they must share a segment")
    const block = this.#appender.take()
    assert(block.sequence === sequence, "each batch must be one block")
    const commit = this.#idleCommits.pop()!
    commit.block = block
    commit.state = "syncing"
    try {
      this.#write(block)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.fail(error.message)
      return
    }
    commit.writtenAtMicros = this.#disk.nowMicros()
    this.#inFlight.push(commit)
    this.#options.onBusy()
    if (this.#options.syncs) {
      commit.error = undefined
      commit.syncs = 1 + block.also.length
      this.#syncing += commit.syncs
      // Sync the WAL first, so that it does not wait behind other files for a pool thread.
      block.segment.file.datasync(commit.synced)
      for (const { sync, release } of block.also) {
        sync((error) => {
          release()
          commit.synced(error)
        })
      }
    } else {
      for (const { release } of block.also) release()
      commit.durableAtMicros = commit.writtenAtMicros
      commit.state = "durable"
      // Let the batch proposer end its round first, so that it handles the notification at once.
      afterCallback(() => this.#signal.notify())
    }
  }

  #write(block: WalBlock): void {
    const { startAddress, filled, sealed } = block.segment
    assert(this.#failure === undefined, "a failed WAL must not be written to")
    assert(!sealed, "a sealed segment must not be written to")
    assert(startAddress <= block.start && block.end <= startAddress + filled, "a block must lie in preallocated space")
    assert(this.#ring.holds(block.start, block.end - block.start), "the ring must keep a block until it is written")
    const bytes = this.#ring.chunkAt(block.start)
    const view = this.#ring.dataViewAt(block.start)
    const place = this.#ring.positionAt(block.start)
    const length = block.end - block.start
    const header = this.#header
    assert(block.sequence === header.durableSequence + this.#inFlight.length + 1, "blocks must be written in order")
    header.flags = block.flags
    header.sequence = block.sequence
    header.address = block.start
    header.length = length
    header.recordCount = block.count
    encodeHeader(view, place, header)
    const crc = blockCrc(bytes, place, place + length, block.gaps, block.gapCount, this.#disk.crc32) >>> 0
    view.setUint32(place, crc, true)
    header.previousCrc = crc
    const paddedLength = length + this.#paddingOf(block)
    bytes.fill(0, place + length, place + paddedLength)
    block.segment.file.write(bytes, place, paddedLength, block.start - startAddress)
  }

  /**
   * Returns how many zeros follow the block, up to the end of its last page or of the preallocated space. If a write
   * ends inside a page that is not cached, the kernel first reads that page, and the event loop waits for the disk.
   */
  #paddingOf({ end, segment }: WalBlock): number {
    // The zeros are written from the ring, where they would overwrite the next block if it has begun.
    if (end < this.#appender.end) return 0
    return Math.min(Math.ceil(end / PAGE_BYTES) * PAGE_BYTES, segment.startAddress + segment.filled) - end
  }

  #makeCommit(): GroupCommit {
    const commit: GroupCommit = {
      block: undefined,
      writtenAtMicros: 0,
      durableAtMicros: 0,
      state: "syncing",
      error: undefined,
      syncs: 0,
      synced: (error) => {
        commit.error ??= error
        if (--this.#syncing === 0) this.#onSyncsFinished?.()
        if (--commit.syncs > 0) return
        commit.durableAtMicros = this.#disk.nowMicros()
        commit.state = commit.error === undefined ? "durable" : "failed"
        this.#signal.notify()
      }
    }
    return commit
  }

  /** Completes the durable group commits, in order. */
  #complete(): void {
    while (this.#failure === undefined && this.#inFlight.length > 0) {
      const commit = this.#inFlight[0]!
      if (commit.state === "syncing") return
      if (commit.state === "failed") {
        this.fail(commit.error!.message)
        return
      }
      // Check the lock before reporting the block: if another process owns the directory by now, it may have
      // overwritten the block.
      const lost = this.#options.lockLost()
      if (lost !== undefined) {
        this.fail(`Writing has stopped: ${lost}.`)
        return
      }
      this.#inFlight.shift()
      this.#idleCommits.push(commit)
      this.#onCommitted(commit, commit.block!)
    }
  }

  #onCommitted(commit: GroupCommit, block: WalBlock): void {
    assert(block.sequence === this.#header.durableSequence + 1, "blocks must be committed in order")
    // Read these now. Code that is notified below may reserve a record, which reuses this block object.
    const { start, end, segment, count } = block
    this.#header.durableSequence = block.sequence
    this.#appender.committed(block)
    const totals = this.#totals
    totals.blocks++
    totals.frames += count
    totals.bytes += end - start
    totals.lastSyncMicros = commit.durableAtMicros - commit.writtenAtMicros
    this.#options.measures.committed(commit.writtenAtMicros, commit.durableAtMicros, end - start, count)
    const notification = this.#notification
    notification.sequence = block.sequence
    notification.count = count
    notification.logIds = block.logIds
    notification.endOffsets = block.endOffsets
    notification.endAddress = end
    notification.writtenAtMicros = commit.writtenAtMicros
    notification.durableAtMicros = commit.durableAtMicros
    this.#options.events.committed(notification)
    this.#appender.recycle(block)
    this.#segments.blockDone(segment, count, end)
    const waiters = this.#durableWaiters
    while (waiters.length > 0 && waiters[0]!.address <= end) {
      Deferred.doneUnsafe(waiters.shift()!.deferred, Exit.void)
    }
    this.progressed()
  }

  /** Wakes the writers that are waiting for space, and then those that are waiting for any progress. */
  progressed(): void {
    if (this.#failure !== undefined) return
    this.#appender.progressed()
    const awaitSpace = this.#spaceAvailable
    const progress = this.#progress
    this.#spaceAvailable = undefined
    this.#progress = undefined
    if (awaitSpace !== undefined) Deferred.doneUnsafe(awaitSpace, Exit.void)
    if (progress !== undefined) Deferred.doneUnsafe(progress, Exit.void)
  }

  /** Fails the WAL. Idempotent: the first reason is kept. */
  fail(reason: string): void {
    if (this.#failure !== undefined) return
    const failure = new WalFailed({ reason })
    this.#failure = failure
    this.#appender.stop()
    this.#options.events.failed(failure)
    const exit = Exit.fail(failure)
    for (const waiter of this.#durableWaiters.splice(0)) Deferred.doneUnsafe(waiter.deferred, exit)
    if (this.#spaceAvailable !== undefined) Deferred.doneUnsafe(this.#spaceAvailable, exit)
    if (this.#progress !== undefined) Deferred.doneUnsafe(this.#progress, exit)
    this.#signal.notify()
  }

  readonly awaitDurable: Effect.Effect<void, WalFailed> = Effect.suspend(() => {
    if (this.#failure !== undefined) return Effect.fail(this.#failure)
    const address = this.#appender.end
    if (address <= this.#appender.durableAddress) return Effect.void
    const deferred = Deferred.makeUnsafe<void, WalFailed>()
    assert((this.#durableWaiters.at(-1)?.address ?? 0) <= address, "waiters must be in address order")
    this.#durableWaiters.push({ address, deferred })
    return Deferred.await(deferred)
  })

  readonly awaitSpace: Effect.Effect<void, WalFailed> = Effect.suspend(() => {
    if (this.#failure !== undefined) return Effect.fail(this.#failure)
    if (!this.#appender.rejected) return Effect.void
    this.#spaceAvailable ??= Deferred.makeUnsafe<void, WalFailed>()
    return Deferred.await(this.#spaceAvailable)
  })

  readonly progress: Effect.Effect<void, WalFailed> = Effect.suspend(() => {
    if (this.#failure !== undefined) return Effect.fail(this.#failure)
    this.#progress ??= Deferred.makeUnsafe<void, WalFailed>()
    return Deferred.await(this.#progress)
  })

  /** Completes when no sync is running in the thread pool. The files must stay open until then. */
  readonly syncsFinished: Effect.Effect<void> = Effect.uninterruptible(
    Effect.callback<void>((resume) => {
      if (this.#syncing === 0) resume(Effect.void)
      else this.#onSyncsFinished = () => resume(Effect.void)
    })
  )

  /**
   * Writes the clean shutdown mark, which lets the next startup trust the end of the WAL. Call it once, after the last
   * sync.
   */
  markCleanStop(): void {
    this.#appender.stop()
    if (this.#failure !== undefined || this.#inFlight.length > 0 || this.#appender.nextSegment !== undefined) return
    const block = this.#appender.stopMark()
    if (block === undefined) return
    this.#write(block)
    if (this.#options.syncs) block.segment.file.datasyncNow()
  }
}
