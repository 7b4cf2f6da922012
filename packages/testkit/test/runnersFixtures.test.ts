/** The fixtures for Vitest. A test that is meant to fail leaves what it saw to the test after it. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, describe, type TestContext } from "vitest"
import { type Broker, type Snapshot, startBroker } from "../src/index.ts"
import { brokerFixture } from "../src/runners/Fixture.ts"
import { expect, test } from "../src/runners/vitest.ts"

const messages = new Map<string, string>()
const keepMessage = (name: string, onTestFailed: TestContext["onTestFailed"]): void =>
  onTestFailed(({ task }) => void messages.set(name, task.result!.errors!.map(({ message }) => message).join("\n")))

describe("concurrent tests", () => {
  const brokers: Array<Broker> = []
  const bothStarted = Promise.withResolvers<void>()

  test.concurrent.for(["a", "b"])(
    "%s has its own broker, also in onTestFinished",
    async (value, { broker, onTestFinished }) => {
      if (brokers.push(broker) === 2) bothStarted.resolve()
      await broker.produce("orders", { value })
      await bothStarted.promise
      onTestFinished(() => expect(broker.topic("orders")).toHaveRecords([{ value }]))
    }
  )

  test("the brokers are closed afterwards", async () => {
    expect(brokers).toHaveLength(2)
    for (const broker of brokers) await expect(broker.topic("orders").records()).rejects.toThrow("closed")
  })
})

describe("options", () => {
  let snapshot: Snapshot | undefined
  test.override({
    // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern here
    brokerOptions: async ({}, use) => {
      await using origin = await startBroker()
      await origin.produce("orders", { value: "book" })
      snapshot ??= await origin.snapshot()
      await use({ from: snapshot })
    },
    clusterOptions: { nodes: 0 }
  })

  test.for([1, 2])("start test %i from a snapshot, and start no unused cluster", async (_, { broker }) => {
    await broker.produce("orders", { value: "pen" })
    await expect(broker.topic("orders")).toHaveRecordCount(2)
  })
})

describe("a cluster", () => {
  test.override({ clusterOptions: { nodes: 2, topics: ["orders"] } })

  test("has the matchers too", async ({ cluster }) => {
    expect(cluster.brokers).toHaveLength(2)
    await cluster.produce("orders", { value: "book" })
    await expect(cluster.topic("orders")).toHaveRecords([{ value: "book" }])
  })
})

describe("a failed cluster test", () => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-failed-"))
  afterAll(() => rmSync(directory, { recursive: true }))
  test.override({ clusterOptions: { nodes: 2, saveOnFailure: directory } })

  test.fails("throws", async ({ cluster }) => {
    expect(cluster.brokers).toEqual([])
  })

  test("leaves the data of each node", () => {
    expect(readdirSync(directory).map((folder) => readdirSync(join(directory, folder)))).toEqual([["node-1", "node-2"]])
  })
})

describe("a failed test", () => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-failed-"))
  afterAll(() => rmSync(directory, { recursive: true }))
  test.override({ brokerOptions: { topics: ["orders"], saveOnFailure: directory } })

  test("is the only kind that is saved", async ({ broker }) => {
    broker.faults.on("Produce").optional().disconnect()
    await expect(broker.topic("orders")).toHaveRecordCount(0)
  })

  test.fails("throws: a/b", async ({ broker, onTestFailed }) => {
    keepMessage("throws", onTestFailed)
    await broker.produce("orders", { value: "book" })
    throw new Error("Oops.")
  })

  test("shows the report and the command, and leaves its data", async () => {
    const [folder, ...others] = readdirSync(directory)
    expect([folder, others]).toEqual([expect.stringMatching(/^throws-a-b-/), []])
    expect(messages.get("throws")).toMatch(
      /^Oops\.\n\nNo client has sent a request[\s\S]*serve --data-dir \S*throws-a-b/
    )
    await using saved = await startBroker({ from: join(directory, folder!) })
    await expect(saved.topic("orders")).toHaveRecords([{ value: "book" }])
  })

  test.fails("has an unused fault", ({ broker, onTestFailed }) => {
    keepMessage("unused", onTestFailed)
    broker.faults.on("Produce", { topic: "ordres" }).disconnect()
  })

  test.fails("closes its broker", async ({ broker, onTestFailed }) => {
    keepMessage("closed", onTestFailed)
    await broker.close()
    throw new Error("Oops.")
  })

  test.fails("waits in vain", async ({ broker, onTestFailed }) => {
    keepMessage("waits", onTestFailed)
    await expect(broker.topic("orders")).toHaveRecordCount(1, { timeout: 0 })
  })

  test("shows the report of a wait only once", () => {
    expect(messages.get("waits")?.match(/No client has sent a request/g)).toHaveLength(1)
  })

  test("names the unused fault, and keeps its own error if there is no report", () => {
    expect(messages.get("unused")).toContain('(topic "ordres")')
    expect(messages.get("closed")).toMatch(/^Oops\.\n\n/)
  })
})

test("a fixture verifies the faults of its forks, also of closed ones", async () => {
  const { kit, verify } = await brokerFixture({})
  await using broker = kit
  await using child = await broker.fork()
  const grandchild = await child.fork()
  grandchild.faults.on("Produce").disconnect()
  await grandchild.close()
  expect(verify).toThrow("1 fault never struck")
})
