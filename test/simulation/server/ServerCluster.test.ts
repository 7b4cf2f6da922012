/** A smoke test of real nodes in the simulator. */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect, Exit } from "effect"
import { expect, it } from "vitest"
import { makeProducer } from "../../support/Producer.ts"
import { readPartition } from "../../support/ReadRecords.ts"
import { drawOptions } from "../kernel/DrawOptions.ts"
import { Kernel } from "../kernel/Kernel.ts"
import { Trace } from "../kernel/Trace.ts"
import { ServerCluster } from "./ServerCluster.ts"

const text = (bytes: Uint8Array | null) => new TextDecoder().decode(bytes ?? new Uint8Array(0))

it.each([1, 3])("%i nodes start, create a topic, accept records with acks=all and return them", (count) => {
  const trace = new Trace()
  const kernel = new Kernel(1, drawOptions(1), trace)
  const values = Array.from({ length: 20 }, (_, i) => `record ${i}`)
  const seen = ServerCluster.simulated(() => {
    const cluster = new ServerCluster(kernel, count)
    cluster.start()
    kernel.run(10_000, 1_000_000, () => (cluster.serves ? "stop" : undefined))
    let seen: Exit.Exit<ReadonlyArray<string>, unknown> | undefined
    const client = cluster.makeClient()
    const work = Effect.gen(function* () {
      const kafka = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, waitForBroker: true })
      yield* createTopic(kafka, { name: "t", partitions: 2, replicationFactor: count })
      const producer = yield* makeProducer(kafka, { idempotent: true })
      const sent = []
      for (const value of values) sent.push(yield* producer.send("t", 1, [{ value: new TextEncoder().encode(value) }]))
      const first = sent[0]!.baseOffset
      const records = yield* readPartition(kafka, "t", 1, first, first + values.length)
      return records.map(({ value }) => text(value))
    })
    client.run(work, (exit) => {
      seen = exit
    })
    kernel.run(20_000, 1_000_000, () => (seen === undefined ? undefined : "stop"))
    return seen
  })
  expect(seen, trace.render(50)).toEqual(Exit.succeed(values))
})
