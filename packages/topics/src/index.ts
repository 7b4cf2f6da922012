/**
 * `chronik-effect/topics`: typed Kafka topics for Effect programs, on chronik-effect or any Kafka 4 broker.
 *
 * ```ts
 * const Orders = Topic.make("orders", OrderPlaced, { key: (order) => order.customer })
 * yield* Orders.send(order)
 * yield* Orders.consume((record) => charge(record.value), { group: "payments" })
 * ```
 */
import { type Check, checkArgument, satisfying, text } from "@chronik-effect/core/base/Arguments.ts"
import { configOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import { callback } from "@chronik-effect/queue/api/OptionChecks.ts"
import type { KnownMechanism } from "@chronik-effect/queue/api/Types.ts"
import { connectLayer } from "@chronik-effect/queue/scoped/Connection.ts"
import { connectOptionsOf } from "@chronik-effect/queue/scoped/Options.ts"
import type { NonEmptyReadonlyArray } from "effect/Array"
import type * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Predicate from "effect/Predicate"
import * as Schema from "effect/Schema"
import type * as Scope from "effect/Scope"
import * as Stream from "effect/Stream"
import type { Engine } from "./api/Engine.ts"
import type { EncodedRecord, SendOptions, Sent, TopicOptions, TopicRecord } from "./api/Types.ts"
import { connectEngine } from "./engine.ts"
import { consume, DEFAULT_RETRY } from "./scoped/Consuming.ts"
import { attempt, type RecordError, TopicError } from "./scoped/Errors.ts"
import { CONSUME, CONSUME_BATCHES, joinOptionsOf, scanOptionsOf, TOPIC } from "./scoped/Options.ts"
import type { Handler } from "./scoped/PartitionFiber.ts"
import { BYTES, type Format, jsonFormat, valueIn } from "./scoped/Records.ts"
import { type Definition, encodeAll, sendAll } from "./scoped/Sending.ts"
import { streamOf } from "./scoped/Streaming.ts"
import type { BatchOptions, ConsumeOptions, StreamOptions, TopicsConfig, TopicsOptions } from "./scoped/Types.ts"

export type { KnownMechanism, OAuthOptions, SaslOptions, TlsSettings } from "@chronik-effect/queue/api/Types.ts"
export type { JobQueueConfig, JobQueueOptions } from "@chronik-effect/queue/scoped/Types.ts"
export type { EncodedRecord, SendOptions, Sent, TopicErrorCode, TopicOptions, TopicRecord } from "./api/Types.ts"
export { RecordError, TopicError } from "./scoped/Errors.ts"
export type {
  BatchOptions,
  ConsumeOptions,
  Position,
  StreamOptions,
  TopicsConfig,
  TopicsOptions
} from "./scoped/Types.ts"

/** The connection that all topics of a program share. It has no public members: test with a broker of the test kit. */
export interface Topics {
  readonly "~chronik-effect/Topics": unknown
}

/** Each call of a handler gets its own scope. */
type Unscoped<R> = Exclude<R, Scope.Scope>

export interface Topic<A> {
  readonly name: string
  /** Completes when the record is committed. Sends that wait at the same time share their requests. */
  readonly send: (value: A, options?: SendOptions) => Effect.Effect<Sent, TopicError, Topics>
  /** Like `send`. Values with the same key are stored in their order. It is not atomic. */
  readonly sendAll: (
    values: Iterable<A>,
    options?: SendOptions
  ) => Effect.Effect<ReadonlyArray<Sent>, TopicError, Topics>
  /**
   * Handles the topic's records as a member of a group, each partition in order. It runs until it fails or is interrupted,
   * and then lets the running handlers end, commits their offsets, and leaves the group.
   */
  consume<E, R, R1 = never>(
    handler: (record: TopicRecord<A>) => Effect.Effect<unknown, E, R>,
    options: ConsumeOptions<NoInfer<E>, R1>
  ): Effect.Effect<never, TopicError | RecordError<E>, Topics | Unscoped<R> | R1>
  /** Like `consume`, but the handler gets several records of one partition. */
  consumeBatches<E, R, R1 = never>(
    handler: (records: NonEmptyReadonlyArray<TopicRecord<A>>) => Effect.Effect<unknown, E, R>,
    options: BatchOptions<NoInfer<E>, R1>
  ): Effect.Effect<never, TopicError | RecordError<E>, Topics | Unscoped<R> | R1>
  /** Reads a range without a group, by default all that the topic has now. Each partition is in order. */
  readonly stream: (options?: StreamOptions) => Stream.Stream<TopicRecord<A>, TopicError | RecordError, Topics>
  /** Returns the record that `send` would store. */
  readonly encode: (value: A, options?: SendOptions) => Effect.Effect<EncodedRecord, TopicError>
  readonly decode: (value: Uint8Array | null) => Effect.Effect<A, Schema.SchemaError>
}

const BATCH_SIZE = 500
const SCHEMA: Check = satisfying("an Effect Schema", Schema.isSchema)
const VALUES: Check = satisfying(
  "an array or another iterable",
  (all) => Predicate.isIterable(all) && typeof all !== "string"
)

const make = (options: TopicsOptions<string>) =>
  Effect.suspend(() =>
    connectLayer<Engine, TopicError>(connectOptionsOf(options, "Topics.layer()"), {
      service: "Topics",
      open: connectEngine,
      attempt,
      errorOf: (code, message) => new TopicError(code, message),
      beforeClose: Effect.void
    })
  ).pipe(Effect.map((engine): Topics => ({ "~chronik-effect/Topics": engine })))

export const Topics: Context.Service<Topics, Topics> & {
  /** Connects to a cluster until the layer's scope closes. Without `brokers`, it uses the program's embedded broker. */
  readonly layer: <Mechanism extends string = never>(
    options?: TopicsOptions<string> & KnownMechanism<Mechanism>
  ) => Layer.Layer<Topics, TopicError>
  /** Like `layer`, but reads the options from the program's `ConfigProvider`. */
  readonly layerConfig: (options: TopicsConfig) => Layer.Layer<Topics, TopicError | Config.ConfigError>
} = Object.assign(Context.Service<Topics>("chronik-effect/Topics"), {
  layer: (options: TopicsOptions<string> = {}) => Layer.effect(Topics, make(options)),
  layerConfig: (options: TopicsConfig) =>
    Layer.effect(Topics, Effect.flatMap(configOf<TopicsOptions<string>>(options), make))
})

const connected: Effect.Effect<Engine, TopicError, Topics> = Topics.use(
  (topics) => topics["~chronik-effect/Topics"] as Effect.Effect<Engine, TopicError>
)

const first = <A>(all: ReadonlyArray<A>): A => all[0]!

function topicOf<A>(caller: string, topic: string, format: Format<A>, options: TopicOptions<A>): Topic<A> {
  checkArgument(caller, "name", topic, text)
  checkArgument(caller, "options", options, TOPIC)
  const definition: Definition<A> = { topic, format, key: options.key }
  const consumeWith = <E, R, R1>(name: string, given: Handler<A, E, R>, how: ConsumeOptions<E, R1>, check: Check) =>
    Effect.flatMap(connected, (engine) => {
      const handler = given as Handler<A, E, Unscoped<R> | R1>
      checkArgument(name, "handler", handler.handle, callback)
      checkArgument(name, "options", how, check)
      return consume(engine, joinOptionsOf(name, topic, how), { format, handler, retry: how.retry ?? DEFAULT_RETRY })
    })
  return {
    name: topic,
    send: (value, how) =>
      Effect.flatMap(connected, (engine) => Effect.map(sendAll(engine, definition, [value], how), first)),
    sendAll: (values, how) =>
      Effect.flatMap(connected, (engine) => {
        checkArgument("sendAll()", "values", values, VALUES)
        return sendAll(engine, definition, Array.from(values), how)
      }),
    consume: <E, R, R1>(handle: (record: TopicRecord<A>) => Effect.Effect<unknown, E, R>, how: ConsumeOptions<E, R1>) =>
      consumeWith<E, R, R1>("consume()", { size: undefined, handle }, how, CONSUME),
    consumeBatches: <E, R, R1>(
      handle: (records: NonEmptyReadonlyArray<TopicRecord<A>>) => Effect.Effect<unknown, E, R>,
      how: BatchOptions<E, R1>
    ) => consumeWith<E, R, R1>("consumeBatches()", { size: how?.size ?? BATCH_SIZE, handle }, how, CONSUME_BATCHES),
    stream: (how = {}) =>
      Stream.unwrap(Effect.map(connected, (engine) => streamOf(engine, format, scanOptionsOf(topic, how)))),
    encode: (value, how) => Effect.suspend(() => Effect.map(encodeAll(definition, [value], how), first)),
    decode: (value) => Effect.suspend(() => format.decode(valueIn(value)))
  }
}

export const Topic: {
  /** Defines a topic whose values are the JSON form of `schema`. It connects to nothing. */
  readonly make: <A, I>(name: string, schema: Schema.Codec<A, I>, options?: TopicOptions<NoInfer<A>>) => Topic<A>
  /** Defines a topic of bytes. A record without a value is `null`. */
  readonly bytes: (name: string, options?: TopicOptions<Uint8Array | null>) => Topic<Uint8Array | null>
} = {
  make: (name, schema, options = {}) => {
    checkArgument("Topic.make()", "schema", schema, SCHEMA)
    return topicOf("Topic.make()", name, jsonFormat(schema), options)
  },
  bytes: (name, options = {}) => topicOf("Topic.bytes()", name, BYTES, options)
}
