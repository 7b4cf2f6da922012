/** A restored node's inherited tier, with real consumers and a parent that still runs. */

import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { KafkaListener } from "@chronik-effect/server/network/KafkaListener.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { expect, it, onTestFinished } from "vitest"
import { MemoryStore } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { writeTieredArchive } from "../simulation/server/restore/TieredArchive.ts"
import { eventually } from "../support/Until.ts"
import { archived, keysIn, newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { sweepOnce } from "./Sweeps.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

/** Each consumer commits in the middle of a log, with the epoch of its last record, and the next one validates that. */
const CONFLUENT = `
import sys
from confluent_kafka import Consumer
ends = 0
while ends < 4:
    consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": "readers", "auto.offset.reset": "earliest",
                         "isolation.level": "read_committed", "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    consumer.subscribe(["tiered"])
    for _ in range(25):
        record = consumer.poll()
        assert record.error() is None and record.leader_epoch() == 0, (record.error(), record.leader_epoch())
        print(record.partition(), record.value().decode())
        consumer.commit(record, asynchronous=False)
        ends += record.value() == b"new"
        if ends == 4:
            break
    consumer.close()
`

const restored = async () => {
  const store = new MemoryStore()
  const logs = (await Effect.runPromise(writeTieredArchive(store, Date.now() - 60_000, PAGED_FORMAT))).slice(0, -1)
  const configs = { "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1" }
  const node = await startNode(store, configs, newDisk(), { restore: { from: store.location } })
  onTestFinished(node.stop)
  const outcomes = new Set<boolean>()
  for (const { topic, partition, extents, committed } of logs) {
    const { topicId, localStartOffset } = Context.get(node.services, Partitions).find(topic, partition)!
    const { open = [] } = extents.find(({ endOffset }) => endOffset === localStartOffset)!
    for (const { firstOffset } of open) outcomes.add(committed.includes(firstOffset))
    await node.write({ name: topic, topicId }, "new", { partition })
  }
  expect(outcomes, "an aborted transaction crosses a boundary").toContain(false)
  const expected = logs.flatMap(({ partition, committed }) => [...committed, "new"].map((one) => `${partition} ${one}`))
  return { address: `127.0.0.1:${Context.get(node.services, KafkaListener).port}`, expected }
}

it.each([1, 300, 1_000_000])(
  "KafkaJS reads only committed records, %i bytes at a time",
  async (maxBytesPerPartition) => {
    const { address, expected } = await restored()
    const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: "readers", maxBytesPerPartition, maxWaitTimeInMs: 10 })
    onTestFinished(() => consumer.disconnect())
    const found: Array<string> = []
    await consumer.subscribe({ topic: "tiered", fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) => void found.push(`${partition} ${message.value}`)
    })
    await eventually("the new records", () => found.filter((one) => one.endsWith("new")).length === 4)
    expect(found.sort()).toEqual(expected)
  }
)

it("librdkafka reads only committed records, and resumes inside the tier", { tags: ["pytest"] }, async () => {
  const { address, expected } = await restored()
  const { stdout } = await promisify(execFile)("python3", ["-c", CONFLUENT, address], { timeout: 60_000 })
  expect(stdout.trim().split("\n").sort()).toEqual(expected)
})

it("keeps its packs when the parent deletes their records and sweeps", async () => {
  await using parent = await startTieredNode()
  const { store, topic } = parent
  const add = (value: string) => parent.write(topic, value.padEnd(LARGE)).then(parent.sync)
  for (const value of "ab") await add(value)
  const inherited = keysIn(store, "packs")
  await using child = await startNode(store, {}, newDisk(), { restore: { from: store.location } })
  await add("c")
  await parent.deleteBelow(topic, 3)
  await parent.sync()
  const journal = await parent.takeOver()
  await Effect.runPromise(Effect.gen(() => journal.writeCheckpoint()))
  await sweepOnce(store, parent, journal)
  expect(keysIn(store, "packs")).toEqual(inherited)
  const point = pointOf(store, { timeline: (await child.sync()).timeline! })
  const { topicId } = Context.get(child.services, Partitions).find(topic.name, 0)!
  expect(await archived(store, { ...topic, topicId }, 0, point)).toEqual(["0 a", "1 b"])
})
