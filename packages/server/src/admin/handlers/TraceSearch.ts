/**
 * Searches topics for the records of a trace. It reads each partition from its newest record backward, one step per
 * partition in turn, so that a large topic cannot use up the limits before a small one is searched.
 */
import { boundsAt } from "@chronik-effect/client/admin/LogBounds.ts"
import { LATEST, timestampOf } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { RangeWalk } from "@chronik-effect/client/consume/RangeWalk.ts"
import { parseTraceparent } from "@chronik-effect/core/base/Traceparent.ts"
import { firstOf, plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { READ_UNCOMMITTED, type RecordPlace, traceparentsIn } from "../way/StoredRecords.ts"
import { RecordSearch } from "./RecordSearch.ts"

const SEARCH_MS = 10_000
const BYTES_MAX = 256 * 1024 * 1024
const CONCURRENCY = 3
const FIRST_WIDTH = 1_024
const NAMED_MAX = 5

export interface TraceQuery {
  readonly traceId: string
  readonly topics: ReadonlyArray<string>
  readonly fromMs: number
  readonly limit: number
}

interface Lane extends Omit<RecordPlace, "offset"> {
  readonly walk: RangeWalk
  /** The offsets below it are not searched yet. */
  position: number
}

export class TraceSearch {
  readonly found: Array<RecordPlace & { readonly timestampMs: number }> = []
  bytes = 0
  readonly #client: KafkaClient
  readonly #query: TraceQuery
  readonly #text: RecordSearch
  readonly #unopened: Set<string>
  readonly #lanes = new Set<Lane>()
  readonly #failures: Array<{ readonly name: string; readonly problem: string }> = []

  constructor(client: KafkaClient, query: TraceQuery) {
    this.#client = client
    this.#query = query
    this.#text = new RecordSearch(query.traceId, false)
    this.#unopened = new Set(query.topics)
  }

  /** Searches until a limit is reached, and returns sentences that say what is left. */
  readonly run: Effect.Effect<ReadonlyArray<string>> = Effect.gen({ self: this }, function* (this: TraceSearch) {
    const options = { concurrency: CONCURRENCY, discard: true } as const
    const rounds = Effect.gen({ self: this }, function* (this: TraceSearch) {
      yield* Effect.forEach(this.#query.topics, (topic) => this.#open(topic), options)
      while (this.#lanes.size > 0 && this.#reachedLimit === undefined)
        yield* Effect.forEach([...this.#lanes], (lane) => this.#step(lane), options)
    })
    yield* Effect.timeoutOption(rounds, SEARCH_MS)
    return this.#gaps()
  })

  get #reachedLimit(): string | undefined {
    if (this.found.length > this.#query.limit) return plural(this.#query.limit, "record")
    return this.bytes >= BYTES_MAX ? sizeText(BYTES_MAX) : undefined
  }

  #open(topic: string): Effect.Effect<void> {
    const client = this.#client
    return Effect.gen({ self: this }, function* (this: TraceSearch) {
      const { topicId, partitions } = yield* client.placement(topic)
      const all = partitions.map(({ partitionIndex }) => partitionIndex)
      const ends = yield* boundsAt(client, topic, all, LATEST, READ_UNCOMMITTED)
      const starts = yield* boundsAt(client, topic, all, timestampOf(this.#query.fromMs), READ_UNCOMMITTED)
      for (const partition of all) {
        const [start, end] = [starts.get(partition)!, ends.get(partition)!]
        if (start instanceof ClientError) this.#fail(`${topic}-${partition}`, start)
        else if (end instanceof ClientError) this.#fail(`${topic}-${partition}`, end)
        else if (start.offset >= 0 && start.offset < end.offset) {
          const range = { topic, topicId, partition, from: start.offset, end: end.offset }
          const walk = new RangeWalk(client, range, {
            backward: true,
            width: FIRST_WIDTH,
            isolationLevel: READ_UNCOMMITTED
          })
          this.#lanes.add({ topic, topicId, partition, walk, position: end.offset })
        }
      }
    }).pipe(
      Effect.catch((error) => Effect.sync(() => this.#fail(topic, error))),
      Effect.andThen(Effect.sync(() => void this.#unopened.delete(topic)))
    )
  }

  #fail(name: string, { message }: ClientError): void {
    this.#failures.push({ name, problem: message })
  }

  #step(lane: Lane): Effect.Effect<void> {
    const { topic, topicId, partition, walk } = lane
    const isWanted = (text: string): boolean => parseTraceparent(text)?.traceId === this.#query.traceId
    return Effect.gen({ self: this }, function* (this: TraceSearch) {
      if (this.#reachedLimit !== undefined) return
      const { from, end, batches } = yield* walk.step()
      for (const batch of batches) {
        this.bytes += batch.length
        const records = yield* inSlices(this.#text.candidates(batch, from, end))
        if (records instanceof ClientError) return yield* records
        for (const { offset, timestamp, headers } of records) {
          if (this.found.length <= this.#query.limit && traceparentsIn(headers).some(isWanted))
            this.found.push({ topic, topicId, partition, offset, timestampMs: timestamp })
        }
      }
      lane.position = from
      if (walk.isDone) this.#lanes.delete(lane)
    }).pipe(
      Effect.catch((error) =>
        Effect.sync(() => {
          this.#lanes.delete(lane)
          this.#fail(`${topic}-${partition} below offset ${lane.position}`, error)
        })
      )
    )
  }

  #gaps(): ReadonlyArray<string> {
    const lanes = Array.from(this.#lanes, (lane) => `${lane.topic}-${lane.partition} below offset ${lane.position}`)
    const left = [...this.#unopened, ...lanes]
    const stop = `The search stopped at its limit of ${this.#reachedLimit ?? `${SEARCH_MS / 1_000} s`}.`
    const failed = this.#failures.map(({ name }) => name)
    const gaps: Array<string> = []
    if (this.found.length > this.#query.limit) gaps.push(`${stop} The trace has more records.`)
    else if (left.length > 0)
      gaps.push(`${stop} It did not search ${firstOf(left, NAMED_MAX)}. Name a topic, or shorten the time.`)
    if (failed.length > 0) gaps.push(`Could not search ${firstOf(failed, NAMED_MAX)}. ${this.#failures[0]!.problem}`)
    return gaps
  }
}
