const { AdminError, connectAdmin } = require("chronik-effect/admin/promises")
const { startBroker } = require("chronik-effect/testing")

test("both admin clients work under fake timers, and share their error guard", async () => {
  const broker = await startBroker({ adminPort: 0 })
  jest.useFakeTimers()
  try {
    for (const admin of [broker.adminClient, connectAdmin({ address: broker.admin })]) {
      expect((await admin.metrics()).metrics.length).toBeGreaterThan(0)
      await expect(admin.topic({ topic: "nobody" })).rejects.toBeInstanceOf(AdminError)
    }
  } finally {
    jest.useRealTimers()
    await broker.close()
  }
}, 30_000)
