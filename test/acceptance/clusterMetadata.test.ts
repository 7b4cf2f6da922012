/** Metadata on three real nodes. `test/simulation/server/latency.test.ts` checks its latency in virtual time. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { alterConfigs, describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { ask, untilHealthy } from "../durability/cluster/Cluster.ts"
import { PATIENCE_MS } from "../support/cluster/DevCluster.ts"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"

const PATIENT = { timeout: 60_000 }

let nodes: Nodes
let addresses: ReadonlyArray<string>
let admins: ReadonlyArray<AdminApi>

beforeAll(async () => {
  // With the default session, a busy host can get a node fenced, and its partitions elect other leaders.
  const settings = ["metadata.acks=leader", "broker.session.timeout.ms=60000"].flatMap((one) => ["--set", one])
  nodes = await Nodes.make({ links: false, args: ["--admin-port", "0", ...settings] })
  await nodes.start()
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  addresses = nodes.processes.map(({ output }) => /admin\s+\D*(127\.0\.0\.1:\d+)/.exec(output)![1]!)
  admins = addresses.map((address) => connectAdmin({ address }))
}, PATIENCE_MS)
afterAll(() => nodes.dispose())

const setLevel = (value: string) =>
  ask(nodes.bootstrap, (client) =>
    Effect.forEach([1, 2, 3], (node) => {
      const resources = [
        { resourceType: 8, resourceName: String(node), configs: [{ name: "root", configOperation: 0, value }] }
      ]
      return client.at(toBroker(node), (connection) => connection.request(IncrementalAlterConfigsApi, { resources }))
    })
  )

const lines = (pattern: RegExp): number => nodes.processes.flatMap(({ output }) => output.match(pattern) ?? []).length

const replicasCreated = async (): Promise<number> => {
  const pages = await Promise.all(addresses.map(async (address) => (await fetch(`http://${address}/metrics`)).text()))
  return pages.reduce((sum, page) => sum + Number(/^chronik_replicas_created_total (\d+)/m.exec(page)?.[1]), 0)
}

it("each replica of a new topic is created once, and the steps appear in metrics, logs and traces", async () => {
  await setLevel("DEBUG")
  await admins[0]!.createTopic({ topic: "steps", partitions: 5, replicationFactor: 2 })
  await expect.poll(replicasCreated, PATIENT).toBe(10)
  await expect.poll(() => lines(/Applied the creation of topic steps /g), PATIENT).toBe(NODES)
  await expect.poll(() => lines(/Created the replica of steps-\d/g), PATIENT).toBe(10)
  await expect.poll(() => lines(/This node leads steps-\d in epoch 0/g), PATIENT).toBe(5)
  await setLevel("WARN")
  const [trace] = await admins[0]!.traces({ order: "last", api: "CreateTopics" })
  expect(trace!.spans.map(({ name }) => name)).toEqual(expect.arrayContaining(["decide", "commit", "start"]))
})

it("the trace of a creation has every step, through the controller and through the other nodes", async () => {
  const forwarded: Array<boolean> = []
  for (const [i, admin] of admins.entries()) {
    const topics = [{ name: `traced-${i}`, numPartitions: NODES, replicationFactor: NODES }]
    await ask(nodes.bootstrap, (client) =>
      client.at(toBroker(i + 1), (connection) =>
        connection.request(CreateTopicsApi, { topics, timeoutMs: PATIENCE_MS })
      )
    )
    const { spans } = (await admin.traces({ order: "last", api: "CreateTopics" }))[0]!
    const own = spans.flatMap(({ kind, name }) => (kind === "stage" ? [name] : []))
    const others = spans.flatMap(({ kind, name }) => (kind === "replica" ? [name] : []))
    expect(own).toEqual(expect.arrayContaining(["decide", "write", "sync", "commit", "apply", "wake", "start"]))
    expect(own.includes("forward") ? others : own).toContain("append")
    expect(others).toEqual(expect.arrayContaining(["write", "sync"]))
    forwarded.push(own.includes("forward"))
  }
  expect(forwarded).toContain(true)
})

it("the banner warns about metadata.acks=leader", () => {
  expect(lines(/metadata\.acks=leader: a failover may lose/g)).toBe(NODES)
})

const ALL = { kind: "broker", name: "" } as const
const RATE = "leader.replication.throttled.rate"

const setRate = (bootstrap: string, value: string) =>
  ask(bootstrap, (client) => alterConfigs(client, ALL, [{ _tag: "Set", name: RATE, value }]))

it("a change made through one node is immediately readable on every node, despite the early response", async () => {
  let rate = 1_000_000
  for (const writer of nodes.bootstraps) {
    for (const reader of nodes.bootstraps) {
      await setRate(writer, String(++rate))
      expect(await ask(reader, (client) => describeConfigs(client, ALL))).toMatchObject([
        { name: RATE, value: String(rate) }
      ])
    }
  }
})

it("a throttle that is not a number is rejected", async () => {
  await expect(setRate(nodes.bootstrap, "fast")).rejects.toThrow(`Invalid value fast for configuration ${RATE}`)
})

it("a reassignment is no faster than its throttle", async () => {
  const admin = admins[0]!
  const topic = "moved"
  await admin.createTopic({ topic, partitions: 1, replicationFactor: 1 })
  for (let i = 0; i < 10; i++) await admin.produce({ topic, records: [{ value: "x".repeat(500_000) }] })
  const { leader } = (await admin.topic({ topic })).partitions[0]!
  await setRate(nodes.bootstrap, "1000000")
  const since = performance.now()
  expect(await admin.reassign({ topic, replicas: [leader, (leader % NODES) + 1] })).toEqual([])
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  // 5 MB, minus the burst and the last chunk.
  expect(performance.now() - since).toBeGreaterThan(3_000)
})

it("without a majority, topic creation times out but queries still succeed", async () => {
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  await admins[0]!.createTopic({ topic: "known", partitions: 1, replicationFactor: NODES })
  await Promise.all(nodes.processes.slice(1).map((node) => node.end("SIGKILL")))
  await ask(nodes.bootstraps[0]!, (client) =>
    client.at(toBroker(1), (connection) =>
      Effect.gen(function* () {
        const topics = [{ name: "late", numPartitions: 1, replicationFactor: 1 }]
        const made = yield* connection.request(CreateTopicsApi, { topics, timeoutMs: 200 })
        expect(made.topics[0]!.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
        const names = (yield* client.metadata(null)).topics.map(({ name }) => name)
        expect(names).toContain("known")
        expect(names).not.toContain("late")
      })
    )
  )
})
