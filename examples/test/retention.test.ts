import { expect, orders, test } from "./fixtures.ts"

test("continues with the oldest remaining order after retention has passed it", async ({ broker, start }) => {
  await start(broker)
  await broker.group("billing").waitUntilReady()
  // Some clients fetch ahead of a slow handler, so the test holds the Fetch after the first order.
  using fetch = broker.faults.on("Fetch", { topic: "orders", offset: 1 }).hold()
  await broker.produce("orders", orders("a"))
  await fetch.waitUntilHeld()
  await expect(broker.group("billing")).toBeCaughtUp()

  // While the service is stuck, an order arrives and expires. The default retention is 7 days.
  await broker.produce("orders", orders("expired"))
  await broker.clock.advance("8 days")
  await broker.produce("orders", orders("fresh"))

  fetch.open()
  await broker.waitForRequest({ api: "Fetch", error: "OFFSET_OUT_OF_RANGE" })

  // A consumer that resets to the latest offset would lose the fresh order too.
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a" }, { key: "fresh" }])
})
