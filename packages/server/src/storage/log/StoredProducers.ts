/** Keeps a log's producer state recoverable: loads it at startup, decides when to take a snapshot, and knows what it lacks. */
import type { Edit, SnapshotEntry } from "@chronik-effect/core/log/Edit.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { Effect } from "effect"
import { DiskError } from "../../io/disk/Disk.ts"
import { shortageOf } from "../directory/Shortage.ts"
import type { ReplayedHeaders } from "../manifest/ReplayedHeaders.ts"
import { damageIn } from "../segment/StorageError.ts"
import { rebuildProducers, replayProducers, rewindProducers } from "./ProducerRecovery.ts"
import {
  emptySnapshot,
  inlineSnapshot,
  loadSnapshot,
  snapshotPath,
  writeSnapshot,
  writeSnapshotNow
} from "./ProducerSnapshots.ts"
import { askFlusher, type LogView } from "./StoreContext.ts"

interface Log extends LogView {
  readonly logId: number
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly offer: (edit: Edit, generation: number) => boolean
  readonly fail: (failure: ReplicaFailure) => void
}

export class StoredProducers {
  readonly #log: Log
  readonly #record: (edit: Edit) => void
  /** The producer state lacks unreadable batches below this offset. */
  #partialBelow = 0
  /** `producers.agings` as of the latest snapshot, and the time of the latest `saveAges`. */
  #savedAgings = 0
  #agesSavedMillis = Number.NEGATIVE_INFINITY

  constructor(log: Log, record: (edit: Edit) => void) {
    this.#log = log
    this.#record = record
  }

  get hasUnsavedAges(): boolean {
    return this.#log.producers.agings !== this.#savedAgings
  }

  get isPartial(): boolean {
    return this.#partialBelow > 0
  }

  /** A partial state is not saved while the unreadable batches are in the log, so that the next startup tries again. */
  get needsSnapshot(): boolean {
    return (this.hasUnsavedAges || this.#log.manifest.state.unsavedFrom < Number.POSITIVE_INFINITY) && !this.isPartial
  }

  /** Loads the producer state. Call it once, before anything else. Returns the damage that it finds. */
  recover(headers: ReplayedHeaders): string | undefined {
    const { snapshot, rewoundTo, unsavedFrom } = this.#log.manifest.state
    if (snapshot === undefined && unsavedFrom === Number.POSITIVE_INFINITY) return undefined
    try {
      if (snapshot !== undefined) loadSnapshot(this.#log, snapshot)
    } catch (error) {
      const damage = damageIn(this.#log.segments.directory, error)
      // Keep a snapshot that may become readable again, because the log cannot replace it for deleted records.
      const isLost = !(error instanceof DiskError) || error.code === "ENOENT"
      if (!isLost) this.#notePartial(damage)
      // Give up the snapshot only if the log is readable. Otherwise the next startup can try both again.
      if (this.#notePartial(replayProducers(this.#log, 0)) === undefined && isLost) {
        this.#record({ _tag: "Snapshot", snapshot: emptySnapshot(0) })
      }
      return damage
    }
    const isRewound = rewoundTo < Number.POSITIVE_INFINITY
    return this.#notePartial(
      isRewound
        ? rewindProducers(this.#log, rewoundTo, snapshot?.fromOffset)
        : replayProducers(this.#log, unsavedFrom, headers)
    )
  }

  /** Rebuilds a partial producer state, once the unreadable batches have left the log. */
  complete(): void {
    if (!this.isPartial) return
    this.#partialBelow = 0
    this.#notePartial(rebuildProducers(this.#log))
  }

  /** Follows a truncation of the log. */
  rewind(): void {
    this.#notePartial(rewindProducers(this.#log, this.#log.logEndOffset))
  }

  /** Follows an advance of the log start. */
  startAt(offset: number): void {
    this.#log.producers.transactions.startAt(offset)
    if (offset >= this.#partialBelow) this.complete()
  }

  /** Takes a snapshot if one is missing: now if the state is small, or else in the flusher. */
  save(): void {
    if (!this.needsSnapshot) return
    const snapshot = inlineSnapshot(this.#log, this.#log.logEndOffset)
    if (snapshot === undefined) return askFlusher(this.#log.context.pending, "unsaved", this.#log.logId)
    this.#record({ _tag: "Snapshot", snapshot })
    this.#savedAgings = this.#log.producers.agings
  }

  /** Takes a snapshot now and then, because a quiet log's batches can stay in the WAL for weeks, without their times. */
  saveAges(nowMillis: number): void {
    if (!this.needsSnapshot || Math.abs(nowMillis - this.#agesSavedMillis) < this.#log.producers.toleranceMs) return
    this.#agesSavedMillis = nowMillis
    this.save()
  }

  /** Takes a snapshot of any size if one is missing. It fails only if its file cannot be written. */
  write(): Effect.Effect<void, DiskError> {
    if (!this.needsSnapshot || inlineSnapshot(this.#log, this.#log.logEndOffset) !== undefined) {
      return Effect.sync(() => this.save())
    }
    const { generation } = this.#log.manifest
    const { agings } = this.#log.producers
    const replaced = this.#log.manifest.state.snapshot
    const id = this.#log.context.nextFileId()
    const discard = () => this.#log.context.garbage.remove(snapshotPath(this.#log, id))
    const offer = (snapshot: SnapshotEntry): void => {
      // A newer snapshot may have overtaken this one, and the batches between the two may be deleted.
      const { snapshot: current, unsavedFrom } = this.#log.manifest.state
      const isOutdated = current !== replaced && snapshot.fromOffset < unsavedFrom
      if (isOutdated || !this.#log.offer({ _tag: "Snapshot", snapshot }, generation)) discard()
      else this.#savedAgings = agings
    }
    return writeSnapshot(this.#log, id).pipe(
      Effect.onError(() => Effect.sync(discard)),
      Effect.map(offer),
      Effect.tapError((error) => Effect.sync(() => this.#releaseDeletedFiles(error)))
    )
  }

  /** Takes a snapshot of any size on the calling thread. Logs an error and returns undefined if that fails. */
  snapshotNow(offset: number): SnapshotEntry | undefined {
    try {
      return inlineSnapshot(this.#log, offset) ?? writeSnapshotNow(this.#log, offset)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#reportUnsaved(error, offset)
      return undefined
    }
  }

  clear(): void {
    this.#log.producers.clear()
    this.#partialBelow = 0
  }

  /** On a full disk, deleted files cannot wait for a snapshot, because the snapshot waits for their space. */
  #releaseDeletedFiles(error: DiskError): void {
    const first = this.#log.segments.files[0]
    if (shortageOf(error) !== "space" || !this.needsSnapshot) return
    if (first === undefined || first.endOffset > this.#log.logStartOffset) return
    this.#reportUnsaved(error, this.#log.logStartOffset)
    this.#record({ _tag: "Snapshot", snapshot: emptySnapshot(this.#log.logStartOffset) })
  }

  #reportUnsaved({ message }: DiskError, offset: number): void {
    this.#log.context.report(
      `Cannot save the producer state in ${this.#log.segments.directory}. ${message} If the node restarts before ` +
        `more records arrive, retries of records below offset ${offset} may be stored twice.`
    )
  }

  #notePartial(problem: string | undefined): string | undefined {
    if (problem === undefined) return undefined
    this.#partialBelow = this.#log.logEndOffset
    this.#log.fail({ kind: "damaged", reason: problem })
    return problem
  }
}
