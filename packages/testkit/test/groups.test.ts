// @isolated: the kit prints each warning once per process.

import { spawn } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { Consumer, stringDeserializers } from "@platformatic/kafka"
import { AssignerProtocol, Kafka, logLevel, type PartitionAssigner, PartitionAssigners, Partitioners } from "kafkajs"
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest"
import { type Broker, clientSettings, startBroker } from "../src/index.ts"
import { connectTo } from "./FaultWire.ts"

/** Set ROUNDS to search for rare races. */
const ROUNDS = Number(process.env.ROUNDS ?? 2)

let broker: Broker
let topics = 0

beforeAll(async () => {
  broker = await startBroker({ partitions: 2, waitTimeout: "20 seconds" })
})
afterAll(() => broker.close())

/** Creates a topic with one old record in each partition. Its name also serves as a group id. */
async function oldTopic(): Promise<string> {
  const topic = `topic${topics++}`
  await broker.produce(topic, [{ value: "old" }, { value: "old" }])
  return topic
}

const kafkaOf = (clientId = "kafkajs") =>
  new Kafka({ ...clientSettings.kafkajs.client, clientId, brokers: broker.brokers, logLevel: logLevel.NOTHING })

interface Running {
  readonly stop: () => Promise<unknown>
}

type OnValue = (value: string) => unknown

async function kafkajs(groupId: string, topic: string, onValue: OnValue, fromBeginning = false): Promise<Running> {
  const consumer = kafkaOf().consumer({ ...clientSettings.kafkajs.consumer, groupId })
  onTestFinished(() => consumer.disconnect())
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning })
  void consumer.run({ eachMessage: async ({ message }) => void (await onValue(String(message.value))) })
  return { stop: () => consumer.disconnect() }
}

const platformatic =
  (groupProtocol: "classic" | "consumer") =>
  async (groupId: string, topic: string, onValue: OnValue): Promise<Running> => {
    const shared = { groupId, clientId: "app", bootstrapBrokers: broker.brokers, deserializers: stringDeserializers }
    const consumer = new Consumer(
      groupProtocol === "classic"
        ? { ...clientSettings.platformatic.consumer, ...shared }
        : { ...clientSettings.platformatic.client, ...shared, groupProtocol }
    )
    const stream = consumer.consume({ topics: [topic], mode: "latest" })
    void stream.then((messages) => messages.on("data", ({ value }) => onValue(value)))
    const stop = () => stream.then(() => consumer.close(true))
    onTestFinished(stop)
    return { stop }
  }

/** librdkafka, with cooperative rebalances. */
async function kcat(groupId: string, topic: string, onValue: OnValue): Promise<Running> {
  const settings = [
    "partition.assignment.strategy=cooperative-sticky",
    "heartbeat.interval.ms=50",
    "fetch.wait.max.ms=50"
  ]
  const args = ["-b", broker.bootstrap, "-u", "-q", ...settings.flatMap((one) => ["-X", one]), "-G", groupId, topic]
  const child = spawn("kcat", args, { stdio: ["ignore", "pipe", "inherit"] })
  const exited = once(child, "exit")
  createInterface(child.stdout).on("line", onValue)
  const stop = () => {
    child.kill("SIGKILL")
    return exited
  }
  onTestFinished(async () => void (await stop()))
  return { stop }
}

/** Collects values, and resolves when it has `count` of them. */
function collector(count: number) {
  const values: Array<string> = []
  const { promise, resolve } = Promise.withResolvers<Array<string>>()
  return { all: promise, add: (value: string) => values.push(value) === count && resolve(values) }
}

const fresh = [0, 1].map((partition) => ({ partition, value: "new" }))
const ignore = () => {}

describe("waitUntilReady", () => {
  describe.each([
    ["kafkajs", kafkajs],
    ["@platformatic/kafka", platformatic("classic")],
    ["@platformatic/kafka with the consumer protocol", platformatic("consumer")]
  ])("a latest consumer of %s misses no record", (_, consume) => {
    test("alone", { repeats: ROUNDS - 1 }, async () => {
      const topic = await oldTopic()
      const { all, add } = collector(2)
      await consume(topic, topic, add)
      await broker.group(topic).waitUntilReady()
      await broker.produce(topic, fresh)
      expect(await all).toEqual(["new", "new"])
    })

    test("after a rebalance", { repeats: ROUNDS - 1 }, async () => {
      const topic = await oldTopic()
      const { all, add } = collector(2)
      await consume(topic, topic, add)
      await broker.group(topic).waitUntilReady()
      await consume(topic, topic, add)
      await broker.group(topic).waitUntilReady({ members: 2 })
      await broker.produce(topic, fresh)
      expect(await all).toEqual(["new", "new"])
    })
  })

  test("a latest consumer of librdkafka misses no record", { tags: ["kcat"], timeout: 30_000 }, async () => {
    const topic = await oldTopic()
    const { all, add } = collector(2)
    await kcat(topic, topic, add)
    await broker.group(topic).waitUntilReady()
    await kcat(topic, topic, add)
    await broker.group(topic).waitUntilReady({ members: 2 })
    await broker.produce(topic, fresh)
    expect(await all).toEqual(["new", "new"])
  })

  test("waits while a revoked partition has no new owner, as between the rounds of a cooperative rebalance", async () => {
    const topic = await oldTopic()
    const first = await kafkajs(topic, topic, ignore)
    await broker.group(topic).waitUntilReady()
    await first.stop()
    const memberAssignment = AssignerProtocol.MemberAssignment.encode({
      version: 0,
      assignment: { [topic]: [0] },
      userData: Buffer.alloc(0)
    })
    const revoking: PartitionAssigner = (config) => ({
      ...PartitionAssigners.roundRobin(config),
      assign: async ({ members }) => members.map(({ memberId }) => ({ memberId, memberAssignment }))
    })
    const consumer = kafkaOf(topic).consumer({
      ...clientSettings.kafkajs.consumer,
      groupId: topic,
      partitionAssigners: [revoking]
    })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic })
    await consumer.run({ eachMessage: async () => {} })
    await broker.waitForRequest({ api: "Fetch", clientId: topic })
    await expect(broker.group(topic).waitUntilReady({ timeout: 0 })).rejects.toThrow(`${topic}-1 has no new owner`)
  })

  test("does not take another group's Fetches with the same client id for the group's own", async () => {
    const topic = await oldTopic()
    await kafkajs("first", topic, ignore)
    await broker.group("first").waitUntilReady()
    const gate = broker.faults.on("OffsetFetch", { group: "second" }).hold()
    const { all, add } = collector(2)
    await kafkajs("second", topic, add)
    onTestFinished(() => gate.open())
    await gate.waitForHits(1)
    const { waitUntilReady } = broker.group("second")
    await expect(waitUntilReady({ timeout: 100 })).rejects.toThrow(`has not fetched ${topic}-0, ${topic}-1`)
    gate.open()
    await waitUntilReady()
    await broker.produce(topic, fresh)
    expect(await all).toEqual(["new", "new"])
  })

  test("counts members without partitions, and waits for a member to leave", async () => {
    const topic = await oldTopic()
    const [first] = await Promise.all([1, 2, 3].map(() => kafkajs(topic, topic, ignore)))
    const group = broker.group(topic)
    await group.waitUntilReady({ members: 3 })
    const { members, ...rest } = await group.describe()
    expect(members.map(({ assignment }) => assignment.length).sort()).toEqual([0, 1, 1])
    expect(rest).toMatchObject({
      id: topic,
      protocol: "classic",
      state: "Stable",
      partitions: [{ end: 1 }, { end: 1 }]
    })
    await Promise.all([group.waitUntilReady({ members: 2 }), first?.stop()])
    expect((await group.describe()).members).toHaveLength(2)
  })
})

describe("lag and waitUntilCaughtUp", () => {
  beforeAll(async () => {
    const shared = broker
    broker = await startBroker({ partitions: 2, waitTimeout: "20 seconds" })
    return async () => {
      await broker.close()
      broker = shared
    }
  })

  const expectSuspicion = (group: string, reason: string): Promise<void> =>
    expect(broker.group(group).waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow(reason)

  test("an empty, auto-created topic whose name resembles another is suspicious", async () => {
    await broker.produce("prices-eu", { value: "a" })
    await (await connectTo(broker.bootstrap)).ask(MetadataApi, 4, {
      topics: [{ name: "prices-au" }],
      allowAutoTopicCreation: true
    })
    await kafkajs("ticker", "prices-au", ignore)
    await broker.group("ticker").waitUntilReady()
    await expectSuspicion("ticker", 'topic "prices-au", but the records are in "prices-eu"')
  })

  test("a group that does not exist is not caught up", async () => {
    const group = broker.group("missing")
    await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow('Group "missing" does not exist.')
    await expect(group.lag()).rejects.toThrow('Group "missing" does not exist.')
    await expect(group.waitUntilReady({ member: 2 } as never)).rejects.toThrow('Did you mean "members"?')
  })

  test("records count until they are committed, not until they are fetched", async () => {
    const topic = await oldTopic()
    const group = broker.group(topic)
    const caughtUp = group.waitUntilCaughtUp()
    const handler = Promise.withResolvers<void>()
    await kafkajs(topic, topic, () => handler.promise, true)
    onTestFinished(() => handler.resolve())
    await group.waitUntilReady()
    expect(await group.lag()).toBe(2)
    handler.resolve()
    await caughtUp
    expect((await group.describe()).partitions).toMatchObject([{ committed: 1 }, { committed: 1 }])
  })

  test("a topic counts if a member subscribes to it, even if it is not assigned yet", async () => {
    const [topic, other] = [await oldTopic(), await oldTopic()]
    const group = broker.group(topic)
    // A leader does this if its metadata is older than the topic.
    const omitting: PartitionAssigner = (context) => {
      const assigner = PartitionAssigners.roundRobin(context)
      return { ...assigner, assign: (all) => assigner.assign({ ...all, topics: [topic] }) }
    }
    const settings = { ...clientSettings.kafkajs.consumer, groupId: topic, partitionAssigners: [omitting] }
    const consumer = kafkaOf("omitting").consumer(settings)
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topics: [topic, other] })
    void consumer.run({ eachMessage: async () => {} })
    await broker.waitForRequest({ api: "Fetch", clientId: "omitting" })
    await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow("Its lag is 2 records.")
    await expect(group.waitUntilReady({ timeout: 0 })).rejects.toThrow(`no member is assigned topic "${other}"`)
  })

  test("a timeout names a rejected commit", async () => {
    const topic = await oldTopic()
    using _fault = broker.faults.on("OffsetCommit", { group: topic }).error("COORDINATOR_NOT_AVAILABLE")
    const consumer = kafkaOf().consumer({ ...clientSettings.kafkajs.consumer, groupId: topic })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic, fromBeginning: true })
    void consumer.run({ eachMessage: async () => {} })
    await broker.waitForRequest({ api: "OffsetCommit", group: topic, outcome: "answered" })
    await expect(broker.group(topic).waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow(
      "Its last commit was rejected with COORDINATOR_NOT_AVAILABLE."
    )
  })

  test("a latest consumer is suspicious until it has read a record, even if it commits its start", async () => {
    const topic = await oldTopic()
    const group = broker.group(topic)
    const consumer = kafkaOf().consumer({ ...clientSettings.kafkajs.consumer, groupId: topic })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic })
    await consumer.run({ eachMessage: async () => {} })
    await group.waitUntilReady()
    expect((await group.describe()).partitions).toMatchObject(Array(2).fill({ committed: null, lag: 0 }))
    await consumer.commitOffsets([{ topic, partition: 0, offset: "1" }])
    await expectSuspicion(topic, `skipped the records in ${topic}-0, ${topic}-1`)
    await broker.produce(topic, { value: "new", partition: 0 })
    using warned = vi.spyOn(console, "warn").mockReturnValue()
    await group.waitUntilCaughtUp()
    expect(warned.mock.calls).toEqual([[expect.stringContaining("written before it joined")]])
  })

  test("a record that is skipped while the group joins counts, even after a later one", async () => {
    const topic = await oldTopic()
    using gate = broker.faults.on("SyncGroup", { group: topic }).hold()
    await kafkajs(topic, topic, ignore)
    await gate.waitUntilHeld()
    await broker.produce(topic, { value: "skipped", partition: 0 })
    gate.open()
    await broker.group(topic).waitUntilReady()
    await broker.produce(topic, { value: "read", partition: 0 })
    await broker.waitForRequest({ api: "OffsetCommit", topic, offset: 3 })
    await expectSuspicion(topic, "while it was joining")
  })

  test("a group that starts after an aborted transaction has skipped nothing", async () => {
    const topic = `topic${topics++}`
    await broker.adminClient.createTopic({ topic })
    const producer = kafkaOf().producer({ transactionalId: topic, createPartitioner: Partitioners.DefaultPartitioner })
    onTestFinished(() => producer.disconnect())
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: "aborted" }] })
    await transaction.abort()
    await kafkajs(topic, topic, ignore)
    await broker.group(topic).waitUntilReady()
    await expect(broker.group(topic).waitUntilCaughtUp()).resolves.toBeUndefined()
  })

  test.for(["member", "stopped", "reset"])("a restart before the first commit skips a record: %s", async (how) => {
    const topic = `topic${topics++}`
    const group = broker.group(topic)
    await broker.adminClient.createTopic({ topic, partitions: 1 })
    const first = kafkaOf().consumer({ ...clientSettings.kafkajs.consumer, groupId: topic })
    onTestFinished(() => first.disconnect())
    await first.subscribe({ topic })
    await first.run({ eachBatchAutoResolve: false, eachBatch: async () => {} })
    await group.waitUntilReady()
    if (how !== "stopped") await broker.produce(topic, { value: "lost" })
    await first.disconnect()
    if (how === "stopped") await broker.produce(topic, { value: "lost" })
    if (how === "reset") await broker.adminClient.resetGroup({ group: topic, to: "latest", topics: [{ topic }] })
    await kafkajs(topic, topic, ignore)
    await group.waitUntilReady()
    await broker.produce(topic, { value: "read" })
    await broker.waitForRequest({ api: "OffsetCommit", topic, offset: 2 })
    const reason = `${topic}-0@0, because it rejoined before its first commit`
    if (how === "member") return expectSuspicion(topic, reason)
    using warned = vi.spyOn(console, "warn").mockReturnValue()
    await group.waitUntilCaughtUp()
    expect(warned.mock.calls).toEqual(how === "stopped" ? [[expect.stringContaining(reason)]] : [])
  })

  test.for(["reset", "deleted", "forked", "seek"])("old records are not skipped by mistake: %s", async (how) => {
    const topic = await oldTopic()
    await using fork = how === "forked" ? await broker.fork() : undefined
    const { brokers, group, adminClient } = fork ?? broker
    const kafka = new Kafka({ ...clientSettings.kafkajs.client, brokers, logLevel: logLevel.NOTHING })
    const [consumer, admin] = [kafka.consumer({ ...clientSettings.kafkajs.consumer, groupId: topic }), kafka.admin()]
    if (how === "reset") await adminClient.resetGroup({ group: topic, to: "latest", topics: [{ topic }] })
    if (how === "deleted") {
      await admin.fetchTopicOffsets(topic)
      await admin.deleteTopicRecords({ topic, partitions: [0, 1].map((partition) => ({ partition, offset: "1" })) })
    }
    await consumer.subscribe({ topic })
    await consumer.run({ eachMessage: async () => {} })
    await group(topic).waitUntilReady()
    if (how === "seek") for (const partition of [0, 1]) consumer.seek({ topic, partition, offset: "0" })
    using warned = vi.spyOn(console, "warn").mockReturnValue()
    const caughtUp = group(topic).waitUntilCaughtUp()
    await expect(
      caughtUp.finally(() => Promise.all([consumer.disconnect(), admin.disconnect()]))
    ).resolves.toBeUndefined()
    if (how === "reset" || how === "deleted") expect(warned).not.toHaveBeenCalled()
  })

  test("a consumer that seeks to its own stored offsets is caught up, with a warning", async () => {
    const topic = await oldTopic()
    const consumer = kafkaOf().consumer({ ...clientSettings.kafkajs.consumer, groupId: topic })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic, fromBeginning: true })
    const running = consumer.run({ autoCommit: false, eachMessage: async () => {} })
    for (const partition of [0, 1]) consumer.seek({ topic, partition, offset: "1" })
    await running
    using warned = vi.spyOn(console, "warn").mockReturnValue()
    await broker.group(topic).waitUntilCaughtUp()
    expect(warned).toHaveBeenCalledWith(expect.stringContaining("written before it joined"))
  })

  test("a commit beyond the end is no lag of 0, and goes with its topic", async () => {
    const topic = await oldTopic()
    const group = broker.group(topic)
    await broker.adminClient.resetGroup({ group: topic, to: "latest", topics: [{ topic }] })
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, committedOffset: 2 }] }]
    await (await connectTo(broker.bootstrap)).ask(OffsetCommitApi, 8, { groupId: topic, topics })
    await expect(group.lag()).rejects.toThrow(`offset 2, which is beyond the end of ${topic}-0 (1)`)
    await broker.adminClient.deleteTopic({ topic })
    await broker.adminClient.createTopic({ topic })
    await kafkajs(topic, topic, ignore)
    await group.waitUntilCaughtUp()
  })

  test("records count even if their produce() is not awaited", async () => {
    const topic = await oldTopic()
    await broker.adminClient.resetGroup({ group: topic, to: "latest", topics: [{ topic }] })
    const calls = [...Array(20).fill("elsewhere"), topic].map((name) => broker.produce(name, { value: "a" }))
    await expect(broker.group(topic).waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow("to catch up")
    await Promise.all(calls)
  })

  test("markers, aborted records and deleted records are no lag", async () => {
    const topic = await oldTopic()
    const [admin, group] = [kafkaOf().admin(), broker.group(topic)]
    const producer = kafkaOf().producer({ transactionalId: topic, createPartitioner: Partitioners.DefaultPartitioner })
    onTestFinished(async () => void (await Promise.all([admin.disconnect(), producer.disconnect()])))
    await Promise.all([admin.connect(), producer.connect()])
    for (const end of ["commit", "abort"] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic, messages: [0, 0].map((partition) => ({ partition, value: end })) })
      await transaction[end]()
    }
    expect(await broker.topic(topic).offsets()).toMatchObject([{ end: 7 }, { end: 1 }])
    const commit = (partition: number, offset: number) =>
      broker.adminClient.resetGroup({ group: topic, to: { offset }, topics: [{ topic, partitions: [partition] }] })
    await commit(0, 0)
    expect(await group.lag()).toBe(4)
    await admin.fetchTopicOffsets(topic)
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "2" }] })
    expect(await group.lag()).toBe(2)
    await commit(0, 3)
    await commit(1, 1)
    await group.waitUntilCaughtUp({ timeout: 0 })
  })
})

test("a timeout reports members, lag, faults and the last requests, with the idle ones folded", async () => {
  const { brokers, produce, group, faults, close } = await startBroker()
  onTestFinished(close)
  const kafka = new Kafka({ clientId: "app", brokers, logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ ...clientSettings.kafkajs.consumer, groupId: "billing" })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({ eachMessage: async () => {} })
  await group("billing").waitUntilReady()
  await faults.on("Fetch").times(3).delay(0).waitForHits(3)
  const gate = faults.on("OffsetCommit").hold()
  onTestFinished(() => gate.open())
  await produce("orders", [{ value: "a" }, { value: "b" }])
  await gate.waitForHits(1)
  const error = await group("billing")
    .waitUntilCaughtUp({ timeout: 0 })
    .catch((failure: Error) => failure)
  expect(error).toMatchObject({ name: "WaitTimeoutError" })
  const lines = String(error).split("\n")
  expect(lines.length).toBeLessThan(30)
  expect(lines).toEqual(
    expect.arrayContaining([
      expect.stringContaining('waiting for group "billing" to catch up. Its lag is 2 records.'),
      'Group "billing": Stable, 1 member, lag 2',
      expect.stringMatching(/^ {2}member app-.*: orders-0$/),
      "  orders-0: committed nothing, end 2, lag 2",
      expect.stringMatching(/OffsetCommit.*: 1 hit, holding 1 request$/),
      "  app: OffsetCommit billing orders-0@2 -> pending (fault)",
      expect.stringMatching(/app: Fetch orders-0@0 .*\(\d+ times\)$/)
    ])
  )
})

test("waitUntilRebalancing resolves once a join waits for a busy member", async () => {
  const topic = await oldTopic()
  const { waitUntilReady, waitUntilRebalancing, describe } = broker.group(topic)
  await kafkajs(topic, topic, ignore)
  await waitUntilReady()
  await expect(waitUntilRebalancing({ timeout: 0 })).rejects.toThrow("to rebalance. The group is Stable.")

  using heartbeat = broker.faults.on("Heartbeat", { group: topic }).hold()
  await heartbeat.waitUntilHeld()
  const rebalancing = waitUntilRebalancing()
  await kafkajs(topic, topic, ignore)
  await rebalancing
  expect(await describe()).toMatchObject({ state: "PreparingRebalance" })
})
