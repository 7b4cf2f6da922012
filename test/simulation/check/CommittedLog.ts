/**
 * The committed log of one partition: everything that any leader's high watermark has covered, in offset order. It only
 * grows, and each batch must follow the previous one. So an offset never changes its content, a record never gets a
 * second offset, and a producer's sequence numbers stay in order without gaps.
 *
 * An unclean election truncates it to the unclean leader's log (rule 21). The lost records are exempt from the checks
 * from then on, as is everything that leaders of older epochs still commit.
 */
import type { Observation } from "../Observation.ts"
import type { LoggedBatch } from "../World.ts"
import { partitionKey, Violation } from "./Checker.ts"

interface Sequence {
  readonly epoch: number
  readonly next: number
}

const EXEMPT_MAX = 1_000_000

export const sameBatch = (a: LoggedBatch, b: LoggedBatch): boolean =>
  a.baseOffset === b.baseOffset &&
  a.endOffset === b.endOffset &&
  a.epoch === b.epoch &&
  (a.batch === b.batch || (a.batch.hash === b.batch.hash && a.batch.ids.join() === b.batch.ids.join()))

export const describeBatch = (batch: LoggedBatch | undefined): string =>
  batch === undefined
    ? "nothing"
    : `[${batch.baseOffset}, ${batch.endOffset}) of epoch ${batch.epoch} (${batch.batch.ids.join(" ")})`

export class CommittedLog {
  readonly key: string
  readonly batches: Array<LoggedBatch> = []
  endOffset = 0
  /** The newest epoch that started with an unclean election, or -1 if there is none. */
  uncleanEpoch = -1
  /** The start offset of that epoch, and how much of the log before it the previous epoch committed concurrently. */
  uncleanStart = 0
  endBeside = 0
  /** The offset at which each record was acknowledged, with any acks setting. */
  readonly acknowledged = new Map<string, number>()
  /** The records that an unclean election lost or that were committed on the old branch, with their offsets there. */
  readonly exempt = new Map<string, number>()
  readonly #offsets = new Map<string, number>()
  #sequences = new Map<number, Sequence>()

  constructor(key: string) {
    this.key = key
  }

  /** Returns the index in `batches` of the first batch that ends after `offset`. */
  indexOf(offset: number): number {
    let low = 0
    let high = this.batches.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.batches[middle]!.endOffset <= offset) low = middle + 1
      else high = middle
    }
    return low
  }

  /** The record at an offset; undefined when nothing is committed there. */
  recordAt(offset: number): string | undefined {
    const batch = this.batches[this.indexOf(offset)]
    return batch === undefined || batch.baseOffset > offset ? undefined : batch.batch.ids[offset - batch.baseOffset]
  }

  /** Returns `offset`, or the end of the compacted range that it is in. */
  afterGap(offset: number): number {
    const batch = this.batches[this.indexOf(offset)]
    return batch !== undefined && offset >= batch.baseOffset + batch.batch.ids.length ? batch.endOffset : offset
  }

  offsetOf(id: string): number | undefined {
    return this.#offsets.get(id)
  }

  append(batch: LoggedBatch): void {
    if (batch.baseOffset !== this.endOffset) {
      throw new Violation(
        "committed-hole",
        `${this.key} commits ${describeBatch(batch)}, but the next offset is ${this.endOffset}`
      )
    }
    for (let i = 0; i < batch.batch.ids.length; i++) this.#record(batch.batch.ids[i]!, batch.baseOffset + i)
    this.#sequence(batch)
    this.batches.push(batch)
    this.endOffset = batch.endOffset
  }

  #record(id: string, offset: number): void {
    const known = this.#offsets.get(id)
    if (known !== undefined) {
      throw new Violation(
        "record-twice",
        `${this.key} commits the record ${id} at ${offset}, it is at ${known} already`
      )
    }
    const told = this.acknowledged.get(id)
    if (told !== undefined && told !== offset && !this.exempt.has(id)) {
      throw new Violation("record-moved", `${this.key} commits ${id} at ${offset}, but it was acknowledged at ${told}`)
    }
    this.#offsets.set(id, offset)
    this.exempt.delete(id)
  }

  /**
   * Checks a producer's batches: epochs never decrease, each epoch starts at sequence 0, and sequences are consecutive.
   */
  #sequence({ batch, baseOffset }: LoggedBatch): void {
    const { producerId, producerEpoch, baseSequence } = batch
    if (producerId < 0) return
    const last = this.#sequences.get(producerId)
    const due = last?.epoch === producerEpoch ? last.next : 0
    // After an unclean election, the producer's earlier batches are unknown.
    const known = last !== undefined || this.uncleanEpoch < 0
    if (known && (baseSequence !== due || producerEpoch < (last?.epoch ?? 0))) {
      const text = `producer ${producerId} has sequence ${baseSequence} of epoch ${producerEpoch} at ${baseOffset}`
      const after = last === undefined ? "as its first batch" : `after ${last.next - 1} of epoch ${last.epoch}`
      throw new Violation("producer-sequence", `${this.key}: ${text}, ${after}`)
    }
    this.#sequences.set(producerId, { epoch: producerEpoch, next: baseSequence + batch.ids.length })
  }

  /** Records that an unclean leader starts `epoch` with this log. */
  beginUnclean(epoch: number, batches: ReadonlyArray<LoggedBatch>, startOffset: number, endOffset: number): void {
    this.uncleanEpoch = Math.max(this.uncleanEpoch, epoch)
    this.uncleanStart = endOffset
    this.endBeside = 0
    let kept = this.indexOf(startOffset)
    for (const batch of batches) {
      const mine = this.batches[kept]
      if (mine === undefined || !sameBatch(mine, batch)) break
      kept++
    }
    while (kept > 0 && this.batches[kept - 1]!.endOffset > endOffset) kept--
    for (const lost of this.batches.splice(kept)) {
      lost.batch.ids.forEach((id, i) => {
        this.#offsets.delete(id)
        this.#exempt(id, lost.baseOffset + i)
      })
    }
    // Records that only the leader acknowledged may have been truncated too.
    for (const [id, offset] of this.acknowledged) if (!this.#offsets.has(id)) this.#exempt(id, offset)
    this.endOffset = this.batches.at(-1)?.endOffset ?? 0
    this.#sequences = new Map()
    for (const { batch } of this.batches) {
      if (batch.producerId < 0) continue
      const next = batch.baseSequence + batch.ids.length
      this.#sequences.set(batch.producerId, { epoch: batch.producerEpoch, next })
    }
  }

  /** Records a commit by a leader from before the unclean epoch. Its branch is lost, so its records are exempt. */
  lose(batch: LoggedBatch): void {
    batch.batch.ids.forEach((id, i) => {
      if (!this.#offsets.has(id)) this.#exempt(id, batch.baseOffset + i)
    })
  }

  exemptRecord(id: string, offset: number): void {
    this.#exempt(id, offset)
  }

  #exempt(id: string, offset: number): void {
    if (this.exempt.size < EXEMPT_MAX) this.exempt.set(id, offset)
  }
}

/** The committed logs of all partitions, shared by the checkers that extend them and those that read them. */
export class CommittedLogs {
  readonly #logs = new Map<string, CommittedLog>()

  of(topicId: string, partition: number): CommittedLog {
    const key = partitionKey(topicId, partition)
    let log = this.#logs.get(key)
    if (log === undefined) {
      log = new CommittedLog(key)
      this.#logs.set(key, log)
    }
    return log
  }
}

export type Of<Tag extends Observation["_tag"]> = Extract<Observation, { readonly _tag: Tag }>
