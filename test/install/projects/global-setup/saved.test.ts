import { expect, test } from "chronik-effect/testing/vitest"

test.override({ brokerOptions: { from: process.env.ORDERS_FIXTURE! } })

test.concurrent.for(["lamp", "desk"])("adds a %s to its own copy", async (value, { broker }) => {
  await broker.produce("orders", { value })
  await expect(broker.topic("orders")).toHaveRecords([{ value: "book" }, { value: "pen" }, { value }])
})
