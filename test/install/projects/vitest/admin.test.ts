import { startBroker } from "chronik-effect/testing"
import { expect, onTestFinished, test } from "vitest"

test("reads the records of a topic", { timeout: 30_000 }, async () => {
  const { adminClient, close } = await startBroker()
  onTestFinished(close)
  await adminClient.createTopic({ topic: "orders", partitions: 3 })
  await adminClient.produce({ topic: "orders", records: [{ key: "alice", value: "book" }] })

  const values = []
  for await (const { value } of adminClient.records({ topic: "orders" })) values.push(value)
  expect(values).toEqual(["book"])
})
