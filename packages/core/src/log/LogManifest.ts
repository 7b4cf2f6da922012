/**
 * The manifest of one log: which files and WAL records hold its batches, and everything else that must survive a
 * restart. Only `append`, `relocate` and `apply` change it, one for each kind of WAL record. A running node calls them
 * when it writes the record, and recovery calls them when it reads the record.
 *
 * The batches are in two tiers: the files, and after them the WAL (`index`). Offsets are missing between or within the
 * tiers only after data was lost.
 *
 * Batches below the log start stay listed until the producer snapshot covers them, because recovery needs them to
 * rebuild the producer state.
 */
import { assert, costlyAssertions, unreachable } from "../base/Assert.ts"
import * as RecordBatch from "../record/RecordBatch.ts"
import type { Edit, FileEntry, KeptDirectory, SnapshotEntry } from "./Edit.ts"
import { LeaderEpochs, type ReadonlyLeaderEpochs } from "./LeaderEpochs.ts"
import { LogIndex, type ReadonlyLogIndex } from "./LogIndex.ts"

const NEVER = Number.POSITIVE_INFINITY

/** A log's manifest as plain data, without its index. */
export interface LogState {
  /** The number of times that this node has dropped the log. */
  readonly incarnation: number
  /** The metadata offset at which this incarnation was created, or else at which the previous one was dropped. */
  readonly hostedAt: number
  readonly kept: KeptDirectory | undefined
  readonly promised: number
  readonly startOffset: number
  readonly endOffset: number
  readonly highWatermark: number
  /** The result of `LeaderEpochs.toPairs`. */
  readonly epochs: ReadonlyArray<number>
  readonly files: ReadonlyArray<FileEntry>
  /** The base offset from which no file has been listed yet. */
  readonly unnamedFrom: number
  readonly cleanedOffset: number
  readonly deleteHorizonMillis: number
  readonly snapshot: SnapshotEntry | undefined
  /** The lowest offset to which the log was truncated within the snapshot. Infinity if it was not. */
  readonly rewoundTo: number
  /** The offset from which batches may be missing in the snapshot. Infinity if none is. */
  readonly unsavedFrom: number
}

export const BLANK_LOG: LogState = {
  incarnation: 0,
  hostedAt: 0,
  kept: undefined,
  promised: 0,
  startOffset: 0,
  endOffset: 0,
  highWatermark: 0,
  epochs: [],
  files: [],
  unnamedFrom: 0,
  cleanedOffset: 0,
  deleteHorizonMillis: NEVER,
  snapshot: undefined,
  rewoundTo: NEVER,
  unsavedFrom: NEVER
}

type EditOf<Tag> = Extract<Edit, { readonly _tag: Tag }>

export const isSameFile = (a: FileEntry | undefined, b: FileEntry): boolean =>
  a?.baseOffset === b.baseOffset && a.id === b.id

/** Returns how many files at the start an edit has left unchanged. Most edits change only the end of a long list. */
export const unchangedCount = (before: ReadonlyArray<FileEntry>, after: ReadonlyArray<FileEntry>): number => {
  const limit = Math.min(before.length, after.length)
  let count = 0
  while (count < limit && before[count] === after[count]) count++
  return count
}

/** Only the last file is ever open, so a truncation cannot make an earlier file grow again. */
const closed = (files: ReadonlyArray<FileEntry>): ReadonlyArray<FileEntry> =>
  files.length === 0 ? files : files.with(-1, { ...files.at(-1)!, isClosed: true })

export class LogManifest {
  readonly #state: { -readonly [Field in Exclude<keyof LogState, "epochs">]: LogState[Field] }
  readonly #epochs: LeaderEpochs
  readonly #index: LogIndex
  #generation = 0
  #isDeleted = false

  constructor({ epochs, ...state }: LogState = BLANK_LOG, index = new LogIndex()) {
    this.#state = state
    this.#epochs = LeaderEpochs.fromPairs(epochs)
    this.#index = index
    this.#assertConsistent()
  }

  /** A live view. Its `files` array is replaced, and not changed, when the files change. */
  get state(): Omit<LogState, "epochs"> {
    return this.#state
  }
  get epochs(): ReadonlyLeaderEpochs {
    return this.#epochs
  }
  get index(): ReadonlyLogIndex {
    return this.#index
  }
  /**
   * Increases whenever batches are removed from the end of the log, so that an offset may come to mean another record.
   * Work that started in an earlier generation is stale.
   */
  get generation(): number {
    return this.#generation
  }
  /** Whether this incarnation was dropped, or its topic deleted. */
  get isDeleted(): boolean {
    return this.#isDeleted
  }
  /** Whether the log is in its initial state: no records, in epoch 0. */
  get isBlank(): boolean {
    return this.#state.endOffset === 0 && this.#epochs.latestEpoch <= 0
  }
  /** The offset of the first batch that is not in a file. */
  get unflushedOffset(): number {
    return this.#index.size > 0 ? this.#index.firstOffset : this.#state.endOffset
  }
  /** The offset of the first batch that is listed. It may be below the log start. */
  get firstOffset(): number {
    return this.#state.files[0]?.baseOffset ?? this.unflushedOffset
  }
  /** Whether a file or batch is listed only because the snapshot does not cover it. */
  get awaitsSnapshot(): boolean {
    const firstEnd = this.#state.files[0]?.endOffset ?? (this.#index.size > 0 ? this.#index.endOffsetOf(0) : NEVER)
    return firstEnd <= this.#state.startOffset
  }

  /** Returns whether the next batch may start at `baseOffset`. In an empty log, it may begin before the log start. */
  continuesAt(baseOffset: number): boolean {
    const { startOffset, endOffset } = this.#state
    if (baseOffset === endOffset) return !this.#isDeleted
    return startOffset === endOffset && baseOffset < endOffset && baseOffset >= this.#listedEnd && !this.#isDeleted
  }

  /** Appends the batch at `bytes[pos]`, whose WAL record is at `address`. */
  append(bytes: Uint8Array, pos: number, address: number, length: number): void {
    const baseOffset = RecordBatch.baseOffset(bytes, pos)
    const endOffset = RecordBatch.endOffset(bytes, pos)
    assert(this.continuesAt(baseOffset), "a batch must continue the log where it ends")
    this.#index.append(baseOffset, endOffset, address, length, RecordBatch.maxTimestamp(bytes, pos))
    const epoch = RecordBatch.partitionLeaderEpoch(bytes, pos)
    this.#grow(baseOffset, endOffset, epoch, RecordBatch.hasProducerId(bytes, pos))
  }

  /** Moves the batch at `baseOffset` to its copy at `address`. */
  relocate(baseOffset: number, address: number, length: number): void {
    const i = this.#index.indexOfExact(baseOffset)
    assert(i >= 0 && this.#index.length(i) === length, "a relocated batch must be a copy of a batch in the WAL")
    this.#index.moveTo(i, address)
  }

  /** Returns whether an edit fits the log. Bytes that were written for an edit that no longer fits are garbage. */
  accepts(edit: Edit): boolean {
    const { files, endOffset } = this.#state
    if (this.#isDeleted) return false
    switch (edit._tag) {
      case "ExtendFile":
        return this.#acceptsExtension(edit)
      case "ReplaceFiles":
        return (
          files.some(({ baseOffset }) => baseOffset === edit.file.baseOffset) &&
          files.some(({ endOffset }) => endOffset === edit.file.endOffset) &&
          !files.some((file) => isSameFile(file, edit.file))
        )
      case "Truncate": {
        const cut = files.find((file) => file.baseOffset < edit.offset && edit.offset < file.endOffset)
        const isCut = edit.file === undefined ? cut === undefined : isSameFile(cut, edit.file) && edit.file.isClosed
        return isCut && edit.offset <= endOffset && (edit.file?.endOffset ?? edit.offset) === edit.offset
      }
      case "Snapshot":
        return edit.snapshot.fromOffset <= edit.snapshot.endOffset && edit.snapshot.endOffset <= endOffset
      case "Host":
        return this.isBlank
      default:
        return true
    }
  }

  apply(edit: Edit): void {
    assert(this.accepts(edit), `an edit of type ${edit._tag} must fit its log`)
    const { files, promised, startOffset, endOffset } = this.#state
    const generation = this.#generation
    this.#change(edit)
    this.#removeDeleted()
    if (this.#state.files !== files) this.#assertConsistent(unchangedCount(files, this.#state.files))
    assert(this.#state.promised >= promised, "a promise must never be withdrawn")
    assert(this.#state.startOffset >= startOffset || edit._tag === "Reset", "only a reset may move the log start back")
    assert(
      this.#state.endOffset >= endOffset || this.#generation > generation,
      "a shorter log must have a new generation"
    )
    if (costlyAssertions) this.#assertInvariants()
  }

  #change(edit: Edit): void {
    const state = this.#state
    switch (edit._tag) {
      case "ExtendFile":
        return this.#extend(edit)
      case "ReplaceFiles": {
        const before = state.files.filter(({ endOffset }) => endOffset <= edit.file.baseOffset)
        const after = state.files.filter(({ baseOffset }) => baseOffset >= edit.file.endOffset)
        return this.#set({ files: [...before, edit.file, ...after] })
      }
      case "CloseFile":
        return this.#set({ files: closed(state.files) })
      case "Cleaned":
        return this.#set({ cleanedOffset: edit.offset, deleteHorizonMillis: edit.deleteHorizonMillis })
      case "Truncate":
        return this.#truncate(edit)
      case "AdvanceStart":
        // The effect of skipped records on the producers is unknown, so their state is discarded too.
        if (edit.offset > state.endOffset) this.#clear(edit.offset)
        state.startOffset = Math.max(state.startOffset, edit.offset)
        return this.#epochs.startAt(state.startOffset)
      case "Reset":
        this.#clear(edit.offset)
        this.#epochs.clear()
        this.#epochs.assign(edit.epoch, edit.offset, edit.isUnclean)
        return this.#set({ snapshot: edit.snapshot })
      case "LoseBatches":
        return this.#index.dropFirst(this.#index.indexOf(edit.offset))
      case "BeginEpoch":
        return void this.#epochs.assign(edit.epoch, state.endOffset, edit.isUnclean)
      case "Promise":
        return this.#set({ promised: Math.max(state.promised, edit.epoch) })
      case "HighWatermark":
        return this.#set({ highWatermark: Math.max(state.highWatermark, Math.min(edit.offset, state.endOffset)) })
      case "Snapshot": {
        const unsavedFrom = edit.snapshot.fromOffset < state.endOffset ? edit.snapshot.fromOffset : NEVER
        return this.#set({ snapshot: edit.snapshot, rewoundTo: NEVER, unsavedFrom })
      }
      case "Host":
        return this.#set({ hostedAt: edit.at })
      case "ReleaseKept":
        return this.#set({ kept: undefined })
      case "Drop":
      case "Delete":
        this.#isDeleted = true
        return this.#clear(state.endOffset)
      case "Claim":
      case "Release":
      case "Noop":
        return
      default:
        return unreachable(edit)
    }
  }

  #set(changes: Partial<Omit<LogState, "epochs">>): void {
    Object.assign(this.#state, changes)
  }

  /** The end offset of the last listed batch. */
  get #listedEnd(): number {
    return this.#index.size > 0 ? this.#index.endOffset : (this.#state.files.at(-1)?.endOffset ?? 0)
  }

  #grow(baseOffset: number, endOffset: number, epoch: number, hasProducer: boolean): void {
    const state = this.#state
    if (epoch > this.#epochs.latestEpoch) this.#epochs.assign(epoch, state.endOffset)
    if (hasProducer && baseOffset < state.unsavedFrom) state.unsavedFrom = baseOffset
    if (endOffset > state.endOffset) state.endOffset = endOffset
  }

  #acceptsExtension({ file, fromOffset, direct }: EditOf<"ExtendFile">): boolean {
    const last = this.#state.files.at(-1)
    const continues =
      last !== undefined && isSameFile(last, file)
        ? !last.isClosed && last.endOffset === fromOffset && last.size < file.size
        : file.baseOffset === fromOffset
    const i = this.#index.indexOf(file.endOffset - 1)
    const endsWithBatch = i < this.#index.size ? this.#index.endOffsetOf(i) === file.endOffset : direct !== undefined
    return continues && endsWithBatch && fromOffset === this.unflushedOffset && fromOffset < file.endOffset
  }

  #extend({ file, direct }: EditOf<"ExtendFile">): void {
    const state = this.#state
    state.files = isSameFile(state.files.at(-1), file) ? state.files.with(-1, file) : [...closed(state.files), file]
    state.unnamedFrom = Math.max(state.unnamedFrom, file.baseOffset + 1)
    this.#index.dropFirst(this.#index.indexOf(file.endOffset))
    if (direct !== undefined && file.endOffset > state.endOffset) {
      this.#grow(state.endOffset, file.endOffset, direct.epoch, direct.hasProducer)
    }
  }

  #truncate({ offset, epoch, file }: EditOf<"Truncate">): void {
    const state = this.#state
    const endOffset = Math.max(offset, state.startOffset)
    if (epoch < 0) this.#epochs.truncateTo(endOffset)
    else this.#epochs.keepTo(epoch)
    if (offset === state.endOffset) return
    this.#generation++
    this.#index.keepFirst(this.#index.indexOf(offset))
    const files = state.files.filter(({ endOffset }) => endOffset <= offset)
    this.#set({ files: file === undefined ? files : [...files, file] })
    this.#endAt(endOffset)
    if (offset < (state.snapshot?.endOffset ?? 0)) state.rewoundTo = Math.min(state.rewoundTo, endOffset)
    // Rewinding a snapshot may take the whole log, so it covers no batch.
    if (state.rewoundTo !== NEVER) state.unsavedFrom = 0
    else if (offset <= state.unsavedFrom) state.unsavedFrom = NEVER
  }

  /** Removes all batches and the producer state. The log then starts and ends at `offset`. */
  #clear(offset: number): void {
    this.#generation++
    this.#index.clear()
    this.#endAt(Math.min(this.#state.startOffset, offset))
    this.#set({ startOffset: offset, endOffset: offset, files: [], deleteHorizonMillis: NEVER })
    this.#set({ snapshot: undefined, rewoundTo: NEVER, unsavedFrom: NEVER })
  }

  #endAt(endOffset: number): void {
    const { highWatermark, cleanedOffset } = this.#state
    this.#set({
      endOffset,
      highWatermark: Math.min(highWatermark, endOffset),
      cleanedOffset: Math.min(cleanedOffset, endOffset)
    })
  }

  /** Removes the files and batches that are below the log start and covered by the snapshot. */
  #removeDeleted(): void {
    if (!this.awaitsSnapshot) return
    const state = this.#state
    const below = Math.min(state.startOffset, state.unsavedFrom)
    state.files = state.files.filter(({ endOffset }) => endOffset > below)
    this.#index.dropFirst(this.#index.indexOf(below))
  }

  #assertInvariants(): void {
    const { endOffset, highWatermark, snapshot, rewoundTo } = this.#state
    assert(highWatermark <= endOffset, "the high watermark must not be beyond the log end")
    assert(Math.min(snapshot?.endOffset ?? 0, rewoundTo) <= endOffset, "a snapshot beyond the log end must be rewound")
  }

  #assertConsistent(checkedCount = 0): void {
    const { files, startOffset, endOffset } = this.#state
    let next = 0
    for (const file of files.slice(Math.max(0, checkedCount - 1))) {
      assert(next <= file.baseOffset && file.baseOffset < file.endOffset, "a log's files must be ordered and not empty")
      if (costlyAssertions) assert(file.isClosed || file === files.at(-1), "only the last file may be open")
      next = file.endOffset
    }
    assert(next <= this.unflushedOffset, "an offset must not be both in a file and in the WAL")
    assert(startOffset <= endOffset && this.#listedEnd <= endOffset, "a log must not end before its batches")
  }
}

export type ReadonlyLogManifest = Omit<LogManifest, "append" | "relocate" | "apply">
