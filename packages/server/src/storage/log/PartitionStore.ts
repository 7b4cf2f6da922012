/**
 * The owner of one partition's stored log. Every change to the log is an edit that this class records (`Journal`). The
 * flusher and the cleaner only write bytes, and `offer` the edit that lists them.
 *
 * Appends, reads and truncations are synchronous calls on the node's single thread. Only reads that probably need the
 * disk (`cold`) and timestamp searches are effects. The high watermark and last stable offset belong to `Partition`;
 * this class knows only where the stored data starts and ends.
 *
 * **Bytes** The slices of a `Read` are views of the commit ring (the in-memory buffer of the newest WAL records) or of
 * pooled buffers. They stay unchanged until the read's leases (its holds on that memory) are released.
 */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { Edit } from "@chronik-effect/core/log/Edit.ts"
import type { ReadonlyLeaderEpochs } from "@chronik-effect/core/log/LeaderEpochs.ts"
import type { ReadonlyLogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import type { ReadonlyLogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { isWorse, type ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { setBaseOffset, setPartitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Queue } from "effect"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import type { Segments } from "../segment/Segments.ts"
import { damageIn, StorageError } from "../segment/StorageError.ts"
import { NOT_DIRECT, writeDirect } from "./DirectWrites.ts"
import { saveFailure } from "./FailureMarker.ts"
import { type ColdRead, type Read, readCold, readWarm } from "./LogReader.ts"
import { LogRolls } from "./LogRolls.ts"
import { emptySnapshot, snapshotPath } from "./ProducerSnapshots.ts"
import { askFlusher, type LogView, type PartitionIdentity, type StoreContext } from "./StoreContext.ts"
import { StoredProducers } from "./StoredProducers.ts"
import { maxTimestampOf, offsetForTimestamp, type TimestampedOffset } from "./TimeSearch.ts"

/** Direct writes bypass the flusher, so it is asked to save their producer state and indexes after this many bytes. */
const UNSAVED_BYTES_MAX = 64 * 1024 * 1024
/** The limit if the producer state is small, and so cheap to save. After a crash, startup reads this much of each log. */
const UNSAVED_INLINE_BYTES_MAX = 4 * 1024 * 1024

/** The callbacks through which storage queries and notifies its `Partition`. */
export interface StoreListener {
  readonly isLeader: () => boolean
  /** Retention never removes anything at or above this offset. */
  readonly highWatermark: () => number
  /** Compaction never changes anything at or above this offset. */
  readonly lastStableOffset: () => number
  /** The offset below which every replica has all records, so tombstones there may be removed. */
  readonly heldByAll: () => number
  /** Advances the log start offset that clients see, and calls `PartitionStore.startAt`. */
  readonly startAt: (offset: number) => void
  /** Forgets the producers that have been inactive for too long. */
  readonly expireProducers: (nowMillis: number) => void
  /** Called when `PartitionStore.failure` has changed. */
  readonly failureChanged: () => void
}

export class PartitionStore implements LogView {
  readonly logId: number
  readonly identity: PartitionIdentity
  readonly context: StoreContext
  readonly manifest: ReadonlyLogManifest
  readonly segments: Segments
  readonly producers: ProducerState
  readonly storedProducers: StoredProducers = new StoredProducers(this, (edit) => this.#record(edit))
  readonly rolls: LogRolls = new LogRolls(this)
  #listener: StoreListener | undefined
  #failure: ReplicaFailure | undefined
  /** Whether the flusher is appending to the files. Only one writer may do that at a time. */
  #isFlushing = false
  #unsavedDirectBytes = 0
  /** The page cache's mark at the last read, not counting those that verify the log. */
  #readMark = -1

  constructor(identity: PartitionIdentity, context: StoreContext, segments: Segments) {
    this.logId = identity.logId
    this.identity = identity
    this.context = context
    this.manifest = context.journal.log(identity.logId)
    this.segments = segments
    this.producers = new ProducerState(
      () => identity.settings().producerExpirationMs,
      context.producerBudget,
      (sinceMs) => context.wallClock.doubt().doubtedMs(sinceMs)
    )
  }

  get logStartOffset(): number {
    return this.manifest.state.startOffset
  }
  get logEndOffset(): number {
    return this.manifest.state.endOffset
  }
  get epochs(): ReadonlyLeaderEpochs {
    return this.manifest.epochs
  }
  /** The batches that are in the WAL. */
  get index(): ReadonlyLogIndex {
    return this.manifest.index
  }
  get deleted(): boolean {
    return this.manifest.isDeleted
  }
  get failure(): ReplicaFailure | undefined {
    return this.#failure
  }
  get isFlushing(): boolean {
    return this.#isFlushing
  }
  /** True for a follower without recent readers. The cleaner and the coordinators read compacted logs. */
  get isUnread(): boolean {
    if (this.listener.isLeader() || this.identity.settings().compacts) return false
    return !this.context.pageCache.holds(this.#readMark, 0)
  }
  /** Where a reader starts who wants the oldest records: after the oldest files, if those have been deleted by hand. */
  get firstPresentOffset(): number {
    const files = this.#failure === undefined ? [] : this.segments.files
    const isMissing = ({ endOffset, logPath }: SegmentFile) =>
      endOffset <= this.logStartOffset || !this.context.disk.exists(logPath)
    const present = files.findIndex((file) => !isMissing(file))
    return Math.max(this.logStartOffset, files[(present < 0 ? files.length : present) - 1]?.endOffset ?? 0)
  }
  /** The size of all batches in files and in the WAL, for DescribeLogDirs. */
  get sizeBytes(): number {
    let bytes = this.segments.bytes
    for (let i = 0; i < this.index.size; i++) bytes += this.index.length(i)
    return bytes
  }

  /** Without a partition, everything counts as committed. */
  get listener(): StoreListener {
    return this.#listener ?? this.listen({})
  }

  listen(listener: Partial<StoreListener>): StoreListener {
    this.#listener = {
      isLeader: () => true,
      highWatermark: () => this.logEndOffset,
      lastStableOffset: () => this.logEndOffset,
      heldByAll: () => Number.POSITIVE_INFINITY,
      startAt: (offset) => this.startAt(offset),
      expireProducers: (nowMillis) => this.producers.expire(nowMillis),
      failureChanged: () => {},
      ...listener
    }
    return this.#listener
  }

  // --- reads

  /**
   * Reads whole batches, starting with the one that contains `offset`. All end at or below `endOffset`, and they total
   * at most `maxBytes`; with `minOneBatch`, the first is returned whatever its size. The result is empty if there is no
   * data or `offset` is outside the log.
   *
   * **Errors** Throws `StorageError` if the disk fails or a stored batch is damaged. Wrong data is never returned.
   * **Gotchas** If `cold` is set, there are no slices yet. Call `readCold` to get them.
   */
  read(offset: number, endOffset: number, maxBytes: number, minOneBatch: boolean, verifiesAll = false): Read {
    if (!verifiesAll) this.#readMark = this.context.pageCache.mark
    return readWarm(this, offset, Math.min(endOffset, this.logEndOffset), maxBytes, minOneBatch, verifiesAll)
  }

  /** Performs a cold read through the thread pool. The result has slices and leases, and is never cold. */
  readCold(plan: ColdRead): Effect.Effect<Read, StorageError> {
    return readCold(this, plan)
  }

  /** Finds the first record below `endOffset` whose timestamp is at least `timestamp`. */
  offsetForTimestamp(
    timestamp: number,
    endOffset: number,
    fromOffset = 0
  ): Effect.Effect<TimestampedOffset | undefined, StorageError> {
    return offsetForTimestamp(this, timestamp, endOffset, fromOffset)
  }

  /** Finds the first record with the largest timestamp below `endOffset`. */
  maxTimestamp(endOffset: number, fromOffset = 0): Effect.Effect<TimestampedOffset | undefined, StorageError> {
    return maxTimestampOf(this, endOffset, fromOffset)
  }

  // --- changes that the partition makes

  /**
   * Appends the batch `bytes[start, end)` at the log end. Returns the address of its WAL record, or -1 if there is no
   * space; in that case, wait and retry. The caller must then pass the batch to `producers`, in the same tick.
   *
   * **Gotchas** The base offset and epoch are not covered by the batch's CRC and are set here, possibly in `bytes`
   * itself.
   */
  append(
    bytes: Uint8Array,
    start: number,
    end: number,
    baseOffset: number,
    epoch: number,
    writeSequence: number,
    isEssential = false
  ): number {
    const { context, manifest } = this
    assert(!manifest.isDeleted, "a deleted log must not be appended to")
    const batch = start === 0 && end === bytes.length ? bytes : bytes.subarray(start, end)
    if (batch.length >= context.directBytesMin && baseOffset === this.logEndOffset) {
      const address = this.#appendDirect(batch, epoch, writeSequence)
      if (address !== NOT_DIRECT) return address
    }
    if (!manifest.continuesAt(baseOffset)) this.#releaseDeletedBatches()
    if (manifest.index.size === 0 && this.identity.settings().compacts) context.pending.uncleaned.add(this.logId)
    return context.journal.append(this.logId, batch, baseOffset, epoch, writeSequence, isEssential)
  }

  /** A batch that straddles the log start may overlap deleted batches, which then cannot wait for the flusher. */
  #releaseDeletedBatches(): void {
    const offset = this.logStartOffset
    if (offset !== this.logEndOffset || !this.manifest.awaitsSnapshot) return
    this.#record({ _tag: "Snapshot", snapshot: this.storedProducers.snapshotNow(offset) ?? emptySnapshot(offset) })
  }

  #appendDirect(batch: Uint8Array, epoch: number, writeSequence: number): number {
    if (this.#isFlushing || this.identity.settings().compacts) return NOT_DIRECT
    setBaseOffset(batch, 0, this.logEndOffset)
    setPartitionLeaderEpoch(batch, 0, epoch)
    const { journal } = this.context
    const address = writeDirect(this, this.rolls, batch, (edit, file, commit) => {
      const at = journal.recordDirect(this.logId, edit, commit.isLast ? writeSequence : 0, commit.bytes, commit.syncs)
      this.segments.follow(this.manifest.state.files, file)
      return at
    })
    if (address >= 0) this.#unsavedDirectBytes += batch.length
    const isInline = this.storedProducers.needsSnapshot && this.manifest.state.snapshot?.stored === undefined
    if (this.#unsavedDirectBytes >= (isInline ? UNSAVED_INLINE_BYTES_MAX : UNSAVED_BYTES_MAX)) {
      this.#unsavedDirectBytes = 0
      askFlusher(this.context.pending, "unsaved", this.logId)
    }
    return address
  }

  /** Has `writeSequence` reported back once all changes so far are durable. Returns false if there is no space. */
  mark(writeSequence: number): boolean {
    return this.context.journal.mark(this.logId, writeSequence)
  }

  beginEpoch(epoch: number, isUnclean = false): void {
    if (epoch > this.epochs.latestEpoch) this.#record({ _tag: "BeginEpoch", epoch, isUnclean })
  }

  /** Records that everything below `offset` is committed. */
  noteHighWatermark(offset: number): void {
    if (offset > this.manifest.state.highWatermark) this.#record({ _tag: "HighWatermark", offset })
  }

  /** Records the promise to accept nothing from an epoch below `epoch`. It also binds the log's later incarnations. */
  notePromise(epoch: number): void {
    const promised = this.context.journal.logs.get(this.logId)?.state.promised
    if (promised !== undefined && epoch > promised) this.context.journal.record(this.logId, { _tag: "Promise", epoch })
  }

  /**
   * Records that this log was created, empty, by the metadata entry that ends at `at`. A replica that restarted while
   * it was being added already has content, and keeps its earlier offset.
   */
  noteHosted(at: number): void {
    if (this.manifest.isBlank) this.#record({ _tag: "Host", at })
  }

  /**
   * Truncates everything at or above `offset`. A batch that contains `offset` is removed entirely, so the log may end
   * before `offset`. `epoch` is the leader epoch in which the log should end, if known. That epoch is kept even if it
   * starts exactly at the truncation point.
   *
   * **Errors** Throws `StorageError`, with nothing changed, if the truncation point cannot be read from its file.
   */
  truncateTo(offset: number, epoch = -1): void {
    const { index, segments, logEndOffset } = this
    const at = Math.max(offset, this.logStartOffset)
    if (at >= logEndOffset) {
      if (epoch >= 0 && epoch < this.epochs.latestEpoch) this.#record({ _tag: "Truncate", offset: logEndOffset, epoch })
      return
    }
    const file = at < segments.endOffset ? segments.find(at) : undefined
    const batch = file !== undefined && file.baseOffset < at ? file.locate(at) : undefined
    const i = index.indexOf(at)
    const cut = batch?.baseOffset ?? (i < index.size ? Math.min(at, index.baseOffset(i)) : at)
    const rest = batch?.position ? { ...file!.entryUpTo(batch.position, cut), isClosed: true } : undefined
    if (rest !== undefined) this.context.claims.addTail(file!.logPath)
    this.#record({ _tag: "Truncate", offset: cut, epoch, file: rest })
    assert(this.logEndOffset <= at, "a truncation must leave nothing at or above its offset")
    if (rest !== undefined) this.context.garbage.trim(file!.logPath, rest.size)
    this.storedProducers.rewind()
    if (this.manifest.awaitsSnapshot) this.storedProducers.save()
  }

  /**
   * Advances the log start to `offset`. If that is beyond the log end, the log continues there. Otherwise the producer
   * state outlives the deleted records, so that a retry of a deleted batch is not appended twice.
   */
  startAt(offset: number): void {
    if (offset > this.logStartOffset) {
      if (offset > this.logEndOffset) this.storedProducers.clear()
      this.#record({ _tag: "AdvanceStart", offset })
      this.storedProducers.startAt(offset)
      Queue.offerUnsafe(this.context.pending.deletions, undefined)
    }
    if (this.manifest.awaitsSnapshot) this.storedProducers.save()
  }

  /**
   * Replaces the log with an empty one at `offset`. `state` is the leader's producer state there. Without it, a log
   * that is reset to its own start keeps the state that it had at that offset.
   */
  reset(offset: number, epoch: number, isUnclean: boolean, state: Uint8Array | undefined): void {
    if (state === undefined && offset === this.logStartOffset) this.producers.truncateTo(offset)
    else this.storedProducers.clear()
    if (state !== undefined) this.producers.decode(state)
    // Reset even without a snapshot, because the reset may be what frees space.
    this.#record({ _tag: "Reset", offset, epoch, isUnclean, snapshot: this.storedProducers.snapshotNow(offset) })
    Queue.offerUnsafe(this.context.pending.deletions, undefined)
  }

  /** Ends this incarnation of the log. Its directory becomes garbage, unless the edit keeps it. */
  delete(edit: Extract<Edit, { readonly _tag: "Drop" | "Delete" }>): void {
    const { segments, context } = this
    if (this.logEndOffset > this.logStartOffset) Queue.offerUnsafe(context.pending.deletions, undefined)
    context.journal.record(this.logId, edit)
    this.producers.clear()
    const files = segments.delete()
    if (files.length > context.handles.size) context.handles.closeAll(segments.directory)
    else for (const file of files) context.handles.close(file.logPath)
    const isKept = edit._tag === "Drop" && edit.kept !== undefined
    if (!isKept) context.garbage.remove(segments.directory, this.identity.settings().fileDeleteDelayMs, files)
  }

  // --- changes that the flusher and the cleaner make

  /**
   * Records an edit that was prepared in `generation`, unless the log has changed too much since. `added` is the file
   * that the edit lists, and must be synced.
   */
  offer(edit: Edit, generation: number, added?: SegmentFile): boolean {
    assert(edit._tag !== "ExtendFile" || this.#isFlushing, "a flush must keep direct writes away from the files")
    if (generation !== this.manifest.generation || !this.manifest.accepts(edit)) return false
    if (costlyAssertions) assert(!added || this.context.claims.has(added.logPath), "a listed file needs a claim")
    this.#record(edit, added)
    return true
  }

  /** Runs `flush`, which may append to the files, while no direct write may. */
  withFiles<A, E>(flush: Effect.Effect<A, E>): Effect.Effect<A, E> {
    const lock = (isFlushing: boolean) =>
      Effect.sync(() => {
        assert(this.#isFlushing !== isFlushing, "only one flush may append to a log's files")
        this.#isFlushing = isFlushing
      })
    return Effect.acquireUseRelease(
      lock(true),
      () => flush,
      () => lock(false)
    )
  }

  /** Makes the next batch start a new file. */
  closeFile(): void {
    const last = this.segments.files.at(-1)
    if (last?.entry.isClosed !== false) return
    if (this.#isFlushing) this.context.claims.addTail(last.logPath)
    this.#record({ _tag: "CloseFile" })
  }

  // --- failures

  /** Fails the replica: logs the failure, saves it on disk and notifies the partition. */
  fail(failure: ReplicaFailure): void {
    if (this.deleted || !isWorse(failure, this.#failure)) return
    this.#failure = failure
    saveFailure(this, failure)
    // Never append to the last file of a failed replica. It may be short or deleted, or have unlisted records.
    this.closeFile()
    this.context.report(
      `The replica of ${this.identity.topic}-${this.identity.partition} has failed. ${failure.reason} See ` +
        "docs/damage.md."
    )
    this.#listener?.failureChanged()
  }

  failIfDamaged(error: unknown): void {
    if (!(error instanceof StorageError && error.isDamage)) return
    this.fail({ kind: "damaged", reason: damageIn(this.segments.directory, error) })
  }

  /** Clears the failure after every file of a damaged log has been read without error. */
  repaired(): void {
    if (this.deleted) return
    assert(
      this.#failure?.kind === "damaged" && !this.storedProducers.isPartial,
      "only damage to batches can be repaired"
    )
    this.#failure = undefined
    saveFailure(this, undefined)
    this.#listener?.failureChanged()
  }

  /** Records an edit. Whatever the manifest listed before and no longer lists is garbage. */
  #record(edit: Edit, added?: SegmentFile): void {
    if (this.deleted) return
    const { garbage, journal } = this.context
    const { state } = this.manifest
    const { files, snapshot } = state
    journal.record(this.logId, edit)
    if (snapshot?.stored !== undefined && state.snapshot !== snapshot)
      garbage.remove(snapshotPath(this, snapshot.stored.id))
    if (state.files === files) return
    const removed = this.segments.follow(state.files, added)
    // A tiered log can write more than its disk holds during the delay.
    const { isTiered, fileDeleteDelayMs } = this.identity.settings()
    garbage.removeSegments(this.segments.directory, isTiered ? 0 : fileDeleteDelayMs, removed)
  }
}
