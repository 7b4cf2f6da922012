/** One `serve --testing` process, controlled through JSON, the command line and `connectBroker`. */

import { once } from "node:events"
import { readdirSync, rmSync, statSync } from "node:fs"
import { request } from "node:http"
import { createRequire } from "node:module"
import { text } from "node:stream/consumers"
import { TestingRpcs } from "@chronik-effect/core/admin/TestingRpcs.ts"
import { UNREAD_MS_MAX } from "@chronik-effect/server/io/http/HttpResponse.ts"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest"
import { commandLine, rowsOf } from "../../../../test/support/CommandLine.ts"
import { LAUNCHER } from "../../../../test/support/Launcher.ts"
import { clientSettings, connectBroker, type RemoteBroker } from "../../src/index.ts"
import { type Served, serve } from "./TestingProcess.ts"

/** Long enough for any wait on a busy host. */
const PATIENT = { timeout: "1 minute" } as const

let served: Served
let broker: RemoteBroker

beforeAll(async () => {
  served = await serve("--testing", "--topic", "orders", "--topic", "payments:3")
  broker = await connectBroker(served.admin)
})
beforeEach(() => broker.reset())
afterAll(async () => {
  expect(await served.end("SIGINT")).toBe(0)
})

const testing = (...words: ReadonlyArray<string>) => commandLine("testing", ...words, "--admin", served.admin)
const get = (path: string) => fetch(`http://${served.admin}${path}`)
const kafka = () => new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING, ...clientSettings.kafkajs.client })
const values = async () => (await broker.topic("orders").records()).map(({ value }) => value)

async function send(value: string): Promise<void> {
  const producer = kafka().producer(clientSettings.kafkajs.producer)
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ value }] }).finally(() => producer.disconnect())
}

describe("reset and restart", () => {
  it("respond once the new node is ready, and the rest of the broker works as before", async () => {
    await broker.produce("orders", { value: "book" })
    await broker.restart({ crash: true })
    expect(await values()).toEqual(["book"])
    await broker.faults.on("Produce").disconnect()
    await Promise.all([broker.reset(), broker.reset()])
    for (const path of ["/ready", "/metrics", "/", "/api/Status"]) expect((await get(path)).status, path).toBe(200)
    expect(await (await get("/api/Faults")).json()).toEqual([])
    expect(await values()).toEqual([])
    expect((await broker.adminClient.topic({ topic: "payments" })).partitions).toHaveLength(3)
    expect((await commandLine("ready", "-b", served.bootstrap)).code).toBe(0)
    expect(served.stderr).not.toMatch(/"level":"(WARN|ERROR)"/)
  })

  it("end the streams of the old node", async () => {
    await broker.produce("orders", { value: "book" })
    const overJson = await get("/api/Records?topic=orders&follow=true&from=earliest")
    const overRpc = broker.adminClient
      .records({ topic: "orders", follow: true, from: "earliest" })
      [Symbol.asyncIterator]()
    await overRpc.next()
    const ended = expect(overRpc.next()).rejects.toMatchObject({ _tag: "Unavailable" })
    await broker.reset()
    await ended
    expect(await overJson.text()).toContain('{"failed":{"_tag":"Unavailable"')
  })

  it("do not wait for a client that has stopped reading", async () => {
    // On a slow host, the broker would drop this client before the reset.
    const patient = `const [timers, set] = [process.getBuiltinModule("node:timers"), setTimeout]
      timers.setTimeout = setTimeout = (run, ms, ...rest) => set(run, ms === ${UNREAD_MS_MAX} ? 2 ** 30 : ms, ...rest)`
    vi.stubEnv("NODE_OPTIONS", `--import=data:text/javascript,${encodeURIComponent(patient)}`)
    const served = await serve("--testing", "--topic", "orders").finally(() => vi.unstubAllEnvs())
    onTestFinished(async () => void (await served.end("SIGKILL")))
    const broker = await connectBroker(served.admin)
    const records = Array.from({ length: 10 }, () => ({ value: "x".repeat(60_000) }))
    for (let batch = 0; batch < 40; batch++) await broker.produce("orders", records)
    const call = {
      _tag: "Request",
      id: "1",
      tag: "Records",
      payload: { topic: "orders", follow: true, from: "earliest" },
      headers: []
    }
    const [response] = await once(
      request(`http://${served.admin}/rpc`, { method: "POST" }).end(JSON.stringify(call)),
      "response"
    )
    // Reading the topic twice takes long enough to fill the buffers of the unread response.
    await broker.topic("orders").records()
    await broker.topic("orders").records()
    await broker.reset()
    expect((await text(response)).slice(-200)).toContain('"_tag":"Interrupt"')
  })
})

describe("connectBroker", () => {
  it("fails on a probable mistake, and prints the broker's warnings in the test's process", async () => {
    using warned = vi.spyOn(console, "warn").mockReturnValue()
    await broker.faults.on("Produce").times(7).delay(1)
    await send("book")
    await expect(broker.faults.verify()).rejects.toThrow("struck 1 of 7 times")
    await expect(broker.requests({ topic: "ordres" })).rejects.toThrow('Did you mean "orders"?')
    const consumer = kafka().consumer({ groupId: "late", ...clientSettings.kafkajs.consumer })
    onTestFinished(() => consumer.disconnect())
    await consumer.connect()
    await consumer.subscribe({ topic: "orders" })
    await consumer.run({ eachMessage: async () => {} })
    const group = broker.group("late")
    await group.waitUntilReady(PATIENT)
    await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow('Group "late" skipped the records')
    await send("pen")
    await group.waitUntilCaughtUp(PATIENT)
    expect(warned.mock.calls).toEqual([[expect.stringContaining('Group "late" skipped the records')]])
    await broker.reset()
    expect(await (await get("/api/TestingStatus")).json()).not.toHaveProperty("warnings")
  })

  it("works under fake timers", async () => {
    // Only the bundle has its own timers.
    const bundled: { connectBroker: typeof connectBroker } = createRequire(LAUNCHER)("../dist/testing.cjs")
    vi.useFakeTimers()
    onTestFinished(() => void vi.useRealTimers())
    const { produce, topic, restart } = await bundled.connectBroker(served.admin)
    await produce("orders", { value: "book" })
    await restart()
    expect(await topic("orders").waitForRecords(1, PATIENT)).toHaveLength(1)
  })

  it("drops no argument, and reports a chain without an action", async () => {
    await expect(broker.group("billing").waitUntilReady(2 as never)).rejects.toThrow("must be a plain object, not 2")
    await expect(broker.requests({ where: () => true } as never)).rejects.toThrow("cannot be sent")
    await expect(broker.requests({ colour: "red" } as never)).rejects.toThrow("colour")
    broker.faults.on("Produce").times(1)
    await expect(broker.faults.verify()).rejects.toThrow("has no action")
    await broker.faults.clear()
    await broker.faults.verify()
  })

  it("has no default address", async () => {
    await expect(connectBroker(undefined)).rejects.toThrow("address must be the address of an admin port")
  })
})

describe("the JSON routes", () => {
  it("are listed", async () => {
    const listed = (await (await get("/api")).json()) as ReadonlyArray<{ readonly call: string }>
    const names = listed.map(({ call }) => call)
    expect(names).toEqual(expect.arrayContaining(["Status", ...TestingRpcs.requests.keys()]))
    expect(new Set(names).size).toBe(names.length)
  })

  it.each([
    [
      "AddFault",
      { api: "Prodcue", hold: true },
      400,
      ': api must be a Kafka API such as "Produce", not "Prodcue". Did you'
    ],
    ["AddFault", { api: "Produce", error: "NOT_CONTROLER" }, 400, 'Did you mean "NOT_CONTROLLER"?'],
    ["AddFault", { api: "Produce", hold: true, tims: 1 }, 400, 'Did you mean "times"?'],
    ["AddFault", { api: "Produce", hold: true, disconnect: true }, 400, "exactly one action"],
    ["AdvanceClock", { by: "7 dais" }, 400, 'Did you mean "7 days"?'],
    ["Save", { directory: "here" }, 400, "It takes no input."],
    ["WaitUntilReady", { group: "billing", timeout: "1 day" }, 400, "at most 10 minutes"],
    ["WaitUntilReady", { group: "billing", timeout: 0 }, 504, "No consumer has joined"],
    ["OpenGate", { id: 999 }, 409, "There is no fault 999."],
    ["Rest", {}, 404, 'Did you mean "Reset"?']
  ])("%s rejects %j", async (call, body, status, message) => {
    expect(await served.post(call, body)).toMatchObject({ status, body: { message: expect.stringContaining(message) } })
  })

  it("obey the port's guards", async () => {
    await broker.produce("orders", { value: "book" })
    expect((await get("/api/Reset")).status).toBe(405)
    expect((await served.post("Reset", {}, { "content-type": "text/plain" })).status).toBe(415)
    expect((await served.post("Reset", {}, { origin: "https://page.example" })).status).toBe(403)
    // `fetch` does not let a caller set the Host header.
    const withHost = await new Promise((resolve, reject) => {
      const headers = { host: "page.example", "content-type": "application/json" }
      request(`http://${served.admin}/api/Reset`, { method: "POST", headers }, (response) =>
        resolve(response.resume().statusCode)
      )
        .on("error", reject)
        .end()
    })
    expect(withHost).toBe(403)
    expect(await values()).toEqual(["book"])
  })
})

describe("the commands", () => {
  it("add, list, open and clear faults", async () => {
    const id = (await testing("fault", "add", "Produce", "--topic", "orders", "--hold")).stdout.trim()
    const sent = send("book")
    expect((await testing("wait", "hits", id, "--within", "1m")).code).toBe(0)
    expect(rowsOf((await testing("fault", "list")).stdout)[1]).toEqual([
      id,
      "1",
      "1",
      "yes",
      'hold before Produce (topic "orders")'
    ])
    await testing("fault", "open", id)
    await sent
    expect(rowsOf((await testing("requests", "Produce")).stdout)[1]).toContain("answered")
    await testing("fault", "clear")
    expect(JSON.parse((await testing("fault", "list", "--json")).stdout)).toEqual([])
  })

  it("restart, wait, advance and reset", async () => {
    await broker.produce("orders", { value: "book" })
    expect((await testing("restart")).code).toBe(0)
    const { stdout } = await testing("wait", "records", "orders", "--json")
    expect(JSON.parse(stdout)).toMatchObject([{ value: "book", valueBytes: "Ym9vaw==" }])
    const advanced = await testing("advance", "8 days", "--within", "1m", "--json")
    expect(JSON.parse(advanced.stdout)).toEqual({ elapsedMs: 8 * 86_400_000 })
    await testing("reset")
    expect(await (await get("/api/TestingStatus")).json()).toMatchObject({ elapsedMs: 0 })
  })

  it.each([
    ["fault add Fetch --error OFFSET_OUT_OF_RANG", 2, 'Did you mean "OFFSET_OUT_OF_RANGE"?'],
    ["fault add Fetch", 2, "exactly one action"],
    ["wait ready billing --within 5", 2, "needs a unit"],
    ["wait caught-up billing --within 0ms", 1, "Timed out after 0 ms"],
    ["fault remove 999", 1, "There is no fault 999."]
  ])("%s fails", async (line, code, message) => {
    expect(await testing(...line.split(" "))).toEqual({ code, stdout: "", stderr: expect.stringContaining(message) })
  })

  it("save to a private directory, from which another broker starts without changing it", async () => {
    await broker.produce("orders", { value: "book" })
    const directory = (await testing("save")).stdout.trim()
    onTestFinished(() => rmSync(directory, { recursive: true }))
    expect(statSync(directory).mode & 0o077).toBe(0)
    const files = () =>
      readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => [
        name,
        statSync(`${directory}/${name}`).mtimeMs
      ])
    const before = files()
    const copy = await serve("--testing", "--strict", "--from", directory)
    onTestFinished(async () => void (await copy.end("SIGTERM")))
    const { produce, reset, topic } = await connectBroker(copy.admin)
    // Only --strict rejects a timestamp that is a day ahead.
    const early = { value: "lamp", timestamp: Date.now() + 86_400_000 }
    await broker.produce("orders", early)
    await expect(produce("orders", early)).rejects.toThrow(/INVALID_TIMESTAMP|timestamp.*out of/i)
    await produce("orders", { value: "pen" })
    await reset()
    expect(await topic("orders").records()).toMatchObject([{ value: "book" }])
    expect(await copy.end("SIGTERM")).toBe(0)
    expect(files()).toEqual(before)
  })
})
