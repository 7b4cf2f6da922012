/** Sends during an outage, and to a broker in the same program. */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { resolve } from "node:path"
import { layerMemory } from "@chronik-effect/embedded/effect.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { TestBroker, TestCluster } from "@chronik-effect/testkit/runners/effect.ts"
import { Effect, Layer, Schema } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { JobQueue } from "../../src/effect.ts"

it.each([0, 3_600_000])("sends with a delay of %i are rejected before an outage fills the heap", async (delayMs) => {
  const broker = await startBroker()
  onTestFinished(broker.close)
  using gate = broker.faults.on("Produce").hold()
  const args = [
    "--max-old-space-size=96",
    resolve("packages/queue/test/withBroker/floodingSender.ts"),
    broker.bootstrap,
    `${delayMs}`
  ]
  const sender = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] })
  onTestFinished(() => void sender.kill())
  const exited = once(sender, "exit")
  expect(`${await Promise.race([once(sender.stdout, "data"), exited])}`).toContain(
    "could exhaust this process's memory"
  )
  await gate.open()
  expect(await exited).toEqual([0, null])
})

const sendOne = <E>(layer: Layer.Layer<JobQueue, E>) =>
  Effect.runPromise(
    Effect.provide(
      JobQueue.use((queue) => queue.topic("jobs", Schema.String).send("a")),
      layer
    )
  )

it.each<[string, Layer.Layer<never, unknown>]>([
  ["Broker", layerMemory()],
  ["TestBroker", TestBroker.layer()],
  ["TestCluster", TestCluster.layer()]
])("JobQueue uses the %s of its context", async (_, broker) => {
  expect(await sendOne(Layer.provide(JobQueue.layer(), broker))).toMatchObject({ offset: 0 })
})

it("JobQueue prefers explicit brokers, and guesses none", async () => {
  const broker = await startBroker()
  onTestFinished(broker.close)
  await sendOne(Layer.provide(JobQueue.layer({ brokers: broker.brokers }), layerMemory()))
  await broker.topic("jobs").waitForRecords(1)
  await expect(sendOne(JobQueue.layer({ clientId: "a" }))).rejects.toThrow("no embedded broker")
  await expect(sendOne(Layer.provide(JobQueue.layer(), [layerMemory(), TestBroker.layer()]))).rejects.toThrow(
    "more than one"
  )
})
