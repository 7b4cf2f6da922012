import { expect, orders, test } from "./fixtures.ts"

test("hands over the rest of a batch in a rebalance", async ({ broker, start, pricing }) => {
  await broker.produce("orders", orders("a", "b", "c"))
  using call = pricing.hold("b")
  // With this interval, KafkaJS looks for a rebalance after every record.
  await start(broker, "old", { heartbeatInterval: 0 })
  await call.reached

  // A second instance joins in the middle of the batch. KafkaJS assigns by name, so "new" gets the partition.
  const joined = start(broker, "new")
  await broker.group("billing").waitUntilRebalancing()
  call.release()
  await joined

  await expect(broker.group("billing")).toBeCaughtUp()
  await expect(broker.topic("invoices")).toHaveRecords([
    { key: "a", headers: { by: "old" } },
    { key: "b", headers: { by: "old" } },
    { key: "c", headers: { by: "new" } }
  ])
  // The old instance committed its progress, so the new one repeated no work.
  expect(pricing.calls).toEqual(["a", "b", "c"])
})
