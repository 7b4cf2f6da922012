/** A write that succeeds has a lasting effect, and one that fails says what it has written. */
import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, describe, expect, it } from "vitest"
import { commandLine, type Printed } from "../../../../test/support/CommandLine.ts"
import { countRequests } from "../../../../test/support/RequestCount.ts"
import { fileWith } from "../apply/Files.ts"

const broker = await startBroker({ schemaRegistry: true })
afterAll(() => broker.close())
const admin = broker.adminClient

const COMPACTED = { "cleanup.policy": "compact" }
const OLD_MS = Date.now() - 10 * 86_400_000

let names = 0
async function newTopic(configs: Record<string, string> = {}): Promise<string> {
  const topic = `written-${names++}`
  await admin.createTopic({ topic, partitions: 3, configs })
  return topic
}

const produce = (topic: string, lines: ReadonlyArray<object>, ...flags: ReadonlyArray<string>): Promise<Printed> => {
  const file = fileWith(lines.map((line) => JSON.stringify(line)).join("\n"))
  return commandLine("produce", topic, "--json", "--file", file, ...flags, "-b", broker.bootstrap)
}

/** Returns the values of each partition. */
async function stored(topic: string): Promise<ReadonlyArray<ReadonlyArray<string | null>>> {
  const rows = await Array.fromAsync(admin.records({ topic }))
  return [0, 1, 2].map((one) => rows.filter(({ partition }) => partition === one).map(({ value }) => value))
}

describe("a tombstone", () => {
  const tombstone = { key: "alice", value: null }
  const withKeyInEach = async (configs?: Record<string, string>): Promise<string> => {
    const topic = await newTopic(configs)
    await admin.produce({ topic, records: [0, 1, 2].map((partition) => ({ key: "alice", value: "a", partition })) })
    return topic
  }

  describe.each<[string, (topic: string) => Promise<unknown>]>([
    ["the command", (topic) => produce(topic, [tombstone])],
    ["produce", (topic) => admin.produce({ topic, records: [tombstone] })],
    ["resendRecord", (topic) => admin.resendRecord({ topic, partition: 1, offset: 0, tombstone: true })]
  ])("from %s", (_, erase) => {
    it("erases its key in every partition of a compacted topic", async () => {
      const topic = await withKeyInEach(COMPACTED)
      await erase(topic)
      expect(await stored(topic)).toEqual([0, 1, 2].map(() => ["a", null]))
    })

    it("is one record in another topic", async () => {
      const topic = await withKeyInEach()
      await erase(topic)
      expect((await stored(topic)).flat()).toHaveLength(4)
    })
  })

  it("stays in the partition that it names", async () => {
    const topic = await withKeyInEach(COMPACTED)
    await produce(topic, [tombstone], "--partition", "0")
    await produce(topic, [{ ...tombstone, partition: 1 }])
    expect(await stored(topic)).toEqual([["a", null], ["a", null], ["a"]])
  })

  it("has one place in the result, before that of the key's next value", async () => {
    const topic = await withKeyInEach(COMPACTED)
    const [first, ...others] = await admin.produce({ topic, records: [tombstone, { key: "alice", value: "b" }] })
    expect([first!.offset, others]).toEqual([1, [{ partition: first!.partition, offset: 2 }]])
  })

  it("keeps its place among so many that they are written in slices", async () => {
    const topic = await withKeyInEach(COMPACTED)
    const many = Array.from({ length: 7_000 }, (_, index) => ({ key: `key-${index}`, value: null }))
    const places = await admin.produce({ topic, records: [...many, { key: "key-0", value: "b" }] })
    expect([places.length, places.at(-1)]).toEqual([7_001, { partition: places[0]!.partition, offset: 7_001 }])
  })

  it("is not multiplied by a copy to an empty topic", async () => {
    const topic = await newTopic(COMPACTED)
    const large = "x".repeat(100_000)
    await produce(topic, [{ key: "alice", value: large }, { key: "alice", value: large }, tombstone])
    expect((await stored(topic)).filter((values) => values.length > 0)).toEqual([[large, large, null]])
  })
})

describe("a record that has already expired", () => {
  const fresh = Array.from({ length: 100 }, () => ({ value: "x".repeat(1_000) }))

  it("fails the command before it writes any record of the file, unless it is allowed", async () => {
    const [topic, lines] = [await newTopic(), [...fresh, { value: "old", timestamp: OLD_MS }]]
    expect(await produce(topic, lines)).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/10 days old .* for 7 days.* --allow-expired.\nNothing was written.\n$/)
    })
    expect(await produce(topic, lines, "--dry-run")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("10 days old")
    })
    expect((await stored(topic)).flat()).toEqual([])
    expect(await produce(topic, lines, "--allow-expired", "-q")).toMatchObject({ code: 0, stderr: "" })
  })

  it("fails the admin call, unless it is allowed", async () => {
    const request = { topic: await newTopic(), records: [...fresh, { value: "old", createTimeMs: OLD_MS }] }
    await expect(admin.produce(request)).rejects.toMatchObject({
      _tag: "InvalidInput",
      reason: { _tag: "older-than-retention", timestampMs: OLD_MS },
      message: expect.stringContaining('set "allowExpired". Nothing was written.')
    })
    expect((await stored(request.topic)).flat()).toEqual([])
    expect(await admin.produce({ ...request, allowExpired: true })).toHaveLength(101)
  })

  it.each([{ "retention.ms": "30d" }, { "retention.unfinished": "keep" }, COMPACTED])(
    "does not exist in a topic with %o",
    async (configs) => {
      const records = [{ key: "k", value: "old", createTimeMs: OLD_MS }]
      expect(await admin.produce({ topic: await newTopic(configs), records })).toHaveLength(1)
    }
  )
})

it("a value without a schema is rejected beside a subject, unless it is allowed or resent", async () => {
  const [topic, records] = [await newTopic(), [{ value: "text", partition: 0 }]]
  await admin.registerSchema({ subject: `${topic}-value`, schema: '"string"' })
  await expect(admin.produce({ topic, records })).rejects.toMatchObject({ reason: { _tag: "schema-not-used" } })
  expect(await produce(topic, records)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(`use --schema ${topic}-value.* --allow-unencoded.\nNothing was written.`)
  })
  await admin.produce({ topic, records, allowUnencoded: true })
  await produce(topic, records, "--allow-unencoded")
  await admin.resendRecord({ topic, partition: 0, offset: 0 })
  expect(await stored(topic)).toEqual([["text", "text", "text"], [], []])
})

it("a write says so if the registry cannot be asked", async () => {
  const topic = await newTopic()
  await using registry = createServer((_, response) => response.writeHead(500).end()).listen(0, "127.0.0.1")
  await once(registry, "listening")
  const url = `http://127.0.0.1:${(registry.address() as AddressInfo).port}`
  expect(await produce(topic, [{ value: "text", partition: 0 }], "--schema-registry-url", url)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(`Could not check whether the records of ${topic} need a schema.`)
  })
  expect(await stored(topic)).toEqual([["text"], [], []])
})

it("an admin call that fails halfway says which partitions have their records", async () => {
  const topic = await newTopic({ "max.message.bytes": "1000" })
  const records = ["a", "b".repeat(2_000), "c"].map((value, partition) => ({ value, partition }))
  await expect(admin.produce({ topic, records })).rejects.toThrow(
    /TOO_LARGE.* were written: 0, 2\..* were not written: 1\.$/
  )
  expect(await stored(topic)).toEqual([["a"], [], ["c"]])
})

it.each<[string, (topic: string, records: Array<{ key: string; value: string }>) => Promise<unknown>]>([
  ["the command", (topic, records) => produce(topic, records)],
  ["the admin call", (topic, records) => admin.produce({ topic, records })]
])("%s sends as many requests for 50 partitions as for 2", async (_, write) => {
  const records = Array.from({ length: 500 }, (_, at) => ({ key: `key-${at}`, value: "a" }))
  const requestsFor = async (partitions: number): Promise<number> => {
    const topic = `written-${names++}`
    await admin.createTopic({ topic, partitions })
    const count = await countRequests(() => write(topic, records))
    expect(await Array.fromAsync(admin.records({ topic }))).toHaveLength(records.length)
    return count
  }
  await requestsFor(2)
  const few = await requestsFor(2)
  expect([few > 0, await requestsFor(50)]).toEqual([true, few])
})
