import { expect, test } from "@jest/globals"
import { withBroker } from "chronik-effect/testing/jest"

test.concurrent.each(["alice", "bob"])(
  "%s has a broker of their own",
  withBroker(async (broker, key: string) => {
    await broker.produce("orders", { key, value: { item: "book" } })
    await expect(broker.topic("orders")).toHaveRecords([{ key, value: expect.objectContaining({ item: "book" }) }])
  })
)
