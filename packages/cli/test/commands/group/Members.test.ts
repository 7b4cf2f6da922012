/** What `group describe` and the admin API say about members, throttles, rebalances and losses, on three nodes. */

import { startCluster } from "@chronik-effect/testkit/index.ts"
import { type Consumer, Kafka, logLevel } from "kafkajs"
import { afterAll, expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const config = { "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0" }
const cluster = await startCluster({ nodes: 3, adminPort: 0, config, waitTimeout: "90 seconds" })
const admin = cluster.adminClient
afterAll(() => cluster.close())

const PATIENT = { timeout: 60_000 }
const cli = async (line: string): Promise<string> =>
  (await commandLine(...line.split(" "), "-b", cluster.bootstrap)).stdout

async function consume(groupId: string, clientId: string, topic: string): Promise<Consumer> {
  const kafka = new Kafka({ brokers: cluster.bootstrap.split(","), clientId, logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 200, heartbeatInterval: 200 })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async () => {} })
  return consumer
}

it("lists each member and subscribed topic, and names the trigger of a rebalance", { timeout: 120_000 }, async () => {
  for (const topic of ["orders", "refunds"]) await admin.createTopic({ topic, partitions: 1 })
  await admin.produce({ topic: "refunds", records: [{ value: "v" }] })
  await consume("billing", "shop", "orders")
  const canary = await consume("billing", "canary", "refunds")
  await expect.poll(() => cli("group describe billing"), PATIENT).toMatch(/Stable {2}2 members/)
  const text = await cli("group describe billing")
  expect(text).toMatch(/^orders +0 .* empty\nrefunds( +-){7} +not assigned$/m)
  expect(text).toMatch(
    /PARTITIONS +SUBSCRIBES +THROTTLED\n.* shop \S+ +[01] +orders +no\n.* canary \S+ +[01] +refunds +no$/m
  )
  expect(text).toContain("1 of 2 members has no partition.\nThe members have different subscriptions.")
  expect(text).toContain("No record has ever been written to the subscribed topic orders.")
  const members = [{ subscribed: ["orders"], throttled: false }, { subscribed: ["refunds"] }]
  const described = { subscribed: ["orders", "refunds"], members, unreadTopics: [{ topic: "refunds" }] }
  expect(JSON.parse(await cli("group describe billing --json"))).toMatchObject(described)
  expect(await admin.group({ group: "billing" })).toMatchObject(described)

  await canary.disconnect()
  await expect
    .poll(() => cli("group describe billing"), PATIENT)
    .toContain("rebalanced, because canary (127.0.0.1) left")
  const { rebalances } = await admin.group({ group: "billing" })
  expect(rebalances?.map(({ trigger }) => trigger)).toEqual(["left", "joined", "joined"])
})

it("names the quota that throttles a member on any node", { timeout: 120_000 }, async () => {
  await cli("quota set --default-client-id consumer_byte_rate=1KB --yes")
  const groups = [0, 1, 2].map((partition) => `slow-${partition}`)
  const leaders = new Set<number>()
  for (const topic of groups) {
    await admin.createTopic({ topic, partitions: 1, replicationFactor: 1 })
    leaders.add((await admin.topic({ topic })).partitions[0]!.leader)
    for (let batch = 0; batch < 8; batch++) await admin.produce({ topic, records: [{ value: "x".repeat(5_000) }] })
  }
  expect(leaders.size, "some leader must not be the coordinator").toBeGreaterThan(1)
  await Promise.all(groups.map((group) => consume(group, group, group)))
  for (const group of groups)
    await expect
      .poll(async () => {
        await admin.produce({ topic: group, records: [{ value: "x".repeat(5_000) }] })
        return cli(`group describe ${group}`)
      }, PATIENT)
      .toMatch(/The consumer_byte_rate quota throttles its member\..* consumer_byte_rate\n/s)
})

it("counts a loss on any node once, and keeps it when the coordinator moves", { timeout: 120_000 }, async () => {
  await admin.createTopic({ topic: "late", partitions: 3, replicationFactor: 1 })
  const partitions = [0, 1, 2]
  const records = partitions.flatMap((partition) => Array(10).fill({ value: "v", partition }))
  await admin.produce({ topic: "late", records })
  const reset = (group: string, offset: number) =>
    admin.resetGroup({ group, topics: [{ topic: "late" }], to: { offset } })
  await reset("late", 2)
  // This group deletes its records right after it has committed them.
  for (const offset of [2, 7]) await reset("tidy", offset)
  for (const partition of partitions) await admin.deleteRecords({ topic: "late", partition, offset: 7 })
  await reset("late", 9)
  const passed = async (group: string) => (await admin.group({ group })).positions.map((one) => one.passed?.records)
  await expect.poll(() => passed("late"), PATIENT).toEqual([5, 5, 5])
  expect(await passed("tidy")).toEqual([undefined, undefined, undefined])

  await reset("late", 10)
  const { partitions: offsets } = await admin.topic({ topic: "__consumer_offsets" })
  await cluster.restart(offsets[0]!.leader)
  await expect.poll(() => cli("group describe late"), PATIENT).toContain("removed up to 15 records")
})
