/**
 * Consumer groups as users see them: the first record arrives, and members of both protocols share a group during a
 * rolling upgrade.
 */
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { Consumer } from "@platformatic/kafka"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, test, vi } from "vitest"
import { type OpenNode, openNode } from "../support/OpenNode.ts"
import { ConsumerClient } from "../support/raw/ConsumerClient.ts"
import { findCoordinator } from "../support/raw/GroupClient.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, produce } from "../support/raw/Requests.ts"

const IN_TIME = { timeout: 30_000, interval: 50 }

let node: OpenNode

beforeAll(async () => {
  node = await openNode({
    "group.consumer.min.assignment.interval.ms": "0",
    "group.consumer.assignment.interval.ms": "0"
  })
  using peer = await Peer.connect(node.port)
  await findCoordinator(peer)
  await produce(peer, await createTopic(peer, "first"), batchOf(["the first record"]))
})
afterAll(() => node[Symbol.asyncDispose]())

test("the first record after subscribe: kafkajs with its default settings", async () => {
  const kafka = new Kafka({ brokers: [`127.0.0.1:${node.port}`], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: "kafkajs" })
  const first = Promise.withResolvers<string>()
  await consumer.connect()
  await consumer.subscribe({ topic: "first", fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => first.resolve(String(message.value)) })
  expect(await first.promise).toBe("the first record")
  await consumer.disconnect()
})

test.each(["classic", "consumer"])("the first record after subscribe: platformatic, %s protocol", async (protocol) => {
  const options = { clientId: "first", bootstrapBrokers: [`127.0.0.1:${node.port}`], groupId: protocol }
  const consumer = new Consumer(protocol === "classic" ? options : { ...options, groupProtocol: "consumer" })
  const stream = await consumer.consume({ topics: ["first"], mode: "committed", fallbackMode: "earliest" })
  let first: string | undefined
  for await (const { value } of stream) {
    first = String(value)
    break
  }
  await consumer.close(true)
  expect(first).toBe("the first record")
})

test("a group changes to the consumer protocol and back while it consumes", async () => {
  using peer = await Peer.connect(node.port)
  const topic = "migrating"
  const groupId = "migrating-group"
  await createTopic(peer, topic, {}, 4)
  const typeOf = async () => {
    const { groups } = await peer.call(ListGroupsApi, 5, {})
    return groups.find((group) => group.groupId === groupId)?.groupType
  }
  const kafka = new Kafka({ brokers: [`127.0.0.1:${node.port}`], logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  await producer.connect()
  const produceToAll = () =>
    producer.send({ topic, messages: [0, 1, 2, 3].map((partition) => ({ partition, value: "a record" })) })
  const classic = kafka.consumer({ groupId, heartbeatInterval: 100 })
  const seen = new Set<number>()
  await classic.connect()
  await classic.subscribe({ topic, fromBeginning: true })
  await classic.run({ eachMessage: async ({ partition }) => void seen.add(partition) })
  await produceToAll()
  await vi.waitFor(() => expect([...seen].sort()).toEqual([0, 1, 2, 3]), IN_TIME)
  expect(await typeOf()).toBe("classic")

  const modern = await ConsumerClient.open(node.port, groupId, "modern", [topic])
  await modern.join()
  await vi.waitFor(async () => {
    await modern.beat()
    expect(modern.partitions.length).toBe(2)
  }, IN_TIME)
  expect(await typeOf()).toBe("consumer")
  const theirs = modern.partitions.map((name) => Number(name.at(-1)))
  const ours = [0, 1, 2, 3].filter((partition) => !theirs.includes(partition))
  seen.clear()
  await produceToAll()
  await vi.waitFor(async () => {
    await modern.beat()
    expect([...seen].sort()).toEqual(ours)
  }, IN_TIME)

  await modern.beat({ memberEpoch: -1, topicPartitions: null })
  modern[Symbol.dispose]()
  seen.clear()
  await vi.waitFor(async () => {
    await produceToAll()
    expect([...seen].sort()).toEqual([0, 1, 2, 3])
  }, IN_TIME)
  expect(await typeOf()).toBe("classic")
  await producer.disconnect()
  await classic.disconnect()
  expect(node.errors).toEqual([])
})
