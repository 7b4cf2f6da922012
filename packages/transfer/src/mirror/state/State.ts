/** What a mirror remembers: JSON values in a compacted topic of the target, under keys that start with the source's cluster id. */

import { END, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { trySendAll } from "@chronik-effect/client/produce/SendAll.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MIRROR_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import * as Effect from "effect/Effect"
import * as Option from "effect/Option"
import * as Schema from "effect/Schema"
import * as Semaphore from "effect/Semaphore"
import { fetchBatches } from "../../backup/FetchBatches.ts"

const FORMAT = 1
/** Small segments keep the topic short, because each command reads all of it. */
const CONFIGS = new Map([
  ["cleanup.policy", "compact"],
  ["min.compaction.lag.ms", "0"],
  ["segment.bytes", "2097152"],
  ["max.message.bytes", "2097152"]
])

type Warn = (message: string) => void

export class MirrorState {
  readonly #target: KafkaClient
  readonly #prefix: string
  readonly #warn: Warn
  readonly #values = new Map<string, string>()
  /** Without it, a slow read could undo a write. */
  readonly #turn = Semaphore.makeUnsafe(1)
  #topicId: string | undefined
  #offset = 0

  constructor(target: KafkaClient, clusterId: string, warn: Warn) {
    this.#warn = warn
    this.#target = target
    this.#prefix = `${FORMAT}/${encodeURIComponent(clusterId)}/`
  }

  get<A>(key: string, schema: Schema.Codec<A, unknown>): A | undefined {
    const text = this.#values.get(key)
    if (text === undefined) return undefined
    const value = Option.getOrUndefined(Option.flatMap(parseJson(text), Schema.decodeUnknownOption(schema)))
    if (value === undefined)
      this.#warn(
        `The value of ${key} in topic ${MIRROR_TOPIC} is invalid, and counts as missing. Let no other client write there.`
      )
    return value
  }

  /** Reads what other commands have written. */
  readonly refresh: Effect.Effect<void, ClientError> = this.#turn.withPermit(
    Effect.gen({ self: this }, function* () {
      const target = this.#target
      const places = [{ topic: MIRROR_TOPIC, partition: 0 }]
      const [topic] = (yield* target.retry(() => target.metadata([MIRROR_TOPIC]))).topics
      const topicId = topic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? undefined : topic?.topicId
      if (topicId !== this.#topicId) {
        // A broker that has just started may not know the topic yet, and an empty state would mislead.
        if (topicId === undefined) return yield* clientError("protocol", GONE)
        this.#offset = (yield* readOffsets(target, places, { start: START }))[0]!.start
        this.#values.clear()
        this.#topicId = topicId
      }
      if (topicId === undefined) return
      const { end } = (yield* readOffsets(target, places, { end: END }))[0]!
      const read = new Map<string, string | undefined>()
      for (let offset = this.#offset; offset < end;) {
        const fetched = yield* fetchBatches(target, { topic: MIRROR_TOPIC, topicId, partition: 0 }, offset, end)
        for (const batch of fetched.batches) {
          const reader = recordsOf(batch, 0)
          if (!("next" in reader)) return yield* reader
          while (reader.next()) read.set(textOf(reader.key()) ?? "", textOf(reader.value()))
        }
        offset = fetched.nextOffset
      }
      for (const [key, text] of read) if (key.startsWith(this.#prefix)) this.#put(key.slice(this.#prefix.length), text)
      this.#offset = end
    })
  )

  /** Writes the values that have changed, in order. `undefined` removes a key. */
  set(entries: Iterable<readonly [key: string, value: unknown]>): Effect.Effect<void, ClientError> {
    const write = Effect.gen({ self: this }, function* () {
      const changes = Array.from(entries, ([key, value]) => ({
        key,
        text: value === undefined ? undefined : JSON.stringify(value)
      })).filter(({ key, text }) => text !== this.#values.get(key))
      if (changes.length === 0) return
      this.#topicId ??= yield* createStateTopic(this.#target)
      const producer = new BatchingProducer(this.#target, this.#target.scope, {
        idempotent: false,
        reusesMetadata: true
      })
      const records = changes.map(({ key, text }) => ({
        key: utf8Bytes(this.#prefix + key),
        value: text === undefined ? null : utf8Bytes(text)
      }))
      const { fates, error } = yield* trySendAll(producer, MIRROR_TOPIC, records, () => 0)
      for (const [at, { key, text }] of changes.entries()) if (typeof fates[at] === "object") this.#put(key, text)
      if (error !== undefined) return yield* error
    })
    return this.#turn.withPermit(write)
  }

  #put(key: string, text: string | undefined): void {
    if (text === undefined) this.#values.delete(key)
    else this.#values.set(key, text)
  }
}

const GONE = `Topic ${MIRROR_TOPIC}, which holds the mirror's state, is missing. If it was deleted, start the mirror again.`

const textOf = (bytes: Uint8Array | null): string | undefined => (bytes === null ? undefined : utf8Text(bytes))

const parseJson = Schema.decodeUnknownOption(Schema.fromJsonString(Schema.Unknown))

const createStateTopic = (target: KafkaClient): Effect.Effect<string, ClientError> =>
  createTopic(target, { name: MIRROR_TOPIC, partitions: 1, configs: CONFIGS }).pipe(
    Effect.catch((error) => (error.code === ErrorCode.TOPIC_ALREADY_EXISTS ? Effect.void : Effect.fail(error))),
    Effect.andThen(target.retry(() => target.placement(MIRROR_TOPIC, true))),
    Effect.map(({ topicId }) => topicId)
  )

export const openState = (
  target: KafkaClient,
  clusterId: string,
  warn: Warn
): Effect.Effect<MirrorState, ClientError> => {
  const state = new MirrorState(target, clusterId, warn)
  return Effect.as(state.refresh, state)
}

export const Offsets = Schema.Array(Schema.Number)

export const cutoverKey = (targetId: string): string => `cutover/${targetId}`

/** The key of the id that the topic had in the source at its cutover. */
export const originKey = (targetId: string): string => `origin/${targetId}`

/** The key of the time until which the source's producers of a topic that is cut over may only be pausing. */
export const pauseKey = (targetId: string): string => `pause/${targetId}`

/** It is set only after the topic was opened, and outlives the topic. */
export const movedKey = (name: string): string => `moved/${name}`

/** Returns the id that the target's topic had at its cutover. `targetId` is its current id. */
export const movedId = (state: MirrorState, name: string, targetId?: string): string | undefined =>
  targetId !== undefined && cutoverEnds(state, targetId) ? targetId : state.get(movedKey(name), Schema.String)

export const saveMoved = (
  state: MirrorState,
  topics: ReadonlyArray<{ name: string; targetId: string }>
): Effect.Effect<void, ClientError> => state.set(topics.map(({ name, targetId }) => [movedKey(name), targetId]))

/** Returns where each partition ended when the topic was cut over. */
export const cutoverEnds = (state: MirrorState, targetId: string): ReadonlyArray<number> | undefined =>
  state.get(cutoverKey(targetId), Offsets)
