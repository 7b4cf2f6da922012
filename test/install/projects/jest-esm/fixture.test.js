import { withBroker } from "chronik-effect/testing/jest"

test(
  "the fixture and the matchers work in an ES module",
  withBroker(async (broker) => {
    await broker.produce("orders", { value: { item: "book" } })
    await expect(broker.topic("orders")).toHaveRecords([{ value: { item: "book" } }])
  })
)
