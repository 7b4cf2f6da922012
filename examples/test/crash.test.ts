import type { ChildProcess } from "node:child_process"
import { expect, orders, test } from "./fixtures.ts"

let first: ChildProcess
test.beforeEach(async ({ broker, spawn }) => {
  first = await spawn(broker, "first")
})

test("skips the duplicates after a crash", async ({ broker, start, pricing, billed }) => {
  const commit = broker.faults.on("OffsetCommit", { clientId: "first" }).hold()
  await broker.produce("orders", orders("a", "b"))

  // The process dies after it has billed an order, but before its commit is stored.
  await commit.waitUntilHeld()
  expect(billed.has("a")).toBe(true)
  first.kill("SIGKILL")
  // Without this, the group would wait for the dead member's session to time out.
  await broker.group("billing").evict("first")

  await broker.produce("orders", orders("c"))
  await start(broker, "second")
  await expect(broker.group("billing")).toBeCaughtUp()

  // Kafka delivered every order to the second instance, but each order has one invoice.
  expect(pricing.calls).toEqual(["a", "b", "c"])
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a" }, { key: "b" }, { key: "c" }])
})
