import { test as base, expect } from "@playwright/test"
import { type Broker, startBroker } from "chronik-effect/testing"
import { startApp } from "./app.js"

const test = base.extend<object, { broker: Broker }>({
  broker: [
    // biome-ignore lint/correctness/noEmptyPattern: Playwright requires a pattern here
    async ({}, use) => {
      const broker = await startBroker({ topics: ["orders"] })
      await use(broker)
      await broker.close()
    },
    { scope: "worker" }
  ],
  baseURL: async ({ broker }, use) => {
    await broker.reset()
    const app = await startApp(broker.brokers)
    await use(app.url)
    await app.stop()
  }
})

for (const item of ["book", "pen"]) {
  test(`orders a ${item}`, async ({ request, broker }) => {
    await expect(await request.post("/orders", { data: { item } })).toBeOK()

    const records = await broker.topic("orders").waitForRecords(1)
    expect(records.map((record) => record.json())).toEqual([{ item }])
  })
}
