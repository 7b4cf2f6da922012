/** The Effect kit with the definitions of `chronik-effect/topics`. */
import { Topic, type TopicError, Topics } from "@chronik-effect/topics/index.ts"
import { expect, expectTypeOf, it } from "@effect/vitest"
import { Effect, Layer, Schema } from "effect"
import { type KitError, TestBroker } from "../src/runners/effect.ts"

const Order = Schema.Struct({ customer: Schema.String, cents: Schema.BigIntFromString })
const Orders = Topic.make("orders", Order, { key: (order) => order.customer })
const orderOf = (customer: string, cents = 1n) => ({ customer, cents })

const provided = <A, E>(test: Effect.Effect<A, E, TestBroker | Topics>) =>
  Effect.provide(
    test,
    Layer.provideMerge(Topics.layer(), TestBroker.layer({ partitions: 7, topics: [Orders], waitTimeout: "1 minute" }))
  )

it.effect("seeds the records that the definition would send, in the same partitions", () =>
  Effect.gen(function* () {
    const broker = yield* TestBroker
    const orders = Array.from({ length: 20 }, (_, at) => orderOf(`customer-${at}`))
    const seeded = yield* broker.topic(Orders).sendAll(orders)
    const sent = yield* Orders.sendAll(orders)
    expect(seeded.map(({ partition }) => partition)).toEqual(sent.map(({ partition }) => partition))
    expect(new Set(seeded.map(({ partition }) => partition)).size).toBeGreaterThan(3)
    const stored = yield* broker.topic("orders").records({ where: ({ key }) => key === "customer-3" })
    expect(stored.map(({ value }) => value)).toEqual(Array(2).fill('{"customer":"customer-3","cents":"1"}'))
  }).pipe(provided)
)

it.effect("seeds several records with a key and headers", () =>
  Effect.gen(function* () {
    const orders = (yield* TestBroker).topic(Orders)
    const options = { key: "vip", headers: { source: "web" } }
    yield* orders.sendAll([orderOf("alice"), orderOf("bob")], options)
    expect(yield* orders.records()).toMatchObject([options, options])
  }).pipe(provided)
)

it.effect("reads and selects typed values", () =>
  Effect.gen(function* () {
    const orders = (yield* TestBroker).topic(Orders)
    yield* Orders.send(orderOf("alice", 5n))
    const sending = orders.send(orderOf("bob", 900n), { key: "vip", headers: { source: "web" } })
    expectTypeOf<Effect.Error<typeof sending>>().toEqualTypeOf<KitError | TopicError>()
    const sent = yield* sending
    const large = yield* orders.waitForRecords(1, { where: ({ value }) => value.cents > 100n })
    expect(large).toEqual([
      { ...sent, key: "vip", value: orderOf("bob", 900n), headers: { source: "web" }, timestamp: expect.any(Number) }
    ])
    expectTypeOf(large[0]!.value).toEqualTypeOf<typeof Order.Type>()
    expect(yield* orders.records()).toHaveLength(2)
    expect(yield* orders.offsets()).toHaveLength(7)
  }).pipe(provided)
)

it.effect("fails with the position of a record that does not decode, and seeds no invalid value", () =>
  Effect.gen(function* () {
    const broker = yield* TestBroker
    const orders = broker.topic(Orders)
    const invalid = yield* Effect.flip(orders.sendAll([orderOf("alice"), { customer: 7 } as never]))
    expect(invalid).toMatchObject({ _tag: "TopicError", code: "INVALID_PAYLOAD" })
    expect(yield* orders.records()).toEqual([])

    yield* broker.produce("orders", { partition: 2, value: { customer: "alice" } })
    for (const reading of [orders.records(), orders.waitForRecords(1, { where: () => false })]) {
      const message = expect.stringMatching(/^The record at offset 0 of orders-2 does not decode: .*cents/s)
      expect(yield* Effect.flip(reading)).toMatchObject({ _tag: "KitCallFailed", message })
    }
  }).pipe(provided)
)

it.effect("redelivers a record to consume(), which keeps running", () =>
  Effect.gen(function* () {
    const broker = yield* TestBroker
    const payments = broker.group("payments")
    const charged: Array<string> = []
    const charging = Orders.consume(({ value }) => Effect.sync(() => charged.push(value.customer)), {
      group: "payments"
    })
    yield* Effect.forkScoped(charging)
    const sent = yield* broker.topic(Orders).send(orderOf("alice"))
    expect(yield* payments.redeliver(sent)).toEqual([sent])
    expect(charged).toEqual(["alice", "alice"])

    yield* payments.redeliver()
    yield* Orders.send(orderOf("bob"))
    yield* payments.waitUntilCaughtUp()
    expect(charged).toEqual(["alice", "alice", "alice", "bob"])
  }).pipe(Effect.scoped, provided)
)
