import { expect, orders, test } from "./fixtures.ts"

test("recovers when it commits after losing its partition", async ({ broker, start, pricing }) => {
  const group = broker.group("billing")
  using commit = broker.faults.on("OffsetCommit", { clientId: "old" }).hold()
  await broker.produce("orders", orders("a"))
  await start(broker, "old")
  await commit.waitUntilHeld()

  // While the commit is on its way, the partition moves to another instance, which gets further.
  await group.evict("old")
  await start(broker, "new")
  await broker.produce("orders", orders("b"))
  await expect(group).toBeCaughtUp()

  // The broker rejects the late commit, which would move the offset back. The old instance joins again.
  commit.open()
  await broker.waitForRequest({ api: "OffsetCommit", clientId: "old", error: "UNKNOWN_MEMBER_ID" })
  await group.waitUntilReady({ members: 2 })

  expect(await group.lag()).toBe(0)
  expect(pricing.calls).toEqual(["a", "a", "b"])
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "a" }, { key: "b" }])
})
