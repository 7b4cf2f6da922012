/** The fixture of the topics' tests: a topic and a group of their own, and consumers that record what they handle. */
import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Fiber, Latch, Layer, Logger, ManagedRuntime, Schema, Stream } from "effect"
import { afterAll, expect, onTestFinished } from "vitest"
import { Topic, Topics } from "../src/index.ts"

export const Order = Schema.Struct({ id: Schema.Int, customer: Schema.String })
export type Order = typeof Order.Type

export const range = (length: number, from = 0) => Array.from({ length }, (_, index) => from + index)
export const orders = (count: number, from = 0) => range(count, from).map((id) => ({ id, customer: `c${id % 17}` }))
export const idsOf = (records: ReadonlyArray<{ value: Order }>) => records.map(({ value }) => value.id)
export const sorted = (ids: ReadonlyArray<number>) => ids.toSorted((a, b) => a - b)
export const until = (condition: () => unknown) =>
  expect.poll(condition, { interval: 10, timeout: 60_000 }).toBeTruthy()

/** Returns Apache Kafka under `npm run test:topics:kafka`, and otherwise a broker for this file. */
export async function anyBroker(): Promise<{ brokers: ReadonlyArray<string> }> {
  const external = process.env.TOPICS_TEST_BROKERS?.split(",")
  const own = external === undefined ? await startBroker() : undefined
  afterAll(() => own?.close())
  return { brokers: external ?? own!.brokers }
}

let names = 0

export async function setUp(
  { brokers }: { brokers: ReadonlyArray<string> },
  partitions = 1,
  options: { requestTimeout?: number; configs?: Record<string, string> } = {}
) {
  const name = `orders-${process.pid}-${names++}`
  const group = `group-${name}`
  const logs: Array<string> = []
  const logger = Logger.layer([Logger.make(({ message, logLevel }) => logs.push(`${logLevel} ${message}`))])
  /** One instance of a program, with its own connection. */
  const instance = () => {
    const runtime = ManagedRuntime.make(
      Layer.merge(Topics.layer({ brokers, requestTimeout: options.requestTimeout }), logger)
    )
    onTestFinished(() => runtime.dispose())
    return runtime
  }
  const withClient = <A, E>(use: (client: Effect.Success<ReturnType<typeof makeKafkaClient>>) => Effect.Effect<A, E>) =>
    Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: brokers.join() }), use)))
  const configs = new Map(Object.entries(options.configs ?? {}))
  if (partitions > 0) await withClient((client) => createTopic(client, { name, partitions, configs }))
  const app = instance()
  const Orders = Topic.make(name, Order, { key: ({ customer }) => customer })
  const run = <A, E>(effect: Effect.Effect<A, E, Topics>) => app.runPromise(effect)
  return {
    name,
    group,
    Orders,
    Bytes: Topic.bytes(name),
    logs,
    app,
    instance,
    withClient,
    run,
    failure: <A, E>(effect: Effect.Effect<A, E, Topics>) => run(Effect.flip(effect)),
    all: <A, E>(stream: Stream.Stream<A, E, Topics>) => run(Stream.runCollect(stream)),
    /** Runs a consumer in the background. */
    start: <E>(consumer: Effect.Effect<never, E, Topics>, runtime = app) => {
      const fiber = runtime.runFork(consumer)
      return {
        fiber,
        stop: () => Effect.runPromise(Fiber.interrupt(fiber)),
        failed: () => Effect.runPromise(Effect.flip(Fiber.join(fiber)))
      }
    },
    committed: async () =>
      (await withClient((client) => groupOffsets(client, group)))
        .toSorted((a, b) => a.partition - b.partition)
        .map(({ offset }) => offset)
  }
}

/** Holds handlers. It opens before the consumers stop, also if the test fails. */
export function makeGate() {
  const gate = Latch.makeUnsafe()
  onTestFinished(() => void gate.openUnsafe())
  return gate
}

/** A handler that remembers its records. */
export function recorder<A>() {
  const records: Array<A> = []
  return { records, handle: (record: A) => Effect.sync(() => records.push(record)) }
}
