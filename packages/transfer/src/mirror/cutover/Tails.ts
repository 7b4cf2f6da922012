/** Reads who wrote the last batches of the source's partitions, and when. What it cannot read makes a history partial. */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { atEveryLeader } from "@chronik-effect/client/connection/Leaders.ts"
import { ifOffered, NOT_OFFERED } from "@chronik-effect/client/connection/Refusal.ts"
import { hasMoved } from "@chronik-effect/client/consume/RangeRead.ts"
import { type Range, type Read, readRound } from "@chronik-effect/client/consume/RangeReader.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import {
  baseOffset,
  baseTimestamp,
  endOffset,
  isControl,
  maxTimestamp,
  producerId
} from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import { toRecordBatches } from "../../backup/OldFormats.ts"
import type { Bounds, ByPartition } from "../source/Bounds.ts"
import type { Mirror, MirroredTopic } from "../state/Mirror.ts"
import { type History, historyOf, LOOKBACK_MS, type Write } from "./Rhythm.ts"

/** An aborted batch shows a running producer too, and a marker's offset is no gap. */
const replace = (batch: Uint8Array): Uint8Array => batch
const READ = { maxBytes: 256 * 1024, responseBytes: 1024 * 1024, convert: toRecordBatches, replace }
const BYTES_MAX = 32 * 1024 * 1024
const READ_MS_MAX = 10_000
const PARTITIONS_PER_ROUND = 256
const FIRST_OFFSETS = 32
const GROWTH = 3

/** It reads backward in growing steps, until it spans `LOOKBACK_MS` or reaches the log's start. */
class Tail {
  writes: Array<Write> = []
  isComplete: boolean
  /** What is left of the current step. */
  range: Range
  /** The offset at which the current step starts. */
  from: number
  /** An unfinished step does not count, because its missing part would look like a pause. */
  readonly #step: Array<Write & { readonly offset: number }> = []
  readonly #bounds: Bounds
  readonly #isCompacted: boolean
  /** Compaction has removed no batch from this offset on. */
  #intactFrom = 0

  constructor({ name, sourceId, isCompacted }: MirroredTopic, partition: number, bounds: Bounds) {
    this.#bounds = bounds
    this.#isCompacted = isCompacted
    this.from = Math.max(bounds.start, bounds.end - FIRST_OFFSETS)
    this.range = { topic: name, topicId: sourceId, partition, from: this.from, end: bounds.end }
    this.isComplete = bounds.end === 0
  }

  get isUnread(): boolean {
    return !this.isComplete && this.range.from < this.range.end
  }

  add({ batches, nextOffset }: Read): void {
    const { start, end } = this.#bounds
    let expected = this.range.from
    const reach = (offset: number): void => {
      if (this.#isCompacted && offset > expected) this.#intactFrom = Math.max(this.#intactFrom, offset)
    }
    for (const batch of batches) {
      const offset = baseOffset(batch, 0)
      reach(offset)
      expected = endOffset(batch, 0)
      if (isControl(batch, 0)) continue
      const timestamp = maxTimestamp(batch, 0) > 0 ? maxTimestamp(batch, 0) : baseTimestamp(batch, 0)
      this.#step.push({ partition: this.range.partition, producerId: producerId(batch, 0), timestamp, offset })
      this.from = Math.min(this.from, offset)
    }
    reach(nextOffset)
    this.range = { ...this.range, from: nextOffset }
    if (nextOffset < this.range.end) return
    const step = this.#step.splice(0).map((write): Write => ({ ...write, isThinned: write.offset < this.#intactFrom }))
    this.writes = step.concat(this.writes)
    const spanMs = (this.writes.at(-1)?.timestamp ?? 0) - (this.writes[0]?.timestamp ?? 0)
    this.isComplete = this.from <= start || spanMs >= LOOKBACK_MS
    if (this.isComplete) return
    this.range = { ...this.range, from: Math.max(start, this.from - GROWTH * (end - this.from)), end: this.from }
    this.from = this.range.from
  }
}

/** The partitions take turns, so that a busy one does not use up the bytes of the others. */
const readTails = Effect.fnUntraced(function* (
  source: KafkaClient,
  tails: ReadonlyArray<Tail>
): Effect.fn.Return<void, ClientError> {
  const waiting = tails.filter(({ isUnread }) => isUnread)
  for (let bytes = 0; waiting.length > 0 && bytes < BYTES_MAX;) {
    const turn = waiting.splice(0, PARTITIONS_PER_ROUND)
    const ranges = turn.map(({ range }) => range)
    const reads = yield* readRound(source, ranges, READ)
    for (const [at, read] of reads.entries()) {
      if (read instanceof ClientError || !hasMoved(read)) continue
      bytes += read.receivedBytes
      turn[at]!.add(read)
    }
    // A quota is left to the copy.
    if (reads.some(hasMoved)) waiting.push(...turn.filter(({ isUnread }) => isUnread))
  }
})

/** Gives each range the whole response. */
const describeProducers = (connection: Connection, led: ReadonlyArray<Range>) => {
  const topics = Array.from(
    Map.groupBy(led, ({ topic }) => topic),
    ([name, ranges]) => ({ name, partitionIndexes: ranges.map(({ partition }) => partition) })
  )
  return Effect.map(ifOffered(connection.request(DescribeProducersApi, { topics })), (response) =>
    led.map(() => response)
  )
}

/** Adds the last write of each idempotent producer that the tails do not reach. */
const addProducers = Effect.fnUntraced(function* (
  source: KafkaClient,
  tails: ReadonlyMap<string, ReadonlyArray<Tail>>
): Effect.fn.Return<void, ClientError> {
  const ranges = [...tails.values()].flat().flatMap(({ from, range }) => (from > 0 ? [range] : []))
  const results = [...new Set(yield* atEveryLeader(source, ranges, { call: describeProducers }))]
  const idsOf = (all: ReadonlyArray<Tail>) => new Set(all.flatMap(({ writes }) => writes.map((one) => one.producerId)))
  const known = new Map(Array.from(tails, ([name, all]) => [name, idsOf(all)]))
  for (const { name, partitions } of results.flatMap((response) => response?.topics ?? []))
    for (const { partitionIndex: partition, errorCode, activeProducers } of partitions) {
      const tail = tails.get(name)?.[partition]
      if (tail !== undefined && errorCode !== ErrorCode.NONE && !NOT_OFFERED.has(errorCode)) tail.isComplete = false
      for (const { producerId, lastTimestamp: timestamp } of activeProducers)
        if (!known.get(name)?.has(producerId)) tail?.writes.push({ partition, producerId, timestamp })
    }
})

export const readHistories = Effect.fnUntraced(function* (
  { source, warn }: Mirror,
  topics: ReadonlyArray<MirroredTopic>,
  bounds: ByPartition<Bounds>
): Effect.fn.Return<ReadonlyMap<string, History>> {
  const open = (topic: MirroredTopic): ReadonlyArray<Tail> =>
    Array.from({ length: topic.partitions }, (_, at) => new Tail(topic, at, bounds(topic.name, at)))
  const tails = new Map(topics.map((topic) => [topic.name, open(topic)]))
  const completes = (read: Effect.Effect<void, ClientError>): Effect.Effect<boolean> =>
    read.pipe(
      Effect.tapError(({ message }) =>
        Effect.sync(() => warn(`The producers' last writes cannot be read. ${message}`))
      ),
      Effect.timeout(READ_MS_MAX),
      Effect.isSuccess
    )
  yield* completes(readTails(source, [...tails.values()].flat()))
  const hasProducers = yield* completes(addProducers(source, tails))
  const merge = (all: ReadonlyArray<Tail>): History =>
    historyOf(
      all.flatMap(({ writes }) => writes),
      all.some(({ isComplete, from }) => !isComplete || (from > 0 && !hasProducers))
    )
  return new Map(Array.from(tails, ([name, all]) => [name, merge(all)]))
})
