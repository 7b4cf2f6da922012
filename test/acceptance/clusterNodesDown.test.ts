/**
 * Nodes that are down while idempotent producers write continuously.
 *
 * With two of three nodes down, nothing can be acknowledged and producers get a timely error. A consumer that already
 * knows the leader can still read, and the cluster recovers without operator action.
 *
 * With one node down for long enough, the records that it lacks are gone: the metadata log starts with a snapshot
 * beyond its end, and the partition logs start beyond its own. It rebuilds both while clients continue, and ends up
 * identical to the other nodes.
 */

import { existsSync, readdirSync } from "node:fs"
import { join } from "node:path"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { fetchOnce, recordsOf, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { ask, balanced, makeTopic, makeWriters, statusOf, untilHealthy } from "../durability/cluster/Cluster.ts"
import { compareDisks } from "../durability/cluster/Disks.ts"
import { heldByAll } from "../durability/cluster/Produced.ts"
import type { Writer } from "../durability/cluster/Writer.ts"
import { commandLine } from "../support/CommandLine.ts"
import { PATIENCE_MS } from "../support/cluster/DevCluster.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { deleteRecords } from "../support/DeleteRecords.ts"
import { lastStableOffset } from "../support/Offsets.ts"
import { WRITER_PACE_MS, WRITES_PER_STEP } from "./Pace.ts"

const TOPIC = "orders"
const PARTITIONS = 2
const AWAY = 2
/** Small enough to trigger a snapshot after each topic that is created and deleted. */
const SNAPSHOT_BYTES = 500
const OTHER_TOPICS = 3
const OTHER_PARTITIONS = 100

let nodes: Nodes
let writers: ReadonlyArray<Writer>
let writing: Promise<unknown>
const stopped = new AbortController()

const writes = async (count: number): Promise<void> => {
  const due = writers.map(({ offsets }) => offsets.length + count)
  while (writers.some(({ offsets }, i) => offsets.length < due[i]!)) {
    if (stopped.signal.aborted) await writing
    await new Promise((next) => setTimeout(next, 5))
  }
}

beforeAll(async () => {
  const often = `metadata.log.max.record.bytes.between.snapshots=${SNAPSHOT_BYTES}`
  nodes = await Nodes.make({ links: false, args: ["--set", often] })
  await nodes.start()
  await makeTopic(nodes, TOPIC, PARTITIONS)
  writers = await makeWriters(nodes, TOPIC, PARTITIONS, WRITER_PACE_MS)
  writing = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
  writing.catch(() => stopped.abort())
}, PATIENCE_MS)
afterAll(async () => {
  stopped.abort()
  await nodes.dispose()
}, PATIENCE_MS)

/** Returns the end offset of the node's newest metadata snapshot, or 0 if it has none. */
const snapshotEnd = (node: number): number => {
  const directory = join(nodes.processes[node]!.dataDir, "metadata")
  const names = existsSync(directory) ? readdirSync(directory) : []
  return Math.max(0, ...names.filter((name) => name.endsWith(".snapshot")).map((name) => Number.parseInt(name, 10)))
}

/** The retriable errors. */
const PASSING = [
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.NOT_LEADER_OR_FOLLOWER
]
const PRODUCE_MS = 1_000

/** Sends one record to the first node with `acks=all` and returns the error code. */
const produceToFirst = (index: number): Promise<number> =>
  Effect.runPromise(
    Effect.gen(function* () {
      const { port } = nodes.processes[0]!
      const { topicId } = writers[0]!.target
      const connection = yield* connect({ host: "127.0.0.1", port, clientId: "alone", timeoutMs: PATIENCE_MS })
      const records = buildBatch([{ timestamp: Date.now(), value: Buffer.from("nobody will say that this is there") }])
      const topicData = [{ name: TOPIC, topicId, partitionData: [{ index, records }] }]
      const request = { acks: -1, timeoutMs: PRODUCE_MS, topicData }
      const { responses } = yield* connection.request(ProduceApi, request, PATIENCE_MS)
      return responses[0]!.partitionResponses[0]!.errorCode
    }).pipe(Effect.scoped)
  )

/**
 * Returns the values by offset. Fetches from the node directly, because without a controller it does not report itself
 * as the leader.
 */
const fetchFromFirst = (partition: number): Promise<ReadonlyArray<string>> =>
  Effect.runPromise(
    Effect.gen(function* () {
      const { port } = nodes.processes[0]!
      const { topicId } = writers[0]!.target
      const connection = yield* connect({ host: "127.0.0.1", port, clientId: "alone", timeoutMs: PATIENCE_MS })
      const from = { topic: TOPIC, topicId, partition, maxBytes: 1 << 20, minBytes: 0, maxWaitMs: 0 }
      const values: Array<string> = []
      for (let offset = 0; ;) {
        const fetched = yield* fetchOnce(connection, { ...from, offset })
        const next = visitBatches(fetched, offset, (bytes, pos) => {
          const reader = recordsOf(bytes, pos)
          if (!("next" in reader)) return reader
          while (reader.next()) values[reader.offset] = Buffer.from(reader.value()!).toString()
          return undefined
        })
        if (typeof next !== "number") return yield* next
        if (next >= fetched.highWatermark) return values
        offset = next
      }
    }).pipe(Effect.scoped)
  )

it(
  "without a majority, writes fail in time and reads continue, and the cluster recovers afterward",
  async () => {
    const { partitions } = await balanced(nodes.bootstrap, PATIENCE_MS)
    const { partition } = partitions.find(({ topic, leader }) => topic === TOPIC && leader === 1)!
    await writes(WRITES_PER_STEP)
    await Promise.all([1, 2].map((node) => nodes.processes[node]!.end()))
    const acknowledged = writers[partition]!.offsets.slice()
    for (let i = 0; i < 3; i++) expect(PASSING).toContain(await produceToFirst(partition))
    // No controller is left to mark nodes as down, but the status must still not look healthy.
    const status = await commandLine("cluster", "status", "-b", nodes.bootstraps[0]!)
    expect(status).toMatchObject({ code: 1, stdout: expect.stringContaining("There is no controller") })
    const values = await fetchFromFirst(partition)
    expect(acknowledged.map((offset) => values[offset])).toEqual(acknowledged.map((_, i) => `${partition}:${i}`))
    await Promise.all([1, 2].map((node) => nodes.processes[node]!.start()))
    await writes(WRITES_PER_STEP)
    await untilHealthy(nodes.bootstrap, PATIENCE_MS)
  },
  PATIENCE_MS
)

it(
  "a node that is behind the metadata snapshot and the log starts is rebuilt while clients continue",
  async () => {
    await writes(WRITES_PER_STEP)
    await nodes.processes[AWAY]!.end()
    const others = [0, 1]
    const before = others.map(snapshotEnd)
    for (let i = 0; i < OTHER_TOPICS; i++) {
      const name = `other-${i}`
      await ask(nodes.bootstrap, (client) =>
        Effect.andThen(
          createTopic(client, { name, partitions: OTHER_PARTITIONS, replicationFactor: 1, configs: new Map() }),
          deleteTopic(client, name)
        )
      )
    }
    await writes(WRITES_PER_STEP)
    const starts = await ask(nodes.bootstrap, (client) =>
      Effect.forEach(
        writers.map(({ target }) => target.partition),
        (partition) =>
          Effect.flatMap(lastStableOffset(client, TOPIC, partition), (end) =>
            Effect.as(deleteRecords(client, TOPIC, partition, end), end)
          )
      )
    )
    // A process keeps log entries from before its snapshot in memory. A restart drops them.
    for (const node of others) {
      while (snapshotEnd(node) <= Math.max(...before)) await new Promise((next) => setTimeout(next, 20))
      await nodes.processes[node]!.end("SIGTERM")
      await nodes.processes[node]!.start()
      await writes(WRITES_PER_STEP)
    }

    await nodes.processes[AWAY]!.start()
    await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    await writes(WRITES_PER_STEP)
    stopped.abort()
    await writing
    await ask(nodes.bootstrap, (client) => heldByAll(client, TOPIC, PARTITIONS), PATIENCE_MS)
    const { clusterId } = await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    expect((await statusOf(nodes.processes[AWAY]!.bootstrap)).topics).toBe(1)
    await Promise.all(nodes.processes.map((node) => node.end()))
    const { logs } = await compareDisks(
      nodes.processes.map(({ dataDir }) => dataDir),
      clusterId
    )
    for (const [partition, start] of starts.entries()) {
      expect(logs.get(`${TOPIC}-${partition}`)!.start).toBeGreaterThanOrEqual(start)
      expect(logs.get(`${TOPIC}-${partition}`)!.end).toBeGreaterThanOrEqual(writers[partition]!.offsets.length)
    }
  },
  PATIENCE_MS
)
