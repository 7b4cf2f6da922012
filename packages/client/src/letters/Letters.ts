/** Turns dead letters back into jobs. A worker's letter has the whole job, but a broker's may lack parts of it. */

import { EMPTY_BYTES, equalBytes } from "@chronik-effect/core/base/Bytes.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { DEAD_LETTER_HEADER_PREFIX as PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import * as Effect from "effect/Effect"
import { isChronik } from "../admin/FeatureAdmin.ts"
import { ifAllowed, isForbidden } from "../admin/Permitted.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { visitPages } from "../consume/RangePages.ts"
import type { JobGroup } from "../jobs/GroupTopics.ts"
import { type Content, type History, headerText, STACK, splitHistory, splitRepeats } from "../jobs/JobHeaders.ts"
import { jobIdOf, shownIdOf, storedIdOf } from "../jobs/JobId.ts"
import { retryTopicOf } from "../jobs/JobTopics.ts"
import { type Range, rangesOf, readPage } from "../jobs/Pages.ts"
import { topicExists } from "../jobs/TopicSetup.ts"

/** How far a sender's clock may be ahead of the broker's. */
const CLOCK_SKEW_MS = 1_000

/** The bytes that one call reads ahead. */
const AHEAD_BYTES = 4 * 1024 * 1024

type Original = Pick<History, "topic" | "partition" | "offset">

export interface Letter {
  readonly content: Content
  readonly history: History
  readonly stack: string | undefined
  /** The record that failed, if the letter has none of its headers, or if the job's id depends on its timestamp. */
  readonly original: Original | undefined
}

/** Returns undefined unless the record is a dead letter of the group. `copy` replaces the letter's copy of the job. */
export function letterOf(group: JobGroup, record: ReadRecord, copy?: ReadRecord): Letter | undefined {
  const field = (name: string) => headerText(record.headers, PREFIX + name)
  const number = (name: string) => Number(/^\d{1,15}$/.exec(field(name) ?? "")?.[0] ?? 0)
  if (field("group") !== group.name) return undefined
  const place = { topic: field("topic") ?? "", partition: number("partition"), offset: number("offset") }
  const headers = record.headers.filter(({ key }) => !key.startsWith(PREFIX) && key !== STACK)
  const { content, repeats } = splitRepeats(copy ?? { ...record, headers })
  const split = splitHistory(content)
  const { topic, partition, offset } = split?.history ?? {}
  const jobTopic = group.topics.find((one) => retryTopicOf(group.name, one) === place.topic)
  if (split && topic === place.topic && partition === place.partition && offset === place.offset)
    return {
      content: split.content,
      history: { ...split.history, topic: jobTopic ?? topic },
      stack: headerText(record.headers, STACK),
      original: undefined
    }
  const retry = topic === jobTopic ? split : undefined
  const origin = retry?.history ?? {
    ...place,
    topic: jobTopic ?? place.topic,
    timestamp: (copy ?? record).timestamp,
    attempts: 0
  }
  return {
    content: retry?.content ?? content,
    history: {
      ...origin,
      attempts: origin.attempts + repeats + number("delivery.count"),
      error: field("message") ?? ""
    },
    stack: undefined,
    original: headers.length === 0 || (!retry && storedIdOf(origin, content) === undefined) ? place : undefined
  }
}

const isSame = (a: Uint8Array | null, b: Uint8Array | null): boolean => equalBytes(a ?? EMPTY_BYTES, b ?? EMPTY_BYTES)

const keyOf = ({ topic, partition, offset }: Original): string => `${topic} ${partition} ${offset}`

/** Returns the part of a range from the first to the last of its places, if it has any. */
function spanIn(range: Required<Range>, places: ReadonlyArray<Original>): Array<Required<Range>> {
  const offsets = places.map(({ offset }) => offset).filter((offset) => offset >= range.from && offset < range.end)
  offsets.sort((a, b) => a - b)
  return offsets.length === 0 ? [] : [{ ...range, from: offsets[0]!, end: offsets.at(-1)! + 1 }]
}

/** Completes letters from their original records. */
export class Originals {
  readBytes = 0
  readonly #client: KafkaClient
  readonly #group: JobGroup
  readonly #ranges = new Map<string, ReadonlyArray<Required<Range>>>()
  /** By topic. Brokers log each denied request. */
  readonly #denials = new Map<string, ClientError>()
  readonly #ahead = new Map<string, ReadRecord>()
  /** Consecutive letters often have their originals in one page. */
  #last: { readonly range: Range; readonly records: ReadonlyArray<ReadRecord> } | undefined

  constructor(client: KafkaClient, group: JobGroup) {
    this.#client = client
    this.#group = group
  }

  /** Returns the whole letter, or the reason why there is none. */
  complete(record: ReadRecord, letter: Letter): Effect.Effect<Letter | string, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const { original } = letter
      if (original === undefined) return letter
      const hasHeaders = letter.content.headers.length > 0
      const found = yield* hasHeaders ? ifAllowed(this.#read(original), undefined) : this.#read(original)
      const hasPayload = record.key !== null || record.value !== null
      // A topic that was created again has other records at the same offsets.
      const matches = ({ key, value, timestamp }: ReadRecord) =>
        hasPayload || hasHeaders
          ? isSame(key, record.key) && isSame(value, record.value)
          : timestamp <= record.timestamp + CLOCK_SKEW_MS
      if (found !== undefined && matches(found))
        return letterOf(this.#group, record, hasHeaders ? { ...found, headers: letter.content.headers } : found)!
      if (hasHeaders) return letter
      // chronik-effect copies the headers with the payload, so this job had none.
      if (hasPayload && (yield* isChronik(this.#client))) return letter
      const { topic, partition, offset } = original
      return (
        `The letter lacks the job's ${hasPayload ? "headers" : "payload"}, and the record at ` +
        `${topic}-${partition}@${offset} is ${found === undefined ? "deleted" : "newer than the letter"}.`
      )
    })
  }

  /** Returns the id that programs see, and the UUID. Returns neither if they are in an original record that cannot be read. */
  idsOf(record: ReadRecord, letter: Letter): Effect.Effect<ReadonlyArray<string>, ClientError> {
    if (letter.original !== undefined && !this.#group.topics.includes(letter.history.topic)) return Effect.succeed([])
    return Effect.map(ifAllowed(this.complete(record, letter), "forbidden"), (whole) => {
      if (typeof whole === "string") return []
      const uuid = jobIdOf(whole.history, whole.content)
      return [shownIdOf(uuid, whole.content), uuid]
    })
  }

  /** Reads these originals with shared requests, as far as a budget allows. It forgets those of the previous call. */
  readAhead(places: ReadonlyArray<Original>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      this.#ahead.clear()
      const wanted = new Set(places.map(keyOf))
      const bytesMax = this.readBytes + AHEAD_BYTES
      for (const [topic, own] of Map.groupBy(places, ({ topic }) => topic)) {
        const byPartition = Map.groupBy(own, ({ partition }) => partition)
        // The originals of one partition share their pages anyway.
        if (byPartition.size === 1) continue
        const read = (all: ReadonlyArray<Required<Range>>) =>
          visitPages(
            this.#client,
            all.flatMap((range) => spanIn(range, byPartition.get(range.partition) ?? [])),
            ({ records, bytes }, { partition }) => {
              this.readBytes += bytes
              for (const record of records) {
                const key = keyOf({ topic, partition, offset: record.offset })
                if (wanted.has(key)) this.#ahead.set(key, record)
              }
              return "more"
            },
            bytesMax - this.readBytes
          )
        // `complete` decides what a denial means for each letter.
        yield* ifAllowed(this.#inTopic(topic, read), false)
      }
    })
  }

  #read(place: Original): Effect.Effect<ReadRecord | undefined, ClientError> {
    const { topic, partition, offset } = place
    const ahead = this.#ahead.get(keyOf(place))
    if (ahead !== undefined) return Effect.succeed(ahead)
    return this.#inTopic(topic, (all) => {
      const range = all[partition]
      if (range === undefined || offset < range.from || offset >= range.end) return Effect.undefined
      const isWanted = (one: ReadRecord): boolean => one.offset === offset
      const known = this.#last?.range === range ? this.#last.records.find(isWanted) : undefined
      if (known !== undefined) return Effect.succeed(known)
      return Effect.map(readPage(this.#client, { ...range, from: offset }), ({ records, bytes }) => {
        this.#last = { range, records }
        this.readBytes += bytes
        return records.find(isWanted)
      })
    })
  }

  /** Reads from the ranges of a topic, unless it was denied before. A missing topic has none. */
  #inTopic<A>(
    topic: string,
    read: (ranges: ReadonlyArray<Required<Range>>) => Effect.Effect<A, ClientError>
  ): Effect.Effect<A, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const client = this.#client
      if (this.#denials.has(topic)) return yield* this.#denials.get(topic)!
      if (!this.#ranges.has(topic))
        this.#ranges.set(topic, (yield* topicExists(client, topic)) ? yield* rangesOf(client, topic) : [])
      return yield* read(this.#ranges.get(topic)!)
    }).pipe(Effect.tapError((error) => Effect.sync(() => isForbidden(error) && this.#denials.set(topic, error))))
  }
}
