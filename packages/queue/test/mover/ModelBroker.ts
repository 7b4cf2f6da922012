/** A broker with one wait topic, its destination, the movers' group and their transactional id. */

import { STAY_MS } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import type { Copy } from "../../src/mover/Copies.ts"
import type { Position, Progress, WaitPage } from "../../src/mover/Lane.ts"

export class Rejected extends Error {}

export interface Transaction {
  state: "open" | "committed" | "aborted"
  readonly startMs: number
  readonly offsets: ReadonlyArray<Progress>
  /** The logs that still lack the marker. */
  readonly unmarked: Set<Log | "offsets">
}

export interface Log {
  start: number
  /** A marker has no record. */
  readonly entries: Array<{ readonly record?: ReadRecord; readonly of?: Transaction | undefined }>
}

const TRANSACTION_MS = 5_000

export class ModelBroker {
  nowMs = 1_000_000
  generation = 0
  epoch = 0
  transaction: Transaction | undefined
  readonly destination: Log = { start: 0, entries: [] }
  readonly waiting: ReadonlyArray<Log> = STAY_MS.map(() => ({ start: 0, entries: [] }))
  readonly offsets = new Map<number, Progress>()

  append({ partition, record }: Omit<Copy, "job">, of?: Transaction): void {
    if (of !== undefined && of.state !== "open") throw new Rejected()
    const log = partition === undefined ? this.destination : this.waiting[partition]!
    log.entries.push({ record: { timestamp: this.nowMs, ...record, offset: log.entries.length }, of })
    of?.unmarked.add(log)
  }

  /** Reads committed records, up to the first transaction without a marker. */
  read(log: Log, from = 0, count = Number.POSITIVE_INFINITY): { records: Array<ReadRecord>; nextOffset: number } {
    const records: Array<ReadRecord> = []
    let nextOffset = Math.max(from, log.start)
    for (const { record, of } of log.entries.slice(nextOffset, nextOffset + count)) {
      if (of?.unmarked.has(log)) break
      if (record !== undefined && of?.state !== "aborted") records.push(record)
      nextOffset++
    }
    return { records, nextOffset }
  }

  page({ partition, offset }: Position, count?: number): WaitPage {
    const log = this.waiting[partition]!
    const read = this.read(log, offset, count)
    return { partition, ...read, logStartOffset: log.start, isLast: read.nextOffset >= log.entries.length }
  }

  commit(generation: number, offsets: ReadonlyArray<Progress>): void {
    if (generation !== this.generation) throw new Rejected()
    for (const one of offsets) this.offsets.set(one.partition, one)
  }

  fence(): number {
    if (this.transaction?.state === "open") this.transaction.state = "aborted"
    return ++this.epoch
  }

  begin(generation: number, epoch: number, offsets: ReadonlyArray<Progress>): Transaction {
    if (generation !== this.generation || epoch !== this.epoch) throw new Rejected()
    this.transaction = { state: "open", startMs: this.nowMs, offsets, unmarked: new Set(["offsets"]) }
    this.#offsetsBefore = new Map(this.offsets)
    return this.transaction
  }

  #offsetsBefore = new Map<number, Progress>()

  /** Times out the transaction, or writes the marker that `choice` selects. */
  tick(choice: number): void {
    const { transaction } = this
    if (transaction?.state === "open" && this.nowMs > transaction.startMs + TRANSACTION_MS) this.fence()
    if (transaction === undefined || transaction.state === "open") return
    const log = [...transaction.unmarked][choice % transaction.unmarked.size]!
    transaction.unmarked.delete(log)
    if (log !== "offsets") log.entries.push({})
    else if (transaction.state === "committed") {
      // An offset that was written later wins.
      const isLatest = ({ partition }: Progress) => this.offsets.get(partition) === this.#offsetsBefore.get(partition)
      this.commit(this.generation, transaction.offsets.filter(isLatest))
    }
    if (transaction.unmarked.size === 0) this.transaction = undefined
  }
}
