import { expect, orders, test } from "./fixtures.ts"

test("stores one invoice when the producer retries after a lost response", async ({ broker, start }) => {
  // The broker stores the invoice, and then closes the connection instead of responding.
  broker.faults.on("Produce", { topic: "invoices" }).times(1).after().disconnect()
  await broker.produce("orders", orders("a"))

  await start(broker)
  await expect(broker.group("billing")).toBeCaughtUp()

  // The producer sent the invoice twice. It is idempotent, so the broker recognized the retry.
  const attempts = broker.requests({ api: "Produce", topic: "invoices" })
  expect(attempts.map(({ outcome }) => outcome)).toEqual(["disconnected", "answered"])
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a", value: { total: 20 } }])
})
