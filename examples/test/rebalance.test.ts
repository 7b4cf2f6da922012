import { expect, orders, test, waitUntilNotified, watchful } from "./fixtures.ts"

test("hands over the rest of a batch in a rebalance", async ({ broker, start, pricing }) => {
  await broker.produce("orders", orders("a", "b", "c"))
  using call = pricing.hold("b")
  await start(broker, "old", watchful)
  await call.reached

  // A second instance joins in the middle of the batch. Partitions are assigned by name, so "new" gets this one.
  const joined = start(broker, "new")
  await waitUntilNotified(broker, "old")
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
