/**
 * A slow request says what made it slow: real processes, in which a disk, an event loop and a client are held up on purpose.
 */
import { existsSync, writeFileSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { join } from "node:path"
import { setImmediate as nextRound } from "node:timers/promises"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest"
import type { AdminApi, Trace } from "../../packages/cli/src/admin/AdminApi.ts"
import { connectAdmin } from "../../packages/cli/src/admin/promises.ts"
import { Peer } from "../badinput/Peer.ts"
import * as Requests from "../badinput/Requests.ts"
import { whole } from "../durability/cluster/Cluster.ts"
import { Nodes } from "../durability/cluster/Nodes.ts"
import type { BrokerProcess } from "../support/BrokerProcess.ts"

const ENTRY = join(import.meta.dirname, "FaultyNode.js")
const PATIENCE_MS = 180_000
const TOPIC = "orders"

let nodes: Nodes
let admins: ReadonlyArray<AdminApi>
/** Counted from 0. */
let leader: number
let topicId: string

const adminOf = ({ output }: BrokerProcess): AdminApi => {
  const address = /admin\s+\D*(127\.0\.0\.1:\d+)/.exec(output)?.[1]
  if (address === undefined) throw new Error(`no admin port in: ${output}`)
  return connectAdmin({ address })
}

/** A port that was free may be taken by a connection of somebody else before a node has it. */
const startNodes = async (): Promise<Nodes> => {
  const made = await Nodes.make({ links: false, args: ["--admin-port", "0"], entry: ENTRY })
  try {
    await made.start()
    return made
  } catch (error) {
    await made.dispose()
    if (!String(error).includes("is in use by another process")) throw error
    return startNodes()
  }
}

beforeAll(async () => {
  nodes = await startNodes()
  await whole(nodes.bootstrap, PATIENCE_MS)
  admins = nodes.processes.map(adminOf)
  // With three of three in sync, none of them can be slow unnoticed.
  const configs = { "min.insync.replicas": "3", "max.message.bytes": "4000000" }
  await admins[0]!.createTopic({ topic: TOPIC, partitions: 1, replicationFactor: 3, configs })
  await whole(nodes.bootstrap, PATIENCE_MS)
  const topic = await admins[0]!.topic({ topic: TOPIC })
  topicId = topic.id
}, PATIENCE_MS)
// A machine with other things to do may have changed who leads.
beforeEach(async () => {
  await whole(nodes.bootstrap, PATIENCE_MS)
  leader = (await admins[0]!.topic({ topic: TOPIC })).partitions[0]!.leader - 1
  await produce("warm")
}, PATIENCE_MS)
afterAll(() => nodes.dispose())

const produce = (value: string) => admins[(leader + 1) % 3]!.produce({ topic: TOPIC, records: [{ value }] })

const hold = async (node: number, fault: { readonly syncMs?: number; readonly blockMs?: number }): Promise<void> => {
  const { dataDir, pid } = nodes.processes[node]!
  const file = join(dataDir, "fault.json")
  writeFileSync(file, JSON.stringify(fault))
  process.kill(pid, "SIGUSR2")
  while (existsSync(file)) await nextRound()
}

/** Of those that came after `startedMs`: what a busy machine held up before is no answer. */
const slowest = async (api: string, startedMs: number): Promise<Trace> =>
  (await admins[leader]!.traces({ api, limit: 200 })).find(({ atMs }) => atMs >= startedMs)!

it("a follower's disk", async () => {
  const follower = (leader + 1) % 3
  await hold(follower, { syncMs: 300 })
  const started = Date.now()
  await produce("slow disk")
  await hold(follower, {})
  const trace = await slowest("Produce", started)
  expect(trace.cause, JSON.stringify(trace, null, 1)).toContain(`The disk of node ${follower + 1} made them durable.`)
  expect(trace.durationMs).toBeGreaterThan(300)
  const fromElsewhere = await admins[follower]!.traces({ api: "Produce", limit: 1, everywhere: true })
  expect(fromElsewhere).toMatchObject([{ id: trace.id, cause: trace.cause }])
  expect(new Set(trace.spans.filter(({ kind }) => kind === "replica").map(({ node }) => node)).size).toBe(2)
})

it("the leader's event loop", async () => {
  // A connection that stands: a client that had to ask something first would send its records after the stall.
  using peer = await Peer.connect(nodes.processes[leader]!.port)
  const send = (value: string) => Requests.produce(peer, { name: TOPIC, topicId }, Requests.batchOf([value]))
  await send("connected")
  const started = Date.now()
  // The order is taken first and carried out next: what is sent from then on arrives while nobody reads. Others do not take over yet.
  await hold(leader, { blockMs: 600 })
  await send("stalled")
  const trace = await slowest("Produce", started)
  expect(trace.cause, JSON.stringify(trace, null, 1)).toMatch(
    new RegExp(`on node ${leader + 1}, .*The event loop stood still`)
  )
})

it("a client that does not read", async () => {
  const started = Date.now()
  const value = "x".repeat(700_000)
  for (let i = 0; i < 12; i++) await produce(value)
  const socket = connect(nodes.processes[leader]!.port, "127.0.0.1")
  socket.pause()
  const isStuck = async () =>
    (await admins[leader]!.metrics({ search: "chronik_unsent_bytes" })).metrics[0]!.samples[0]!.value > 1_000_000
  for (const part of fetchAll()) socket.write(part)
  while (!(await isStuck()));
  await produce("meanwhile")
  await drained(socket, isStuck)
  const trace = await slowest("Fetch", started)
  expect(trace, JSON.stringify(trace, null, 1)).toMatchObject({
    clientId: "sleepy",
    cause: expect.stringContaining("The client did not take its answer.")
  })
})

it("and what happened: a leader that is gone, and who leads now", async () => {
  const [other] = admins.filter((_, node) => node !== leader)
  const fromMs = Date.now()
  await nodes.processes[leader]!.end()
  const kinds = new Set<string>()
  // The others may have noticed before anybody asks.
  for await (const event of other!.events({ kinds: ["node-lost", "leader-changed"], last: 100 })) {
    if (event.atMs < fromMs) continue
    if (event.kind === "node-lost" ? event.subject === leader + 1 : event.topic === TOPIC) kinds.add(event.kind)
    if (kinds.size === 2) break
  }
})

const fetchAll = () =>
  encodeRequestFrame(FetchApi, 13, 1, "sleepy", {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 16_000_000,
    topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 16_000_000 }] }]
  })

const drained = async (socket: Socket, isStuck: () => Promise<boolean>): Promise<void> => {
  socket.resume()
  while (await isStuck());
  socket.destroy()
}
