/** Checks both broker layers, and the error for a port that is in use. */
import { strictEqual } from "node:assert"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as Chronik from "chronik-effect"
import { Effect, Layer } from "effect"
import { Kafka, logLevel } from "kafkajs"

const dataDir = mkdtempSync(join(tmpdir(), "chronik-layers-"))

const topics = Effect.gen(function* () {
  const broker = yield* Chronik.Broker
  const admin = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING }).admin()
  yield* Effect.promise(async () => {
    await admin.connect()
    await admin.createTopics({ topics: [{ topic: "orders" }] })
  })
  const names = yield* Effect.promise(() => admin.listTopics())
  yield* Effect.promise(() => admin.disconnect())
  return { names, port: broker.port }
})

/** Each `provide` builds its own broker. */
const program = Effect.gen(function* () {
  const durable = yield* Effect.provide(topics, Chronik.layer({ dataDir }))
  const inMemory = yield* Effect.provide(topics, Layer.fresh(Chronik.layerMemory()))
  strictEqual(durable.names.includes("orders") && inMemory.names.includes("orders"), true)

  const taken = yield* Effect.scoped(
    Effect.gen(function* () {
      const first = yield* Chronik.Broker
      return yield* Effect.provide(Effect.void, Chronik.layerMemory({ port: first.port })).pipe(
        Effect.catchTag("BrokerNotStarted", (error) => Effect.succeed(error.message))
      )
    }).pipe(Effect.provide(Chronik.layerMemory()))
  )
  strictEqual(/^Port \d+ on 127\.0\.0\.1 is in use/.test(taken ?? ""), true, taken ?? "it started")
  return "the layers work"
})

console.log(await Effect.runPromise(program))
rmSync(dataDir, { recursive: true })
