/** The default retention time, and jobs that have not run. */

import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { type Broker, type Cluster, startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { expect, it, onTestFinished } from "vitest"
import { RejectJob } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

const DAYS = 86_400_000

/** Leaves a waiting job in the topic, another in its retry topic, and a record in a topic without a group. */
async function withBacklog(broker: Broker | Cluster) {
  onTestFinished(() => broker.close())
  const t = await setUp(broker)
  await t.create(1)
  const worker = await t.work(() => Promise.reject(new RejectJob()))
  await t.send("a")
  await t.untilConfirmed("reject a#1")
  await worker.stop()
  await t.queue.redrive(t.topic)
  await t.send("b")
  await t.queue.send("other", "c")
  const countOf = async (topic: string) => (await broker.topic(topic).records()).length
  await broker.clock.advance(20 * DAYS)
  return { ...t, countOf }
}

it.each([
  ["one node", startBroker],
  ["three nodes", startCluster]
])("keeps jobs on %s until they have run", async (_, start) => {
  const broker = await start({ waitTimeout: 60_000 })
  const t = await withBacklog(broker)
  expect(await t.countOf("other")).toBe(0)
  const worker = await t.work()
  await t.untilConfirmed("reject a#1", "accept a#1", "accept b#1")
  await worker.stop()
  await broker.clock.advance(DAYS)
  expect([await t.countOf(t.topic), await t.countOf(retryTopicOf(t.topic, t.topic))]).toEqual([0, 0])
})

it.each(["topic", "broker"] as const)("shows the jobs that a longer retention of a %s deletes", async (kind) => {
  const broker = await startBroker({ waitTimeout: 60_000 })
  onTestFinished(() => broker.close())
  const t = await setUp(broker)
  await t.create(1)
  const worker = await t.work()
  await broker.produce(t.topic, { value: "1", timestamp: Date.now() - 20 * DAYS })
  await t.untilConfirmed("accept 1#1")
  await worker.stop()
  await broker.produce(t.topic, { value: "2", timestamp: Date.now() - 20 * DAYS })
  const set = { [kind === "topic" ? "retention.ms" : "log.retention.ms"]: "14d" }
  const plan = await broker.adminClient.plan({ call: "alterConfigs", kind, name: kind === "topic" ? t.topic : "", set })
  expect(plan.warnings.join()).toContain(`deletes 2 records of ${t.topic}`)
  if (kind === "topic") expect(plan.warnings.join()).toContain(`have not read: ${t.topic} (1 record)`)
  await broker.adminClient.applyPlan(plan)
  await broker.clock.advance(DAYS)
  expect(await broker.topic(t.topic).records()).toEqual([])
})

it("obeys a retention of the broker", async () => {
  const t = await withBacklog(await startBroker({ waitTimeout: 60_000, config: { "log.retention.hours": "168" } }))
  expect(await t.countOf(t.topic)).toBe(0)
})
