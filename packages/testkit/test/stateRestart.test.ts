import { once } from "node:events"
import { readdirSync, readFileSync } from "node:fs"
import { connect, createServer } from "node:net"
import { join } from "node:path"
import { describe, expect, onTestFinished, test } from "vitest"

import { consumerOf, kafkaOf, producerOf, send, testBroker, testDirectory, valuesIn } from "./StateClients.ts"

const poll = { interval: 5 }

const isBound = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer().once("error", () => resolve(true))
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(false)))
  })

describe("restart", () => {
  test.for([
    { storage: "memory", crash: false },
    { storage: "memory", crash: true },
    { storage: "a directory", crash: false },
    { storage: "a directory", crash: true }
  ])("keeps the port and the data in $storage (crash: $crash)", async ({ storage, crash }) => {
    const broker = await testBroker(storage === "memory" ? {} : { dataDir: testDirectory() })
    const producer = await producerOf(broker, { idempotent: true })
    await send(producer, "before")
    const { restart } = broker
    await restart({ crash })
    await send(producer, "after")
    expect(await valuesIn(broker)).toEqual(["before", "after"])
  })

  test("keeps every listener, the admin port and the admin client, and is not a failure", async () => {
    const config = {
      listeners: "ONE://127.0.0.1:0,TWO://localhost:0",
      "listener.security.protocol.map": "ONE:PLAINTEXT,TWO:PLAINTEXT"
    }
    const broker = await testBroker({ adminPort: 0, config })
    const { topics } = await broker.adminClient.topics()
    await broker.restart({ crash: true })
    for (const listener of broker.listeners) await send(await producerOf(listener), listener.name)
    expect(await valuesIn(broker)).toEqual(["ONE", "TWO"])
    expect((await fetch(`http://${broker.admin}/ready`)).status).toBe(200)
    expect((await broker.adminClient.topics()).topics).toHaveLength(topics.length)
    expect(await Promise.race([broker.failed, "running"])).toBe("running")
  })

  test("keeps the faults, the request log and the clock, which a reset clears", async () => {
    const broker = await testBroker()
    const { faults, requests, clock } = broker
    await send(await producerOf(broker), "book")
    await clock.advance("1 hour")
    faults.on("EndTxn").disconnect()
    const state = () => [faults.unused().length, requests({ api: "Produce" }).length, clock.elapsed]
    await broker.restart({ crash: true })
    expect(state()).toEqual([1, 1, 3_600_000])
    await broker.reset()
    expect(state()).toEqual([0, 0, 0])
  })

  test("a crash loses the response to a stored record, so a plain producer sends it twice", async () => {
    const broker = await testBroker()
    const gate = broker.faults.on("Produce").times(1).after().hold()
    const sent = send(await producerOf(broker), "book")
    await gate.waitUntilHeld()
    await broker.restart({ crash: true })
    await sent
    expect(await valuesIn(broker)).toEqual(["book", "book"])
  })

  test("a crash writes nothing more to the data directory", async () => {
    const dataDir = testDirectory()
    const broker = await testBroker({ dataDir })
    await broker.produce("orders", { value: "book" })
    const written = (): Array<string> =>
      readdirSync(dataDir, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile() && !entry.parentPath.endsWith("lock"))
        .map(({ parentPath, name }) => `${name} ${readFileSync(join(parentPath, name)).toString("hex", 0, 65_536)}`)
    const before = written()
    await broker.stop({ crash: true })
    expect(written()).toEqual(before)
    await broker.start()
    const started = written()
    await broker.stop()
    expect(written()).not.toEqual(started)
  })

  test("a stopped broker refuses connections, until it starts again", async () => {
    const broker = await testBroker({ users: { alice: "secret" } })
    await broker.produce("orders", { value: "book" })
    await broker.stop()
    await expect(once(connect(broker.port, broker.host), "connect")).rejects.toThrow("ECONNREFUSED")
    await expect(broker.adminClient.topics()).rejects.toThrow("has stopped")
    await broker.start()
    await once(connect(broker.port, broker.host).end(), "connect")
    expect(await valuesIn(broker)).toEqual(["book"])
    await broker.close()
    expect(await isBound(broker.port)).toBe(false)
  })

  test("a client that connects during a stop is disconnected, and every listener comes back after a reset", async () => {
    const config = {
      listeners: "ONE://127.0.0.1:0,TWO://localhost:0",
      "listener.security.protocol.map": "ONE:PLAINTEXT,TWO:PLAINTEXT"
    }
    const broker = await testBroker({ config })
    const stopped = broker.stop({ crash: true })
    const closed = new Promise((resolve) => connect(broker.port, broker.host).on("error", resolve).on("close", resolve))
    await Promise.all([stopped, closed])
    await broker.stop()
    await broker.reset()
    for (const listener of broker.listeners) await send(await producerOf(listener), listener.name)
    expect(await valuesIn(broker)).toEqual(["ONE", "TWO"])
  })

  test("a start that fails names the option to change", async () => {
    const broker = await testBroker()
    const { port } = broker
    await expect(testBroker({ port })).rejects.toThrow("choose another port with the port option.")
    await expect(testBroker({ port, users: { alice: "secret" } })).rejects.toThrow("with the host and port options.")
    const config = { listeners: `PLAINTEXT://127.0.0.1:${port}` }
    await expect(testBroker({ config })).rejects.toThrow('with the config "listeners".')
    await expect(testBroker({ adminPort: port })).rejects.toThrow("choose another port with the adminPort option.")
    await expect(testBroker({ dataDir: import.meta.filename })).rejects.toThrow("with the dataDir option.")
    await broker.stop()
    const other = await testBroker({ port })
    await expect(broker.start()).rejects.toThrow(`Port ${port} on 127.0.0.1 is in use`)
    await other.close()
    await broker.start()
  })

  test("a call that close interrupts asks for the missing await", async () => {
    const broker = await testBroker({ topics: ["orders"] })
    const calls = [broker.produce("orders", { value: "book" }), broker.topic("orders").records()]
    const rejected = calls.map((call) => expect(call).rejects.toThrow('Is an "await" missing?'))
    await Promise.all([broker.close(), ...rejected])
  })

  test("calls that overlap take effect in order, and later calls fail", async () => {
    const broker = await testBroker()
    const { restart, reset, stop, start, snapshot, close } = broker
    await broker.produce("orders", { value: "book" })
    const [before, , , , , after] = await Promise.all([
      snapshot(),
      restart(),
      reset(),
      stop({ crash: true }),
      start(),
      snapshot()
    ])
    expect(await valuesIn(await testBroker({ from: before }))).toEqual(["book"])
    expect(await valuesIn(await testBroker({ from: after }))).toEqual([])
    await Promise.all([restart({ crash: true }), reset(), close(), close()])
    expect(await isBound(broker.port)).toBe(false)
    for (const call of [restart, reset, stop, start, snapshot]) await expect(call()).rejects.toThrow("is closed")
  })

  test("a wrong option is rejected with the caller's stack", async () => {
    const broker = await testBroker()
    // @ts-expect-error: the option is misspelled.
    const error = await broker.restart({ crsh: true }).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({
      message: 'restart(): there is no option "crsh". Did you mean "crash"?',
      stack: expect.stringContaining(import.meta.filename)
    })
  })
})

describe("reset", () => {
  test("returns to the topics of the start, with new topic ids and the same cluster id", async () => {
    const broker = await testBroker({ topics: [{ name: "orders", partitions: 3 }] })
    const admin = kafkaOf(broker).admin()
    onTestFinished(() => admin.disconnect())
    const ids = async () => ({
      cluster: (await admin.describeCluster()).clusterId,
      topic: (await broker.adminClient.topic({ topic: "orders" })).id
    })
    await broker.produce("orders", { value: "book" })
    await broker.produce("other", { value: "pen" })
    const before = await ids()
    await broker.reset()
    expect(await admin.listTopics()).toEqual(["orders"])
    expect(await broker.topic("orders").offsets()).toHaveLength(3)
    expect(await valuesIn(broker)).toEqual([])
    const after = await ids()
    expect(after.cluster).toBe(before.cluster)
    expect(after.topic).not.toBe(before.topic)
  })

  test("a client that connects during the reset cannot auto-create a topic of the topics option", async () => {
    const broker = await testBroker({ topics: ["a", "b", "c", { name: "orders", partitions: 3 }] })
    const producer = await producerOf(broker)
    await Promise.all([broker.reset(), broker.reset(), send(producer, "book")])
    expect(await broker.topic("orders").offsets()).toHaveLength(3)
  })

  test("a new producer never gets the id of an older one, even if the broker was stopped", async () => {
    const broker = await testBroker()
    const old = await producerOf(broker, { idempotent: true })
    await send(old, "old")
    await broker.reset()
    await broker.stop()
    await broker.reset()
    const young = await producerOf(broker, { idempotent: true })
    for (const producer of [young, young, old]) await send(producer, producer === old ? "old" : "young")
    expect(await valuesIn(broker)).toEqual(["young", "young", "old"])
  })

  test("a running consumer joins again and reads the new records", async () => {
    const broker = await testBroker()
    await broker.produce("orders", [{ value: "one" }, { value: "two" }])
    const { seen } = await consumerOf(broker)
    await expect.poll(() => seen, poll).toHaveLength(2)
    await broker.reset()
    await broker.produce("orders", { value: "three" })
    await expect.poll(() => seen, poll).toEqual(["one", "two", "three"])
  })

  test("returns to the snapshot that the broker started from", async () => {
    const fixture = await testBroker()
    await fixture.produce("orders", { value: "fixture" })
    const broker = await testBroker({ from: await fixture.snapshot() })
    await broker.produce("orders", { value: "test" })
    await broker.reset()
    expect(await valuesIn(broker)).toEqual(["fixture"])
  })

  test("never deletes a data directory", async () => {
    const dataDir = testDirectory()
    const broker = await testBroker({ dataDir })
    await broker.produce("orders", { value: "book" })
    await expect(broker.reset()).rejects.toThrow(`reset() would delete the data in ${dataDir}`)
    expect(await valuesIn(broker)).toEqual(["book"])
  })
})
