/**
 * The trace of a slow request names the cause. The tests use real processes, and deliberately stall a disk, an event
 * loop and a client.
 */
import { existsSync, writeFileSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { join } from "node:path"
import { setImmediate as nextRound } from "node:timers/promises"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { afterAll, beforeAll, expect, it } from "vitest"
import type { AdminApi, Trace } from "../../packages/cli/src/admin/AdminApi.ts"
import { connectAdmin } from "../../packages/cli/src/admin/promises.ts"
import { Peer } from "../badinput/Peer.ts"
import * as Requests from "../badinput/Requests.ts"
import { untilHealthy } from "../durability/cluster/Cluster.ts"
import { Nodes } from "../durability/cluster/Nodes.ts"
import type { BrokerProcess } from "../support/BrokerProcess.ts"

const ENTRY = join(import.meta.dirname, "FaultyNode.js")
const PATIENCE_MS = 180_000
const TOPIC = "orders"
const FAULTS_MS = [300, 600, 1_200, 2_400, 4_800] as const

let nodes: Nodes
let admins: ReadonlyArray<AdminApi>
/** The zero-based index of the leader. */
let leader: number
let topicId: string

const adminOf = ({ output }: BrokerProcess): AdminApi => {
  const address = /admin\s+\D*(127\.0\.0\.1:\d+)/.exec(output)?.[1]
  if (address === undefined) throw new Error(`no admin port in: ${output}`)
  return connectAdmin({ address })
}

/** Starts the nodes. It retries if another connection takes a free port before a node binds it. */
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
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  admins = nodes.processes.map(adminOf)
  // With min.insync.replicas=3, every slow replica delays the request.
  const configs = { "min.insync.replicas": "3", "max.message.bytes": "4000000" }
  await admins[0]!.createTopic({ topic: TOPIC, partitions: 1, replicationFactor: 3, configs })
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  const topic = await admins[0]!.topic({ topic: TOPIC })
  topicId = topic.id
}, PATIENCE_MS)
afterAll(() => nodes.dispose())

/** Finds the current leader, which may have changed on a busy host. */
const findLeader = async (): Promise<void> => {
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  leader = (await admins[0]!.topic({ topic: TOPIC })).partitions[0]!.leader - 1
  await produce("warm")
}

const produce = (value: string) => admins[(leader + 1) % 3]!.produce({ topic: TOPIC, records: [{ value }] })

const injectFault = async (
  node: number,
  fault: { readonly syncMs?: number; readonly blockMs?: number }
): Promise<void> => {
  const { dataDir, pid } = nodes.processes[node]!
  const file = join(dataDir, "fault.json")
  writeFileSync(file, JSON.stringify(fault))
  process.kill(pid, "SIGUSR2")
  while (existsSync(file)) await nextRound()
}

/** Returns the slowest request since `startedMs`. Earlier requests may have been delayed by a busy host. */
const slowest = async (api: string, startedMs: number): Promise<Trace | undefined> =>
  (await admins[leader]!.traces({ api, limit: 200 })).find(({ atMs }) => atMs >= startedMs)

/**
 * Injects a fault until a trace names it as the cause. The host has its own stalls, and a trace rightly names the
 * longest, so the fault is lengthened on each attempt.
 */
const traceWithCause = async (
  cause: () => RegExp,
  fault: (ms: number) => Promise<Trace | undefined>
): Promise<Trace> => {
  let trace: Trace | undefined
  for (const ms of FAULTS_MS) {
    await findLeader()
    trace = await fault(ms)
    if (trace !== undefined && cause().test(trace.cause)) return trace
  }
  return expect.fail(`no ${cause()} in ${JSON.stringify(trace, null, 1)}`)
}

it("names a follower's slow disk", async () => {
  const follower = () => (leader + 1) % 3
  const trace = await traceWithCause(
    () => new RegExp(`Waiting for fsync on node ${follower() + 1}:`),
    async (syncMs) => {
      await injectFault(follower(), { syncMs })
      const started = Date.now()
      await produce("slow disk")
      await injectFault(follower(), {})
      return slowest("Produce", started)
    }
  )
  expect(trace.durationMs).toBeGreaterThan(FAULTS_MS[0])
  const fromElsewhere = await admins[follower()]!.traces({ api: "Produce", limit: 200, everywhere: true })
  expect(fromElsewhere.find(({ id }) => id === trace.id)).toMatchObject({ cause: trace.cause })
  expect(new Set(trace.spans.filter(({ kind }) => kind === "replica").map(({ node }) => node)).size).toBe(2)
})

it("names a stall of the leader's event loop", async () => {
  await traceWithCause(
    () => new RegExp(`Event loop stall on node ${leader + 1}:`),
    async (blockMs) => {
      // Use an established connection: a client that had to send another request first would send its records after the
      // stall.
      using peer = await Peer.connect(nodes.processes[leader]!.port)
      const send = (value: string) => Requests.produce(peer, { name: TOPIC, topicId }, Requests.batchOf([value]))
      await send("connected")
      const started = Date.now()
      // The node confirms the fault and then stalls, so this request arrives while the node is not reading.
      await injectFault(leader, { blockMs })
      await send("stalled")
      return slowest("Produce", started)
    }
  )
})

it("names a client that does not read its response", async () => {
  const value = "x".repeat(700_000)
  for (let i = 0; i < 12; i++) await produce(value)
  const isStuck = async () =>
    (await admins[leader]!.metrics({ search: "chronik_unsent_bytes" })).metrics[0]!.samples[0]!.value > 1_000_000
  const trace = await traceWithCause(
    () => /Waiting for the client to read the response/,
    async (unreadMs) => {
      const started = Date.now()
      const socket = connect(nodes.processes[leader]!.port, "127.0.0.1")
      socket.pause()
      for (const part of fetchAll()) socket.write(part)
      // A short response is an error from a node that is no longer the leader.
      while (!(await isStuck())) if (isShort(socket)) return void socket.destroy()
      const until = performance.now() + unreadMs
      while (performance.now() < until) await produce("others go on")
      await drained(socket, isStuck)
      return slowest("Fetch", started)
    }
  )
  expect(trace.clientId).toBe("sleepy")
})

it("reports events for a failed leader and its successor", async () => {
  await findLeader()
  const [other] = admins.filter((_, node) => node !== leader)
  const fromMs = Date.now()
  await nodes.processes[leader]!.end()
  const kinds = new Set<string>()
  // The events may have occurred before the stream starts.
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

const isShort = (socket: Socket): boolean => {
  const length: Buffer | null = socket.read(4)
  if (length === null) return false
  socket.unshift(length)
  return length.readInt32BE() < 1_000_000
}

const drained = async (socket: Socket, isStuck: () => Promise<boolean>): Promise<void> => {
  socket.resume()
  while (await isStuck());
  socket.destroy()
}
