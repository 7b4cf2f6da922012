/**
 * Nodes that are away while idempotent producers write without a pause.
 *
 * Two of three: nothing can be acknowledged, and whoever writes is told so in time; a consumer that already knows the leader
 * still reads, and all resumes by itself.
 *
 * One, for so long that nothing of what it lacks is left as it was said: the metadata log begins with a snapshot behind its end, the
 * partitions' logs begin above its own. It gets both anew while clients go on, and holds the same as the others.
 */
import { existsSync, readdirSync } from "node:fs"
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { createTopic, deleteRecords, deleteTopic, readableEnd } from "@chronik-effect/server/client/kafka/Admin.ts"
import { connect } from "@chronik-effect/server/client/kafka/Connection.ts"
import { fetchOnce, recordsOf, visitBatches } from "@chronik-effect/server/client/kafka/Fetch.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { ask, balanced, makeTopic, makeWriters, statusOf, whole } from "../durability/cluster/Cluster.ts"
import { compareDisks } from "../durability/cluster/Disks.ts"
import { Nodes } from "../durability/cluster/Nodes.ts"
import { heldByAll } from "../durability/cluster/Produced.ts"
import type { Writer } from "../durability/cluster/Writer.ts"
import { commandLine, PATIENCE_MS } from "../support/DevCluster.ts"

const TOPIC = "orders"
const PARTITIONS = 2
const AWAY = 2
/** A snapshot after each topic that comes and goes meanwhile. */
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
  writers = await makeWriters(nodes, TOPIC, PARTITIONS, 2)
  writing = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
  writing.catch(() => stopped.abort())
}, PATIENCE_MS)
afterAll(async () => {
  stopped.abort()
  await nodes.dispose()
}, PATIENCE_MS)

/** End offset of the metadata that the node's newest snapshot holds; 0 as long as it has none. */
const snapshotEnd = (node: number): number => {
  const directory = join(nodes.processes[node]!.dataDir, "metadata")
  const names = existsSync(directory) ? readdirSync(directory) : []
  return Math.max(0, ...names.filter((name) => name.endsWith(".snapshot")).map((name) => Number.parseInt(name, 10)))
}

/** What a client tries again after. */
const PASSING = [
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.NOT_LEADER_OR_FOLLOWER
]
const PRODUCE_MS = 1_000

/** Of one record, written to the first node with `acks=all`. */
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

/** Values by offset. The node is asked directly, because without a controller it does not name itself as a leader. */
const fetchFromFirst = (partition: number): Promise<ReadonlyArray<string>> =>
  Effect.runPromise(
    Effect.gen(function* () {
      const { port } = nodes.processes[0]!
      const { topicId } = writers[0]!.target
      const connection = yield* connect({ host: "127.0.0.1", port, clientId: "alone", timeoutMs: PATIENCE_MS })
      const from = { topic: TOPIC, topicId, partition, maxBytes: 1 << 20, minBytes: 0, maxWaitMs: 0 }
      const values: Array<string> = []
      for (let offset = 0; ; ) {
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
  "without a majority writes fail in time, reads go on, and all resumes",
  async () => {
    const { partitions } = await balanced(nodes.bootstrap, PATIENCE_MS)
    const { partition } = partitions.find(({ topic, leader }) => topic === TOPIC && leader === 1)!
    await writes(50)
    await Promise.all([1, 2].map((node) => nodes.processes[node]!.end()))
    const acknowledged = writers[partition]!.offsets.slice()
    for (let i = 0; i < 3; i++) expect(PASSING).toContain(await produceToFirst(partition))
    // Nobody is left to say who is away: the status must not look as if all were well.
    const status = await commandLine(nodes.bootstraps[0]!, ["cluster", "status"])
    expect(status).toMatchObject({ code: 1, stdout: expect.stringContaining("There is no controller") })
    const values = await fetchFromFirst(partition)
    expect(acknowledged.map((offset) => values[offset])).toEqual(acknowledged.map((_, i) => `${partition}:${i}`))
    await Promise.all([1, 2].map((node) => nodes.processes[node]!.start()))
    await writes(50)
    await whole(nodes.bootstrap, PATIENCE_MS)
  },
  PATIENCE_MS
)

it(
  "a node that needs a snapshot, and logs that begin above its own, is filled while clients go on",
  async () => {
    await writes(50)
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
    await writes(50)
    const starts = await ask(nodes.bootstrap, (client) =>
      Effect.forEach(
        writers.map(({ target }) => target.partition),
        (partition) =>
          Effect.flatMap(readableEnd(client, TOPIC, partition), (end) =>
            Effect.as(deleteRecords(client, TOPIC, partition, end), end)
          )
      )
    )
    // What a process has in memory of the log reaches further back than its snapshot. After its next start it does not.
    for (const node of others) {
      while (snapshotEnd(node) <= Math.max(...before)) await new Promise((next) => setTimeout(next, 20))
      await nodes.processes[node]!.end("SIGTERM")
      await nodes.processes[node]!.start()
      await writes(20)
    }

    await nodes.processes[AWAY]!.start()
    await whole(nodes.bootstrap, PATIENCE_MS)
    await writes(50)
    stopped.abort()
    await writing
    await ask(nodes.bootstrap, (client) => heldByAll(client, TOPIC, PARTITIONS), PATIENCE_MS)
    const { clusterId } = await whole(nodes.bootstrap, PATIENCE_MS)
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
