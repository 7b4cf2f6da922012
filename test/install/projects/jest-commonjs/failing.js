// Each of these tests fails, or fails the file. `checkFailures.js` runs them and reads Jest's output.
const assert = require("node:assert")
const { withBroker } = require("chronik-effect/testing/jest")

const options = { topics: ["orders"] }

test(
  "wrong value",
  withBroker(options, async (broker) => {
    await broker.produce("orders", { value: "book" })
    await expect(broker.topic("orders")).toHaveRecords([{ value: "pen" }])
  })
)

test(
  "node assertion",
  withBroker(options, () => assert.strictEqual(1, 2))
)

test(
  "unused fault",
  withBroker(options, (broker) => void broker.faults.on("Produce").disconnect())
)

test("awaited inside", async () => {
  await withBroker(() => assert.fail("The callback ran."))
})

test("not awaited inside", () => {
  withBroker(() => {})
})

test(
  "done callback",
  withBroker((_broker, done) => setImmediate(() => done?.()))
)

test(
  "generator",
  withBroker(function* () {})
)

test(
  "hangs",
  withBroker(options, (broker) => broker.topic("orders").waitForRecords(1, { timeout: "1 hour" })),
  1
)
