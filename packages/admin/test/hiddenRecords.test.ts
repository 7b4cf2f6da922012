/** `Records` tells its caller which offsets an open transaction hides. */

import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Effect, Stream } from "effect"
import { afterAll, expect, it, vi } from "vitest"
import { Peer } from "../../../test/support/raw/Peer.ts"
import { createTopic } from "../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../test/support/raw/TransactionClient.ts"
import { AdminClient } from "../src/index.ts"
import { connectAdmin } from "../src/promises.ts"

const broker = await startEmbedded({ adminPort: 0 })
const admin = connectAdmin({ address: broker.admin })
const peer = await Peer.connect(broker.port)
afterAll(async () => {
  peer.end()
  await broker.close()
})

/** The longest name makes the largest header. */
const topic = "t".repeat(249)
const PARTITIONS = [0, 1, 2, 3, 4, 5]
const created = await createTopic(peer, topic, {}, PARTITIONS.length + 1)
const producer = new TransactionClient(peer, "open", 2)
await producer.initialize(900_000)
await admin.produce({ topic, records: [{ value: "first", partition: 0 }] })
for (const partition of PARTITIONS) await producer.send(created, "open", partition)
await admin.produce({ topic, records: [{ value: "paid", partition: 0 }] })

const FINDING = {
  level: "unknown",
  reason: { _tag: "open-transaction", topic, partition: 0, offset: 1, hiddenOffsets: 2 },
  message: expect.stringContaining("hides 2 offsets")
}

async function post(request: object) {
  const init = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ topic, ...request })
  }
  const response = await fetch(`http://${broker.admin}/api/Records`, init)
  const lines = (await response.text()).split("\n").filter((line) => line !== "")
  return {
    values: lines.map((line): unknown => JSON.parse(line).value),
    header: response.headers.get("x-chronik-findings"),
    count: response.headers.get("x-chronik-findings-count")
  }
}

it.each([
  [{}, ["first"]],
  [{ search: "paid" }, []],
  [{ limit: 1 }, ["first"]]
])("plain HTTP has the findings in a header, and only records in the body (%j)", async (request, expected) => {
  const { values, header, count } = await post({ partitions: [0], ...request })
  expect([values, JSON.parse(header!), count]).toEqual([expected, [FINDING], "1"])
})

it("the header fits into a proxy's buffer, and the count includes the findings that it leaves out", async () => {
  const { header, count } = await post({})
  expect([JSON.parse(header!).length, count]).toEqual([4, "6"])
  expect(header!.length).toBeLessThan(3_500)
})

it("a complete response has neither header", async () => {
  expect(await post({ partitions: [6] })).toEqual({ values: [], header: null, count: null })
})

type Request = Parameters<typeof admin.records>[0]
const readers: Record<string, (request: Request) => Promise<unknown>> = {
  promise: async (request) => {
    const records: Array<unknown> = []
    for await (const record of admin.records(request)) records.push(record)
    return records
  },
  Effect: (request) =>
    Effect.runPromise(Stream.runCollect(AdminClient.make({ address: broker.admin }).records(request))),
  "in-process": (request) => Effect.runPromise(Stream.runCollect(AdminClient.forBroker(broker).records(request)))
}

it.each(Object.entries(readers))("the %s client passes the findings to onFindings", async (_, read) => {
  using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
  const onFindings = vi.fn()
  expect(await read({ topic, partitions: [6], onFindings })).toEqual([])
  expect(await read({ topic, partitions: [0], onFindings })).toMatchObject([{ value: "first" }])
  expect(onFindings).toHaveBeenCalledExactlyOnceWith([FINDING])
  expect(warn).not.toHaveBeenCalled()
  const reject = (): never => {
    throw new Error("incomplete")
  }
  await expect(read({ topic, onFindings: reject })).rejects.toThrow("incomplete")
})
