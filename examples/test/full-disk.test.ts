import { expect, orders, test } from "./fixtures.ts"

test("keeps an order open while the broker's disk is full", async ({ broker, start, billed }) => {
  using write = broker.faults.on("Produce", { topic: "invoices" }).hold()
  await broker.produce("orders", orders("a"))
  await start(broker)

  // The disk fills up while the invoice is on its way. The broker rejects the invoice and its retry.
  await write.waitUntilHeld()
  using fullDisk = broker.faults.fillDisk()
  write.open()
  await fullDisk.waitForHits(2)
  expect(billed.has("a")).toBe(false)
  expect(await broker.group("billing").lag()).toBe(1)

  fullDisk.remove()
  await expect(broker.group("billing")).toBeCaughtUp()
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a" }])
  expect(billed.has("a")).toBe(true)
})
