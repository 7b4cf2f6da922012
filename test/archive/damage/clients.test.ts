/** Clients of a tier that has lost two packs, one of them with an abort marker. */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, expect, onTestFinished, test } from "vitest"
import { MemoryStore } from "../../../packages/transfer/test/objects/MemoryStore.ts"
import { commandLine } from "../../support/CommandLine.ts"
import { keysIn } from "../ArchivingNode.ts"
import { bootstrapOf, startWithTopics, writeTransactions } from "./SmallArchive.ts"

const store = new MemoryStore()
const node = await startWithTopics(store)
afterAll(node.stop)
const bootstrap = bootstrapOf(node)
// The packs have the offsets 0, 1 to 3, 4 to 6, 7 to 9, and 10 to 11. Offset 3 is aborted by the marker at offset 4.
await writeTransactions(node, [true, false, true, true])
for (const key of keysIn(store, "packs").filter((_, i) => i === 0 || i === 2)) store.objects.delete(key)
await commandLine("topic", "alter", "tiered", "--config", "remote.log.skip.damaged=true", "-b", bootstrap)
const READABLE = [2, 8, 9, 11]

test.each([1, 1_000_000])("KafkaJS passes over them, with fetches of %i bytes", async (maxBytesPerPartition) => {
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: `js-${maxBytesPerPartition}`, maxBytesPerPartition, maxWaitTimeInMs: 100 })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "tiered", fromBeginning: true })
  const offsets: Array<number> = []
  await consumer.run({ eachMessage: async ({ message }) => void offsets.push(Number(message.offset)) })
  await expect.poll(() => offsets, { timeout: 20_000 }).toEqual(READABLE)
})

test.each(["beginning", "s@1"])("librdkafka passes over them from %s", { tags: ["kcat"] }, async (start) => {
  const flags = ["-b", bootstrap, "-C", "-t", "tiered", "-o", start, "-e", "-f", "%o ", "-X", "check.crcs=true"]
  expect((await promisify(execFile)("kcat", flags)).stdout).toBe(`${READABLE.join(" ")} `)
})
