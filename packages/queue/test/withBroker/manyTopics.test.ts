/** The topics of one queue do not wait for each other. */

import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it } from "vitest"
import { setUp } from "./Fixture.ts"

const broker = await startBroker({ waitTimeout: 60_000 })
afterAll(() => broker.close())

it("holds up neither sends nor other topics' moves with a slow transaction", async () => {
  const t = await setUp(broker)
  const name = waitTopicOf(t.topic)
  const gate = broker.faults.on("EndTxn", { where: ({ request }) => request.transactionalId === name }).hold()
  await t.queue.send(t.topic, "a", { delayMs: 1 })
  await t.work()
  await gate.waitUntilHeld()
  const ran = Promise.withResolvers<unknown>()
  await t.queue.send("other", "b", { delayMs: 1 })
  await t.queue.work("other", ({ value }) => ran.resolve(value))
  expect([await ran.promise, t.errors]).toEqual(["b", []])
  gate.open()
  await t.untilConfirmed("accept a#1")
})
