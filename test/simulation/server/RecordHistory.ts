/**
 * Checks what clients observe about the records of a run.
 *
 * A record that was acknowledged with acks=all, or was read, stays at its offset forever, appears once, and follows
 * everything that was acknowledged before it was sent. No consumer skips it unless it was deleted. The workload sends
 * each record once, or retries it with the same sequence number, so any duplicate is the server's fault. An idempotent
 * producer's records are in sequence order, without gaps.
 */
import { Violation } from "../check/Checker.ts"

interface Sent {
  readonly id: string
  readonly partition: string
  /** Every offset below this one was acknowledged when the record was sent. */
  readonly floor: number
  /**
   * The previous record of the same producer id. Undefined for the first record, and for records without sequence
   * numbers.
   */
  readonly previous: Sent | undefined
  next: Sent | undefined
  offset: number | undefined
}

export interface SeenRecord {
  readonly id: string
  readonly offset: number
}

class PartitionHistory {
  /** By offset: the record that a client has seen there. */
  readonly known = new Map<number, string>()
  acknowledgedEnd = 0
  /** The offsets up to which a deletion was requested (`deletingTo`) and acknowledged (`deletedTo`). */
  deletingTo = 0
  deletedTo = 0
}

export type Deletions = Readonly<Pick<PartitionHistory, "deletingTo" | "deletedTo">>

export class RecordHistory {
  readonly #sent = new Map<string, Sent>()
  readonly #partitions = new Map<string, PartitionHistory>()
  acknowledged = 0

  get sent(): number {
    return this.#sent.size
  }

  #of(partition: string): PartitionHistory {
    let found = this.#partitions.get(partition)
    if (found === undefined) {
      found = new PartitionHistory()
      this.#partitions.set(partition, found)
    }
    return found
  }

  /** Records a send. `after` is the previous record of the same producer id, or "first" if there is none. */
  send(partition: string, ids: ReadonlyArray<string>, after?: string): void {
    const floor = this.#of(partition).acknowledgedEnd
    let previous = after === undefined ? undefined : this.#sent.get(after)
    for (const id of ids) {
      const sent: Sent = { id, partition, floor, previous, next: undefined, offset: undefined }
      if (previous !== undefined) previous.next = sent
      this.#sent.set(id, sent)
      previous = after === undefined ? undefined : sent
    }
  }

  /** Records an acknowledgement with acks=all. */
  acknowledge(partition: string, baseOffset: number, ids: ReadonlyArray<string>): void {
    const history = this.#of(partition)
    ids.forEach((id, i) => void this.#lies(partition, history, { id, offset: baseOffset + i }, "acknowledged"))
    history.acknowledgedEnd = Math.max(history.acknowledgedEnd, baseOffset + ids.length)
    this.acknowledged += ids.length
  }

  /** Records a fetch that started at `from` and continues at `next`. */
  read(partition: string, from: number, next: number, records: ReadonlyArray<SeenRecord>): void {
    const history = this.#of(partition)
    const offsets = new Set(records.map(({ offset }) => offset))
    for (const [offset, id] of history.known) {
      if (offset < from || offset >= next || offsets.has(offset)) continue
      throw new Violation(
        "record-lost",
        `a reader of ${partition} goes from ${from} to ${next} without ${id} at ${offset}`
      )
    }
    for (const record of records) this.#lies(partition, history, record, "read")
  }

  /** Returns the end of the acknowledged records, which is as far as a client may delete. */
  acknowledgedEnd(partition: string): number {
    return this.#of(partition).acknowledgedEnd
  }

  /** Returns a view that stays current. */
  deletions(partition: string): Deletions {
    return this.#of(partition)
  }

  deleting(partition: string, offset: number): void {
    const history = this.#of(partition)
    history.deletingTo = Math.max(history.deletingTo, offset)
  }

  deleted(partition: string, offset: number): void {
    const history = this.#of(partition)
    history.deletedTo = Math.max(history.deletedTo, offset)
  }

  /** Checks a log start offset that a client has received. */
  begins(partition: string, startOffset: number): void {
    const { deletingTo } = this.#of(partition)
    if (startOffset <= deletingTo) return
    throw new Violation(
      "record-lost",
      `${partition} starts at ${startOffset}, but deletion was requested only up to ${deletingTo}`
    )
  }

  /** Checks the final log of a partition, after all of it has been read. */
  ends(partition: string, startOffset: number, endOffset: number): void {
    const { acknowledgedEnd, deletedTo, known } = this.#of(partition)
    if (endOffset < acknowledgedEnd) {
      throw new Violation(
        "record-lost",
        `${partition} ends at ${endOffset}, but records up to ${acknowledgedEnd} were acknowledged`
      )
    }
    if (startOffset < deletedTo) {
      throw new Violation(
        "deleted-again-there",
        `${partition} starts at ${startOffset}, but records up to ${deletedTo} were deleted`
      )
    }
    // Deleted records may never have been read.
    if (startOffset > 0) return
    for (const id of known.values()) {
      const { previous, offset } = this.#sent.get(id)!
      if (previous === undefined || previous.offset !== undefined) continue
      throw new Violation(
        "producer-gap",
        `${id} is at ${offset} of ${partition}, and ${previous.id} before it is not there`
      )
    }
  }

  #lies(partition: string, history: PartitionHistory, { id, offset }: SeenRecord, how: string): void {
    const sent = this.#sent.get(id)
    const what = `${id} is ${how} at ${offset} of ${partition}`
    if (sent?.partition !== partition) throw new Violation("record-foreign", `${what}, but was never sent there`)
    if (sent.offset !== undefined && sent.offset !== offset) {
      throw new Violation("record-doubled", `${what}, and at ${sent.offset} before`)
    }
    const other = history.known.get(offset)
    if (other !== undefined && other !== id)
      throw new Violation("record-replaced", `${what}, where ${other} was before`)
    if (offset < sent.floor) {
      throw new Violation("record-reordered", `${what}, but ${sent.floor} was acknowledged before it was sent`)
    }
    const { previous, next } = sent
    if (previous?.offset !== undefined && previous.offset >= offset) {
      throw new Violation("record-reordered", `${what}, and ${previous.id}, sent before it, at ${previous.offset}`)
    }
    if (next?.offset !== undefined && next.offset <= offset) {
      throw new Violation("record-reordered", `${what}, and ${next.id}, sent after it, at ${next.offset}`)
    }
    sent.offset = offset
    history.known.set(offset, id)
  }
}
