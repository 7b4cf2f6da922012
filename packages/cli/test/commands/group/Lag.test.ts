/** The lag in offsets, which `group describe`, the admin API, the metrics and `top` must agree on. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { GroupMember } from "@chronik-effect/client/consume/GroupMember.ts"
import { loadBetween } from "@chronik-effect/core/admin/Load.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import * as Effect from "effect/Effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, describe, expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const broker = await startBroker()
const admin = broker.adminClient
afterAll(() => broker.close())

const cli = (line: string) => commandLine(...line.split(" "), "-b", broker.bootstrap)
const withClient = <A>(use: (client: KafkaClient) => Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(Effect.scoped(Effect.flatMap(makeKafkaClient({ bootstrap: broker.bootstrap }), use)))

/** Creates a topic with ten records in each partition. */
async function fill(topic: string, partitions = 1, on: AdminApi = admin): Promise<void> {
  await on.createTopic({ topic, partitions, replicationFactor: 1 })
  const records = Array.from({ length: 10 * partitions }, (_, i) => ({ value: "v", partition: i % partitions }))
  await on.produce({ topic, records })
}

/** Returns the group's totals from the command, its own call and the list. */
const totals = async (group: string) => [
  JSON.parse((await cli(`group describe ${group} --json`)).stdout),
  await admin.group({ group }),
  (await admin.groups({ lag: true })).groups.find((one) => one.group === group)
]

async function metric(name: string, group: string, on: AdminApi = admin): Promise<number | undefined> {
  const { samples } = (await on.metrics({ search: name })).metrics.find((one) => one.name === name)!
  return samples.find(({ labels }) => labels.group === group)?.value
}

const thrice = (total: object) => [total, total, total]

describe("a member that has not committed", () => {
  async function expectUnknownLag(name: string): Promise<void> {
    await admin.deleteRecords({ topic: name, partition: 0, offset: 3 })
    const reason = { _tag: "lag-from-log-start", topic: name, partitions: [0] }
    const total = { lag: 7, lagMin: 0, isLagPartial: true, lagMax: 7, findings: [{ level: "unknown", reason }] }
    await expect.poll(() => totals(name)).toMatchObject(thrice(total))
    expect((await cli(`group describe ${name}`)).stdout).toContain("at most 7 records")
    expect(await metric("chronik_group_lag_unknown_partitions", name)).toBe(1)
    for (const absent of ["lag_records", "deleted_records", "lag_seconds"])
      expect(await metric(`chronik_group_${absent}`, name)).toBeUndefined()
  }

  it("has an unknown lag with an upper bound in the classic protocol", async () => {
    await fill("classic")
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: "classic", maxWaitTimeInMs: 50 })
    await consumer.subscribe({ topic: "classic", fromBeginning: true })
    await consumer.run({ autoCommit: false, eachMessage: async () => {} })
    await expectUnknownLag("classic").finally(() => consumer.disconnect())
  })

  it("has the same in the consumer protocol, also once it has left without reaching the end", async () => {
    await fill("modern")
    await withClient(
      Effect.fnUntraced(function* (client) {
        const member = new GroupMember(client, "modern", "member-1", "modern")
        const heartbeat = member.heartbeat(() => Effect.void)
        yield* Effect.repeat(heartbeat, { until: ({ assigned }) => assigned.size > 0 })
        yield* Effect.promise(() => expectUnknownLag("modern"))
        yield* member.leave
      })
    )
    expect(await totals("modern")).toMatchObject(thrice({ isLagPartial: true, lagMax: 7 }))
  })
})

it("tells deleted records from waiting ones, and keeps their total once the group has passed them", async () => {
  await fill("late")
  await admin.resetGroup({ group: "late", topics: [{ topic: "late" }], to: { offset: 2 } })
  await admin.deleteRecords({ topic: "late", partition: 0, offset: 7 })
  const reason = { _tag: "unread-records-deleted", topic: "late", partitions: [0], records: 5 }
  expect(await totals("late")).toMatchObject(thrice({ lag: 3, deleted: 5, findings: [{ reason }] }))
  expect((await admin.group({ group: "late" })).positions).toMatchObject([{ committed: 2, lag: 3, deleted: 5 }])
  expect((await cli("group describe late")).stdout).toContain("removed up to 5 records")
  expect(await metric("chronik_group_lag_records", "late")).toBe(3)
  expect(await metric("chronik_group_deleted_records", "late")).toBe(5)
  await admin.resetGroup({ group: "late", to: "earliest" })
  await admin.resetGroup({ group: "late", to: "latest" })
  const passed = { ...reason, passedAgoMs: expect.any(Number) }
  expect(await totals("late")).toMatchObject(thrice({ lag: 0, deleted: 5, findings: [{ reason: passed }] }))
  expect(await metric("chronik_group_lost_records_total", "late")).toBe(5)
  expect((await commandLine("doctor", broker.bootstrap)).stdout).toContain("5 records of late were deleted")
  expect(await Array.fromAsync(admin.events({ kinds: ["records-lost"], last: 1_000, follow: false }))).toMatchObject([
    { group: "late", topic: "late", text: expect.stringContaining("up to 5 records") }
  ])
  expect(await metric("chronik_group_deleted_records", "late")).toBeUndefined()
})

it("does not let an offset beyond the end cancel another partition's lag", async () => {
  await fill("ahead", 2)
  const offsets = [20, 0].map((offset, partition) => ({ topic: "ahead", partition, offset }))
  await withClient((client) => setGroupOffsets(client, "ahead", offsets))
  const findings = [{ reason: { _tag: "offset-beyond-log-end", partitions: [0] } }]
  expect(await totals("ahead")).toMatchObject(thrice({ lag: 10, findings }))
})

it("does not show a group as caught up if it has no offset in a partition with records", async () => {
  await fill("half", 3)
  await admin.deleteRecords({ topic: "half", partition: 2 })
  await admin.resetGroup({ group: "half", topics: [{ topic: "half", partitions: [0] }], to: "latest" })
  const findings = [{ reason: { _tag: "lag-omits-partitions", partitions: [1] } }]
  expect(await totals("half")).toMatchObject(thrice({ lag: 0, isLagPartial: true, findings }))
  expect((await totals("half")).map(({ diagnosis }) => diagnosis)).toEqual(Array(3).fill(undefined))
  expect(await metric("chronik_group_lag_unknown_partitions", "half")).toBe(1)
})

it("tells a user that the lag leaves out a forbidden topic, without naming it", async () => {
  const config = { "authorizer.class.name": "standard" }
  await using guarded = await startEmbedded({ adminPort: 0, users: { root: "secret" }, config })
  const root = connectAdmin({ address: guarded.admin })
  await Promise.all([fill("open", 1, root), fill("forbidden", 1, root)])
  const topics = [{ topic: "open" }, { topic: "forbidden" }]
  for (const share of [false, true]) await root.resetGroup({ group: `g-${share}`, topics, to: "earliest", share })
  await root.setPassword({ user: "alice", password: "hers" })
  const read = { principal: "User:alice", operation: "read" } as const
  await root.createAcls({
    acls: [
      { ...read, resourceType: "topic", resourceName: "open" },
      { ...read, resourceType: "group", resourceName: "*" }
    ]
  })
  const alice = connectAdmin({ address: guarded.admin, user: "alice", password: "hers" })
  const { groups } = await alice.groups({ lag: true })
  const seen = [...groups, ...(await Promise.all(groups.map(({ group }) => alice.group({ group }))))]
  const findings = [{ level: "unknown", reason: { _tag: "lag-topics-hidden" } }]
  expect(seen).toMatchObject(Array(4).fill({ lag: 10, isLagPartial: true, findings }))
  expect(JSON.stringify(seen)).not.toContain("forbidden")
})

it("counts the partitions of other nodes, and says what a dead node hides", { timeout: 120_000 }, async () => {
  const config = { "offsets.topic.num.partitions": "3", "offsets.topic.replication.factor": "1" }
  await using cluster = await startCluster({ nodes: 3, adminPort: 0, config, waitTimeout: "90 seconds" })
  const first = cluster.adminClient
  await fill("wide", 3, first)
  // These ids belong to different partitions of __consumer_offsets.
  const [groups, shares] = [[..."abc"], [..."def"]]
  for (const group of [...groups, ...shares])
    await first.resetGroup({ group, topics: [{ topic: "wide" }], to: "earliest", share: shares.includes(group) })
  const lagsInTop = async () => {
    const snapshot = await first.metrics()
    return loadBetween(snapshot, snapshot).lags.map(({ group: _, ...lag }) => lag)
  }
  await expect.poll(lagsInTop).toEqual([{ records: 30 }, { records: 30 }])

  await cluster.kill(3)
  await expect.poll(lagsInTop, { timeout: 60_000 }).toEqual(Array(2).fill({ records: 20, isPartial: true }))
  await expect
    .poll(async () => (await first.topics({ search: "wide" })).topics[0]!.offline, { timeout: 60_000 })
    .toBe(1)
  const partial = { lag: 20, isLagPartial: true, findings: [{ level: "unknown", reason: { _tag: "lag-unknown" } }] }
  const listed = await first.groups({ lag: true })
  expect(listed).toMatchObject({
    groups: Array(4).fill(partial),
    findings: [{ reason: { _tag: "coordinator-unavailable", listed: "groups" } }]
  })
  const run = (...words: Array<string>) => commandLine("group", ...words, "-b", cluster.node(1).bootstrap)
  expect(await run("list")).toMatchObject({ code: 0, stderr: expect.stringContaining("may lack groups") })
  for (const { group } of listed.groups)
    expect(await run("describe", group)).toMatchObject({ code: 0, stderr: expect.stringContaining("at least 20") })
})

describe("group delete-offsets", () => {
  const places = async (group: string) =>
    (await admin.group({ group })).positions.map(({ topic, partition }) => `${topic}-${partition}`)

  it.each([false, true])("deletes one topic's offsets, and keeps the others (share: %s)", async (share) => {
    const [group, kept, old] = [`tidy-${share}`, `kept-${share}`, `old-${share}`]
    await Promise.all([fill(kept), fill(old)])
    await admin.resetGroup({ group, topics: [{ topic: kept }, { topic: old }], to: "earliest", share })
    const line = `group delete-offsets ${group} --topic ${old}`
    expect((await cli(`${line} --dry-run`)).stdout).toContain(`In ${old}-0, group ${group} will lose its offset 0.`)
    expect(await places(group)).toEqual([`${kept}-0`, `${old}-0`])
    expect(await cli(`${line} --yes`)).toMatchObject({ code: 0, stdout: expect.stringContaining("have been deleted") })
    expect(await places(group)).toEqual([`${kept}-0`])
    expect(await cli(line)).toMatchObject({ code: 0, stdout: `Group ${group} has no offsets in ${old}.\n` })
  })

  it("takes partitions, and rejects a missing topic or group", async () => {
    await fill("some", 3)
    await admin.resetGroup({ group: "some", topics: [{ topic: "some" }], to: "latest" })
    expect(await cli("group delete-offsets some --topic some:0,2")).toMatchObject({ code: 0 })
    const rejected = (code: number, text: string) => ({ code, stderr: expect.stringContaining(text) })
    expect(await cli("group delete-offsets some")).toMatchObject(rejected(2, "--topic"))
    expect(await cli("group delete-offsets some --topic some --topic x")).toMatchObject(rejected(2, "--topic"))
    expect(await cli("group delete-offsets some --topic some:7")).toMatchObject(rejected(1, "no partition 7"))
    expect(await cli("group delete-offsets nobody --topic some")).toMatchObject(rejected(1, "GROUP_ID_NOT_FOUND"))
    expect(await places("some")).toEqual(["some-1"])
  })
})

it("prints a reset as JSON, with its findings", async () => {
  await fill("json")
  const moves = [{ topic: "json", partition: 0, from: null, to: 10 }]
  for (const executed of [false, true]) {
    const { stdout } = await cli(`group reset json --topic json --to-latest --json${executed ? " --execute" : ""}`)
    expect(JSON.parse(stdout)).toMatchObject({ executed, moves, findings: [{ reason: { _tag: "group-created" } }] })
  }
})
