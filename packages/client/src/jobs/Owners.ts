/** Asks the brokers what `Ownership` needs to know about a job topic, and about a topic that holds copies of its jobs. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"
import { ifAllowed } from "../admin/Permitted.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { visitPages } from "../consume/RangePages.ts"
import { hasEnded, isReplaced, type Observed, ownerText, parseOwner, shortId, type TopicIds } from "./Ownership.ts"
import { rangesOf } from "./Pages.ts"
import { configsOf } from "./TopicSetup.ts"

/** One broker's metadata can be stale, so this many must agree on a new owner. All must agree before a job ends. */
const WITNESSES = 3
const ASK_MS_MAX = 3_000
const OBSERVE_MS_MAX = 5_000
/** After a question without an answer, none is asked for this long, so that a silent broker delays few jobs. */
const PAUSE_MS = 30_000
const OBSERVED_AGE_MS_MAX = 1_000
const UNKNOWN_MS = Number.NEGATIVE_INFINITY

/** Lets callers share a question, provided that it starts after their call. The answer is undefined if it fails. */
function shared<A>(question: Effect.Effect<A, ClientError>, timeoutMs: number): Effect.Effect<A | undefined> {
  const turns = Semaphore.makeUnsafe(1)
  let started = 0
  let last: { readonly number: number; readonly answer: A | undefined } = { number: 0, answer: undefined }
  let pausedUntilMs = 0
  const ask = Effect.fnUntraced(function* (startedBefore: number) {
    if (last.number > startedBefore) return last.answer
    const nowMs = yield* Clock.currentTimeMillis
    if (nowMs < pausedUntilMs) return undefined
    const number = ++started
    // The job carries on without an answer, and its own requests report what is wrong with the broker.
    const result = yield* Effect.timeoutOption(
      Effect.orElseSucceed(question, () => undefined),
      timeoutMs
    )
    if (result._tag === "None") pausedUntilMs = nowMs + PAUSE_MS
    last = { number, answer: result._tag === "Some" ? result.value : undefined }
    return last.answer
  })
  return Effect.suspend(() => turns.withPermits(1)(ask(started)))
}

/** The records of a topic that is being restored do not tell its age yet. */
const oldestMsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<number, ClientError> {
  if ((yield* configsOf(client, topic)).get("import.source")) return UNKNOWN_MS
  const used = (yield* rangesOf(client, topic)).filter(({ end }) => end > 0)
  if (used.some(({ from }) => from > 0)) return UNKNOWN_MS
  let oldestMs = Number.POSITIVE_INFINITY
  const firsts = used.map((range) => ({ ...range, end: 1 }))
  yield* visitPages(client, firsts, ({ records }) => {
    oldestMs = Math.min(oldestMs, records[0]?.timestamp ?? UNKNOWN_MS)
    return "done"
  })
  return oldestMs
})

export class Owners {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #holder: string
  readonly #glance = shared(this.#agreedIds(1), ASK_MS_MAX)
  readonly #witnessed = shared(this.#agreedIds(WITNESSES), ASK_MS_MAX)
  #observed: (Observed & { readonly atMs: number }) | undefined

  constructor(client: KafkaClient, topic: string, holder: string) {
    this.#client = client
    this.#topic = topic
    this.#holder = holder
  }

  /** The owner of a copy that is stored now, unless there is a doubt. */
  readonly current: Effect.Effect<string | undefined> = Effect.zipWith(
    this.#witnessed,
    Clock.currentTimeMillis,
    (ids, atMs) => ids && ownerText({ ...ids, atMs })
  )

  /** Returns for each owner whether its copy has ended with its topic. */
  haveEnded(texts: ReadonlyArray<string | undefined>): Effect.Effect<ReadonlyArray<boolean>> {
    return Effect.gen({ self: this }, function* () {
      const owners = texts.map(parseOwner)
      const ids = owners.some((owner) => owner !== undefined) ? yield* this.#glance : undefined
      const now = ids && owners.some((owner) => owner && isReplaced(owner, ids)) ? yield* this.#observe : undefined
      return owners.map((owner) => owner !== undefined && now !== undefined && hasEnded(owner, now))
    })
  }

  readonly #observe: Effect.Effect<Observed | undefined> = shared(
    Effect.gen({ self: this }, function* () {
      const client = this.#client
      const atMs = yield* Clock.currentTimeMillis
      const ids = yield* this.#agreedIds(Number.POSITIVE_INFINITY)
      if (ids === undefined) return undefined
      if (this.#observed?.jobs === ids.jobs && atMs < this.#observed.atMs + OBSERVED_AGE_MS_MAX)
        return { ...this.#observed, ...ids }
      this.#observed = { ...ids, atMs, oldestMs: yield* ifAllowed(oldestMsOf(client, this.#topic), UNKNOWN_MS) }
      return this.#observed
    }),
    OBSERVE_MS_MAX
  )

  /** Returns undefined if a topic is missing, or if the brokers disagree. */
  #agreedIds(brokersMax: number): Effect.Effect<TopicIds | undefined, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const client = this.#client
      const names = [this.#topic, this.#holder]
      const request = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false }
      const first = yield* client.metadata(names)
      const witnesses = first.brokers.slice(0, brokersMax)
      const others = yield* Effect.forEach(
        witnesses.length > 1 ? witnesses : [],
        (broker) => Effect.flatMap(client.advertised(client.reach(broker)), (at) => at.request(MetadataApi, request)),
        { concurrency: "unbounded" }
      )
      const [jobs, holder] = names.map((name) => {
        const idIn = ({ topics }: MetadataResponse): string | undefined =>
          topics.find((one) => one.name === name && one.errorCode === ErrorCode.NONE)?.topicId
        return others.every((other) => idIn(other) === idIn(first)) ? idIn(first) : undefined
      })
      return jobs && holder ? { jobs: shortId(jobs), holder: shortId(holder) } : undefined
    })
  }
}
