/** 10,000 partitions on one node: restarts and memory. `npm run bench -- budgets` measures restart time and idle CPU. */
import { readFileSync } from "node:fs"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { SOURCE_LAUNCHER } from "../support/Launcher.ts"
import { makeProducer } from "../support/Producer.ts"

const TOPICS = 100
const PARTITIONS = 100

let broker: BrokerProcess

beforeAll(async () => {
  // The memory limit is relative to an empty broker that was started from the sources.
  broker = await BrokerProcess.make({ args: ["--log-level", "warn"], entry: SOURCE_LAUNCHER })
  await broker.start()
})
afterAll(() => broker.dispose())

const withClient = <A, E>(use: (client: Effect.Success<ReturnType<typeof makeKafkaClient>>) => Effect.Effect<A, E>) =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: broker.bootstrap }), use)))

const produceEverywhere = (partitions: ReadonlyArray<number>) =>
  withClient((client) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(client)
      const value = new Uint8Array(100)
      yield* Effect.forEach(
        Array.from({ length: TOPICS }, (_, i) => i),
        (i) => Effect.forEach(partitions, (p) => producer.send(`many-${i}`, p, [{ value }]), { concurrency: 10 }),
        { concurrency: 10, discard: true }
      )
    })
  )

/** Restarts the broker, produces one record and returns its offset. */
const offsetAfterRestart = async (signal: "SIGKILL" | "SIGTERM"): Promise<number> => {
  await broker.end(signal)
  await broker.start()
  const { baseOffset } = await withClient((client) =>
    Effect.flatMap(makeProducer(client), (producer) => producer.send("many-7", 7, [{ value: new Uint8Array(10) }]))
  )
  return baseOffset
}

const status = (field: string) => {
  const line = readFileSync(`/proc/${broker.pid}/status`, "utf8").match(new RegExp(`${field}:\\s+(\\d+)`))
  return Number(line?.[1])
}

describe("10,000 partitions", () => {
  it("accept records after kill -9 and after a graceful stop, and need less than 150 MB", async () => {
    const rssEmpty = status("VmRSS")
    await withClient((client) =>
      Effect.forEach(
        Array.from({ length: TOPICS }, (_, i) => i),
        (i) => createTopic(client, { name: `many-${i}`, partitions: PARTITIONS }),
        { concurrency: 4, discard: true }
      )
    )
    await produceEverywhere(Array.from({ length: PARTITIONS }, (_, i) => i))
    expect(await offsetAfterRestart("SIGKILL")).toBe(1)
    expect(await offsetAfterRestart("SIGTERM")).toBe(2)
    await expect.poll(() => (status("VmRSS") - rssEmpty) / 1024).toBeLessThan(150)
  })
})
