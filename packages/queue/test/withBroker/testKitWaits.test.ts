/** What the kit's waits count, and what a worker's start and its retries cost. */

import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { setUp } from "./Fixture.ts"

it("a group is not caught up while a due job awaits its move, but it is before the job is due", async () => {
  const broker = await startBroker({ waitTimeout: 60_000 })
  onTestFinished(() => broker.close())
  const t = await setUp(broker)
  const group = broker.group(t.topic)
  await t.work()
  await t.queue.send(t.topic, "a", { delayMs: 3_600_000 })
  await group.waitUntilCaughtUp()
  await t.queue.close()
  await broker.clock.advance("1 hour")
  expect(await group.lag()).toBe(1)
  await expect(group.waitUntilCaughtUp({ timeout: 0 })).rejects.toThrow("1 due delayed job")
  const next = await setUp(broker)
  await next.queue.work(t.topic, (job) => t.started.push(job))
  await group.waitUntilCaughtUp()
  expect(t.started).toHaveLength(1)
})

it("a worker's start asks once for the features, and reuses the list of brokers", async () => {
  const broker = await startBroker()
  onTestFinished(() => broker.close())
  const t = await setUp(broker)
  await t.work()
  expect(broker.requests({ api: "ApiVersions" }).filter(({ connection }) => connection === 1)).toHaveLength(2)
  // Without reuse there are 18. A slow host adds one per second.
  expect(
    broker.requests({ api: "Metadata" }).filter(({ request }) => request.topics?.length === 0).length
  ).toBeLessThan(10)
})

it("a call that the controller rejects looks for the controller again", async () => {
  const broker = await startBroker()
  onTestFinished(() => broker.close())
  const t = await setUp(broker)
  broker.faults.on("IncrementalAlterConfigs").times(1).error("NOT_CONTROLLER")
  await t.work()
  const apis = broker.requests().map(({ api }) => api)
  expect(apis.slice(apis.indexOf("IncrementalAlterConfigs")).slice(1, 3)).toEqual([
    "Metadata",
    "IncrementalAlterConfigs"
  ])
})
