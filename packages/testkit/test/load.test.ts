/** Waits under load, and calls that overlap. */
import { setImmediate as nextTurn } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import { valuesOf } from "@chronik-effect/embedded/broker/NodeValues.ts"
import { embeddedBrokerOf } from "@chronik-effect/embedded/broker/Started.ts"
import { assert, expect, it, onTestFinished, vi } from "vitest"
import { startNode } from "../src/api/Broker.ts"
import { Harness } from "../src/harness/Harness.ts"
import { startBroker } from "../src/index.ts"
import { waitFor } from "../src/operations/Wait.ts"
import { matchers } from "../src/runners/Matchers.ts"

it("does not repeat a costly check at every change, and still sees the last change", async () => {
  const harness = new Harness()
  let changes = 0
  let checks = 0
  const check = () => {
    checks++
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    return changes === 400 ? { value: undefined } : { saw: "Too few." }
  }
  const done = waitFor(harness, { what: "all changes", timeoutMs: 60_000, check })
  while (changes < 400) {
    await nextTurn()
    changes++
    harness.changed()
  }
  await done
  expect(checks).toBeLessThan(100)
})

it("runs a call that overlaps a reset after the topics exist again", async () => {
  await using broker = await startBroker({ topics: ["first", { name: "orders", partitions: 3 }] })
  const [, placed, offsets] = await Promise.all([
    broker.reset(),
    nextTurn().then(() => broker.produce("orders", { value: "book", partition: 2 })),
    broker.topic("orders").offsets()
  ])
  expect(placed).toEqual([{ partition: 2, offset: 0 }])
  expect(offsets).toHaveLength(3)
})

it("keeps a call that waits for a restart out of the reset that follows", async () => {
  await using broker = await startBroker({ topics: ["first", "second", { name: "orders", partitions: 3 }] })
  await broker.adminClient.topic({ topic: "orders" })
  await broker.stop()
  const started = broker.restart()
  await Promise.resolve()
  const produced = broker.produce("orders", { value: "book", partition: 2 })
  const described = broker.adminClient.topic({ topic: "orders" })
  for (let step = 0; step < 10; step++) await Promise.resolve()
  const [placed, topic] = await Promise.all([produced, described, started, broker.reset()])
  expect(placed).toEqual([{ partition: 2, offset: 0 }])
  expect(topic.partitions).toHaveLength(3)
})

it.each([
  { anyOrder: true, prefix: "", pass: true },
  { anyOrder: false, prefix: "other ", pass: false }
])("compares many records in linear time: %o", async ({ anyOrder, prefix, pass }) => {
  await using broker = await startBroker()
  const ids = Array.from({ length: 1_000 }, (_, id) => id)
  await broker.produce(
    "orders",
    ids.map((id) => ({ key: `key ${id}`, value: { id } }))
  )
  let comparisons = 0
  const equals = (actual: unknown, expected: unknown) => ++comparisons > 0 && isDeepStrictEqual(actual, expected)
  const expected = ids.toReversed().map((id) => ({ key: `${prefix}key ${id}`, value: { id } }))
  const context = { equals, utils: { diff: () => "" } }
  const verdict = await matchers.toHaveRecords.call(context, broker.topic("orders"), expected, { anyOrder })
  verdict.message()
  expect(verdict.pass).toBe(pass)
  expect(comparisons).toBeLessThan(20 * ids.length)
})

it.each([
  ["WaitForHits", { id: 1 }],
  ["WaitForRequest", { api: "Produce" }],
  ["WaitForRecords", { topic: "orders" }],
  ["WaitUntilReady", { group: "billing" }],
  ["WaitUntilCaughtUp", { group: "billing" }]
])("ends %s when its caller disconnects", async (call, input) => {
  const options = { adminPort: 0, remoteControl: true }
  const node = await startNode(valuesOf(options), options)
  const { harness } = node
  onTestFinished(() => harness.close())
  harness.faults.install({ description: "unused" })
  const { admin } = embeddedBrokerOf(await node.start())
  assert(admin !== undefined)
  const rounds = vi.spyOn(harness, "nextChange")
  const caller = new AbortController()
  const response = fetch(`http://${admin}/api/${call}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ ...input, timeout: "10 minutes" }),
    signal: caller.signal
  })
  await vi.waitFor(() => expect(rounds).toHaveBeenCalled(), 20_000)
  caller.abort()
  await expect(response).rejects.toThrow("aborted")

  await vi.waitFor(async () => {
    rounds.mockClear()
    for (let turn = 0; turn < 200; turn++) {
      harness.changed()
      await nextTurn()
    }
    expect(rounds).not.toHaveBeenCalled()
  }, 3_000)
})
