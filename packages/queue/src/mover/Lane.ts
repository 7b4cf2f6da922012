/** A mover's progress in one partition of a wait topic. It holds one fetch at most, however many jobs wait. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"

export interface Position {
  readonly partition: number
  readonly offset: number
}

/** An offset of the movers' group. Its metadata is empty, or `moving <end> <sinceMs> <copies>` for an intent. */
export interface Progress extends Position {
  readonly metadata: string
}

export interface WaitPage {
  readonly partition: number
  /** Only committed records, without markers. */
  readonly records: ReadonlyArray<ReadRecord>
  /** Lower than the fetched offset if that was beyond the end of the log. */
  readonly nextOffset: number
  readonly logStartOffset: number
  /** Whether the partition has nothing after this page, not even in an open transaction. */
  readonly isLast: boolean
}

/** Says that the records before `end` may have copies, which were made from the broker's time `sinceMs` on. */
interface Intent {
  readonly end: number
  readonly sinceMs: number
  /** The most copies that a record may have. */
  readonly copies: number
}

const metadataOf = (intent: Intent | undefined, offset: number): string =>
  intent === undefined || intent.end <= offset ? "" : `moving ${intent.end} ${intent.sinceMs} ${intent.copies}`

export class Lane {
  readonly partition: number
  /** An earlier mover's unfinished round. */
  readonly inherited: Intent | undefined
  /** The records that were fetched, and are in no round yet. */
  records: Array<ReadRecord> = []
  /** When `records` were fetched, on the local clock. */
  readAtMs: number = 0
  isAtEnd: boolean = false
  /** Invariant: marked <= committed <= `offset` <= fetch. */
  fetchOffset: number
  committedOffset: number
  /** The records before this offset are deleted next. */
  markedOffset: number
  deletedOffset: number = 0

  constructor({ partition, offset, metadata }: Progress) {
    const intent = /^moving (\d+) (\d+)(?: (\d+))?/.exec(metadata)
    this.partition = partition
    this.inherited =
      intent === null
        ? undefined
        : { end: Number(intent[1]), sinceMs: Number(intent[2]), copies: Number(intent[3] ?? 1) }
    this.fetchOffset = offset
    this.committedOffset = offset
    this.markedOffset = 0
  }

  /** The offset of the first job that is in no round yet. */
  get offset(): number {
    return this.records[0]?.offset ?? this.fetchOffset
  }

  /** What to commit once the current round's copies are safe. */
  get progress(): Progress {
    return { partition: this.partition, offset: this.offset, metadata: metadataOf(this.inherited, this.offset) }
  }

  /** Returns what to commit before the current round's copies are made without a transaction. */
  intentAt(nowMs: number): Progress {
    const offset = this.committedOffset
    const earlier = this.mayHaveCopy(offset) ? this.inherited : undefined
    const end = Math.max(this.offset, earlier?.end ?? 0)
    const sinceMs = Math.min(nowMs, earlier?.sinceMs ?? nowMs)
    const copies = (earlier?.copies ?? 0) + 1
    return { partition: this.partition, offset, metadata: metadataOf({ end, sinceMs, copies }, offset) }
  }

  mayHaveCopy(offset: number): boolean {
    return offset < (this.inherited?.end ?? 0)
  }

  add({ records, nextOffset, logStartOffset, isLast }: WaitPage, localMs: number): void {
    assert(this.records.length === 0, "a partition is fetched only after its records have left")
    assert((records[0]?.offset ?? this.fetchOffset) >= this.fetchOffset, "no waiting job is read twice")
    assert((records.at(-1)?.offset ?? -1) < nextOffset, "a page ends after its records")
    if (nextOffset < this.fetchOffset) {
      // The offsets belong to an earlier log, so they must not delete this one's jobs.
      this.committedOffset = 0
      this.markedOffset = 0
    }
    this.records = [...records]
    this.readAtMs = localMs
    this.fetchOffset = nextOffset
    this.deletedOffset = Math.max(this.deletedOffset, logStartOffset)
    this.isAtEnd = isLast
  }

  confirmCommit(offset: number): void {
    assert(offset >= this.committedOffset, "a mover's offset never goes back")
    assert(offset <= this.offset, "a mover never commits past a waiting job")
    this.committedOffset = offset
  }
}
