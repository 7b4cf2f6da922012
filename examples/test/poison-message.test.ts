import { expect, orders, test } from "./fixtures.ts"

test("moves poison messages to the dead-letter topic, and continues", async ({ broker, start }) => {
  const poison = [{ value: "<order/>" }, { value: { id: "b", quantity: -1 } }]
  await broker.produce("orders", [...orders("a"), ...poison, ...orders("c")])

  await start(broker)
  await expect(broker.group("billing")).toBeCaughtUp()

  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a" }, { key: "c" }])
  await expect(broker.topic("dead-letters")).toHaveRecords([
    { value: "<order/>", headers: { reason: "The value is not a JSON object" } },
    { value: { id: "b", quantity: -1 }, headers: { reason: "The quantity is invalid" } }
  ])
})
