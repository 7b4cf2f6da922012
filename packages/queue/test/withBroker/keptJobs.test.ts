/** The queue passes over no job at the limit of a read, and deletes none while it is in doubt. */

import { setShareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { Owners } from "@chronik-effect/client/jobs/Owners.ts"
import { rangesOf, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { ensureWaitTopic } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { deleteGroupAndRetries } from "@chronik-effect/client/letters/GroupDeletion.ts"
import { openTransactions } from "@chronik-effect/client/produce/Transactions.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { appendSkip } from "@chronik-effect/testkit/operations/ClockJobs.ts"
import { Effect } from "effect"
import { afterAll, afterEach, expect, it } from "vitest"
import { listOffset } from "../../../../test/support/Offsets.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { fetchPages, stableProgress } from "../../src/mover/WaitReader.ts"
import { range, setUp } from "./Fixture.ts"

const HOUR_MS = 3_600_000
const broker = await startBroker({ waitTimeout: 60_000 })
const { adminClient: admin, faults } = broker
afterAll(() => broker.close())
afterEach(() => faults.clear())

/** One fetch returns all these jobs, which fill several pages and more than one round of a redrive. */
async function withCompressedJobs() {
  const t = await setUp(broker)
  const offsets = range(7)
  await t.create(1)
  await t.withClient(
    Effect.fnUntraced(function* (client) {
      const producer = yield* makeProducer(client, { codec: Codec.GZIP })
      for (const offset of offsets)
        yield* producer.send(t.topic, 0, [{ value: Buffer.from(`${offset}`.padEnd(900_000)), timestamp: Date.now() }])
    })
  )
  return { ...t, offsets }
}

it("continues after a page that ends within its fetch", async () => {
  const t = await withCompressedJobs()
  const visited: Array<number> = []
  const ranges = await t.withClient((client) => rangesOf(client, t.topic))
  await t.withClient((client) => scan(client, ranges, ({ offset }) => visited.push(offset)))
  expect(visited).toEqual(t.offsets)
})

it("redrives every letter of a page whose originals need two rounds", async () => {
  const t = await withCompressedJobs()
  const accepted = t.offsets.map((offset) => `accept ${offset}#1`)
  await t.work()
  await t.untilConfirmed(...accepted)
  for (const offset of t.offsets) {
    const fields = Object.entries({ group: t.topic, topic: t.topic, partition: 0, offset })
    const headers = Object.fromEntries(fields.map(([name, text]) => [`__dlq.errors.${name}`, `${text}`]))
    await broker.produce(`dlq.${t.topic}`, { value: null, headers })
  }
  expect(await t.queue.redrive(t.topic)).toEqual({ redriven: t.offsets.length, failed: 0, failures: [] })
  await t.untilConfirmed(...accepted, ...accepted)
})

it("gives a mover neither the jobs nor the offsets of an open transaction", async () => {
  const t = await setUp(broker)
  const name = waitTopicOf(t.topic)
  const place = { topic: name, partition: 1 }
  await t.create(1)
  const gate = faults.on("EndTxn").hold()
  const committed = t.withClient(
    Effect.fnUntraced(function* (client) {
      yield* ensureWaitTopic(client, t.topic)
      const transactions = yield* openTransactions(client, { transactionalId: name, timeoutMs: 60_000 })
      yield* transactions!.commit({
        batches: [{ ...place, records: [{ value: null }] }],
        offsets: { groupId: name, memberId: "", generationId: -1, positions: [{ ...place, offset: 1 }] }
      })
    })
  )
  await gate.waitUntilHeld()
  const { topicId } = await t.withClient((client) => client.placement(name))
  const pages = () => t.withClient((client) => fetchPages(client, { name, topicId }, [{ ...place, offset: 0 }], 0))
  expect.soft(await pages()).toMatchObject([{ records: [], nextOffset: 0 }])
  const early = t.withClient((client) => Effect.provideService(stableProgress(client, name), RetryMsMax, 1))
  await expect.soft(early).rejects.toThrow("another worker's transaction")
  gate.open()
  await committed
  expect(await t.withClient((client) => stableProgress(client, name))).toMatchObject([{ offset: 1 }])
  await expect.poll(pages).toMatchObject([{ records: [{ offset: 0 }] }])
})

it("keeps a job that becomes due while its topic is missing", async () => {
  const t = await setUp(broker, { requestTimeoutMs: 5_000 })
  const skip = () => t.withClient((client) => appendSkip(client, waitTopicOf(t.topic), 2 * HOUR_MS))
  await t.work()
  await t.queue.send(t.topic, "a", { delayMs: HOUR_MS })
  await admin.deleteTopic({ topic: t.topic })
  await skip()
  await expect.poll(() => t.errors.join(), { timeout: 60_000 }).toMatch(/1 due jobs stay.*UNKNOWN_TOPIC/)
  await t.create(1)
  await expect.poll(() => skip().then(() => t.confirmed), { interval: 250 }).toEqual(["reject undefined#1"])
  expect(await t.deadLetters(1)).toMatchObject([{ value: '"a"' }])
})

it("keeps a deleted group's retries if it cannot tell whether dead letters need them", async () => {
  const t = await setUp(broker)
  const topic = retryTopicOf(t.topic, t.topic)
  await broker.produce(topic, { value: "1" })
  await t.withClient((client) => setShareOffsets(client, t.topic, [{ topic, partition: 0, offset: 1 }]))
  faults.on("DescribeConfigs").error("GROUP_AUTHORIZATION_FAILED")
  const warning = await t.withClient((client) => deleteGroupAndRetries(client, t.topic))
  expect(await t.withClient((client) => listOffset(client, topic, 0, EARLIEST))).toBe(0)
  expect(warning).toMatch(/remain.*GROUP_AUTHORIZATION_FAILED/)
})

it("ends a job with its topic only if all brokers know the new topic", async () => {
  await using cluster = await startCluster({ topics: ["jobs", "holder"] })
  const t = await setUp(cluster)
  await t.queue.close()
  const ask = <A>(question: (owners: Owners) => Effect.Effect<A>) =>
    t.withClient((client) => question(new Owners(client, "jobs", "holder")))
  let owner: string | undefined
  await expect.poll(async () => (owner = await ask(({ current }) => current))).toBeDefined()
  await cluster.adminClient.deleteTopic({ topic: "jobs" })
  await cluster.adminClient.createTopic({ topic: "jobs" })
  const haveEnded = () => ask((owners) => owners.haveEnded([owner]))
  await expect.poll(haveEnded).toEqual([true])
  for (const node of [1, 2, 3]) {
    using _stale = cluster.faults.on("Metadata", { node, topic: "holder" }).error("UNKNOWN_TOPIC_OR_PARTITION")
    expect(await haveEnded()).toEqual([false])
  }
})
