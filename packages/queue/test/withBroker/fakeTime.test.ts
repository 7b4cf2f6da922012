/** A broker that runs from source uses the fake timers too, and would lose its pending ones if it outlived them. */

import { startBroker } from "@chronik-effect/testkit/index.ts"
import { it, onTestFinished, vi } from "vitest"
import { RetryJob } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

it("delays and retries a job while fake time follows real time", async () => {
  const broker = await startBroker()
  vi.useFakeTimers({ shouldAdvanceTime: true })
  onTestFinished(() => broker.close().finally(() => vi.useRealTimers()))
  const t = await setUp(broker)
  await t.work(({ attempt }) => attempt === 1 && Promise.reject(new RetryJob("busy", { delayMs: 300 })))
  await t.queue.send(t.topic, "a", { delayMs: 300 })
  await t.untilConfirmed("release a#1", "accept a#2")
})
