/** Real clients keep their records and their group while a cluster loses a node. */
import { Consumer, Producer } from "@platformatic/kafka"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest"
import { type Cluster, clientSettings, startCluster } from "../src/index.ts"

let cluster: Cluster

beforeAll(async () => {
  cluster = await startCluster({ topics: ["kill", "pause", "partition", "grouped", "kit", "asked"] })
})

afterAll(() => cluster.close())

async function producerAt(brokers: Array<string>) {
  const producer = new Kafka({
    ...clientSettings.kafkajs.client,
    brokers,
    logLevel: logLevel.NOTHING,
    requestTimeout: 300,
    enforceRequestTimeout: true
  }).producer(clientSettings.kafkajs.producer)
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  return producer
}

const UNDO = { kill: "restart", pause: "resume", partition: "heal" } as const

const undo = (failure: keyof typeof UNDO, id: number) =>
  failure === "partition" ? cluster.heal() : cluster[UNDO[failure]](id)

test.each(["kill", "pause", "partition"] as const)(
  "no acknowledged record is lost when %s hits the leader and controller",
  async (failure) => {
    const topic = failure
    const victim = await cluster.moveLeader(topic, 0, cluster.controller())
    const producer = await producerAt(cluster.brokers)
    const acknowledged: Array<{ offset: number; value: string }> = []
    const send = async (value: string, sender = producer) => {
      const [result] = await sender.send({ topic, timeout: 200, messages: [{ value }] })
      acknowledged.push({ offset: Number(result?.baseOffset), value })
    }
    let isSending = true
    const streams = ["a", "b", "c"].map(async (name) => {
      for (let count = 0; isSending; count++) {
        // A send may fail during the failover. Its record is then not acknowledged.
        await Promise.allSettled([send(`${name}${count}`)])
      }
    })
    await cluster.topic(topic).waitForRecords(20)

    await cluster[failure](victim)
    expect(cluster.leaderOf(topic, 0)).not.toBe(victim)
    expect(cluster.controller()).not.toBe(victim)
    await send("without the old leader", await producerAt([cluster.node(cluster.controller()).bootstrap]))
    await undo(failure, victim)
    isSending = false
    await Promise.all(streams)

    // Read from the old leader, which has had to drop what it alone had stored.
    await cluster.moveLeader(topic, 0, victim)
    const stored = await cluster.topic(topic).records()
    const byOffset = new Map(stored.map(({ offset, value }) => [offset, value]))
    expect(acknowledged.filter(({ offset, value }) => byOffset.get(offset) !== value)).toEqual([])
  }
)

test("a Metadata request during a failover returns the new leader", async () => {
  const victim = await cluster.moveLeader("asked", 0, (cluster.controller() % 3) + 1)
  const client = new Producer({ clientId: "asker", bootstrapBrokers: [cluster.node(cluster.controller()).bootstrap] })
  onTestFinished(() => client.close())
  const leader = async () => {
    const { topics } = await client.metadata({ topics: ["asked"], forceUpdate: true })
    return topics.get("asked")!.partitions[0]!.leader
  }
  expect(await leader()).toBe(victim)

  await cluster.kill(victim, { wait: false })
  expect(await leader()).toBe(await cluster.waitForLeader("asked", 0))
  await cluster.restart(victim)
})

test("a group keeps its member and its offsets when its coordinator is killed", async () => {
  const options = { clientId: "billing", bootstrapBrokers: cluster.brokers, groupId: "billing" }
  const consumer = new Consumer({ ...clientSettings.platformatic.consumer, ...options })
  onTestFinished(() => consumer.close(true))
  await cluster.produce("grouped", { value: "before" })
  const stream = await consumer.consume({ topics: ["grouped"], mode: "earliest", autocommit: false })
  const messages = stream[Symbol.asyncIterator]()
  const next = async () => {
    const { value: message } = await messages.next()
    await message?.commit()
    return String(message?.value)
  }
  expect(await next()).toBe("before")
  const { memberId } = consumer
  const coordinator = cluster.coordinatorOf("billing")
  // This client never looks for a new coordinator if it sees the old one leave the metadata before a request to it fails.
  const gate = cluster.faults.on(["Heartbeat", "FindCoordinator"]).hold()
  await gate.waitUntilHeld()

  await cluster.kill(coordinator)
  onTestFinished(() => cluster.restart(coordinator))
  gate.open()
  expect(cluster.coordinatorOf("billing")).not.toBe(coordinator)
  expect(await cluster.group("billing").lag()).toBe(0)
  await cluster.produce("grouped", { value: "after" })

  expect(await next()).toBe("after")
  expect(await cluster.group("billing").lag()).toBe(0)
  expect(consumer.memberId).toBe(memberId)
})

test("new clients, groups and topics work while the first bootstrap node is down", async () => {
  await using own = await startCluster({ users: { alice: "secret" } })
  await own.kill(1)
  const sasl = { mechanism: "plain", username: "alice", password: "secret" } as const
  const kafka = new Kafka({ ...clientSettings.kafkajs.client, brokers: own.brokers, logLevel: logLevel.NOTHING, sasl })
  const producer = kafka.producer({ transactionalId: "checkout" })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: "orders", messages: [{ value: "book" }] })
  await transaction.commit()
  await producer.disconnect()
  const consumer = kafka.consumer({ ...clientSettings.kafkajs.consumer, groupId: "billing" })
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject)
  })
  await consumer.disconnect()
  expect(value).toBe("book")
})

test("a paused node responds to nothing, and finds out after resume that it was replaced", async () => {
  const leader = cluster.leaderOf("kit", 0)
  const producer = new Producer({
    clientId: "stale",
    bootstrapBrokers: cluster.brokers,
    retries: 0,
    repeatOnStaleMetadata: false
  })
  onTestFinished(() => producer.close())
  const send = () => producer.send({ acks: -1, messages: [{ topic: "kit", value: Buffer.from("late") }] })
  await send()
  const logged = () => cluster.requests({ api: "Produce", clientId: "stale" })

  const paused = cluster.pause(leader)
  const outcome = send().then(
    () => "accepted",
    () => "rejected"
  )
  await paused
  expect(cluster.node(leader).state).toBe("paused")
  expect(await Promise.race([outcome, "pending"])).toBe("pending")
  expect(logged()).toHaveLength(1)

  await cluster.resume(leader)
  expect(await outcome).toBe("rejected")
  expect(logged()[1]).toMatchObject({ node: leader, errors: ["NOT_LEADER_OR_FOLLOWER"] })
})

test("the kit's calls in progress survive the loss of their node, without duplicates", async () => {
  await cluster.reset()
  const leader = await cluster.moveLeader("kit", 0, 1)
  await cluster.adminClient.topics()
  const waiting = cluster.topic("kit").waitForRecords(2)
  await cluster.produce("kit", { value: "first" })
  const producing = cluster.produce("kit", { value: "second" })
  await cluster.pause(leader)

  expect(await producing).toEqual([{ partition: 0, offset: 1 }])
  expect((await waiting).map(({ value }) => value)).toEqual(["first", "second"])
  await cluster.adminClient.produce({ topic: "kit", records: [{ value: "third" }] })
  await cluster.clock.advance("8 days")
  expect(await cluster.topic("kit").records()).toEqual([])
})
