/** Inspects a real node through its admin port: records, traces, events, fibers and metrics. */
import * as http from "node:http"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { ask, call } from "../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"
import { IN_TIME } from "../../../../test/support/Time.ts"
import type { RunningNode } from "../../src/config/StartReport.ts"

let node: RunningNode
beforeAll(async () => {
  node = await startNode({ admin: ANY_PORT })
})
afterAll(() => node.close())

const done = async (tag: string, payload: unknown): Promise<unknown> => {
  const response = await call(node, tag, payload)
  expect(response, response.text).toMatchObject({ status: 200 })
  const isLines = response.headers["content-type"]?.startsWith("application/x-ndjson")
  return isLines === true
    ? response.text
        .split("\n")
        .filter((line) => line !== "")
        .map((line) => JSON.parse(line))
    : (response.json ?? [])
}

/**
 * Returns a stream's values before and after `next`, which runs once the first value arrives. Then closes the stream.
 */
const firstTwo = (path: string, next: () => Promise<unknown>): Promise<ReadonlyArray<unknown>> =>
  new Promise((resolve, reject) => {
    const { host, port } = node.report.admin!
    const request = http.get({ host, port, path, agent: false }, (response) => {
      let text = ""
      let begun = false
      response.on("data", (chunk) => {
        text += chunk
        const lines = text.split("\n").slice(0, -1)
        if (!begun) next().catch(reject)
        begun = true
        if (lines.length < 2) return
        request.destroy()
        resolve(lines.map((line) => JSON.parse(line)))
      })
    })
    request.on("error", reject)
  })

describe("records", () => {
  beforeAll(async () => {
    await done("CreateTopic", { topic: "orders", partitions: 3 })
  })

  it("are written, read, searched and deleted", async () => {
    const records = [
      { key: "a", value: "one" },
      { key: "b", value: "two", headers: [{ name: "source", value: "Shop" }] },
      { value: Buffer.from([0xff, 0xfe]).toString("base64"), base64: ["value"], partition: 2 },
      { key: "a", value: "ü".repeat(100) }
    ]
    const places = await done("Produce", { topic: "orders", records })
    expect(places).toHaveLength(4)
    const found = (await done("Records", { topic: "orders" })) as ReadonlyArray<Record<string, unknown>>
    expect(found).toHaveLength(4)
    expect(found).toContainEqual(expect.objectContaining({ key: null, value: "//4=", base64: ["value"], partition: 2 }))
    expect(await done("Records", { topic: "orders", search: "SHOP" })).toMatchObject([{ key: "b", value: "two" }])
    expect(await done("Records", { topic: "orders", search: "ü", valueBytesMax: 5 })).toMatchObject([
      { value: "üü", valueBytes: 200 }
    ])
    expect(await done("Records", { topic: "orders", limit: 2 })).toHaveLength(2)
    expect(await done("Records", { topic: "orders", partitions: [2], from: { last: 1 } })).toHaveLength(1)
    expect(await done("Records", { topic: "orders", from: "latest" })).toEqual([])
  })

  it("are streamed as they are written", async () => {
    const write = (value: string) => done("Produce", { topic: "orders", records: [{ key: "x", value }] })
    await write("new 1")
    const path = "/api/Records?topic=orders&follow=true&search=new&from=earliest"
    expect(await firstTwo(path, () => write("new 2"))).toMatchObject([{ value: "new 1" }, { value: "new 2" }])
  })

  it.each([
    ["Records", { topic: "nobody" }, 404, "nobody"],
    ["Records", { topic: "orders", partitions: [7] }, 400, "no partition 7"],
    ["Produce", { topic: "nobody", records: [] }, 404, "nobody"]
  ])("%s %j is rejected", async (tag, payload, status, message) => {
    expect(await call(node, tag, payload)).toMatchObject({
      status,
      json: { message: expect.stringContaining(message) }
    })
  })
})

describe("the node's internals", () => {
  it("shows where the time of the last produce went", async () => {
    await done("Produce", { topic: "orders", records: [{ key: "x", value: "traced" }] })
    const [trace] = (await done("Traces", { order: "last", api: "produce", limit: 1 })) as ReadonlyArray<{
      readonly spans: ReadonlyArray<{ readonly name: string }>
    }>
    expect(trace).toMatchObject({ api: "Produce", topic: "orders", error: null })
    expect(trace!.spans.map(({ name }) => name)).toEqual(expect.arrayContaining(["append", "write", "commit"]))
  })

  it("also shows a record that no client waited for", async () => {
    const kafka = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING })
    const producer = kafka.producer()
    await producer.connect()
    await producer.send({ topic: "orders", acks: 0, messages: [{ value: "and gone" }] })
    await vi.waitFor(async () => {
      const [trace] = (await done("Traces", { order: "last", api: "produce", limit: 1 })) as ReadonlyArray<unknown>
      expect(trace).toMatchObject({ api: "Produce", topic: "orders", clientId: "kafkajs", error: null })
    }, IN_TIME)
    await producer.disconnect()
  })

  it("lists every fiber of a node at rest as idle, and none under a placeholder address", async () => {
    await done("Groups", {})
    await vi.waitFor(async () => {
      const listed = JSON.stringify(await done("Fibers", {}))
      expect(listed).toContain('"name":"client connection to this node"')
      expect(listed).not.toMatch(/"activity":"(busy|stuck)"|\.invalid/)
    }, IN_TIME)
  })

  it("reports fibers and metrics", async () => {
    expect(await done("Fibers", { search: "batch proposer" })).toMatchObject({
      fibers: [{ name: "batch proposer", status: "waiting", activity: "idle" }]
    })
    expect(await done("Metrics", { search: "request_duration" })).toMatchObject({
      metrics: [
        {
          kind: "histogram",
          samples: expect.arrayContaining([expect.objectContaining({ labels: { api: "Produce" } })])
        }
      ]
    })
  })

  it("returns past events, and ends unless asked to follow", async () => {
    expect(await done("Events", { last: 10, follow: false })).toEqual(expect.any(Array))
    expect((await ask(node, "/api/Events?follow=false")).status).toBe(200)
  })
})
