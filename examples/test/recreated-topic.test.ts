import { expect, orders, test } from "./fixtures.ts"

test("bills the orders of a topic that was deleted and recreated", async ({ broker, start }) => {
  await broker.produce("orders", orders("a", "b"))
  await start(broker)
  await expect(broker.group("billing")).toBeCaughtUp()

  await broker.adminClient.deleteTopic({ topic: "orders" })
  // The consumer notices in a Fetch or in a metadata refresh, whichever comes first.
  await broker.waitForRequest({ topic: "orders", error: "UNKNOWN_TOPIC_OR_PARTITION" })
  await broker.adminClient.createTopic({ topic: "orders" })

  // Offsets start again, so a service that recognizes duplicates by their offset would drop this order.
  expect(await broker.produce("orders", orders("c"))).toEqual([{ partition: 0, offset: 0 }])
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a" }, { key: "b" }, { key: "c" }])
})
