/** What no estimate of stored state covers does not kill a node that has the heap of a 512 MiB container. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { expect, it } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import { untilSuccess } from "../support/Until.ts"
import * as Bugs from "./Bugs.ts"
import { PARTITIONS, PREFIX, repeat, TOPIC, withRetries } from "./Bugs.ts"
import { SmallNodes } from "./SmallNodes.ts"

const TIMEOUT_MS = 600_000
const { NONE } = ErrorCode

const start = async (partitions: number): Promise<SmallNodes> => {
  const nodes = await SmallNodes.start({ count: 1, mib: 512 })
  expect(await withRetries(Bugs.createTopic(partitions), nodes, TOPIC)).toMatchObject({ errorCode: NONE })
  return nodes
}

/** Fetches without a session, as KafkaJS and librdkafka do. Returns the number of partitions with records. */
const fetchAll = async (peer: Peer, count: number, fetchOffset: number, maxWaitMs: number): Promise<number> => {
  const partitions = Array.from({ length: count }, (_, partition) => ({
    partition,
    fetchOffset,
    partitionMaxBytes: 1e6
  }))
  const request = { maxWaitMs, minBytes: 1, maxBytes: 1e7, topics: [{ topic: TOPIC, partitions }] }
  const { responses } = await peer.call(FetchApi, 11, request)
  return responses[0]!.partitions.filter(({ records }) => records?.length).length
}

const inFlight = async (nodes: SmallNodes): Promise<string> => {
  const address = nodes.nodes.adminAddresses[0]!
  const response = await fetch(`http://${address}/api/InFlight`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ limit: 1_000 })
  })
  expect(response.ok).toBe(true)
  return response.text()
}

const MEMBER = "AAAAAAAAAAAAAAAAAAAAAQ"

/** Returns the topics of a request that opens a share session. */
const topicsOf = async (peer: Peer, length: number) => {
  const { topicId } = (await peer.call(MetadataApi, 12, { topics: [{ name: TOPIC }] })).topics[0]!
  return [{ topicId, partitions: Array.from({ length }, (_, partitionIndex) => ({ partitionIndex })) }]
}

const countOf = (text: string, part: string): number => text.split(part).length - 1
const [PARKED, WATCHING] = ["has no memory to watch these partitions", "the client asked to wait for new records"]

it("leaked consumers wait without their partitions, and still get records", { timeout: TIMEOUT_MS }, async () => {
  const [count, consumers] = [1_000, 700]
  await using nodes = await start(count)
  const connect = () => Peer.connect(nodes.running[0]!.port)
  expect(await repeat(nodes, "member", Bugs.joinConsumer(false), { end: consumers })).toMatchObject({
    accepted: consumers
  })
  const leaked = await Promise.all(Array.from({ length: consumers }, connect))
  const fetches = Promise.allSettled(leaked.map((peer) => fetchAll(peer, count, 0, TIMEOUT_MS)))
  // The node has room for 65,536 partitions.
  await untilSuccess(async () => expect(countOf(await inFlight(nodes), PARKED)).toBe(consumers - 65))
  expect((await nodes.command("doctor")).stdout).toContain('The limit "fetch_partitions" is 99% full')

  using late = await connect()
  expect(await fetchAll(late, count, 0, 100)).toBe(0)
  const reading = (async () => {
    while ((await fetchAll(late, count, 0, 500)) === 0);
  })()
  for (const peer of leaked.slice(0, consumers / 2)) peer[Symbol.dispose]()
  expect(await withRetries(Bugs.write(1), nodes, TOPIC)).toEqual({ errorCode: NONE })
  await reading
  for (const peer of leaked) peer[Symbol.dispose]()
  await fetches

  // All room has returned, so a record wakes as many fetches as before.
  await withRetries(Bugs.write(count), nodes, TOPIC)
  const next = await Promise.all(Array.from({ length: 65 }, connect))
  const fromEnd = async (peer: Peer) => {
    const partitions = Array.from({ length: count }, (_, partition) => ({
      partition,
      fetchOffset: partition === 0 ? 2 : 1,
      partitionMaxBytes: 1e6
    }))
    await peer.call(FetchApi, 11, { maxWaitMs: TIMEOUT_MS, minBytes: 1, topics: [{ topic: TOPIC, partitions }] })
    peer[Symbol.dispose]()
  }
  late[Symbol.dispose]()
  await untilSuccess(async () => expect(await inFlight(nodes)).not.toContain(TOPIC))
  const waiting = next.map(fromEnd)
  await untilSuccess(async () => expect(countOf(await inFlight(nodes), WATCHING)).toBeGreaterThanOrEqual(65))
  await withRetries(Bugs.write(1), nodes, TOPIC)
  await Promise.all(waiting)
})

it("a parked fetch returns its room after its response, and after its connection has closed", async () => {
  const count = 1_000
  await using nodes = await start(count)
  const connect = () => Peer.connect(nodes.running[0]!.port)
  const leaked = await Promise.all(Array.from({ length: 65 }, connect))
  const fetches = Promise.allSettled(leaked.map((peer) => fetchAll(peer, count, 0, TIMEOUT_MS)))
  await untilSuccess(async () => expect(countOf(await inFlight(nodes), WATCHING)).toBeGreaterThanOrEqual(65), 20)

  // Parked fetches have 32 MiB, so only one of this size fits. A full fetch ignores its forgotten topics.
  const forgottenTopicsData = Array.from({ length: 600 }, () => ({ topic: "t".repeat(30_000), partitions: [] }))
  const partitions = Array.from({ length: count }, (_, partition) => ({ partition, partitionMaxBytes: 1e6 }))
  const request = { minBytes: 1, topics: [{ topic: TOPIC, partitions }], forgottenTopicsData }
  using answered = await connect()
  await answered.call(FetchApi, 11, { ...request, maxWaitMs: 1 })
  for (const earlier of ["answered", "closed"]) {
    using peer = await connect()
    let hasEnded = false
    const waiting = Promise.allSettled([peer.call(FetchApi, 11, { ...request, maxWaitMs: TIMEOUT_MS })]).then(() => {
      hasEnded = true
    })
    await untilSuccess(async () => expect(hasEnded || (await inFlight(nodes)).includes(PARKED)).toBe(true), 20)
    expect(hasEnded, `a fetch must wait in the room of one that was ${earlier}`).toBe(false)
    peer[Symbol.dispose]()
    await waiting
    await untilSuccess(async () => expect(await inFlight(nodes)).not.toContain(PARKED), 20)
  }
  for (const peer of leaked) peer[Symbol.dispose]()
  await fetches
})

it("leaked share consumers are rejected, and can all get a job at once", { timeout: TIMEOUT_MS }, async () => {
  const count = 200
  await using nodes = await start(count)
  using peers = new DisposableStack()
  const topics = await topicsOf(await nodes.peer(), count)
  const workers: Array<() => Promise<void>> = []
  const leak: Bugs.Bug = async (_, groupId) => {
    const member = { groupId, memberId: MEMBER }
    const coordinator = await nodes.coordinator(groupId, 0)
    const joined = await coordinator.call(ShareGroupHeartbeatApi, 1, { ...member, subscribedTopicNames: [TOPIC] })
    if (joined.errorCode !== NONE) return joined
    const peer = peers.use(await Peer.connect(nodes.running[0]!.port))
    const request = { ...member, minBytes: 1, maxBytes: 1e7, maxRecords: 500, batchSize: 500 }
    const opened = await peer.call(ShareFetchApi, 1, { ...request, topics })
    const work = async (): Promise<void> => {
      for (let [jobs, shareSessionEpoch] = [0, 1]; jobs < count; shareSessionEpoch++) {
        const { errorCode, responses } = await peer.call(ShareFetchApi, 1, {
          ...request,
          shareSessionEpoch,
          maxWaitMs: 500
        })
        expect(errorCode).toBe(NONE)
        jobs += responses.flatMap(({ partitions }) => partitions.flatMap((one) => one.acquiredRecords)).length
      }
    }
    if (opened.errorCode === NONE) workers.push(work)
    return opened
  }
  const { rejection } = await repeat(nodes, "worker", leak, { end: 1_000 })
  expect(rejection).toMatchObject({ errorCode: ErrorCode.POLICY_VIOLATION })
  expect(workers.length).toBeGreaterThan(100)
  expect((await nodes.command("doctor")).stdout.replaceAll(/\s+/g, " ")).toContain("holds partitions of share groups")
  await Promise.all([...workers.map((work) => work()), withRetries(Bugs.write(count), nodes, TOPIC)])
})

it.for(["small", "large"])(
  "%s objects that no estimate counts are rejected in time",
  { timeout: TIMEOUT_MS },
  async (size) => {
    await using nodes = await start(PARTITIONS)
    const established = Bugs.inTurn(Bugs.joinClassic(true), Bugs.commit(PARTITIONS), (all) =>
      Bugs.write(PARTITIONS)(all, TOPIC)
    )
    expect(await withRetries(established, nodes, "billing")).toEqual({ errorCode: NONE })
    // `HeapProbe.cjs` makes each of these groups hold about 100 kB.
    const { accepted, rejection } = await repeat(nodes, `uncounted-${size}`, Bugs.commit(1))
    expect(rejection).toMatchObject({ errorCode: ErrorCode.POLICY_VIOLATION })
    expect(accepted).toBeGreaterThan(size === "small" ? 1_500 : 1_200)
    expect((await nodes.ratios(nodes.running[0]!)).memory).toBeLessThan(0.1)
    expect((await nodes.command("doctor")).stdout).toContain("after a garbage collection")

    expect(await withRetries(established, nodes, "billing")).toEqual({ errorCode: NONE })
    expect(await withRetries(Bugs.createTopic(1), nodes, "new")).toMatchObject({
      errorCode: ErrorCode.POLICY_VIOLATION
    })
    using peer = await Peer.connect(nodes.running[0]!.port)
    const session = { groupId: "workers", memberId: MEMBER, topics: await topicsOf(peer, 1) }
    expect(await peer.call(ShareFetchApi, 1, session)).toMatchObject({
      errorCode: ErrorCode.SHARE_SESSION_LIMIT_REACHED
    })
    expect(await fetchAll(peer, PARTITIONS, 0, 0)).toBe(PARTITIONS)
    const waiting = fetchAll(peer, PARTITIONS, 2, TIMEOUT_MS)
    await untilSuccess(async () => expect(await inFlight(nodes)).toContain(PARKED))
    peer[Symbol.dispose]()
    await Promise.allSettled([waiting])

    expect(await nodes.command("group", "delete", "--prefix", PREFIX, "--yes")).toMatchObject({ code: 0 })
    await untilSuccess(async () => expect(await Bugs.commit(1)(nodes, "new")).toMatchObject({ errorCode: NONE }))
    expect((await nodes.command("doctor")).stdout).not.toContain("after a garbage collection")
  }
)
