/**
 * One of three nodes is degraded by a full disk or a stalled network. The other nodes must continue unaffected and
 * buffer a bounded number of bytes for it. The node must recover by itself when the fault ends.
 */

import { execFileSync, spawnSync } from "node:child_process"
import { readFileSync, rmSync } from "node:fs"
import { join } from "node:path"
import { toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { setPartitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import * as PeerLinks from "@chronik-effect/server/peer/PeerLinks.ts"
import { Peers } from "@chronik-effect/server/peer/Peers.ts"
import { Deferred, Effect } from "effect"
import { afterEach, describe, expect, it } from "vitest"
import { withAmbient } from "../../packages/server/test/Ambient.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { ask, makeWriters, statusOf, untilHealthy } from "./cluster/Cluster.ts"
import { compareDisks } from "./cluster/Disks.ts"
import { heldByAll, produced } from "./cluster/Produced.ts"

const MIB = 1024 * 1024
const PATIENCE_MS = 240_000
const TROUBLED = 2
const TOPICS = ["large", "small"]
const PARTITIONS = 2
/**
 * Makes a lagging replica leave the ISR before the fault ends. A healthy follower that is silent for this long causes an
 * election (rule 15), so the time must exceed the pauses of a busy host.
 */
const SOON_BEHIND = ["--set", "replica.lag.time.max.ms=5000"]
/** The number of 1 MiB batches: more than the degraded node, or any buffer for it, can hold. */
const BATCHES = 300
const FLOOD_FRAMES = 2_000
/** The longest allowed outage on a busy host. A client gives up after 30 s. */
const SILENT_MS_MAX = 20_000
/** How much a node's memory may grow, whatever one of its peers does. */
const GROWTH_BYTES_MAX = 350 * MIB

const cleanups: Array<() => unknown> = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
}, PATIENCE_MS)

const residentBytes = (pid: number): number =>
  Number(/VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) * 1024

/** Creates a topic with one partition led by each healthy node. The degraded node is a follower. */
const makeTopic = ({ bootstrap }: Nodes, name: string) =>
  ask(bootstrap, (client) =>
    client.at(toController(), (connection) => {
      const assignments = [
        { partitionIndex: 0, brokerIds: [1, 2, 3] },
        { partitionIndex: 1, brokerIds: [2, 1, 3] }
      ]
      const configs = [{ name: "min.insync.replicas", value: "2" }]
      const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
      return connection.request(CreateTopicsApi, { topics, timeoutMs: 30_000 }, 30_000)
    })
  )

const records = buildBatch([{ value: new Uint8Array(MIB - 1_000).fill(7), timestamp: 0 }])

/** Writes the large batches. All must be acknowledged. */
const writeMuch = ({ bootstrap }: Nodes) =>
  ask(bootstrap, (client) =>
    Effect.forEach(
      Array.from({ length: BATCHES }, (_, i) => i % PARTITIONS),
      (index) => produced(client, "large", index, records),
      { concurrency: 4, discard: true }
    )
  )

/** Writes large and small records during the fault, ends the fault, and checks that all replicas are identical. */
const throughTrouble = async (nodes: Nodes, begin: () => void, end: () => void): Promise<void> => {
  for (const name of TOPICS) await makeTopic(nodes, name)
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  const writers = await makeWriters(nodes, "small", PARTITIONS, 5)
  const stopped = new AbortController()
  const writing = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
  const before = nodes.processes.map(({ pid }) => residentBytes(pid))
  begin()
  for (const writer of writers) writer.mark()
  await Promise.race([writeMuch(nodes), writing])
  const { partitions } = await statusOf(nodes.bootstraps[0]!)
  const grown = nodes.processes.map(({ pid }, i) => residentBytes(pid) - before[i]!)
  expect(Math.max(...writers.map(({ silentMs }) => silentMs))).toBeLessThan(SILENT_MS_MAX)
  expect(Math.max(...grown)).toBeLessThan(GROWTH_BYTES_MAX)
  expect(partitions.filter(({ topic }) => topic !== "__consumer_offsets").map(({ leader }) => leader)).not.toContain(3)
  end()
  await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  stopped.abort()
  await writing
  await ask(
    nodes.bootstrap,
    (client) => Effect.forEach(TOPICS, (name) => heldByAll(client, name, PARTITIONS), { discard: true }),
    PATIENCE_MS
  )
  const { clusterId } = await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
  const disks = nodes.processes.map(({ dataDir }) => dataDir)
  const { logs } = await compareDisks(disks, clusterId)
  expect(logs.get("large-0")!.end + logs.get("large-1")!.end).toBeGreaterThanOrEqual(BATCHES)
}

describe("a degraded node", { tags: ["full"], timeout: 2 * PATIENCE_MS }, () => {
  it("with a full disk does not affect the others, and catches up when there is space again", {
    tags: ["root"]
  }, async () => {
    const nodes = await Nodes.make({ links: false, args: SOON_BEHIND })
    cleanups.push(() => nodes.dispose())
    const { dataDir } = nodes.processes[TROUBLED]!
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=700m", "tmpfs", dataDir])
    cleanups.push(() => execFileSync("umount", ["-l", dataDir]))
    await nodes.start()
    const ballast = join(dataDir, "ballast")
    // Fills the disk completely, including space that the WAL has not yet allocated.
    const fill = () => void spawnSync("dd", ["if=/dev/zero", `of=${ballast}`, "bs=1M"], { stdio: "ignore" })
    await throughTrouble(nodes, fill, () => rmSync(ballast))
  })

  it("that reads only occasionally costs the others bounded memory", async () => {
    const nodes = await Nodes.make({ links: true, args: SOON_BEHIND })
    cleanups.push(() => nodes.dispose())
    await nodes.start()
    const links = nodes.around(TROUBLED)
    let round = 0
    let timer: NodeJS.Timeout | undefined
    const begin = () => {
      timer = setInterval(() => {
        for (const link of links) round % 10 === 0 ? link.heal() : link.cut()
        round++
      }, 40)
      cleanups.push(() => clearInterval(timer))
    }
    const end = () => {
      clearInterval(timer)
      for (const link of links) link.heal()
    }
    await throughTrouble(nodes, begin, end)
  })

  it("that floods the others with records costs them bounded memory and does not affect clients", async () => {
    const nodes = await Nodes.make({ links: true })
    cleanups.push(() => nodes.dispose())
    await nodes.start()
    for (const name of TOPICS) await makeTopic(nodes, name)
    const { clusterId } = await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    await nodes.processes[TROUBLED]!.end("SIGKILL")
    const before = residentBytes(nodes.processes[0]!.pid)
    const writers = await makeWriters(nodes, "small", PARTITIONS, 5)
    const stopped = new AbortController()
    const writing = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
    await Promise.race([Effect.runPromise(withAmbient(flood(nodes, clusterId))), writing])
    expect(residentBytes(nodes.processes[0]!.pid) - before).toBeLessThan(GROWTH_BYTES_MAX)
    const counts = writers.map(({ offsets }) => offsets.length)
    await expect
      .poll(() => writers.every(({ offsets }, i) => offsets.length > counts[i]!), { timeout: 30_000 })
      .toBe(true)
    stopped.abort()
    await writing
  })
})

/** Acts as the degraded node and sends gigabytes to node 1: for a future epoch, a past epoch and unknown topics. */
const flood = (nodes: Nodes, clusterId: string) =>
  Effect.gen(function* () {
    const { topics } = yield* Effect.promise(() => ask(nodes.bootstrap, (client) => client.metadata(["large"])))
    const { directoryId } = JSON.parse(readFileSync(join(nodes.processes[0]!.dataDir, "node.json"), "utf8"))
    const from = { node: TROUBLED + 1, directoryId: topics[0]!.topicId }
    const peers = yield* Peers
    const connected = yield* Deferred.make<void>()
    const deaf = { receive: () => {}, disconnected: () => {}, exited: () => {}, drained: () => {} }
    peers.handle({ ...deaf, connected: () => void Deferred.doneUnsafe(connected, Effect.void) })
    peers.reach([{ node: 1, host: "127.0.0.1", port: nodes.links[TROUBLED]![0]!.port }])
    yield* Deferred.await(connected)
    const data = records.slice()
    setPartitionLeaderEpoch(data, 0, 0)
    for (let i = 0; i < FLOOD_FRAMES; i++) {
      const frame: AppendRequest<Uint8Array> = {
        _tag: "Frame",
        topicId: i % 3 === 0 ? from.directoryId.replace(/^./, "Z") : from.directoryId,
        partition: 1,
        from,
        to: { node: 1, directoryId },
        epoch: i % 3 === 1 ? 99 : 0,
        session: 0,
        previous: { epoch: 0, offset: 0 },
        end: { epoch: 0, offset: 1 },
        markers: [],
        batches: [{ epoch: 0, baseOffset: 0, endOffset: 1, data }],
        logStartOffset: 0,
        logStartEpoch: 0,
        highWatermark: 1,
        heldByAll: 0,
        uncleanEpoch: -1,
        startState: undefined,
        bulk: false
      }
      yield* Effect.callback<void>((resume) => peers.send(1, "replica", frame, () => resume(Effect.void)))
    }
  }).pipe(
    Effect.provide(
      PeerLinks.layer({
        host: "127.0.0.1",
        port: 0,
        secret: undefined,
        identity: () => ({ node: TROUBLED + 1, directoryId: "AAAAAAAAAAAAAAAAAAAAAQ", clusterId, holdsMetadata: true })
      })
    ),
    Effect.scoped
  )
