/** Lag as time, which `group describe`, the admin API and the metric must agree on. */

import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { Effect } from "effect"
import { afterAll, afterEach, expect, test } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { holdSleeps } from "../../../../../test/support/HeldSleeps.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { createTopic, produce, type Topic, utf8 } from "../../../../../test/support/raw/Requests.ts"
import { TransactionClient } from "../../../../../test/support/raw/TransactionClient.ts"

const DAY_MS = 86_400_000
const CONFIGS = { "retention.ms": "-1", "message.timestamp.after.max.ms": `${9 * DAY_MS}` }
const broker = await startEmbedded({
  adminPort: 0,
  config: {
    "authorizer.class.name": "standard",
    "allow.everyone.if.no.acl.found": "true",
    "log.cleaner.backoff.ms": "50"
  }
})
const admin = connectAdmin({ address: broker.admin })
const peer = await Peer.connect(broker.port)
afterEach(async () => {
  for (const { group } of (await admin.groups()).groups) await admin.deleteGroup({ group })
})
afterAll(async () => {
  peer.end()
  await broker.close()
})

const cli = (line: string) => commandLine(...line.split(" "), "-b", broker.bootstrap)
const samples = async (search: string) => (await admin.metrics({ search })).metrics[0]!.samples

/** Writes one batch of records with these ages in days. Null is no timestamp. */
const write = async (topic: Topic, ages: ReadonlyArray<number | null>, partition = 0) => {
  const records = ages.map((age) => ({
    key: utf8("k"),
    value: utf8("v"),
    timestamp: age === null ? -1 : Date.now() - age * DAY_MS
  }))
  const batch = buildBatch(records, { codec: Codec.GZIP, compress })
  expect((await produce(peer, topic, batch, { partition })).errorCode).toBe(0)
}

const commit = ({ name }: Topic, offset: number, share = false) =>
  admin.resetGroup({ group: name, topics: [{ topic: name }], to: { offset }, share })

/** A measurement that times out is null, so the tests poll. */
const lagsMs = async ({ name: group }: Topic): Promise<ReadonlyArray<number | null>> => {
  const seconds = (await samples("chronik_group_lag_seconds")).find(({ labels }) => labels.group === group)?.value
  return [
    JSON.parse((await cli(`group describe ${group} --json`)).stdout).positions[0].lagMs,
    (await admin.group({ group })).positions[0]!.lagMs,
    seconds === undefined ? null : seconds * 1_000
  ]
}
const days = async (topic: Topic) => (await lagsMs(topic)).map((ms) => ms && Math.floor(ms / DAY_MS))

test.each([false, true])("follows the offset inside a batch, deletions and the end (share: %s)", async (share) => {
  const topic = await createTopic(peer, `idle-${share}`, CONFIGS)
  await write(topic, [5, 4, 3, 2])
  await commit(topic, 1, share)
  await expect.poll(() => days(topic)).toEqual([4, 4, 4])
  expect((await cli(`group describe ${topic.name}`)).stdout).toMatch(/LAG-TIME +STATE\n.* 4d0h /)
  await commit(topic, 0, share)
  await expect.poll(() => days(topic)).toEqual([5, 5, 5])
  await admin.deleteRecords({ topic: topic.name, partition: 0, offset: 3 })
  await expect.poll(() => days(topic)).toEqual([2, 2, 2])
  await admin.deleteRecords({ topic: topic.name, partition: 0, offset: 4 })
  await expect.poll(() => lagsMs(topic)).toEqual([0, 0, 0])
})

test("counts an open transaction, but neither aborted records nor markers", async () => {
  const topic = await createTopic(peer, "booked", CONFIGS)
  const producer = new TransactionClient(peer, "teller", 2)
  await producer.initialize()
  await producer.send(topic, "open")
  await commit(topic, 0)
  await expect.poll(() => lagsMs(topic)).toEqual(Array(3).fill(expect.toSatisfy((ms) => ms > 0)))
  await producer.end(false)
  await expect.poll(() => lagsMs(topic)).toEqual([0, 0, 0])
  await write(topic, [3])
  await expect.poll(() => days(topic)).toEqual([3, 3, 3])
})

test("skips compacted records", async () => {
  const topic = await createTopic(peer, "compacted", {
    ...CONFIGS,
    "cleanup.policy": "compact",
    "max.compaction.lag.ms": "1",
    "segment.ms": "1"
  })
  // The second batch starts a new segment only if its timestamp is later.
  await write(topic, [5, 4, 3.01])
  await write(topic, [3])
  await commit(topic, 0)
  await expect.poll(async () => (await cli("group describe compacted")).stdout).toContain(" 3d0h")
  await expect.poll(() => days(topic)).toEqual([3, 3, 3])
})

test.each([null, -1])("is unknown for a record with the age %s, although another partition has no lag", async (age) => {
  const topic = await createTopic(peer, `untimed${age}`, CONFIGS, 2)
  await write(topic, [age])
  await commit(topic, 0)
  expect(await lagsMs(topic)).toEqual([null, null, null])
})

test("is unknown to a principal who may only describe the topic", async () => {
  const topic = await createTopic(peer, "secret", CONFIGS)
  await write(topic, [2])
  await commit(topic, 0)
  await cli("acl add ANONYMOUS describe --topic secret")
  await expect.poll(() => days(topic)).toEqual([null, 2, 2])
  expect(await cli("group describe secret")).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("Read permission")
  })
  expect(await admin.traces({ order: "failed", api: "Fetch" })).toEqual([])
})

test("a blocked state reveals only what the principal may describe or read", async () => {
  const producer = new TransactionClient(peer, "importer", 2)
  await producer.initialize(900_000)
  const topic = await createTopic(peer, "blocked", CONFIGS)
  await producer.send(topic, "open")
  await commit(topic, 0)
  const state = async () =>
    JSON.parse((await cli("group describe blocked --json")).stdout).positions[0]?.diagnosis.reason
  const check = async (): Promise<void> => {
    expect(await state()).toMatchObject({ _tag: "blocked", transactionalId: "importer" })
    await cli("acl add bob describe --transactional-id importer")
    expect(Object.keys(await state())).toEqual(["_tag", "offset", "producerId", "sinceMs", "forMs"])
    await cli("acl add ANONYMOUS describe --topic blocked")
    expect(Object.keys(await state())).toEqual(["_tag", "offset", "sinceMs", "forMs"])
  }
  await Effect.gen(function* () {
    const member = new GroupMember(yield* makeKafkaClient({ bootstrap: broker.bootstrap }), "blocked", "m", "blocked")
    yield* Effect.repeat(
      member.heartbeat(() => Effect.void),
      { until: ({ assigned }) => assigned.size > 0 }
    )
    yield* Effect.ensuring(Effect.promise(check), Effect.orDie(member.leave))
  }).pipe(Effect.scoped, Effect.runPromise)
})

test("scrapes take turns, read each record once, and do not count as consumers", async () => {
  const topic = await createTopic(peer, "wide", CONFIGS, 60)
  for (let partition = 0; partition < 60; partition++) await write(topic, [partition + 1], partition)
  const groups = Array.from({ length: 17 }, (_, i) => `wide-${i}`)
  for (const group of groups) await admin.resetGroup({ group, topics: [{ topic: "wide" }], to: "earliest" })
  const fetches = async () =>
    (await samples("chronik_request_duration")).find(({ labels }) => labels.api === "Fetch")?.value ?? 0
  const unmeasured = async () => (await samples("unmeasured"))[0]!.value
  const [before, sent] = [await fetches(), await samples("chronik_out_bytes")]
  // A scrape or its connection would time out after two seconds, and repeat the read in progress.
  using timeouts = holdSleeps((ms) => ms > 1_000 && ms <= 2_000)
  const [first, left] = (await admin.metrics({ search: "chronik_group_lag" })).metrics.slice(-2)
  expect(first!.samples.filter(({ labels }) => labels.topic === "wide")).toHaveLength(groups.length)
  expect(left!.samples[0]!.value).toBeGreaterThan(0)
  await Promise.all([unmeasured(), unmeasured(), unmeasured()])
  await expect.poll(unmeasured, { interval: 1 }).toBe(0)
  expect(Math.floor((await samples("chronik_group_lag_seconds"))[0]!.value / 86_400)).toBe(60)
  expect((await fetches()) - before).toBe(60 * groups.length)
  expect(timeouts.count).toBeGreaterThan(0)
  expect(await samples("chronik_out_bytes")).toEqual(sent)
})
