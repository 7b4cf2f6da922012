import { expect, orders, test } from "./fixtures.ts"

// Three nodes take far longer to start than one broker, so the setup is a hook and not part of the test's time.
test.beforeEach(async ({ cluster, start }) => {
  await start(cluster)
  await cluster.group("billing").waitUntilReady()
})

test("sends an invoice to the new leader after a leader change", async ({ cluster }) => {
  using write = cluster.faults.on("Produce", { topic: "invoices" }).hold()
  await cluster.produce("orders", orders("a"))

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
