/** Reads the letters of a redrive in rounds, and prepares the retry topics for their jobs. */

import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { describeGroup } from "../admin/GroupAdmin.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { retrying } from "../connection/Retry.ts"
import type { JobGroup } from "../jobs/GroupTopics.ts"
import { type Content, isProbe, withHistory } from "../jobs/JobHeaders.ts"
import type { Range } from "../jobs/Pages.ts"
import { ensureRetryTopic, growLike, roomForHeaders, topicExists } from "../jobs/TopicSetup.ts"
import { sizeOf } from "../produce/BatchingProducer.ts"
import { firstPages } from "./LetterPages.ts"
import { type Letter, letterOf, Originals } from "./Letters.ts"
import { fingerprintOf } from "./Marks.ts"
import type { Entry, Part, Round } from "./RedriveMachine.ts"

const ROUND_BYTES = 4 * 1024 * 1024
/** A round costs about fifteen round trips, so it takes several fetches of a long range. */
const RANGE_BYTES = 1024 * 1024
/** Ranges share a round up to these limits. A longer range fills its own. */
const SHARED_OFFSETS_MAX = 4_096
const SHARED_RANGES_MAX = 128
const QUEUE_CLIENT_ID = "chronik-effect-queue"
const SUBSCRIBE_MS_MAX = 10_000

export type Action = "redrive" | "discard"

/** A record for the only partition of a retry topic. */
export interface Copy {
  readonly topic: string
  readonly record: Content
}

/** Fails if the group's members are other Kafka clients, which would never get the jobs. */
const requireReader = (client: KafkaClient, group: string, topic: string, retryTopic: string) =>
  retrying(Math.min(client.timeoutMs, SUBSCRIBE_MS_MAX), () =>
    Effect.filterOrFail(
      describeGroup(client, group),
      ({ members, subscribed }) =>
        !subscribed.includes(topic) ||
        subscribed.includes(retryTopic) ||
        members.some(({ clientId }) => clientId === QUEUE_CLIENT_ID),
      () =>
        clientError(
          "timeout",
          `Cannot redrive: no member of group ${group} reads ${retryTopic}. Start a worker of the queue library, or ` +
            "subscribe the consumers to that topic too."
        )
    )
  )

/** The last copy is the job as it was sent, because the largest job leaves no room for a header. */
function copiesOf(topic: string, { content, history }: Letter): Array<Copy> {
  const { key, value, headers } = content
  const fresh = { ...history, attempts: 0, owner: undefined }
  return [withHistory(content, fresh), withHistory(content, { ...fresh, error: "" }), { key, value, headers }]
    .filter((record) => !isProbe(record))
    .map((record) => ({ topic, record }))
}

/** Returns the first range, and those after it that fit into its round. */
function sharing<R extends Range>(ranges: ReadonlyArray<R>): ReadonlyArray<R> {
  let offsets = 0
  return ranges.slice(0, SHARED_RANGES_MAX).filter(({ from, end }, at) => {
    offsets += end - from
    return at === 0 || offsets <= SHARED_OFFSETS_MAX
  })
}

export class RoundReader {
  readonly #client: KafkaClient
  readonly #group: JobGroup
  readonly #action: Action
  readonly #originals: Originals
  /** By job topic. Undefined if the group does not read that topic. */
  readonly #retryTopics = new Map<string, string | undefined>()

  constructor(client: KafkaClient, group: JobGroup, action: Action) {
    this.#client = client
    this.#group = group
    this.#action = action
    this.#originals = new Originals(client, group)
  }

  /** Reads the first letters of the first ranges. */
  read(ranges: ReadonlyArray<Required<Range>>): Effect.Effect<Round<Copy>, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const pages = yield* firstPages(this.#client, sharing(ranges), RANGE_BYTES)
      const letters = pages.map(({ records }) =>
        records.flatMap((record) => {
          const letter = letterOf(this.#group, record)
          return letter === undefined ? [] : { record, letter }
        })
      )
      if (this.#action === "redrive") yield* this.#prepareFor(letters.flat().map(({ letter }) => letter))
      const round: Array<Part<Copy>> = []
      let bytes = 0
      for (const [at, { records, end }] of pages.entries()) {
        const { partition, end: rangeEnd } = ranges[at]!
        const last = records.at(-1)
        const sample = last && { partition, offset: last.offset, fingerprint: fingerprintOf(last) }
        const entries: Array<Entry<Copy>> = []
        for (const { record, letter } of letters[at]!) {
          const { offset } = record
          if (bytes >= ROUND_BYTES) return [...round, { entries, end: offset, sample }]
          const copies = this.#action === "discard" ? [] : yield* this.#restore(record, letter)
          entries.push(typeof copies === "string" ? { offset, copies: [], problem: copies } : { offset, copies })
          bytes += sizeOf(entries.at(-1)!.copies[0]?.record ?? {})
        }
        round.push({ entries, end, sample })
        // The jobs of a partition keep their order.
        if (bytes >= ROUND_BYTES || (end < rangeEnd && ranges[at + 1]?.partition === partition)) break
      }
      return round
    })
  }

  #prepareFor(letters: ReadonlyArray<Letter>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const topics = new Set(letters.map(({ history }) => history.topic)).difference(this.#retryTopics)
      for (const topic of topics) this.#retryTopics.set(topic, yield* this.#prepare(topic))
      const isRead = ({ history }: Letter): boolean => this.#retryTopics.get(history.topic) !== undefined
      yield* this.#originals.readAhead(letters.filter(isRead).flatMap(({ original }) => original ?? []))
    })
  }

  /** Returns the job's copies, or the reason why there are none. */
  #restore(record: ReadRecord, letter: Letter): Effect.Effect<Array<Copy> | string, ClientError> {
    const { topic } = letter.history
    const retryTopic = this.#retryTopics.get(topic)
    if (retryTopic === undefined)
      return Effect.succeed(
        `The group does not read the job's topic, ${topic}, or ACLs hide it. Start a worker for it, or get Read on it.`
      )
    return Effect.map(this.#originals.complete(record, letter), (whole) =>
      typeof whole === "string" ? whole : copiesOf(retryTopic, whole)
    )
  }

  /** Any producer can write a letter, so it must not make a redrive copy records that the group may not read. */
  #prepare(topic: string): Effect.Effect<string | undefined, ClientError> {
    const client = this.#client
    const { name, topics } = this.#group
    return Effect.gen(function* () {
      if (!topics.includes(topic) || !(yield* topicExists(client, topic))) return undefined
      const retryTopic = yield* ensureRetryTopic(client, name, topic)
      // If the limits cannot be raised, the redrive reports each job that does not fit.
      yield* Effect.catchIf(
        growLike(client, topic, retryTopic, roomForHeaders),
        ({ retriable }) => !retriable,
        () => Effect.void
      )
      yield* requireReader(client, name, topic, retryTopic)
      return retryTopic
    })
  }
}
