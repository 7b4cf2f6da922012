// Uses every library entry, and the parts that the package loads on demand.
import assert from "node:assert/strict"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as Chronik from "chronik-effect"
import { AdminClient } from "chronik-effect/admin"
import { connectAdmin } from "chronik-effect/admin/promises"
import { connectQueue } from "chronik-effect/queue"
import { JobQueue } from "chronik-effect/queue/effect"
import { connectBroker, startBroker, startCluster } from "chronik-effect/testing"
import { TestBroker } from "chronik-effect/testing/effect"
import { Topic, Topics } from "chronik-effect/topics"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"

const OPTIONS = { topics: ["orders"], schemaRegistry: true, adminPort: 0, waitTimeout: "2 minutes" }
const SCHEMAS = {
  avro: { type: "record", name: "Order", fields: [{ name: "count", type: "int" }] },
  json: { type: "object", properties: { count: { type: "integer" } } },
  protobuf: 'syntax = "proto3"; message Order { int32 count = 1; }'
}

async function useRegistry(kit) {
  for (const [name, schema] of Object.entries(SCHEMAS)) {
    await kit.registerSchema(name, schema)
    await kit.produce(name, { value: { count: 2 } }, { valueSchema: name })
    assert.deepEqual((await kit.topic(name).records())[0].json(), { count: 2 })
  }
  assert.equal((await kit.adminClient.subjects()).subjects.length, 3)
}

async function useQueue({ brokers }, sasl) {
  const queue = await connectQueue({ brokers, sasl })
  const job = Promise.withResolvers()
  await queue.send("emails", "x".repeat(100_000))
  await queue.work("emails", ({ value }) => job.resolve(value), { group: "mailer" })
  assert.equal((await job.promise).length, 100_000)
  await queue.close()
}

async function useBroker() {
  const directory = mkdtempSync(join(tmpdir(), "chronik-surroundings-"))
  const broker = await startBroker({ ...OPTIONS, dataDir: directory, users: { alice: "secret" } })
  await broker.stop()
  await broker.start()
  await useRegistry(broker)
  await useQueue(broker, { mechanism: "SCRAM-SHA-256", username: "alice", password: "secret" })
  await broker.close()
  const copy = await startBroker({ from: directory })
  assert.equal((await copy.topic("emails").records()).length, 1)
  await copy.close()
  rmSync(directory, { recursive: true })
}

async function useCluster() {
  const cluster = await startCluster(OPTIONS)
  const leader = cluster.leaderOf("orders", 0)
  await cluster.kill(leader)
  await cluster.produce("orders", { value: "book" })
  await cluster.restart(leader)
  await useQueue(cluster)
  await cluster.close()
}

const useJobQueue = Effect.gen(function* () {
  const counts = (yield* JobQueue).topic("counts", Schema.BigInt)
  const first = yield* Deferred.make()
  yield* counts.send(8n)
  yield* counts.work((job) => Deferred.succeed(first, job.value), { group: "effects" })
  assert.equal(yield* Deferred.await(first), 8n)
}).pipe(Effect.scoped)

const useTopics = Effect.gen(function* () {
  const Sizes = Topic.make("sizes", Schema.BigInt)
  const first = yield* Deferred.make()
  yield* Sizes.send(9n)
  const consumer = Sizes.consume((record) => Deferred.succeed(first, record.value), { group: "sizes" })
  assert.equal(yield* Effect.raceFirst(consumer, Deferred.await(first)), 9n)
})

const useEmbedded = Effect.gen(function* () {
  const { bootstrap } = yield* Chronik.Broker
  yield* Effect.provide(useJobQueue, JobQueue.layer({ brokers: [bootstrap] }))
  yield* Effect.provide(useTopics, Topics.layer())
  const admin = yield* AdminClient
  assert.equal((yield* admin.topic({ topic: "counts" })).partitions.length > 0, true)
}).pipe(Effect.provide(AdminClient.layer()), Effect.provide(Chronik.layerMemory()))

const useTestBroker = Effect.gen(function* () {
  const broker = yield* TestBroker
  assert.deepEqual(yield* broker.produce("orders", { value: "book" }), [{ partition: 0, offset: 0 }])
}).pipe(Effect.provide(TestBroker.layer()))

/** Uses everything that sends no HTTP request. */
export async function useWithoutHttp() {
  await useBroker()
  await useCluster()
  await Effect.runPromise(Effect.andThen(useEmbedded, useTestBroker))
}

/** Returns a call of each client that sends HTTP requests to the broker. */
export const httpCalls = ({ admin: address }) => [
  () => connectAdmin({ address }).topic({ topic: "orders" }),
  () => connectBroker(address).then((remote) => remote.topic("orders").records()),
  () =>
    Effect.runPromise(
      Effect.provide(
        AdminClient.use((admin) => admin.topic({ topic: "orders" })),
        AdminClient.layer({ address })
      )
    )
]

export const startRemote = () => startBroker({ ...OPTIONS, remoteControl: true })

export async function useHttp() {
  const broker = await startRemote()
  for (const call of httpCalls(broker)) await call()
  assert.deepEqual(await (await fetch(`${broker.schemaRegistryUrl}/subjects`)).json(), [])
  await broker.close()
}
