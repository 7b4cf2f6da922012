/** `redeliver()` with real clients. Unless a test says otherwise, they have their default timers and retries. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { Consumer, stringDeserializers } from "@platformatic/kafka"
import { Kafka, logLevel } from "kafkajs"
import { describe, expect, onTestFinished, test } from "vitest"
import { type Broker, clientSettings, startBroker, startCluster } from "../src/index.ts"

type Kit = Pick<Broker, "brokers" | "produce" | "group">
type Handle = (value: string) => unknown
type Consume = (kit: Kit, handle: Handle, groupId?: string) => Promise<unknown>

const OPTIONS = { topics: [{ name: "orders", partitions: 2 }], waitTimeout: "1 minute" } as const

async function start(): Promise<Broker> {
  const broker = await startBroker(OPTIONS)
  onTestFinished(broker.close)
  return broker
}

async function kafkajsConsumer({ brokers }: Kit, handle: Handle, settings = {}) {
  const consumer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).consumer({ ...settings, groupId: "billing" })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({ eachMessage: async ({ message }) => void (await handle(String(message.value))) })
  return consumer
}

const kafkajs: Consume = (kit, handle) => kafkajsConsumer(kit, handle)
const quickKafkajs = (kit: Kit, handle: Handle) => kafkajsConsumer(kit, handle, clientSettings.kafkajs.consumer)

const platformatic =
  (groupProtocol: "classic" | "consumer", mode: "latest" | "committed"): Consume =>
  async ({ brokers }, handle, groupId = "billing") => {
    const options = { groupId, clientId: "shop", bootstrapBrokers: brokers, deserializers: stringDeserializers }
    const consumer = new Consumer(groupProtocol === "classic" ? options : { ...options, groupProtocol })
    onTestFinished(() => consumer.close(true))
    const stream = await consumer.consume({ topics: ["orders"], mode })
    stream.on("data", ({ value }) => handle(value))
  }

const kcat =
  (...settings: ReadonlyArray<string>): Consume =>
  async ({ brokers }, handle) => {
    const args = ["-b", brokers.join(), "-u", "-q", ...settings, "-G", "billing", "orders"]
    const child = spawn("kcat", args, { stdio: ["ignore", "pipe", "ignore"] })
    const exited = once(child, "exit")
    createInterface(child.stdout).on("line", handle)
    onTestFinished(async () => void (child.kill("SIGKILL") && (await exited)))
  }

/** Starts the consumers, and writes two records to partition 0 and one to partition 1. Returns what they handle. */
async function running(kit: Kit, ...consumers: ReadonlyArray<Consume>): Promise<Array<string>> {
  const seen: Array<string> = []
  for (const consume of consumers) await consume(kit, (value) => seen.push(value))
  await kit.group("billing").waitUntilReady({ members: consumers.length })
  await kit.produce("orders", [
    { partition: 0, value: "book" },
    { partition: 0, value: "lamp" },
    { partition: 1, value: "pen" }
  ])
  return seen
}

async function expectLastRecordsTwice(kit: Kit, ...consumers: ReadonlyArray<Consume>): Promise<void> {
  const seen = await running(kit, ...consumers)
  expect(await kit.group("billing").redeliver()).toEqual([
    { topic: "orders", partition: 0, offset: 1 },
    { topic: "orders", partition: 1, offset: 0 }
  ])
  expect(seen.toSorted()).toEqual(["book", "lamp", "lamp", "pen", "pen"])
  expect(await kit.group("billing").lag()).toBe(0)
}

describe("delivers each partition's last record again", () => {
  test.each([
    ["KafkaJS", kafkajs],
    ["Platformatic", platformatic("classic", "latest")],
    ["Platformatic at its commits", platformatic("classic", "committed")],
    ["Platformatic with KIP-848", platformatic("consumer", "latest")],
    ["Platformatic with KIP-848 at its commits", platformatic("consumer", "committed")]
  ])("to %s", async (_, consume) => {
    const broker = await start()
    await expectLastRecordsTwice(broker, consume)
    broker.faults.verify()
  })

  test.for([
    ["kcat", kcat()],
    ["kcat with cooperative rebalances", kcat("-X", "partition.assignment.strategy=cooperative-sticky")]
  ] as const)("to %s", { tags: ["kcat"] }, async ([, consume]) => expectLastRecordsTwice(await start(), consume))

  test("to two members in a cluster", async () => {
    const cluster = await startCluster(OPTIONS)
    onTestFinished(cluster.close)
    await expectLastRecordsTwice(cluster, quickKafkajs, quickKafkajs)
  })
})

test.each([
  ["a rebalance", quickKafkajs],
  ["a detour", platformatic("classic", "latest")]
])("delivers a chosen record and those after it, as often as asked, by %s", async (_, consume) => {
  const broker = await start()
  const seen = await running(broker, consume)
  await broker.group("billing").waitUntilCaughtUp()
  seen.length = 0
  for (const _round of [1, 2]) await broker.group("billing").redeliver({ partition: 0, offset: 0 })
  expect(seen).toEqual(["book", "lamp", "book", "lamp"])
  expect(await broker.topic("orders").records()).toHaveLength(3)
})

describe("says why it cannot", () => {
  test("choose a record", async () => {
    const broker = await start()
    const { redeliver, waitUntilReady } = broker.group("billing")
    const consumer = await quickKafkajs(broker, () => {})
    await waitUntilReady()
    await expect(redeliver()).rejects.toThrow('Group "billing" has committed no record in orders-0, orders-1.')
    await broker.produce("orders", { value: "book" })
    await expect(redeliver({ offset: 0 })).rejects.toThrow("Also pass the record's topic and partition.")
    await expect(redeliver({ topic: "ordres" })).rejects.toThrow("Its members are assigned orders-0, orders-1.")
    await expect(redeliver({ ofset: 0 } as never)).rejects.toThrow('Did you mean "offset"?')
    await consumer.disconnect()
    await expect(redeliver()).rejects.toThrow("has no members to redeliver to")
  })

  test("move a consumer that seeks", async () => {
    const broker = await start()
    const consumer = await quickKafkajs(broker, () => {})
    await running(broker, async () => {})
    await broker.group("billing").waitUntilCaughtUp()
    consumer.on(consumer.events.GROUP_JOIN, () => consumer.seek({ topic: "orders", partition: 0, offset: "2" }))
    await expect(broker.group("billing").redeliver({ partition: 0, timeout: "5 seconds" })).rejects.toThrow(
      "It fetches from offset 2 instead of offset 1 of orders-0."
    )
  })

  test("confirm a duplicate on which the handler hangs", async () => {
    const broker = await start()
    const released = Promise.withResolvers<void>()
    const handled = new Set<string>()
    await running(broker, (kit) =>
      quickKafkajs(kit, (value) => (handled.has(value) ? released.promise : handled.add(value)))
    )
    onTestFinished(() => released.resolve())
    await expect(broker.group("billing").redeliver({ partition: 1, timeout: "5 seconds" })).rejects.toThrow(
      "It has fetched offset 0 of orders-1 again, but has not committed it."
    )
  })

  test("tell two groups with one client id apart, if they ignore their commits", async () => {
    const broker = await start()
    const consume = platformatic("classic", "latest")
    await consume(broker, () => {}, "mailing")
    await running(broker, consume)
    await expect(broker.group("billing").redeliver()).rejects.toThrow(
      'group "mailing" reads orders-0 with the same client id'
    )
  })

  test("repeat a job of a share group", async () => {
    const broker = await start()
    const queue = await connectQueue({ brokers: broker.brokers })
    onTestFinished(() => queue.close())
    await queue.work("orders", () => {}, { group: "billing" })
    await expect(broker.group("billing").redeliver()).rejects.toThrow("never gets an acknowledged record again")
  })
})
