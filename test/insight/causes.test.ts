/**
 * Eight causes of latency on real processes. `trace --in-flight` names each one while it lasts, and `trace` names it
 * afterward. Each fault is held until the list of requests in flight shows it, and is then released.
 */

import type { AdminApi, InFlight, InFlightRequest, Trace } from "@chronik-effect/admin/api/AdminApi.ts"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from "vitest"
import { untilHealthy } from "../durability/cluster/Cluster.ts"
import { blockLoop, FAULTY_NODE, setDisk } from "../durability/cluster/DiskFaults.ts"
import { commandLine } from "../support/CommandLine.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { GroupClient } from "../support/raw/GroupClient.ts"
import { Peer } from "../support/raw/Peer.ts"
import * as Requests from "../support/raw/Requests.ts"
import { IN_TIME } from "../support/Time.ts"

const PATIENCE_MS = 180_000
/** How long a fault is held. The host has its own stalls, and a trace rightly names the longest, so retries hold longer. */
const HOLDS_MS = [400, 1_200, 2_400] as const
/** The other nodes close their connections to a node that is frozen for long. */
const FROZEN = "(did not respond .*its event loop is blocked|is unreachable.*frozen)"
/** Together they exceed the 32 MiB that may wait for an fsync. */
const BALLAST_BATCHES = 180
/** No fault may cause a failover. */
const SETTINGS = [
  "broker.session.timeout.ms=60000",
  "disk.stall.timeout.ms=60000",
  "auto.leader.rebalance.enable=false",
  "group.initial.rebalance.delay.ms=0",
  "quota.window.num=2",
  "offsets.topic.num.partitions=1"
]

let nodes: Nodes
/** With min.insync.replicas=3, every slow replica delays a write to this topic. */
let orders: Requests.Topic
/** Node ids. */
let leader: number
let follower: number
let clients = 0
const opened: Array<Peer> = []

const processOf = (node: number) => nodes.processes[node - 1]!
const addressOf = (node: number): string => /admin\s+\D*(127\.0\.0\.1:\d+)/.exec(processOf(node).output)![1]!
const adminOf = (node: number): AdminApi => connectAdmin({ address: addressOf(node) })

/** Starts the nodes. It retries if another connection takes a free port before a node binds it. */
const startNodes = async (): Promise<Nodes> => {
  const args = ["--admin-port", "0", ...SETTINGS.flatMap((setting) => ["--set", setting])]
  const made = await Nodes.make({ links: false, args, entry: FAULTY_NODE })
  try {
    await made.start()
    return made
  } catch (error) {
    await made.dispose()
    if (!String(error).includes("is in use by another process")) throw error
    return startNodes()
  }
}

const createTopic = async (topic: string, replicas: number) => {
  const configs = { "min.insync.replicas": String(replicas), "max.message.bytes": "13000000" }
  await adminOf(1).createTopic({ topic, partitions: 1, replicationFactor: replicas, configs })
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  const { id, partitions } = await adminOf(1).topic({ topic })
  return { name: topic, topicId: id, leader: partitions[0]!.leader }
}

beforeAll(async () => {
  nodes = await startNodes()
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  orders = await createTopic("orders", 3)
}, PATIENCE_MS)
// The roles may change on a busy host. The third node must be the controller, because a frozen controller is fenced
// as soon as its successor is elected.
beforeEach(async () => {
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  leader = (await adminOf(1).topic({ topic: "orders" })).partitions[0]!.leader
  follower = (leader % 3) + 1
  const third = (follower % 3) + 1
  await vi.waitFor(async () => {
    const { controller } = await adminOf(third).cluster()
    if (controller !== third) await adminOf(third).transferLeadership({ node: third })
    expect(controller).toBe(third)
  }, IN_TIME)
}, PATIENCE_MS)
afterEach(() => {
  for (const peer of opened.splice(0)) peer[Symbol.dispose]()
})
afterAll(() => nodes.dispose())

/** Connects with a client id of its own, which identifies the connection's requests. */
const connect = async (node: number): Promise<Peer> => {
  const peer = await Peer.connect(processOf(node).port)
  peer.clientId = `client-${++clients}`
  opened.push(peer)
  return peer
}

const produce = async (peer: Peer, bytes = 10, topic = orders): Promise<Requests.ProduceReply> => {
  const reply = await Requests.produce(peer, topic, Requests.batchOf(["x".repeat(bytes)]), { timeoutMs: PATIENCE_MS })
  expect(reply.errorCode).toBe(0)
  return reply
}

const trace = async (node: number, ...flags: ReadonlyArray<string>): Promise<string> => {
  const { code, stdout, stderr } = await commandLine("trace", ...flags, "--admin", addressOf(node))
  expect(code, stderr).toBe(0)
  return stdout
}

const inFlight = async (node: number): Promise<InFlight> =>
  JSON.parse(await trace(node, "--in-flight", "1000", "--json", "--node-timeout", "500ms"))

/** Waits until `trace --in-flight` has shown the client's request for `holdMs`, with these fields and node states. */
const untilListed = (
  via: number,
  { clientId }: Peer,
  holdMs: number,
  expected: Partial<Record<keyof InFlightRequest, unknown>>,
  states: ReadonlyArray<object> = []
): Promise<InFlight> =>
  vi.waitFor(async () => {
    const found = await inFlight(via)
    const request = found.requests.find((one) => one.clientId === clientId)
    expect(request).toMatchObject({ intended: false, ...expected })
    expect(request!.ageMs).toBeGreaterThan(holdMs)
    expect(found.nodes).toEqual(expect.arrayContaining(states.map((state) => expect.objectContaining(state))))
    return found
  }, IN_TIME)

/** Returns the slowest trace of a client's requests, as `trace` prints it for the whole cluster. */
const slowestOf = async ({ clientId }: Peer, api: string): Promise<Trace | undefined> =>
  (await trace(leader, "--slowest", "600", "--api", api, "--json"))
    .split("\n")
    .flatMap((line): Array<Trace> => (line === "" ? [] : [JSON.parse(line)]))
    .find((one) => one.clientId === clientId)

/** Runs a scenario, which returns its client, until the slowest trace of that client names the cause. */
const traceWithCause = async (
  api: string,
  cause: RegExp,
  scenario: (holdMs: number) => Promise<Peer>
): Promise<Trace> => {
  let found: Trace | undefined
  for (const holdMs of HOLDS_MS) {
    found = await slowestOf(await scenario(holdMs), api)
    if (found === undefined || !cause.test(found.cause)) continue
    const { durationMs, spans } = found
    expect(spans.filter(({ fromMs, toMs }) => fromMs < 0 || toMs > durationMs)).toEqual([])
    return found
  }
  return expect.fail(`no ${cause} in ${JSON.stringify(found, null, 1)}`)
}

/** Runs `during` while a node's fsyncs do not return. */
const withStalledDisk = async <A>(node: number, during: () => Promise<A>): Promise<A> => {
  await setDisk(processOf(node), "stalled")
  return during().finally(() => setDisk(processOf(node), "healthy"))
}

const withPaused = async <A>(node: number, during: () => Promise<A>): Promise<A> => {
  nodes.pause(node - 1)
  return during().finally(() => nodes.resume(node - 1))
}

const awaitingFollower = () => ({
  api: "Produce",
  node: leader,
  topic: "orders",
  stage: "replicate",
  heldBy: "partition orders-0",
  waitsFor: expect.stringMatching(new RegExp(`^node ${follower} has not acknowledged offset \\d+`)),
  nodes: [follower]
})

const slowDisk = (node: number) => ({ node, state: "responding", problem: expect.stringContaining("disk is slow") })

it("names a paused follower, and lists a long poll after the request that waits for it", async () => {
  const poller = await connect(leader)
  const idle = Requests.fetchRequest([orders], { maxWaitMs: PATIENCE_MS, minBytes: 1 << 23 })
  poller.sendRequest(FetchApi, 13, idle)
  await untilListed(leader, poller, 0, { api: "Fetch", topic: "orders", stage: "wait", intended: true })
  const found = await traceWithCause("Produce", new RegExp(`^Waiting for node ${follower}, mostly`), async (holdMs) => {
    const peer = await connect(leader)
    await produce(peer)
    const [produced] = await withPaused(follower, async () => {
      const pending = produce(peer)
      const { requests } = await untilListed(leader, peer, holdMs, awaitingFollower(), [
        { node: follower, state: expect.stringMatching(/silent|unreachable/) }
      ])
      expect(requests.map(({ clientId }) => clientId)).toEqual([peer.clientId, poller.clientId])
      expect(await trace(leader, "--in-flight", "1", "--one-node", "--node-timeout", "1ms")).toMatch(
        new RegExp(`Produce orders-0 .* replicate .*\nand 1 more request.*\n\nNode ${follower} ${FROZEN}`)
      )
      return [pending]
    })
    await produced
    return peer
  })
  const drawn = found.spans.filter(({ node }) => node === follower)
  expect(drawn).toMatchObject([{ name: "replicate", toMs: expect.toSatisfy((ms) => ms > HOLDS_MS[0]) }])
})

it("names the paused follower in the trace of a request that timed out", async () => {
  const cause = new RegExp(`^Timed out: node ${follower} has not acknowledged offset`)
  const found = await traceWithCause("Produce", cause, async (holdMs) => {
    const peer = await connect(leader)
    await withPaused(follower, () => Requests.produce(peer, orders, Requests.batchOf(["x"]), { timeoutMs: holdMs }))
    return peer
  })
  expect(found).toMatchObject({ error: "REQUEST_TIMED_OUT", topic: "orders" })
})

/** Produces a record while a disk is stalled. */
const produceWithStalledDisk = async (node: number, holdMs: number, expected: object): Promise<Peer> => {
  const peer = await connect(leader)
  await produce(peer)
  const [produced] = await withStalledDisk(node, async () => {
    const pending = produce(peer)
    await untilListed(follower, peer, holdMs, expected, [slowDisk(node)])
    return [pending]
  })
  await produced
  return peer
}

it("names a follower's slow disk", async () => {
  const cause = new RegExp(
    `^(Waiting for fsync on node ${follower}|WAL queue on node ${follower}, behind a slow fsync):`
  )
  const found = await traceWithCause("Produce", cause, (ms) => produceWithStalledDisk(follower, ms, awaitingFollower()))
  const fromElsewhere = await adminOf(follower).traces({ api: "Produce", limit: 200, everywhere: true })
  expect(fromElsewhere.find(({ id }) => id === found.id)).toEqual(found)
  expect(new Set(found.spans.filter(({ kind }) => kind === "replica").map(({ node }) => node)).size).toBe(2)
})

it("names the leader's slow disk", async () => {
  const expected = { stage: "sync", heldBy: "partition orders-0", waitsFor: expect.stringContaining("local disk") }
  await traceWithCause("Produce", /^(Waiting for fsync|WAL queue, behind a slow fsync):/, (holdMs) =>
    produceWithStalledDisk(leader, holdMs, expected)
  )
})

it("names a blocked event loop", async () => {
  await traceWithCause("Produce", new RegExp(`^Event loop stall on node ${leader}:`), async (holdMs) => {
    const peer = await connect(leader)
    // These may fail: a node that is blocked for seconds loses its leadership, and its trace still names the stall.
    const send = () => Requests.produce(peer, orders, Requests.batchOf(["x"]))
    await send()
    const unblock = await blockLoop(processOf(leader))
    const produced = send()
    const listed = await trace(follower, "--in-flight", "--node-timeout", `${holdMs}ms`).finally(unblock)
    expect(listed).toMatch(new RegExp(`Node ${leader} ${FROZEN}`))
    await produced
    return peer
  })
})

it("names a partition's mailbox in which appends pile up", async () => {
  const ballast = await createTopic("ballast", 1)
  await traceWithCause("Produce", /^Partition mailbox, while the write-ahead log had no space:/, async (holdMs) => {
    const [filler, peer] = [await connect(ballast.leader), await connect(ballast.leader)]
    const produced: Array<Promise<unknown>> = []
    await withStalledDisk(ballast.leader, async () => {
      for (let i = 0; i < BALLAST_BATCHES; i++) produced.push(produce(filler, 200_000, ballast))
      await vi.waitFor(async () => {
        const { requests } = await adminOf(ballast.leader).inFlight({ topic: "ballast", limit: BALLAST_BATCHES })
        expect(requests.length).toBe(BALLAST_BATCHES)
      }, IN_TIME)
      produced.push(produce(peer, 10, ballast))
      const waitsFor = expect.stringContaining("write-ahead log")
      await untilListed(follower, peer, holdMs, { stage: "mailbox", heldBy: "partition ballast-0", waitsFor })
    })
    await Promise.all(produced)
    return peer
  })
})

it("names a quota", async () => {
  await traceWithCause("Produce", /^Throttled by the producer_byte_rate quota:/, async (holdMs) => {
    const peer = await connect(leader)
    await adminOf(leader).alterQuotas({ entity: { clientId: peer.clientId }, set: { producer_byte_rate: 1_000 } })
    const waitsFor = expect.stringContaining("exceeded its producer_byte_rate quota")
    const listed = expect.objectContaining({ clientId: peer.clientId, api: "Produce", stage: "throttle", waitsFor })
    // Only time ends a throttle. If it ends before it was listed, the next request starts another.
    await vi.waitFor(async () => {
      await produce(peer, 1_000 + 2 * holdMs)
      expect((await inFlight(follower)).requests).toContainEqual(listed)
    }, IN_TIME)
    // The node reads this request when the throttle has ended.
    await produce(peer)
    return peer
  })
})

it("names a client that does not read its response", async () => {
  // A response has at least one whole batch, and this one exceeds the kernel's buffers.
  const { baseOffset } = await produce(await connect(leader), 12_000_000)
  await traceWithCause("Fetch", /^Waiting for the client to read the response:/, async (holdMs) => {
    const peer = await connect(leader)
    peer.stopReading()
    const fetched = Requests.fetchOne(peer, orders, { offset: baseOffset })
    const waitsFor = expect.stringContaining("the client is not reading")
    await untilListed(follower, peer, holdMs, { api: "Fetch", topic: "orders", stage: "send", waitsFor })
    const before = await slowestOf(peer, "Fetch")
    peer.resumeReading()
    await fetched
    expect(await adminOf(leader).traces({ api: "Fetch", order: "last", limit: 200 })).toContainEqual(before)
    return peer
  })
})

it("names the member that a group waits for", async () => {
  const finder = await connect(leader)
  const coordinator = await vi.waitFor(async () => {
    const { errorCode, nodeId } = await finder.call(FindCoordinatorApi, 3, { key: "any", keyType: 0 })
    expect(errorCode).toBe(0)
    return nodeId
  }, IN_TIME)
  let laggard = ""
  const found = await traceWithCause(
    "JoinGroup",
    /^Group billing-\d+ rebalanced, because .+ joined\. It then waited for member/,
    async (holdMs) => {
      const group = `billing-${holdMs}`
      const [first, second] = [
        new GroupClient(await connect(coordinator), group),
        new GroupClient(await connect(coordinator), group)
      ]
      await vi.waitFor(async () => expect((await first.join()).errorCode).toBe(0), IN_TIME)
      await first.sync()
      laggard = first.memberId
      const joined = second.join()
      await untilListed(follower, second.peer, holdMs, {
        api: "JoinGroup",
        stage: "coordinate",
        heldBy: "coordinator __consumer_offsets-0",
        waitsFor: expect.stringContaining(`waiting for member ${laggard}`)
      })
      await Promise.all([first.join(), joined])
      return second.peer
    }
  )
  expect(found.cause).toContain(laggard)
  expect(found.durationMs - found.latencyMs, "the wait for a member is intended").toBeGreaterThan(HOLDS_MS[0] / 2)
})

it("does not hang if the node that it asks is frozen", async () => {
  const ask = () => commandLine("trace", "--in-flight", "--node-timeout", "1ms", "--admin", addressOf(follower))
  expect(await withPaused(follower, ask)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/did not respond .*its event loop is blocked/)
  })
})

it("keeps its traces when a follower dies, and reports events for a failed leader and its successor", async () => {
  const slowest = () => adminOf(leader).traces({ api: "Produce", topic: "orders", limit: 200 })
  const before = await slowest()
  await processOf(follower).end()
  expect(await slowest()).toEqual(before)
  expect(await commandLine("trace", "--last", "--admin", addressOf(leader))).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(`The requests of node ${follower} are not shown.`)
  })
  expect((await inFlight(leader)).nodes).toContainEqual(
    expect.objectContaining({ node: follower, state: "unreachable" })
  )
  await processOf(follower).start()
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  expect(await slowest()).toEqual(before)
  const { gaps } = await adminOf(leader).clusterTraces({ topic: "absent" })
  expect(gaps).toContainEqual(expect.objectContaining({ node: follower, reason: "restarted" }))

  const fromMs = Date.now()
  await processOf(leader).end()
  const kinds = new Set<string>()
  // The events may have occurred before the stream starts.
  for await (const event of adminOf((follower % 3) + 1).events({ kinds: ["node-lost", "leader-changed"], last: 100 })) {
    if (event.atMs < fromMs) continue
    if (event.kind === "node-lost" ? event.subject === leader : event.topic === "orders") kinds.add(event.kind)
    if (kinds.size === 2) break
  }
})
