/** Senders and consumers on three nodes, through scaling and faults. `SEED=7` tries another order. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect, Fiber, Latch } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { Topic } from "../src/index.ts"
import { orders, range, setUp, until } from "./Fixture.ts"
import {
  checkHistory,
  Entry,
  type Event,
  handlerOf,
  hasCaughtUp,
  hasFlowed,
  keepSending,
  PARTITIONS
} from "./History.ts"

/** It is closed after the test's programs. */
async function closedLast<A extends { close: () => Promise<void> }>(starting: Promise<A>): Promise<A> {
  const started = await starting
  onTestFinished(() => started.close())
  return started
}

it("loses, reorders and repeats nothing through scaling, leader changes, silence and lost responses", async () => {
  const random = new Prng(Number(process.env.SEED ?? 1))
  const cluster = await closedLast(startCluster({ waitTimeout: "60 seconds" }))
  const { name, group, run, start, instance, all, logs } = await setUp(cluster, PARTITIONS)
  const Entries = Topic.make(name, Entry, { key: ({ key }) => key })
  const events: Array<Event> = []
  const note = (event: Event) => void events.push(event)
  const consumers: Array<ReturnType<typeof start>> = []
  let [started, isStopped] = [0, false]
  const scale = async () => {
    if (consumers.length > 3 || (consumers.length > 1 && random.chance(0.5)))
      return await random.shuffle(consumers).pop()!.stop()
    consumers.push(start(Entries.consume(handlerOf(`consumer-${++started}`, note), { group }), instance()))
  }
  const flows = () => {
    const from = events.length
    return until(() => hasFlowed(events, from))
  }
  const leader = () => cluster.waitForLeader(name, random.below(PARTITIONS))
  /** The group changes while the cluster reacts, and all partitions must go on before the node is back. */
  const without = async (node: number, fault: "kill" | "pause") => {
    await Promise.all([cluster[fault](node), scale()])
    await flows()
    await (fault === "kill" ? cluster.restart(node) : cluster.resume(node))
    await cluster.waitUntilHealthy()
  }
  const loseResponses = (api: "Produce" | "OffsetCommit" | "ConsumerGroupHeartbeat", count: number) =>
    Promise.all([cluster.faults.on(api).after().times(count).disconnect().waitForHits(count), scale()])
  const faults = [
    () => Promise.all([scale(), scale()]),
    () => Promise.all([cluster.moveLeader(name, random.below(PARTITIONS)), scale()]),
    async () => without(await leader(), "kill"),
    async () => without(await leader(), "pause"),
    () => without(cluster.coordinatorOf(group), "kill"),
    () => without(cluster.coordinatorOf(group), "pause"),
    () => loseResponses("Produce", 3),
    () => loseResponses("OffsetCommit", 3),
    // The protocol fences a member that misses two responses in a row while its assignment changes.
    () => loseResponses("ConsumerGroupHeartbeat", 1)
  ]
  const count = (type: Event["type"]) => events.filter((event) => event.type === type).length
  // On a busy host, the handlers are slower than the senders.
  const isAhead = () => count("sent") - count("handled") > 300
  const sending = run(keepSending(Entries, note, { pauseMs: 400, isStopped: () => isStopped, isAhead }))
  onTestFinished(() => {
    isStopped = true
    return sending
  })
  await scale()
  for (const fault of random.shuffle(faults)) {
    await flows()
    await fault()
  }
  isStopped = true
  await sending
  const log = await all(Entries.stream())
  await until(() => hasCaughtUp(events, log))
  await Promise.all(consumers.map(({ stop }) => stop()))
  expect(checkHistory(events, log)).toMatchObject({ repeats: 0, failedSends: 0 })
  expect(await cluster.group(group).lag()).toBe(0)
  expect(logs.filter((line) => !/Still waiting|keeps trying/.test(line))).toEqual([])
}, 240_000)

it("interrupts the handler of an evicted member, joins again, and repeats only that record", async () => {
  const broker = await closedLast(startBroker())
  const { Orders, group, run, start, committed, logs } = await setUp(broker)
  await run(Orders.sendAll(orders(3)))
  const events: Array<string> = []
  const hang = Effect.onInterrupt(Effect.never, () => Effect.sync(() => events.push("interrupted")))
  start(Orders.consume(({ offset }) => (events.push(`began ${offset}`) === 2 ? hang : Effect.void), { group }))
  await expect.poll(committed).toEqual([1])
  await broker.group(group).evict()
  await expect.poll(committed).toEqual([3])
  expect(events).toEqual(["began 0", "began 1", "interrupted", "began 1", "began 2"])
  expect(logs).toEqual([expect.stringMatching(/^Warn .*has lost its partitions/)])
})

it("begins no record once its heartbeats have been unanswered for longer than the lease", async () => {
  const broker = await closedLast(startBroker())
  const { Orders, group, run, start, committed } = await setUp(broker)
  await run(Orders.sendAll(orders(3)))
  const offsets: Array<number> = []
  const gate = Latch.makeUnsafe()
  start(Orders.consume(({ offset }) => (offsets.push(offset) === 1 ? gate.await : Effect.void), { group }))
  await until(() => offsets.length === 1)
  const fault = broker.faults.on("ConsumerGroupHeartbeat").error("COORDINATOR_LOAD_IN_PROGRESS")
  // The pauses between that many attempts add up to more than the lease of one second.
  await fault.waitForHits(12, { timeout: "60 seconds" })
  gate.openUnsafe()
  await expect.poll(committed).toEqual([1])
  expect(offsets).toEqual([0])
  fault.remove()
  await expect.poll(committed).toEqual([3])
  expect(offsets).toEqual(range(3))
})

it.each(["kill", "pause"] as const)("ends a stop with warnings if it cannot commit after a %s", async (fault) => {
  const cluster = await closedLast(startCluster({ nodes: 1 }))
  const { Orders, group, run, start, logs } = await setUp(cluster, 1, { requestTimeout: 3_000 })
  await run(Orders.sendAll(orders(1)))
  const [began, gate] = [Latch.makeUnsafe(), Latch.makeUnsafe()]
  const { fiber } = start(Orders.consume(() => Effect.andThen(began.open, gate.await), { group }))
  await run(began.await)
  await cluster[fault](1, { wait: false })
  fiber.interruptUnsafe()
  gate.openUnsafe()
  await run(Fiber.await(fiber))
  expect(logs.filter((line) => !line.includes("Still waiting"))).toEqual([
    expect.stringMatching(/^Warn .*Handled records of partitions 0 may repeat/),
    expect.stringMatching(/^Warn .*could not leave/)
  ])
})
