/** Finds the last records of partitions by counting, because compaction and transactions leave offsets without records. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { drain } from "./Drain.ts"
import { recordsOf } from "./Fetch.ts"
import type { Range } from "./RangeRead.ts"
import { RangeWalk } from "./RangeWalk.ts"
import { Reader } from "./Reader.ts"

/** The offsets per missing record in each window that all partitions read together. A sparser log is walked alone. */
const WIDTHS = [1, 4, 16, 64]
/** A walk holds a few fetches in memory. */
const WALKS_AT_A_TIME = 4
const BUDGET_BYTES = 8 * 1024 * 1024

/** Counts the records of one log backward, a window at a time. */
class Count {
  /** What has yet to be counted. */
  rest: Range
  missing: number
  /** The window's records, as ascending runs of consecutive offsets. */
  #runs: Array<{ readonly from: number; end: number }> = []

  constructor(log: Range, count: number) {
    this.rest = log
    this.missing = count
  }

  get isDone(): boolean {
    return this.missing === 0 || this.rest.end - this.missing <= this.rest.from
  }

  get start(): number {
    return Math.max(this.rest.from, this.rest.end - this.missing)
  }

  /** Adds the next batch of the window that starts at `from`. */
  add(batch: Uint8Array, from: number): ClientError | undefined {
    const reader = recordsOf(batch, 0)
    if (!("next" in reader)) return reader
    while (reader.next()) {
      const { offset } = reader
      if (offset < from || offset >= this.rest.end) continue
      const run = this.#runs.at(-1)
      if (run?.end === offset) run.end++
      else this.#runs.push({ from: offset, end: offset + 1 })
    }
    return undefined
  }

  endWindow(from: number): void {
    let end = from
    for (const run of this.#runs.reverse()) {
      if (run.end - run.from >= this.missing) end = run.end - this.missing
      this.missing = Math.max(0, this.missing - (run.end - run.from))
      if (this.missing === 0) break
    }
    this.#runs = []
    this.rest = { ...this.rest, end }
  }

  /** The records of an unfinished restore cannot be counted, and a reader that follows the topic waits for them. */
  unlessWithheld(counting: Effect.Effect<void, ClientError>): Effect.Effect<void, ClientError> {
    return Effect.catchIf(
      counting,
      ({ code }: ClientError) => code === ErrorCode.OFFSET_NOT_AVAILABLE,
      () =>
        Effect.sync(() => {
          this.rest = { ...this.rest, end: this.start }
          this.missing = 0
        })
    )
  }
}

const countWindow = Effect.fnUntraced(function* (reader: Reader, count: Count, width: number) {
  const from = Math.max(count.rest.from, count.rest.end - width * count.missing)
  yield* drain(reader, { ...count.rest, from }, (batch) => count.add(batch, from))
  count.endWindow(from)
})

const countAlone = Effect.fnUntraced(function* (client: KafkaClient, count: Count, isolationLevel: number) {
  const walk = new RangeWalk(client, count.rest, { backward: true, width: count.missing, isolationLevel })
  while (!count.isDone) {
    const { from, batches } = yield* walk.step()
    for (const batch of batches.toReversed()) yield* count.add(batch, from) ?? Effect.void
    count.endWindow(from)
  }
})

/** Returns the offset at which the last `records` of each log start, or its start if it has fewer. */
export const startsOfLast = Effect.fnUntraced(function* (
  client: KafkaClient,
  logs: ReadonlyArray<Range>,
  records: number,
  isolationLevel: number
) {
  const reader = new Reader(client, yield* Effect.scope, { isolationLevel, budgetBytes: BUDGET_BYTES })
  const counts = logs.map((log) => new Count(log, Math.max(0, records)))
  const each = (step: (count: Count) => Effect.Effect<void, ClientError>, concurrency: number | "unbounded") =>
    Effect.forEach(
      counts.filter(({ isDone }) => !isDone),
      (count) => count.unlessWithheld(step(count)),
      { concurrency, discard: true }
    )
  for (const width of WIDTHS) yield* each((count) => countWindow(reader, count, width), "unbounded")
  yield* each((count) => countAlone(client, count, isolationLevel), WALKS_AT_A_TIME)
  return counts.map(({ start }) => start)
}, Effect.scoped)
