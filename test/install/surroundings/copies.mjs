// `node copies.mjs OTHER`: uses the package beside a second copy, which is installed under the name OTHER.
import assert from "node:assert/strict"
import { mkdtempSync, rmSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { join } from "node:path"
import * as Effect from "effect/Effect"

const require = createRequire(import.meta.url)
const OPTIONS = { topics: ["orders"], adminPort: 0, remoteControl: true, waitTimeout: "2 minutes" }

/** Loads the entries that exist in both module formats with `load`. */
const copyOf = async (name, load) => ({
  ...(await load(`${name}/testing`)),
  ...(await load(`${name}/admin/promises`)),
  queue: await load(`${name}/queue`),
  Chronik: await import(name),
  AdminClient: (await import(`${name}/admin`)).AdminClient,
  effectQueue: await import(`${name}/queue/effect`),
  TestBroker: (await import(`${name}/testing/effect`)).TestBroker
})

async function brokers(one, other) {
  const dataDir = mkdtempSync(join(tmpdir(), "chronik-copies-"))
  const broker = await one.startBroker({ ...OPTIONS, dataDir })
  await assert.rejects(other.startBroker({ dataDir }), /is in use by process/)
  await assert.rejects(other.startBroker({ port: broker.port }), /is in use/)
  const remote = await other.connectBroker(broker.admin)
  await remote.produce("orders", [{ value: "book" }, { value: "pen" }])
  await assert.rejects(remote.topic("orders").waitForRecords(3, { timeout: 0 }), { name: "WaitTimeoutError" })
  await broker.close()
  rmSync(dataDir, { recursive: true })
}

/** `newer` must be able to read the data format of `older`. */
async function snapshot(older, newer) {
  const broker = await older.startBroker(OPTIONS)
  await broker.produce("orders", { value: "book" })
  const fork = await newer.startBroker({ from: await broker.snapshot() })
  await broker.close()
  assert.equal((await fork.topic("orders").records()).length, 1)
  await fork.close()
}

async function errors(one, other, broker) {
  for (const admin of [broker.adminClient, one.connectAdmin({ address: broker.admin })]) {
    const error = await admin.topic({ topic: "absent" }).catch((thrown) => thrown)
    assert.ok(other.isAdminError(error, "NotFound") && error instanceof other.AdminError, error)
  }
}

/** Returns what a worker of one copy does with a job whose handler throws `error`. */
async function outcomeOf(one, { brokers }, topic, error) {
  const queue = await one.queue.connectQueue({ brokers })
  const outcome = Promise.withResolvers()
  await queue.send(topic, 1)
  const options = { group: topic, onError: () => {}, onAcknowledged: (_, how) => outcome.resolve(how) }
  await queue.work(topic, () => Promise.reject(error), options)
  return outcome.promise.finally(() => queue.close())
}

/** `newer` must recognize errors by their tags, which older releases do not. */
async function jobs(older, newer) {
  const broker = await newer.startBroker(OPTIONS)
  const rejection = new older.queue.RejectJob("The card has expired")
  assert.equal(await outcomeOf(newer, broker, "rejected", rejection), "reject")
  assert.ok(new older.queue.RetryJob("The bank is busy") instanceof newer.queue.RetryJob)
  const queue = await older.queue.connectQueue({ brokers: broker.brokers })
  await queue.close()
  await assert.rejects(queue.send("orders", 1), (error) => error instanceof newer.queue.QueueError)
  await broker.close()
}

function services(one, other, { brokers }) {
  const program = Effect.gen(function* () {
    assert.ok((yield* other.Chronik.Broker).port > 0)
    yield* (yield* one.AdminClient).createTopic({ topic: "shared" })
    assert.ok(yield* other.effectQueue.JobQueue)
  }).pipe(
    Effect.provide(one.effectQueue.JobQueue.layer({ brokers })),
    Effect.provide(other.AdminClient.layer()),
    Effect.provide(one.Chronik.layerMemory())
  )
  const kit = other.TestBroker.use((broker) => broker.produce("orders", { value: "book" }))
  return Effect.runPromise(Effect.andThen(program, Effect.provide(kit, one.TestBroker.layer())))
}

async function together(one, other) {
  await brokers(one, other)
  const broker = await one.startBroker(OPTIONS)
  for (const check of [errors, services]) await check(one, other, broker)
  await broker.close()
}

const imported = await copyOf("chronik-effect", (id) => import(id))
const required = await copyOf("chronik-effect", require)
assert.equal(imported.startBroker, required.startBroker)
assert.equal(imported.queue.connectQueue, required.queue.connectQueue)
const second = await copyOf(process.argv[2], require)
assert.notEqual(imported.startBroker, second.startBroker)

await together(imported, required)
await together(imported, second)
await together(second, imported)
await snapshot(second, imported)
await jobs(second, imported)
console.log("done")
