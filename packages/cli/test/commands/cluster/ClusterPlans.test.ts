/** The plans for replicas and nodes. One cluster with a held upgrade loses a node, in the order of these tests. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { openClients } from "@chronik-effect/admin/NodeClient.ts"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { HELD_UPGRADE, NEXT_FORMAT } from "../../../../../test/support/NextRelease.ts"
import { Site } from "../../../../../test/support/Site.ts"

const site = new Site()
const clients = openClients()
let admin: AdminApi
const run = (line: string) => commandLine(...line.split(" "), "-b", site.node().bootstrap)
const adminAddress = (): string => `127.0.0.1:${site.node().report.admin!.port}`
const json = async (line: string) => JSON.parse((await run(`${line} --json`)).stdout)
const settled = () => expect.poll(() => admin.cluster()).toMatchObject({ healthy: true, moves: [] })
const offsetsOf = async (group: string): Promise<ReadonlyArray<number>> =>
  (await json(`group describe ${group}`)).positions.map(({ committed }: { committed: number }) => committed)

beforeAll(async () => {
  await site.startCluster(3, () => HELD_UPGRADE)
  admin = clients.connect({ address: adminAddress() })
  await run("topic create orders lost -p 2 -r 3")
  for (const partition of [0, 1]) await admin.produce({ topic: "lost", records: [{ value: "a", partition }] })
  await run("group reset billing --topic lost --to-latest --execute")
  await run("group reset workers --share --topic lost --to-latest --execute")
  await run("group reset active --topic lost:0 --to-latest --execute")
})
afterAll(async () => {
  await clients.close()
  await site[Symbol.asyncDispose]()
})

it("a reassignment to one node warns before it happens", async () => {
  const before = await json("topic describe lost")
  expect(await run("cluster reassign lost --replicas 3 --dry-run")).toMatchObject({
    stdout: expect.stringMatching(/lost-1 will move from .* to node 3. Its data on nodes \d, \d will be deleted/),
    stderr: expect.stringContaining("leaves 1 replica instead of 3. The replicas are a list of node IDs")
  })
  for (const line of ["reassign lost -r 1", "rebalance --spread", "rebalance -r 3", "remove-node 3 --fewer-replicas"])
    expect((await run(`cluster ${line} --dry-run`)).stdout).toContain("Dry run")
  expect(await json("topic describe lost")).toEqual(before)
  const plan = await admin.plan({ call: "reassign", topic: "lost", replicas: [3] })
  expect(plan).toMatchObject({ change: { partitions: [0, 1] }, warnings: [expect.stringContaining("1 replica")] })
  expect((await admin.applyPlan({ ...plan, yes: true })).result).toEqual([])
  await settled()
})

it("a new replication factor makes the moves that its plan shows, and an older plan is then stale", async () => {
  const older = await admin.plan({ call: "reassign", topic: "orders", replicas: [1, 2] })
  const plan = await admin.plan({ call: "setReplicationFactor", topic: "orders", replicationFactor: 2 })
  expect((await admin.applyPlan({ ...plan, yes: true })).result).toEqual({ moves: 2, refused: [] })
  await settled()
  const replicas = (await admin.topic({ topic: "orders" })).partitions.map((one) => one.replicas.join())
  expect(replicas).toEqual(plan.effects.map(({ to }) => to))
  await expect(admin.applyPlan({ ...older, yes: true })).rejects.toMatchObject({ code: "STALE_PLAN" })
})

it("the end of an upgrade, a feature flag and a forgotten node have plans", async () => {
  const { stdout } = await commandLine("cluster", "finish-upgrade", "--dry-run", "--admin", adminAddress())
  expect(stdout).toContain(`The data format will rise from 20 to ${NEXT_FORMAT}`)
  expect((await admin.plan({ call: "finishUpgrade" })).effects).toMatchObject([{ from: 20 }])
  const lower = await admin.plan({ call: "updateFeature", feature: "group.version", level: 0, downgrade: true })
  expect(lower).toMatchObject({
    effects: [{ from: 1, to: 0 }],
    findings: [{ level: "notice", reason: { _tag: "feature-downgrade" } }]
  })
  await expect(admin.plan({ call: "forgetNode", node: 2 })).rejects.toThrow("is up or has replicas")
})

it("an upgrade cannot end while a node is down", async () => {
  await site.shutDown(3)
  await expect.poll(async () => (await run("cluster status")).stdout).toContain("Node 3, down")
  const finished = await commandLine("cluster", "finish-upgrade", "--admin", adminAddress())
  expect(finished).toMatchObject({ code: 1, stderr: expect.stringContaining("error: Cannot end the upgrade yet") })
})

it("the dry run of a rebalance fails as the real run does if a preferred replica is down", async () => {
  expect(await run("cluster rebalance --dry-run")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("Node 3 cannot become the leader of lost-0, because it is down.")
  })
  expect(await run("cluster rebalance")).toMatchObject({ code: 1, stdout: expect.stringContaining("lost-0") })
})

it("reset-partition moves groups back, and names a group that it cannot move", async () => {
  expect(await json("cluster reset-partition lost -p 0")).toMatchObject({ possible: false, done: false })
  await admin.applyPlan(await admin.plan({ call: "removeNode", node: 3, fewerReplicas: true }))
  await run("topic create other -r 2")
  const consumer = new Kafka({ brokers: [site.node().bootstrap], logLevel: logLevel.NOTHING }).consumer({
    groupId: "active",
    maxWaitTimeInMs: 100
  })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "other" })
  await consumer.run({ eachMessage: async () => {} })
  await expect
    .poll(() => run("cluster reset-partition lost -p 0"))
    .toMatchObject({
      stdout: expect.stringMatching(/Group billing will move from offset 1 to 0.*Group workers will move/s),
      stderr: "warning: Group active cannot be moved while it has members. Stop them first.\n"
    })
  expect(await offsetsOf("billing")).toEqual([1, 1])
  const stderr = expect.stringContaining("Group active was not moved")
  expect(await run("cluster reset-partition lost -p 0 --execute --yes")).toMatchObject({ code: 0, stderr })
  for (const group of ["billing", "workers"]) expect(await offsetsOf(group)).toEqual([0, 1])
  await admin.resetPartition({ topic: "lost", partition: 1, execute: true })
  for (const group of ["billing", "workers"]) expect(await offsetsOf(group)).toEqual([0, 0])
})
