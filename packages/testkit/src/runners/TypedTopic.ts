/**
 * `topic(Orders)`: writes and reads a topic by its definition from `chronik-effect/topics`. That entry is bundled apart,
 * so this module knows only the definition's shape. It runs on the caller's copy of `effect`.
 */
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type { Kit } from "../api/Kit.ts"
import type { PartitionOffsets, RecordsOptions, RecordToProduce, Topic, TopicRecord } from "../api/Records.ts"
import { type Effectful, effectful, KitCallFailed, type KitError } from "./Effectful.ts"
import { isDefinition, type Time } from "./EffectOptions.ts"

export interface EncodedRecord {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: ReadonlyArray<{ readonly key: string; readonly value: Uint8Array | null }>
}

/** What the kit needs of a `Topic`. `Options` are those of its `send`, and `E` is the error of an invalid value. */
export interface TopicDefinition<A, Options, E> {
  readonly name: string
  readonly encode: (value: A, options?: Options) => Effect.Effect<EncodedRecord, E>
  readonly decode: (value: Uint8Array | null) => Effect.Effect<A, { readonly message: string }>
}

/** A stored record with its decoded value. */
export interface TypedRecord<A>
  extends Pick<TopicRecord, "topic" | "partition" | "offset" | "timestamp" | "key" | "headers"> {
  readonly value: A
}

export interface TypedRecordsOptions<A> extends Omit<RecordsOptions, "where"> {
  /** Selects records. Default: all records. */
  readonly where?: (record: TypedRecord<A>) => boolean
}

export interface SeededRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** A view of one topic with typed values. A read fails at a record that does not decode, and names its position. */
export interface TypedTopic<A, Options, E> {
  readonly name: string
  /** Writes a record as the definition's `send` would, but faults do not strike it, and it is not logged. */
  readonly send: (value: A, options?: Options) => Effect.Effect<SeededRecord, KitError | E>
  readonly sendAll: (values: Iterable<A>, options?: Options) => Effect.Effect<Array<SeededRecord>, KitError | E>
  /** Returns the stored records, ordered by partition and then by offset. Fails if the topic does not exist. */
  readonly records: (options?: TypedRecordsOptions<A>) => Effect.Effect<Array<TypedRecord<A>>, KitError>
  /** Waits until the topic exists and has at least `count` records (default: 1), and returns all of them. */
  readonly waitForRecords: (
    count?: number,
    options?: TypedRecordsOptions<A> & { readonly timeout?: Time }
  ) => Effect.Effect<Array<TypedRecord<A>>, KitError>
  readonly offsets: () => Effect.Effect<Array<PartitionOffsets>, KitError>
}

export interface TopicView {
  /** Returns a view of a topic's records and offsets. */
  (name: string): Effectful<Topic>
  /** Returns a view that encodes and decodes the values as this definition does. */
  <A, Options, E>(definition: TopicDefinition<A, Options, E>): TypedTopic<A, Options, E>
}

function toProduce({ key, value, headers }: EncodedRecord): RecordToProduce {
  const byName = [...Map.groupBy(headers, (header) => header.key)]
  return { key, value, headers: Object.fromEntries(byName.map(([name, all]) => [name, all.map((one) => one.value)])) }
}

function typedTopic<A, Options, E>(kit: Kit, definition: TopicDefinition<A, Options, E>): TypedTopic<A, Options, E> {
  const { name } = definition
  const view = kit.topic(name)
  const plain = effectful<Effectful<Topic>>(view)
  const { produce } = effectful<Effectful<Pick<Kit, "produce">>>({ produce: kit.produce })

  const write = Effect.fnUntraced(function* (values: Iterable<A>, options?: Options) {
    const encoded = yield* Effect.forEach(values, (value) => definition.encode(value, options))
    return (yield* produce(name, encoded.map(toProduce))).map((placed) => ({ topic: name, ...placed }))
  })
  const decode = ({ topic, partition, offset, timestamp, key, headers, valueBytes }: TopicRecord) =>
    Effect.mapBoth(definition.decode(valueBytes), {
      onSuccess: (value): TypedRecord<A> => ({ topic, partition, offset, timestamp, key, value, headers }),
      onFailure: ({ message }) =>
        new KitCallFailed(
          `The record at offset ${offset} of ${topic}-${partition} does not decode: ${message}\n` +
            `To see its text, call topic("${name}").records().`
        )
    })
  const decodeAll = Effect.flatMap((records: ReadonlyArray<TopicRecord>) => Effect.forEach(records, decode))
  /** A record that does not decode is selected, so that the read fails with it. */
  const selecting = ({ where }: TypedRecordsOptions<A>) => ({
    where: (record: TopicRecord): boolean => {
      if (where === undefined) return true
      const exit = Effect.runSyncExit(decode(record))
      if (Exit.isSuccess(exit)) return where(exit.value)
      if (Cause.hasDies(exit.cause)) throw Cause.squash(exit.cause)
      return true
    }
  })

  return effectful<TypedTopic<A, Options, E>>(view, {
    send: (value, options) => Effect.map(write([value], options), ([sent]) => sent!),
    sendAll: write,
    records: (options = {}) => decodeAll(plain.records({ ...options, ...selecting(options) })),
    waitForRecords: (count = 1, options = {}) =>
      decodeAll(plain.waitForRecords(count, { ...options, ...selecting(options) }))
  })
}

// One function cannot be checked against both signatures.
export const topicViewOf = (kit: Kit): TopicView =>
  ((topic: string | TopicDefinition<unknown, unknown, unknown>) =>
    typeof topic !== "string" && isDefinition(topic)
      ? typedTopic(kit, topic)
      : effectful(kit.topic(topic))) as TopicView
