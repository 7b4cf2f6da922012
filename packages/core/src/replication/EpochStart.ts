/**
 * The epoch start records in a replica's log, with the queries that replication needs: which positions the log
 * contains, where an epoch ends, and which epochs started with an unclean election. The list is never empty, because it
 * always has the epoch at the log start.
 *
 * `LeaderEpochs` keeps the records ordered, and evicts those of old empty epochs. The others are dropped when the log
 * start advances. If a dropped record was unclean, the first remaining record inherits the flag, which then means "an
 * unclean election happened at or before this position".
 */
import { assert } from "../base/Assert.ts"
import { LeaderEpochs } from "../log/LeaderEpochs.ts"
import type { EpochStartRecord } from "./AppendRequest.ts"
import type { OffsetAndEpoch } from "./OffsetAndEpoch.ts"

/** The empty list of unclean epochs, shared to save memory. Nearly all logs use it. */
const NONE: ReadonlyArray<number> = []

export class EpochStart {
  #epochs = new LeaderEpochs()
  /** The known epochs that started uncleanly, in ascending order. */
  #unclean: ReadonlyArray<number> = NONE

  constructor(markers: ReadonlyArray<EpochStartRecord>) {
    assert(markers.length > 0, "a log must have the epoch start record for its log start")
    for (const record of markers) this.append(record)
  }

  get first(): OffsetAndEpoch {
    return { epoch: this.#epochs.firstEpoch, offset: this.#epochs.firstStart }
  }
  get size(): number {
    return this.#epochs.size
  }
  get latestEpoch(): number {
    return this.#epochs.latestEpoch
  }
  /** The latest epoch that started uncleanly, or -1 if there is none. */
  get uncleanEpoch(): number {
    return this.#unclean.at(-1) ?? -1
  }

  has(epoch: number): boolean {
    return this.#epochs.startOf(epoch) >= 0
  }
  startOf(epoch: number): number {
    return this.#epochs.startOf(epoch)
  }
  endOf(epoch: number, logEndOffset: number): number {
    return this.#epochs.endOf(epoch, logEndOffset)
  }
  largestTo(epoch: number): number {
    return this.#epochs.largestTo(epoch)
  }
  epochAt(offset: number): number {
    return this.#epochs.epochAt(offset)
  }
  contains(position: OffsetAndEpoch, logEndOffset: number): boolean {
    return this.#epochs.contains(position.epoch, position.offset, logEndOffset)
  }

  /** Returns the start record of the first epoch after `epoch`. */
  after(epoch: number): EpochStartRecord | undefined {
    const next = this.#epochs.firstAfter(epoch)
    return next < 0 ? undefined : this.#recordOf(next)
  }

  /** Returns the start records of the epochs after `epoch` that start at or before `endOffset`, in log order. */
  between(epoch: number, endOffset: number, countMax: number = Number.POSITIVE_INFINITY): Array<EpochStartRecord> {
    const markers: Array<EpochStartRecord> = []
    for (let record = this.after(epoch); record !== undefined && record.offset <= endOffset;) {
      if (markers.push(record) === countMax) break
      record = this.after(record.epoch)
    }
    return markers
  }

  all(): Array<EpochStartRecord> {
    return this.between(-1, Number.MAX_SAFE_INTEGER)
  }

  /**
   * Returns whether another log, whose latest unclean epoch is `uncleanEpoch`, has an unclean election that this log
   * lacks. Only then may this log be truncated below its high watermark (rule 21).
   */
  lacksUnclean(uncleanEpoch: number): boolean {
    if (uncleanEpoch < 0 || this.has(uncleanEpoch)) return false
    const first = this.#epochs.firstEpoch
    return !(this.#unclean.includes(first) && uncleanEpoch <= first)
  }

  append(record: EpochStartRecord): void {
    const added = this.#epochs.assign(record.epoch, record.offset, record.unclean)
    assert(added, "an epoch start record must have a newer epoch than the log")
    if (record.unclean) this.#unclean = [...this.#unclean, record.epoch]
  }

  truncateTo(position: OffsetAndEpoch): void {
    this.#epochs.truncateToPosition(position.epoch, position.offset)
    if (this.#unclean.length > 0) this.#unclean = this.#unclean.filter((epoch) => epoch <= position.epoch)
  }

  startAt(offset: number): void {
    this.#epochs.startAt(offset)
    this.#inheritUnclean()
  }

  /** Resets the log to start at `position`. */
  reset(position: OffsetAndEpoch, unclean: boolean): void {
    this.#epochs.clear()
    this.#unclean = NONE
    this.append({ epoch: position.epoch, offset: position.offset, unclean })
  }

  #inheritUnclean(): void {
    if (this.#unclean.length === 0) return
    const first = this.#epochs.firstEpoch
    const later = this.#unclean.filter((epoch) => epoch > first)
    if (later.length < this.#unclean.length) later.unshift(first)
    this.#unclean = later
  }

  #recordOf(epoch: number): EpochStartRecord {
    return { epoch, offset: this.#epochs.startOf(epoch), unclean: this.#unclean.includes(epoch) }
  }
}
