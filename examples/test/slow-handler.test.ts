import { expect, orders, test } from "./fixtures.ts"

test("sends no second invoice when a handler outlasts its session", async ({ broker, start, pricing }) => {
  await broker.produce("orders", orders("a"))
  using call = pricing.hold("a")
  await start(broker, "slow", { sessionTimeout: 300 })
  await call.reached

  // KafkaJS sends no heartbeats while a handler runs. The session expires, and another instance takes over.
  await start(broker, "fast")
  await expect(broker.group("billing")).toBeCaughtUp()

  // The slow handler finishes at last, and only then learns that it has left the group.
  call.release()
  await broker.waitForRequest({ clientId: "slow", error: "UNKNOWN_MEMBER_ID" })

  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a", headers: { by: "fast" } }])
})
