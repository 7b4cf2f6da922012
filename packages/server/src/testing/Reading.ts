/** Reads a topic's records and offsets through the kit's own client. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { Effect } from "effect"
import { EARLIEST, LATEST, listOffset } from "../client/kafka/Admin.ts"
import { type ClientError, clientError } from "../client/kafka/ClientError.ts"
import { fetchOnce, recordsOf, visitBatches } from "../client/kafka/Fetch.ts"
import type { KafkaClient, TopicMetadata } from "../client/kafka/KafkaClient.ts"
import type { Harness } from "./Harness.ts"
import { callClient, withClient } from "./KitClient.ts"
import { counted } from "./Text.ts"
import { lookUpTopic, noSuchPartition, noSuchTopic, requireTopic } from "./Topics.ts"
import { type Outcome, waitFor } from "./Wait.ts"

const FETCH_BYTES_MAX = 1024 * 1024

/** The offsets from `from` up to `end` (exclusive) of one partition. */
export interface Range {
  readonly topic: string
  readonly partition: number
  readonly from: number
  readonly end: number
  readonly committedOnly: boolean
}

/** Calls `visit` for each batch that overlaps a range, except markers and, with `committedOnly`, aborted batches. */
export const visitRange = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition, from, end, committedOnly }: Range,
  visit: (bytes: Uint8Array, pos: number) => ClientError | undefined
): Effect.fn.Return<void, ClientError> {
  const limits = { maxBytes: FETCH_BYTES_MAX, minBytes: 0, maxWaitMs: 0, isolationLevel: Number(committedOnly) }
  for (let offset = from; offset < end; ) {
    const fetched = yield* client
      .atLeader(topic, partition, (connection) =>
        Effect.flatMap(client.placement(topic), ({ topicId }) =>
          fetchOnce(connection, { topic, topicId, partition, offset, ...limits })
        )
      )
      .pipe(Effect.catchIf(isOutOfRange, () => Effect.undefined))
    const next =
      fetched === undefined
        ? yield* listOffset(client, topic, partition, EARLIEST)
        : visitBatches(fetched, offset, visit)
    if (typeof next !== "number") return yield* next
    // Compaction can leave no batch between an offset and the end of the log.
    if (next <= offset) return
    offset = next
  }
})

const isOutOfRange = ({ code }: ClientError): boolean => code === ErrorCode.OFFSET_OUT_OF_RANGE

export const readRange = (client: KafkaClient, range: Range): Effect.Effect<Array<ReadRecord>, ClientError> =>
  Effect.suspend(() => {
    const records: Array<ReadRecord> = []
    const visited = visitRange(client, range, (bytes, pos) => {
      const reader = recordsOf(bytes, pos)
      if (!("next" in reader)) return reader
      while (reader.next()) {
        const { offset, timestamp } = reader
        if (offset < range.from || offset >= range.end) continue
        records.push({ offset, timestamp, key: reader.key(), value: reader.value(), headers: reader.headers() })
      }
      return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : undefined
    })
    return Effect.as(visited, records)
  })

export interface Bounds {
  readonly start: number
  /** The last stable offset: where the oldest open transaction begins, or else `end`. */
  readonly stable: number
  readonly end: number
}

export const boundsOf = (client: KafkaClient, topic: string, partition: number): Effect.Effect<Bounds, ClientError> =>
  Effect.all({
    start: listOffset(client, topic, partition, EARLIEST),
    stable: listOffset(client, topic, partition, LATEST, 1),
    end: listOffset(client, topic, partition, LATEST)
  })

export const partitionsOf = ({ partitions }: TopicMetadata): ReadonlyArray<number> =>
  partitions.map((_, index) => index)

export const offsets = (
  harness: Harness,
  name: string
): Promise<Array<{ readonly partition: number; readonly start: number; readonly end: number }>> =>
  callClient(harness, (client) =>
    Effect.flatMap(requireTopic(client, name), (topic) =>
      Effect.forEach(partitionsOf(topic), (partition) =>
        Effect.map(boundsOf(client, name, partition), ({ start, end }) => ({ partition, start, end }))
      )
    )
  )

export interface Selection<A> {
  readonly topic: string
  readonly partition: number | undefined
  readonly committedOnly: boolean
  /** Converts a record, or returns undefined to leave it out. It is called once per record. */
  readonly select: (partition: number, record: ReadRecord) => A | undefined
}

/** What has been read of one topic. A wait continues where its previous check ended. */
class Progress<A> {
  readonly #selection: Selection<A>
  readonly #partitions: Array<{ next: number; readonly selected: Array<A> }> = []
  #topicId = ""
  leftOut = 0
  hasOpenTransaction = false

  constructor(selection: Selection<A>) {
    this.#selection = selection
  }

  /** Reads what is new, and returns all selected records by partition and offset. */
  readonly advance = Effect.fnUntraced({ self: this }, function* (client: KafkaClient, metadata: TopicMetadata) {
    const { topic, partition: only, committedOnly, select } = this.#selection
    if (metadata.topicId !== this.#topicId) {
      this.#topicId = metadata.topicId
      this.#partitions.length = 0
      this.leftOut = 0
    }
    this.hasOpenTransaction = false
    for (const partition of only === undefined ? partitionsOf(metadata) : [only]) {
      this.#partitions[partition] ??= { next: 0, selected: [] }
      const read = this.#partitions[partition]
      const bounds = yield* boundsOf(client, topic, partition)
      const end = committedOnly ? bounds.stable : bounds.end
      this.hasOpenTransaction ||= end < bounds.end
      const from = Math.max(read.next, bounds.start)
      for (const record of yield* readRange(client, { topic, partition, from, end, committedOnly })) {
        const selected = select(partition, record)
        if (selected === undefined) this.leftOut++
        else read.selected.push(selected)
      }
      read.next = Math.max(from, end)
    }
    return this.#partitions.flatMap(({ selected }) => selected)
  })
}

export const records = <A>(harness: Harness, selection: Selection<A>): Promise<Array<A>> =>
  callClient(harness, (client) =>
    Effect.flatMap(requireTopic(client, selection.topic), (topic): Effect.Effect<Array<A>, Error> => {
      const { partition = 0 } = selection
      return partition < topic.partitions.length
        ? new Progress(selection).advance(client, topic)
        : Effect.fail(new Error(noSuchPartition(topic, partition)))
    })
  )

export function waitForRecords<A>(
  harness: Harness,
  selection: Selection<A>,
  count: number,
  timeoutMs: number | undefined
): Promise<Array<A>> {
  const { topic: name, partition } = selection
  const progress = new Progress(selection)
  const check = Effect.fnUntraced(function* (client: KafkaClient): Effect.fn.Return<Outcome<Array<A>>, ClientError> {
    const topic = yield* lookUpTopic(client, name)
    if (topic === undefined) return { saw: yield* noSuchTopic(client, name) }
    if (partition !== undefined && partition >= topic.partitions.length)
      return { saw: noSuchPartition(topic, partition) }
    const value = yield* progress.advance(client, topic)
    if (value.length >= count) return { value }
    const others = progress.leftOut === 0 ? "" : `, and ${progress.leftOut} that "where" rejected`
    const open = progress.hasOpenTransaction ? " An open transaction hides further records." : ""
    return { saw: `Found ${counted(value.length, "record")}${others}.${open}` }
  })
  const what = `${counted(count, "record")} in ${partition === undefined ? "" : `partition ${partition} of `}topic "${name}"`
  return waitFor(harness, { what, timeoutMs, check: () => withClient(harness, check) })
}
