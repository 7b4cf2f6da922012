/** The calls and options of a test cluster. */
import { execFile } from "node:child_process"
import { mkdtempSync, readdirSync, rmSync } from "node:fs"
import { connect } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { promisify } from "node:util"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest"
import { type Cluster, clientSettings, startCluster } from "../src/index.ts"

let cluster: Cluster

beforeAll(async () => {
  const topics = [
    { name: "orders", partitions: 3 },
    { name: "single", replicationFactor: 1 }
  ]
  cluster = await startCluster({ topics })
})

afterAll(() => cluster.close())

const states = () => cluster.nodes.map(({ state }) => state)

/** Returns the partitions of `orders` as one node reports them to clients. */
async function metadataAt(id: number) {
  const brokers = [cluster.node(id).bootstrap]
  const admin = new Kafka({ brokers, logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  const { topics } = await admin.fetchTopicMetadata({ topics: ["orders"] }).finally(() => admin.disconnect())
  return topics[0]!.partitions.toSorted((a, b) => a.partitionId - b.partitionId)
}

const connectTo = (port: number) =>
  new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1")
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code))
    socket.on("connect", () => resolve(socket.destroy() && "connected"))
  })

test("starts three nodes with replicated topics", async () => {
  expect(cluster.bootstrap.split(",")).toEqual(cluster.brokers)
  expect(cluster.nodes.map(({ id, bootstrap }) => [id, bootstrap])).toEqual(cluster.brokers.map((b, i) => [i + 1, b]))
  expect((await metadataAt(2)).map(({ isr }) => isr.length)).toEqual([3, 3, 3])
})

test("moveLeader resolves when every node reports the new leader", async () => {
  const { leaderOf, moveLeader, waitForLeader } = cluster
  const before = leaderOf("orders", 1)
  const after = await moveLeader("orders", 1)
  expect(after).not.toBe(before)
  for (const id of [1, 2, 3]) expect((await metadataAt(id))[1]?.leader).toBe(after)
  expect(await moveLeader("orders", 1, before)).toBe(before)
  expect(await waitForLeader("orders", 1)).toBe(before)
})

test("a fault can strike at one node", async () => {
  const node = cluster.leaderOf("orders", 0)
  const here = cluster.faults.on("Produce", { node }).times(1).error("NOT_LEADER_OR_FOLLOWER")
  const elsewhere = cluster.faults.on("Produce", { node: (node % 3) + 1 }).disconnect()
  const { brokers } = cluster
  const producer = new Kafka({ ...clientSettings.kafkajs.client, brokers, logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ partition: 0, value: "book" }] })
  await producer.disconnect()
  expect([here.hits, elsewhere.hits]).toEqual([1, 0])
  cluster.faults.clear()
})

test("a blocked event loop causes no election and fences no node", async () => {
  const epochs = async () => (await cluster.adminClient.topic({ topic: "orders" })).partitions
  const before = { controller: cluster.controller(), leaders: (await epochs()).map(({ leaderEpoch }) => leaderEpoch) }
  const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  // One stall that outlasts every timeout, then a few more while the nodes exchange their first heartbeats.
  for (const ms of [600, 150, 150, 150, 150]) {
    block(ms)
    await new Promise(setImmediate)
    expect(cluster.controller()).toBe(before.controller)
  }
  await cluster.waitUntilHealthy({ timeout: 0 })
  await cluster.produce("orders", { partition: 2, value: "book" })
  expect((await epochs()).map(({ leaderEpoch }) => leaderEpoch)).toEqual(before.leaders)
})

test("a killed node refuses connections, and calls that need it say so", async () => {
  const id = cluster.leaderOf("single", 0)
  await cluster.kill(id)
  expect(cluster.node(id).state).toBe("down")
  expect(await connectTo(cluster.node(id).port)).toBe("ECONNREFUSED")
  const down = `Node ${id} is down. Call restart(${id}).`
  await expect(cluster.moveLeader("orders", 0, id)).rejects.toThrow(`Cannot move the leader of orders-0. ${down}`)
  await expect(cluster.waitUntilHealthy({ timeout: 1 })).rejects.toThrow(down)
  await expect(cluster.pause(id)).rejects.toThrow(`Cannot pause node ${id}, because it is down.`)
  await expect(cluster.resume(id)).rejects.toThrow(`Cannot resume node ${id}, because it is down.`)
  expect(() => cluster.leaderOf("single", 0)).toThrow("single-0 has no leader now.")

  const leader = cluster.waitForLeader("single", 0)
  await cluster.restart(id)
  expect(await leader).toBe(id)
  expect(await connectTo(cluster.node(id).port)).toBe("connected")
})

test("a graceful restart moves the node's leaders first", async () => {
  const id = cluster.leaderOf("orders", 0)
  await cluster.restart(id, { wait: false })
  expect(cluster.node(id).state).toBe("starting")
  expect(cluster.leaderOf("orders", 0)).not.toBe(id)
  await cluster.waitUntilHealthy()
})

test("all nodes can be killed, and restarted one by one", async () => {
  const records = await cluster.topic("orders").records()
  expect(records).not.toEqual([])
  await Promise.all([1, 2, 3].map((id) => cluster.kill(id)))
  await cluster.restart(1)
  expect(states()).toEqual(["starting", "down", "down"])
  await expect(cluster.topic("orders").records()).rejects.toThrow("No majority of the nodes")
  await expect(cluster.adminClient.topics()).rejects.toThrow("has stopped")
  await expect(cluster.clock.advance("1 day")).rejects.toThrow("No node is running")
  await cluster.restart(2)
  expect(states()).toEqual(["running", "running", "down"])
  expect(await cluster.topic("orders").records()).toEqual(records)
})

test("save writes a directory for each node, and reset ends every failure", async () => {
  await cluster.partition(1, { wait: false })
  await cluster.pause(2, { wait: false })
  await expect(cluster.produce("orders", { value: "book" })).rejects.toThrow("No majority of the nodes")
  const directory = mkdtempSync(join(tmpdir(), "cluster-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  expect((await cluster.save(directory)).command).toMatch(/^npx chronik-effect cluster dev --nodes 3 --data-dir /)
  expect(readdirSync(directory)).toEqual(["node-1", "node-2", "node-3"])

  await cluster.reset()
  expect(states()).toEqual(["running", "running", "running"])
  await cluster.waitUntilHealthy()
  expect(await cluster.topic("orders").records()).toEqual([])
  expect(await metadataAt(3)).toHaveLength(3)
})

test("rejects wrong arguments", async () => {
  const other = (cluster.leaderOf("single", 0) % 3) + 1
  await expect(cluster.kill(0)).rejects.toThrow("kill(): id must be the id of a node (1, 2, 3), not 0.")
  await expect(cluster.partition([1], [2, 4])).rejects.toThrow("sides[1][1] must be the id of a node")
  await expect(cluster.partition([1, 2], 2)).rejects.toThrow("node 2 is listed twice")
  await expect(cluster.partition([1, 2, 3])).rejects.toThrow("all nodes are on one side")
  await expect(cluster.moveLeader("order", 0)).rejects.toThrow('Did you mean "orders"?')
  await expect(cluster.moveLeader("orders", 3)).rejects.toThrow("Its last partition is 2.")
  await expect(cluster.moveLeader("single", 0)).rejects.toThrow("No other replica is available.")
  await expect(cluster.moveLeader("single", 0, other)).rejects.toThrow(`Node ${other} has no replica of it.`)
  // @ts-expect-error: the option is misspelled
  await expect(cluster.heal({ wiat: false })).rejects.toThrow('Did you mean "wait"?')
})

test.each([
  [{ nodes: 6 }, "nodes must be an integer from 1 to 5, not 6."],
  [{ node: 3 }, 'Did you mean "nodes"?'],
  [{ port: 0 }, 'a cluster has no option "port".'],
  [{ dataDir: "data" }, "Its nodes keep their data in memory."],
  [{ config: { listeners: "PLAINTEXT://127.0.0.1:0" } }, 'config["listeners"] cannot be set'],
  [{ config: { "default.replication.factor": 4 } }, "is 4, which is more than nodes (3)."],
  [{ config: { "log.retention.ms": "soon" } }, "log.retention.ms"]
])("rejects the options %j", async (options: object, message) => {
  await expect(startCluster(options)).rejects.toThrow(message)
})

test("clusters of any size start at once, and fail over", async () => {
  const survives = async (nodes: number, cutOff: ReadonlyArray<number>) => {
    await using own = await startCluster({ nodes, topics: [{ name: "orders", replicationFactor: nodes }] })
    await own.produce("orders", { value: `one of ${nodes}` })
    await (cutOff.length > 0 ? own.partition(cutOff) : own.restart(1, { crash: true }))
    return (await own.topic("orders").records()).map(({ value }) => value)
  }
  const results = await Promise.all([survives(1, []), survives(2, []), survives(5, [1, 2])])
  expect(results).toEqual([["one of 1"], ["one of 2"], ["one of 5"]])
})

test("close rejects pending waits, and leaves nothing that keeps the process alive", async () => {
  const script = `
    const { startCluster } = await import(${JSON.stringify(import.meta.resolve("../src/index.ts"))})
    const cluster = await startCluster({ adminPort: 0, topics: ["orders"] })
    await Promise.all([cluster.pause(1, { wait: false }), cluster.restart(2, { crash: true, wait: false })])
    const pending = cluster.waitUntilHealthy({ timeout: "1 hour" }).catch(String)
    await cluster.close()
    console.log(await pending, await cluster.heal().catch(String))
  `
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", script])
  expect(stdout).toMatch(/was closed while waiting for the cluster to be healthy.*is closed/)
})
