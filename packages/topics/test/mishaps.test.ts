/** Mishaps that must neither skip nor repeat a record in silence. */
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { Cause, Effect, Fiber, Schedule, Stream } from "effect"
import { afterAll, describe, expect, it, onTestFinished } from "vitest"
import { Topic, type TopicRecord } from "../src/index.ts"
import { idsOf, makeGate, type Order, orders, range, recorder, setUp, until } from "./Fixture.ts"

const broker = await startBroker()
afterAll(() => broker.close())

it("commits while a send of the same program waits for its response", async () => {
  const { name, Orders, group, run, start, committed } = await setUp(broker)
  const Slow = Topic.bytes(`${name}-slow`)
  await run(Effect.andThen(Slow.send(null), Orders.sendAll(orders(2))))
  const held = broker.faults.on("Produce", { topic: Slow.name }).hold()
  onTestFinished(() => held.open())
  const handle = () =>
    Effect.andThen(
      Effect.forkDetach(Slow.send(null)),
      Effect.promise(() => until(() => held.hits))
    )
  start(Orders.consume(handle, { group }))
  await expect.poll(committed).toEqual([2])
  held.open()
})

it("starts a stream at a time that no record has reached yet", async () => {
  const { name, Orders, all } = await setUp(broker)
  const fromMs = Date.now() + 60_000
  const records = all(Stream.take(Orders.stream({ from: new Date(fromMs), to: "never" }), 2))
  await broker.waitForRequest({ api: "Fetch", topic: name })
  for (const [id, timestamp] of [fromMs - 1, fromMs, fromMs - 1].entries())
    await broker.produce(name, { value: JSON.stringify({ id, customer: "c" }), timestamp })
  expect(idsOf(await records)).toEqual([1, 2])
})

it.each([
  ["returns nothing", () => undefined, /must return an Effect/],
  ["is async", async () => {}, /must return an Effect/],
  ["forgets to run an Effect", () => Effect.succeed(Effect.sync(() => {})), /-0@0 was not handled.* missing yield/],
  ["does not await a Promise", () => Effect.try(async () => {}), /-0@0 was not handled.* missing yield/],
  ["interrupts its fiber", () => Effect.withFiber(Fiber.interrupt), /has interrupted the fiber of .*-0/]
])("stops without a dead letter if a handler %s", async (_, handle, message) => {
  const { Orders, group, run, logs, committed } = await setUp(broker)
  await run(Orders.sendAll(orders(2)))
  const cause = await run(Effect.flip(Effect.sandbox(Orders.consume(handle as never, { group, deadLetter: true }))))
  expect(Cause.pretty(cause)).toMatch(message)
  expect(logs).toEqual([expect.stringMatching(message)])
  expect(await committed()).toEqual([0])
})

it("takes an Exit, a Fiber, an Option or a Result as a handler's result", async () => {
  const { Orders, group, run, start, committed } = await setUp(broker)
  await run(Orders.sendAll(orders(4)))
  const wrappers = [Effect.exit, Effect.forkChild, Effect.option, Effect.result] as Array<
    (e: Effect.Effect<void>) => Effect.Effect<unknown>
  >
  start(Orders.consume(({ offset }) => wrappers[offset]!(Effect.void), { group }))
  await expect.poll(committed).toEqual([4])
})

it("logs the cause of a rejected Promise, the size of a failed batch, and how to go on", async () => {
  const { name, Orders, group, run, failure, logs } = await setUp(broker)
  await run(Orders.sendAll(orders(3)))
  const handle = () => Effect.tryPromise(() => Promise.reject(new Error("The database is down")))
  await failure(Orders.consumeBatches(handle, { group, retry: Schedule.recurs(0) }))
  expect(logs.at(-1)).toContain(`The batch of 3 records from ${name}-0@0`)
  expect(logs.at(-1)).toMatch(/The database is down\n.* set deadLetter/)
})

it("says for which handler a stop waits", async () => {
  const { name, Orders, group, run, start, logs } = await setUp(broker)
  await run(Orders.sendAll(orders(1)))
  const [gate, { records, handle }] = [makeGate(), recorder()]
  const consumer = start(Orders.consume((record) => Effect.andThen(handle(record), gate.await), { group }))
  await until(() => records.length)
  const stopped = consumer.stop()
  await expect.poll(() => logs).toEqual([expect.stringContaining(`A stop waits for the handler of ${name}-0`)])
  gate.openUnsafe()
  await stopped
})

describe("a new leader epoch", () => {
  /** Offsets 0 and 1 have the first epoch, and 2 to 6 a later one. */
  async function twoEpochs() {
    const own = await startCluster({ waitTimeout: "60 seconds" })
    onTestFinished(() => own.close())
    const test = await setUp(own)
    const { name, Orders, group: groupId, run, start, committed, withClient } = test
    const { records, handle } = recorder<TopicRecord<Order>>()
    const consumer = Orders.consume(handle, { group: groupId })
    const stored = () =>
      withClient((client) =>
        client.send(
          OffsetFetchApi,
          { groups: [{ groupId, topics: null }] },
          ({ groups }) => groups[0]!.topics[0]!.partitions[0]!
        )
      )
    await run(Orders.sendAll(orders(2)))
    const running = start(consumer)
    await expect.poll(committed).toEqual([2])
    const { committedLeaderEpoch } = await stored()
    await own.moveLeader(name, 0)
    await run(Orders.sendAll(orders(5, 2)))
    await expect.poll(committed).toEqual([7])
    await running.stop()
    const commit = (committedOffset: number) =>
      withClient((client) =>
        Effect.flatMap(client.placement(name), ({ topicId }) => {
          const partitions = [{ partitionIndex: 0, committedOffset, committedLeaderEpoch }]
          return client.send(OffsetCommitApi, { groupId, topics: [{ name, topicId, partitions }] })
        })
      )
    return { ...test, own, records, consumer, stored, commit, firstEpoch: committedLeaderEpoch }
  }

  it("is checked once by a running consumer, and committed", async () => {
    const { own, records, stored, firstEpoch } = await twoEpochs()
    expect(idsOf(records)).toEqual(range(7))
    expect(firstEpoch).toBeGreaterThanOrEqual(0)
    expect((await stored()).committedLeaderEpoch).toBeGreaterThan(firstEpoch)
    expect(await own.requests({ api: "OffsetForLeaderEpoch" })).toHaveLength(1)
  })

  it("fails a group that had read further in the old one, until it is reset", async () => {
    const { name, group, records, consumer, commit, failure, start, committed, withClient } = await twoEpochs()
    records.length = 0
    await commit(5)
    for (const _ of range(2))
      expect((await failure(consumer)).message).toMatch(/truncated.* --topic \S+:0 --to-offset 2 --execute/)
    expect(records).toEqual([])
    await withClient((client) => setGroupOffsets(client, group, [{ topic: name, partition: 0, offset: 2 }]))
    start(consumer)
    await expect.poll(committed).toEqual([7])
    expect(idsOf(records)).toEqual(range(5, 2))
  })
})
