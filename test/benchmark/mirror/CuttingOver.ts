/**
 * Times the `mirror cutover` process beside a running `mirror`, from three Kafka nodes to three new chronik-effect nodes.
 * Until just before, every partition gets records and every group commits, at most once per second.
 */
import assert from "node:assert/strict"
import { once } from "node:events"
import { readFileSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { BrokerAddress } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { readBounds } from "@chronik-effect/transfer/mirror/source/Bounds.ts"
import { Effect } from "effect"
import { killAll } from "../../support/Children.ts"
import { type Candidate, startOurs } from "../Candidates.ts"
import { cpuMs, peakResidentMb } from "../Host.ts"
import type { Line } from "../Report.ts"
import type { Figures } from "../Rows.ts"
import { startMirror, untilVerified, withClient } from "./Processes.ts"

type Topics = ReadonlyArray<{ readonly name: string; readonly partitions: number }>

const PARTITIONS = 1_000
const GROUPS = 200
const IDLE_MS = 10_000
const PASSES = 4
const BATCH = buildBatch(Array.from({ length: 10 }, () => ({ timestamp: Date.now(), value: new Uint8Array(100) })))

export const CUTOVER_LINES: ReadonlyArray<Line> = [
  { name: "seconds", label: "cutover, s" },
  { name: "idle", label: "idle mirror, % of a core" },
  { name: "memory", label: "mirror's peak memory, MiB" }
]

const partitionsOf = (topics: Topics) =>
  topics.flatMap(({ name, partitions }) =>
    Array.from({ length: partitions }, (_, i) => ({ topic: name, partition: i }))
  )

const groupsOf = (topics: Topics) => Map.groupBy(partitionsOf(topics), (_, i) => `group-${i % GROUPS}`)

/** Sends one request per leader, so that all partitions grow at the same time. */
const writeAll = Effect.fnUntraced(function* (client: KafkaClient, topics: Topics) {
  const metadata = yield* client.metadata(topics.map(({ name }) => name))
  const write = Effect.fnUntraced(function* (broker: BrokerAddress) {
    const topicData = metadata.topics.map(({ topicId, partitions }) => {
      const led = partitions.filter(({ leaderId }) => leaderId === broker.nodeId)
      return { topicId, partitionData: led.map(({ partitionIndex }) => ({ index: partitionIndex, records: BATCH })) }
    })
    const connection = yield* client.advertised(client.reach(broker))
    const { responses } = yield* connection.request(ProduceApi, { acks: -1, timeoutMs: client.timeoutMs, topicData })
    for (const { errorCode } of responses.flatMap((one) => one.partitionResponses)) assert.equal(errorCode, 0)
  })
  yield* Effect.forEach(metadata.brokers, write, { concurrency: "unbounded" })
})

const load = (source: Candidate, topics: Topics): Promise<void> =>
  withClient(source, (client) =>
    Effect.gen(function* () {
      for (let pass = 0; pass < PASSES; pass++) {
        const boundsOf = yield* readBounds(client, topics)
        const commits = Array.from(groupsOf(topics), ([id, partitions]) => {
          const offsets = partitions.map((at) => ({ ...at, offset: boundsOf(at.topic, at.partition).end }))
          return setGroupOffsets(client, id, offsets)
        })
        yield* Effect.all([...commits, Effect.sleep(1_000)], { concurrency: "unbounded" })
        yield* writeAll(client, topics)
      }
    })
  )

export async function createSourceTopics(source: Candidate, count: number): Promise<Topics> {
  const partitions = Math.ceil(PARTITIONS / count)
  const topics = Array.from({ length: count }, (_, i) => ({ name: `topic-${i}`, partitions }))
  await withClient(source, (client) => Effect.forEach(topics, (one) => createTopic(client, one), { concurrency: 16 }))
  await load(source, topics)
  return topics
}

const offsetsOf = (broker: Candidate, topics: Topics): Promise<unknown> =>
  withClient(broker, (client) =>
    Effect.gen(function* () {
      const boundsOf = yield* readBounds(client, topics)
      const groups = yield* Effect.forEach(groupsOf(topics).keys(), (id) => groupOffsets(client, id))
      return {
        ends: partitionsOf(topics).map(({ topic, partition }) => boundsOf(topic, partition).end),
        groups: groups.map((all) => all.map(({ topic, partition, offset }) => `${topic} ${partition} ${offset}`).sort())
      }
    })
  )

/** Lets a mirror catch up, and returns the measurement. */
export async function prepareCutover(
  source: Candidate,
  topics: Topics,
  folder: string
): Promise<() => Promise<Figures>> {
  const route = { source, folder, target: await startOurs(folder, 3, { settings: {} }) }
  const mirror = startMirror(route)
  const pid = mirror.child.pid!
  await untilVerified(mirror)
  const usedMs = cpuMs(pid)!
  await pause(IDLE_MS)
  const idle = (100 * (cpuMs(pid)! - usedMs)) / IDLE_MS
  return async () => {
    await load(source, topics)
    const memory = peakResidentMb(pid)
    const beganMs = performance.now()
    // This is the default for steady producers. The pauses between the passes would lengthen it.
    const cutover = startMirror(route, "cutover", "--idle", "2")
    const [code] = await once(cutover.child, "exit")
    const seconds = (performance.now() - beganMs) / 1e3
    assert.equal(code, 0, readFileSync(cutover.log, "utf8"))
    await killAll([mirror.child])
    assert.deepEqual(await offsetsOf(route.target, topics), await offsetsOf(source, topics))
    await route.target.stop()
    return { seconds, idle, memory }
  }
}
