import { expect, orders, test } from "./fixtures.ts"

test("sends an invoice to the new leader after a leader change", async ({ cluster, start }) => {
  using write = cluster.faults.on("Produce", { topic: "invoices" }).hold()
  await cluster.produce("orders", orders("a"))
  await start(cluster)

  // The leader changes while the invoice is on its way to the old one.
  await write.waitUntilHeld()
  const leader = await cluster.moveLeader("invoices", 0)
  write.open()
  await expect(cluster.group("billing")).toBeCaughtUp()

  const attempts = cluster.requests({ api: "Produce", topic: "invoices" })
  expect(attempts.at(0)).toMatchObject({ errors: ["NOT_LEADER_OR_FOLLOWER"] })
  expect(attempts.at(-1)).toMatchObject({ node: leader, errors: [] })
  await expect(cluster.topic("invoices")).toHaveRecords([{ key: "a" }])
})
