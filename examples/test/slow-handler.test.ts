import { expect, orders, shortSession, test } from "./fixtures.ts"

test("sends no second invoice when a handler outlasts its session", async ({ broker, start, pricing }) => {
  await broker.produce("orders", orders("a"))
  using call = pricing.hold("a")
  await start(broker, "slow", shortSession)
  await call.reached

  // The slow instance loses its place in the group, and another instance takes over.
  await start(broker, "fast")
  await expect(broker.group("billing")).toBeCaughtUp()
  expect((await broker.group("billing").describe()).members).toMatchObject([{ clientId: "fast" }])

  // The slow handler finishes at last, and only then does its instance join again.
  broker.clearRequests()
  call.release()
  await broker.waitForRequest({ api: "JoinGroup", clientId: "slow" })

  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a", headers: { by: "fast" } }])
})
