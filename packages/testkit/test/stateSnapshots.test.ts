import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { Consumer } from "@platformatic/kafka"
import { describe, expect, onTestFinished, test } from "vitest"
import { BrokerProcess, freePort } from "../../../test/support/BrokerProcess.ts"
import { type Broker, clientSettings, startBroker } from "../src/index.ts"
import { consumerOf, kafkaOf, producerOf, send, testBroker, testDirectory, valuesIn } from "./StateClients.ts"

const poll = { interval: 5 }
/** Longer than a test may take, so a test fails if a join waits for an old member. */
const LONG_SESSION_MS = 300_000

async function forkOf(broker: Broker): Promise<Broker> {
  const fork = await broker.fork()
  onTestFinished(fork.close)
  return fork
}

const filesIn = (directory: string) =>
  readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => {
    const { size, mtimeMs, blocks } = statSync(join(directory, name))
    return { name, size, mtimeMs, blocks }
  })

describe("fork", () => {
  test.for(["memory", "a directory"])("copies a running broker in %s, and the two are independent", async (storage) => {
    const broker = await testBroker(storage === "memory" ? {} : { dataDir: testDirectory() })
    const producer = await producerOf(broker, { idempotent: true })
    // A large record of zeros, which a copy must not take for unused space.
    const zeros = "\0".repeat(200_000)
    await send(producer, zeros)
    const fork = await forkOf(broker)
    await send(producer, "original")
    await send(await producerOf(fork), "fork")
    await Promise.all([broker.restart({ crash: true }), fork.restart({ crash: true })])
    expect(fork.port).not.toBe(broker.port)
    expect(await valuesIn(broker)).toEqual([zeros, "original"])
    expect(await valuesIn(fork)).toEqual([zeros, "fork"])
  })

  test("has everything that was acknowledged, while a producer keeps writing", async () => {
    const broker = await testBroker()
    const producer = await producerOf(broker)
    const acknowledged: Array<string> = []
    const writing = (async () => {
      for (let i = 0; i < 40; i++) await send(producer, `${i}`).then(() => acknowledged.push(`${i}`))
    })()
    while (acknowledged.length < 40) {
      const expected = [...acknowledged]
      await using fork = await broker.fork()
      expect((await valuesIn(fork)).slice(0, expected.length)).toEqual(expected)
    }
    await writing
  })

  test("keeps committed offsets and drops the group's members", async () => {
    const broker = await testBroker()
    await broker.produce("orders", { value: "handled" })
    const original = await consumerOf(broker, LONG_SESSION_MS)
    const admin = kafkaOf(broker).admin()
    onTestFinished(() => admin.disconnect())
    const committed = async () => (await admin.fetchOffsets({ groupId: "billing" }))[0]?.partitions[0]?.offset
    await expect.poll(committed, poll).toBe("1")
    const fork = await forkOf(broker)
    await fork.produce("orders", { value: "in the fork" })
    const { seen } = await consumerOf(fork, LONG_SESSION_MS)
    await expect.poll(() => seen, poll).toEqual(["in the fork"])
    await broker.produce("orders", { value: "in the original" })
    await expect.poll(() => original.seen, poll).toEqual(["handled", "in the original"])
  })

  test("drops the members of a group with the consumer protocol", async () => {
    const broker = await testBroker()
    const consumer = new Consumer({
      ...clientSettings.platformatic.client,
      clientId: "test",
      groupId: "billing",
      groupProtocol: "consumer",
      bootstrapBrokers: broker.brokers
    })
    onTestFinished(() => consumer.close(true))
    await consumer.consume({ topics: ["orders"] })
    const members = async ({ adminClient }: Broker) => (await adminClient.group({ group: "billing" })).members.length
    await expect.poll(() => members(broker), poll).toBe(1)
    expect(await members(await forkOf(broker))).toBe(0)
  })

  test("aborts an open transaction, which the original broker can still commit", async () => {
    const broker = await testBroker()
    const transaction = await (await producerOf(broker, { transactionalId: "payments" })).transaction()
    await send(transaction, "open")
    await broker.produce("orders", { value: "later" })
    const fork = await forkOf(broker)
    await transaction.commit()
    const committed = async ({ topic }: Broker, count: number) =>
      (await topic("orders").waitForRecords(count, { isolation: "read_committed" })).map(({ value }) => value)
    expect(await fork.topic("orders").records({ isolation: "read_committed" })).toMatchObject([{ value: "later" }])
    expect(await committed(broker, 2)).toEqual(["open", "later"])
  })

  test("inherits the options, except for the ports and the topics", async () => {
    const broker = await testBroker({ partitions: 2, port: await freePort(), adminPort: await freePort() })
    await broker.adminClient.deleteTopic({ topic: "orders" })
    const fork = await forkOf(broker)
    await fork.produce("other", { value: "pen" })
    expect(await fork.topic("other").offsets()).toHaveLength(2)
    expect((await fork.adminClient.topics()).topics).toHaveLength(1)
    expect((await fetch(`http://${fork.admin}/ready`)).status).toBe(200)
  })
})

describe("snapshot", () => {
  test("starts any number of brokers, also after its own broker has closed", async () => {
    const broker = await testBroker()
    await broker.produce("orders", { value: "fixture" })
    const from = await broker.snapshot()
    await broker.close()
    for (const value of ["one", "two"]) {
      const copy = await testBroker({ from })
      await copy.produce("orders", { value })
      await copy.restart({ crash: true })
      expect(await valuesIn(copy)).toEqual(["fixture", value])
    }
  })

  test("from rejects what it cannot use", async () => {
    const dataDir = testDirectory()
    const broker = await testBroker({ dataDir })
    await broker.produce("orders", { value: "book" })
    const from = await broker.snapshot()
    const empty = testDirectory()
    await expect(startBroker({ from: dataDir })).rejects.toThrow("a broker is running on it")
    await expect(startBroker({ from: empty })).rejects.toThrow("it has no node.json")
    await expect(startBroker({ from: join(empty, "missing") })).rejects.toThrow("it does not exist")
    await expect(startBroker({ from, dataDir: empty })).rejects.toThrow("cannot have a dataDir")
    await expect(startBroker({ from: { ...from } })).rejects.toThrow("from must be the result of snapshot()")
    expect(readdirSync(empty)).toEqual([])
    await from.save(empty)
    const wal = join(empty, "wal", `${"0".repeat(20)}.wal`)
    writeFileSync(wal, readFileSync(wal).fill(1, 520, 540))
    await expect(startBroker({ from: empty })).rejects.toThrow(`The write-ahead log is damaged at ${wal}`)
    writeFileSync(join(empty, "cluster.json"), "{}")
    await expect(startBroker({ from: empty })).rejects.toThrow("it belongs to a cluster node")
  })
})

describe("save", () => {
  test("writes a small directory that serve opens, and from reads serve's directory without changing it", async () => {
    const broker = await testBroker()
    await broker.produce("orders", { value: "book" })
    await broker.stop({ crash: true })
    const target = join(testDirectory(), "failed test")
    const { directory, command } = await broker.save(target)
    expect(command).toBe(`npx chronik-effect serve --data-dir '${target}'`)
    expect(filesIn(directory).reduce((sum, { size }) => sum + size, 0)).toBeLessThan(200_000)

    const adminPort = await freePort()
    const serve = await BrokerProcess.make({ dataDir: directory, args: ["--admin-port", String(adminPort)] })
    onTestFinished(() => serve.dispose())
    await serve.start()
    expect((await fetch(`http://127.0.0.1:${adminPort}/`)).headers.get("content-type")).toContain("text/html")
    const producer = kafkaOf(serve).producer()
    await producer.connect()
    await send(producer, "pen")
    await producer.disconnect()
    expect(await serve.end("SIGTERM")).toBe(0)

    const before = filesIn(directory)
    const copy = await testBroker({ from: directory })
    await copy.produce("orders", { value: "ink" })
    expect(await valuesIn(copy)).toEqual(["book", "pen", "ink"])
    await copy.close()
    expect(filesIn(directory)).toEqual(before)
  })

  test("works after the broker has failed", async () => {
    const dataDir = testDirectory()
    const broker = await testBroker({ dataDir, topics: ["orders", "other"] })
    await broker.produce("orders", { value: "book" })
    const producer = await producerOf(broker, { retry: { retries: 0 } })
    rmSync(join(dataDir, "lock"), { recursive: true })
    // The broker notices at a write, but checks its lock only every 100 ms.
    const write = () =>
      producer.send({ topic: "other", messages: [{ value: "pen" }] }).then(
        () => "stored",
        () => "failed"
      )
    await expect.poll(write, poll).toBe("failed")
    expect(await broker.failed).toContain("lock")
    const { directory } = await broker.save(testDirectory())
    expect(await valuesIn(await testBroker({ dataDir: directory }))).toEqual(["book"])
  })

  test("never writes into a directory that is not empty", async () => {
    const { save } = await (await testBroker()).snapshot()
    const directory = testDirectory()
    const file = join(directory, "notes.txt")
    writeFileSync(file, "mine")
    await expect(save(directory)).rejects.toThrow(`Cannot save to ${directory}, because it is not empty.`)
    await expect(save(file)).rejects.toThrow(`Cannot save to ${file}`)
    expect(readdirSync(directory)).toEqual(["notes.txt"])
  })
})
