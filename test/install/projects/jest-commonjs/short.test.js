// Only starts and stops a broker. A module that the broker loaded late would fail here, after Jest's teardown.
const { startBroker } = require("chronik-effect/testing")

test("a broker starts and stops", async () => {
  const broker = await startBroker()
  expect(broker.bootstrap).toMatch(/^127\.0\.0\.1:\d+$/)
  await broker.close()
})
