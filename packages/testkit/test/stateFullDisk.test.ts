import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { type Broker, startCluster } from "../src/index.ts"
import { consumerOf, producerOf, send, testBroker, testDirectory, valuesIn } from "./StateClients.ts"

const poll = { interval: 5 }
const NO_RETRIES = { retry: { retries: 0 } }
const STORAGE_ERROR = { cause: { type: "KAFKA_STORAGE_ERROR" } }

const readiness = async ({ admin }: Broker): Promise<string> => (await fetch(`http://${admin}/ready`)).text()

test.for(["memory", "a directory"])("a full disk in %s rejects the next record, until it is freed", async (storage) => {
  const broker = await testBroker(storage === "memory" ? {} : { dataDir: testDirectory() })
  const producer = await producerOf(broker, NO_RETRIES)
  await send(producer, "before")
  for (const round of ["first", "second"]) {
    const fault = broker.faults.fillDisk()
    await expect(send(producer, "small")).rejects.toMatchObject(STORAGE_ERROR)
    await expect(send(producer, "large".repeat(150_000))).rejects.toMatchObject(STORAGE_ERROR)
    expect(fault.hits).toBe(2)
    fault.remove()
    await send(producer, round)
  }
  await broker.restart({ crash: true })
  expect(await valuesIn(broker)).toEqual(["before", "first", "second"])
  expect(await Promise.race([broker.failed, "running"])).toBe("running")
})

test("produce() rejects at once", async () => {
  const broker = await testBroker({ topics: ["orders"] })
  const fault = broker.faults.fillDisk()
  await expect(broker.produce("orders", { value: "book" })).rejects.toThrow("remove that fault first")
  expect(fault.hits).toBe(1)
  fault.remove()
  await broker.produce("orders", { value: "pen" })
  expect(await valuesIn(broker)).toEqual(["pen"])
})

test("the broker reports disk-full, serves reads, and deletes topics", async () => {
  const broker = await testBroker({ topics: ["orders", "old"], adminPort: 0 })
  await broker.produce("orders", { value: "book" })
  const fault = broker.faults.fillDisk()
  const sent = send(await producerOf(broker, { idempotent: true }), "pen")
  await expect.poll(() => readiness(broker), poll).toContain("disk-full")
  expect(await valuesIn(broker)).toEqual(["book"])
  await broker.adminClient.deleteTopic({ topic: "old" })
  fault.remove()
  expect(await readiness(broker)).not.toContain("full")
  await sent
  expect(await valuesIn(broker)).toEqual(["book", "pen"])
})

test("a running consumer continues after the disk was full", async () => {
  const broker = await testBroker()
  await broker.produce("orders", { value: "book" })
  const gate = broker.faults.on("OffsetCommit").hold()
  const { seen } = await consumerOf(broker)
  await gate.waitUntilHeld()
  const fault = broker.faults.fillDisk()
  gate.open()
  await fault.waitForHits()
  fault.remove()
  await broker.produce("orders", { value: "pen" })
  await expect.poll(() => seen.at(-1), poll).toBe("pen")
})

test("the disk stays full across a restart, can be saved, and is freed by a reset", async () => {
  const broker = await testBroker()
  const producer = await producerOf(broker, NO_RETRIES)
  await send(producer, "book")
  broker.faults.fillDisk()
  await broker.restart()
  await expect(send(await producerOf(broker, NO_RETRIES), "pen")).rejects.toMatchObject(STORAGE_ERROR)
  const { directory } = await broker.save(join(testDirectory(), "full"))
  expect(await valuesIn(await testBroker({ dataDir: directory }))).toEqual(["book"])
  await broker.reset()
  await send(await producerOf(broker, NO_RETRIES), "ink")
  expect(await valuesIn(broker)).toEqual(["ink"])
})

test("in a cluster, a node with a full disk loses its leadership, and catches up once it has space", async () => {
  const cluster = await startCluster({ nodes: 3, topics: ["orders"] })
  onTestFinished(cluster.close)
  const node = cluster.leaderOf("orders", 0)
  const producer = await producerOf(cluster, { idempotent: true })
  const fault = cluster.faults.fillDisk({ node })
  await send(producer, "book")
  expect(fault.hits).toBeGreaterThan(0)
  expect(cluster.leaderOf("orders", 0)).not.toBe(node)
  await cluster.produce("orders", { value: "ink" })
  const all = cluster.faults.fillDisk()
  await expect(cluster.produce("orders", { value: "lamp" })).rejects.toThrow("remove that fault first")
  all.remove()
  fault.remove()
  await cluster.waitUntilHealthy()
  await cluster.moveLeader("orders", 0, node)
  await send(producer, "pen")
  expect(await valuesIn(cluster)).toEqual(["book", "ink", "pen"])
})

test("an unknown node is rejected", async () => {
  const { faults } = await testBroker()
  expect(() => faults.fillDisk({ node: 7 })).toThrow("fillDisk(): There is no node 7.")
})
