/** `top`, `events`, `fibers` and `metrics` on three nodes. Node 3 stops and restarts, in the order of these tests. */

import { createServer } from "node:net"
import { clientRates, pairsOf } from "@chronik-effect/core/admin/ClientRates.ts"
import { EventFeed } from "@chronik-effect/core/admin/EventFeed.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { Events } from "@chronik-effect/server/observe/EventLog.ts"
import { Context } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { freePort } from "../../../../../test/support/Ports.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { batchOf, fetchRequest, produce } from "../../../../../test/support/raw/Requests.ts"
import { Site } from "../../../../../test/support/Site.ts"

const site = new Site()
const at = (node: number, line: string) => commandLine(...line.split(" "), "-b", site.node(node).bootstrap)
const json = async (node: number, line: string) => JSON.parse((await at(node, `${line} --json`)).stdout)
const TOP = "top -n 1 --interval 1ms"
const topicOf = (node: number) => ({ name: `on-${node}`, topicId: ZERO_UUID })
const addEvent = (node: number, text: string) => Context.get(site.node(node).services, Events).add("rebalanced", text)

beforeAll(async () => {
  await site.startCluster(3)
  for (const node of [2, 3]) {
    await site.run("topic", "create", `on-${node}`)
    await site.run("cluster", "reassign", `on-${node}`, "--replicas", String(node), "--yes")
  }
})
afterAll(() => site[Symbol.asyncDispose]())

async function connect(node: number, clientId: string): Promise<Peer> {
  const peer = await Peer.connect(site.node(node).port)
  peer.clientId = clientId
  return peer
}

it("counts the requests, bytes and throttled time of each client on other nodes", async () => {
  const { admin } = site.node(1)
  for (const node of [2, 3])
    await expect.poll(() => admin.topic({ topic: `on-${node}` })).toMatchObject({ partitions: [{ leader: node }] })
  using writer = await connect(2, "writer")
  using reader = await connect(2, "reader")
  const batch = batchOf(["x".repeat(1_000)])
  await expect.poll(async () => (await produce(writer, topicOf(2), batch)).errorCode).toBe(0)
  const before = await admin.clusterLoad()
  for (let i = 0; i < 3; i++) await produce(writer, topicOf(2), batch)
  await reader.call(FetchApi, 12, fetchRequest([topicOf(2)]))
  const now = await admin.clusterLoad()
  const asOf = (clockMs: number, counts: typeof now) => ({
    ...counts,
    nodes: counts.nodes.map((one) => ({ ...one, clockMs }))
  })
  const { nodes } = pairsOf(asOf(0, before), asOf(1_000, now))
  expect(clientRates(nodes, 10).busiest.filter(({ topic }) => topic === "on-2")).toMatchObject([
    { clientId: "reader", requestsPerSecond: 1, bytesOutPerSecond: 4 * batch.length },
    { clientId: "writer", requestsPerSecond: 3, bytesInPerSecond: 3 * batch.length }
  ])

  await site.run("quota", "set", "--client-id", "slow\x1b", "producer_byte_rate=1", "--yes")
  await expect
    .poll(async () => {
      using slowed = await connect(3, "slow\x1b")
      await produce(slowed, topicOf(3), batch)
      return rowsOf((await at(1, "top -n 1 --interval 200ms")).stdout)
    })
    .toContainEqual(["slow\\u{1b}", "on-3", "0", "0B", "0B", "100%"])
})

it("top has the totals, each node, and the lag of every node's groups", async () => {
  const groups = ["a", "b", "c", "d", "e", "f"]
  for (const group of groups) await site.run("group", "reset", group, "--topic", "on-2", "--to-earliest", "--execute")
  const load = await json(1, TOP)
  expect(load).toMatchObject({ node: 1, nodes: [{ node: 1 }, { node: 2 }, { node: 3 }], missing: [] })
  expect(load.partitionsLed).toBeLessThan(load.cluster.partitionsLed)
  await expect.poll(async () => (await json(1, TOP)).cluster.lags).toMatchObject(groups.map(() => ({ records: 4 })))
  expect(await json(2, `${TOP} --one-node`)).toMatchObject({ node: 2, nodes: [{ node: 2 }] })
})

it("fibers and metrics show each node, and keep the asked node's JSON", async () => {
  expect((await at(1, "fibers --search on-3")).stdout).toMatch(/Node 2\nNo fiber.*Node 3\n.*partition on-3-0/s)
  expect((await at(2, "metrics --search node_info")).stdout).toMatch(
    /^(node (\d) +chronik_node_info\{.*node=\2\b.*\n){3}$/
  )
  expect((await at(2, "metrics --search node_info --one-node")).stdout).toMatch(/^chronik_node_info\{node=2,.*\n$/)
  expect(await json(2, "metrics --search node_info")).toMatchObject({
    metrics: [{ samples: [{ labels: { node: "2" } }] }],
    nodes: { length: 3 }
  })
})

it("skips a frozen broker in -b", async () => {
  const port = await freePort()
  const frozen = createServer((socket) => socket.on("error", () => {}).resume()).listen(port, "127.0.0.1")
  const printed = await commandLine("fibers", "--limit", "1", "-b", `127.0.0.1:${port},${site.node(2).bootstrap}`)
  frozen.close()
  expect(printed).toMatchObject({ code: 0, stdout: expect.stringContaining("Node 3") })
})

it("events merges the nodes, names one that is down, and follows it through its restart", async () => {
  for (const node of [3, 1, 2]) addEvent(node, `On ${node}.`)
  expect((await at(1, "events --no-follow --kind rebalanced")).stdout.match(/node \d/g)?.toSorted()).toEqual([
    "node 1",
    "node 2",
    "node 3"
  ])
  expect((await at(2, "events --no-follow --kind rebalanced --one-node")).stdout).toMatch(/^.*On 2\.\n$/)
  const [{ admin }, feed] = [site.node(1), new EventFeed()]
  feed.start((await admin.clusterEvents({ last: 1 })).nodes, 0)

  await site.stop(3)
  const lost = async () => (await at(1, "events --no-follow --kind node-lost")).stdout.match(/Node 3 is down/g)
  await expect.poll(lost, { timeout: 60_000 }).toHaveLength(1)
  for (const line of ["events --no-follow", "fibers", "metrics"])
    expect(await at(1, line)).toMatchObject({ code: 0, stderr: expect.stringMatching(/lacks a node. Node 3 /) })
  expect((await at(1, TOP)).stdout).toMatch(/only 2 of 3 nodes.*\n3 +unknown\n/s)

  await site.start({ nodeId: 3 })
  addEvent(3, "After the restart.")
  await expect.poll(async () => (await admin.clusterEvents()).missing, { timeout: 60_000 }).toEqual([])
  const { events, gaps } = feed.advance((await admin.clusterEvents({ after: feed.positions })).nodes)
  expect(events.map(({ text }) => text).filter((text) => /restart/.test(text))).toEqual([
    "Node 3 has restarted.",
    "After the restart."
  ])
  expect(gaps).toEqual([expect.stringContaining("Node 3 restarted at")])
  expect((await at(1, "events --no-follow --kind rebalanced")).stderr).toContain("has no events from before that")
})
