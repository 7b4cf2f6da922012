/**
 * Measures metadata requests and changes: `npm run bench:metadata -- [--bootstrap host:port] [--replication-factor 3]
 * [--json]`.
 *
 * Without `--bootstrap`, it starts three chronik-effect nodes, which `--set name=value` configures. Requests go to the
 * brokers in rotation, so the figures include forwarding. A row ends after a number of rounds or a time limit, and its
 * first fifth is warm-up. The topics are deleted at the end.
 */
import { parseArgs } from "node:util"
import { brokerError, type ClientError } from "@chronik-effect/client/ClientError.ts"
import type { Connection } from "@chronik-effect/client/Connection.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { produceLane } from "@chronik-effect/client/Produce.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Schedule } from "effect"
import { untilHealthy } from "../durability/cluster/Cluster.ts"
import { Nodes } from "../durability/cluster/Nodes.ts"

const TIMEOUT_MS = 30_000
const ROW_MS = 2_000
const WARM_UP_SHARE = 0.2
/** Short, so that the broker is measured and not a client's backoff. */
const RETRY_MS = 2
const PARTITIONS = 6
export const CLIENTS = 128
const AT_ONCE = { concurrency: "unbounded" } as const
const BATCH = buildBatch([{ value: new Uint8Array(100) }])

export interface Timing {
  readonly rounds: number
  readonly p50Ms: number
  readonly p99Ms: number
}

const timed = Effect.fnUntraced(function* (rounds: number, round: (i: number) => Effect.Effect<unknown, ClientError>) {
  const times: Array<number> = []
  const endsMs = performance.now() + ROW_MS
  while (times.length < rounds && performance.now() < endsMs) {
    const since = performance.now()
    yield* round(times.length)
    times.push(performance.now() - since)
  }
  const kept = times.slice(Math.floor(times.length * WARM_UP_SHARE)).sort((a, b) => a - b)
  const at = (share: number) => Number(kept[Math.ceil(kept.length * share) - 1]!.toFixed(2))
  return { rounds: kept.length, p50Ms: at(0.5), p99Ms: at(0.99) } satisfies Timing
})

const check = (what: string, result: { readonly errorCode: number; readonly errorMessage?: string | null }) =>
  result.errorCode === ErrorCode.NONE
    ? Effect.void
    : Effect.fail(brokerError(result.errorCode, what, result.errorMessage))

/** Retries a call. Kafka confirms the creation of a topic before all its brokers know the topic. */
const withRetries = <A>(call: Effect.Effect<A, ClientError>) =>
  Effect.retry(call, {
    while: (error) => error.retriable,
    schedule: Schedule.spaced(RETRY_MS),
    times: TIMEOUT_MS / RETRY_MS
  })

const describe = Effect.fnUntraced(function* (at: Connection, name: string, allowAutoTopicCreation = false) {
  const topic = (yield* at.request(MetadataApi, { topics: [{ name }], allowAutoTopicCreation })).topics[0]!
  for (const result of [topic, ...topic.partitions]) yield* check(`Topic ${name}`, result)
  return topic
}, withRetries)

const configure = (at: Connection, resourceName: string, retentionMs: number) => {
  const configs = [{ name: "retention.ms", configOperation: ConfigOp.SET, value: String(retentionMs) }]
  const resources = [{ resourceType: ConfigResource.TOPIC, resourceName, configs }]
  return Effect.flatMap(at.request(IncrementalAlterConfigsApi, { resources }), ({ responses }) =>
    check(`The configs of ${resourceName}`, responses[0]!)
  )
}

/** One client's connections, by node. */
type Links = ReadonlyMap<number, Connection>

const roundRobin = (links: Links, i: number): Connection => [...links.values()][i % links.size]!

const connectAll = Effect.fnUntraced(function* (kafka: KafkaClient) {
  const links = new Map<number, Connection>()
  for (const broker of (yield* kafka.metadata([])).brokers) links.set(broker.nodeId, yield* kafka.dedicated(broker))
  return links
})

/** Returns one effect per partition, which writes a record to it with acks=all. */
const writersOf = Effect.fnUntraced(function* (links: Links, i: number, topic: string, creates = false) {
  const { topicId, partitions } = yield* describe(roundRobin(links, i), topic, creates)
  return yield* Effect.forEach(partitions, ({ partitionIndex: partition, leaderId }) =>
    Effect.map(produceLane(links.get(leaderId)!, { topic, topicId, partition }, -1, TIMEOUT_MS), (lane) =>
      withRetries(Effect.suspend(() => lane.produce(BATCH.slice())))
    )
  )
})

/**
 * Measures the records per second of clients that each auto-create a topic and write to it in a closed loop. The time
 * includes the creations.
 */
const autoCreating = Effect.fnUntraced(function* (clients: ReadonlyArray<Links>, fresh: () => string) {
  const since = performance.now()
  let records = 0
  const run = Effect.fnUntraced(function* (links: Links, i: number) {
    const [write] = yield* writersOf(links, i, fresh(), true)
    do {
      yield* write!
      records++
    } while (performance.now() - since < 2 * ROW_MS)
  })
  yield* Effect.forEach(clients, run, AT_ONCE)
  return Math.round((records * 1_000) / (performance.now() - since))
})

export const measureMetadata = Effect.fnUntraced(function* (bootstrap: string, replicationFactor: number) {
  const kafka = yield* makeKafkaClient({ bootstrap, clientId: "bench-metadata", timeoutMs: TIMEOUT_MS })
  const clients = yield* Effect.replicateEffect(connectAll(kafka), CLIENTS)
  const first = clients[0]!
  const prefix = `bench-metadata-${Date.now().toString(36)}`
  const names: Array<string> = []
  const fresh = (): string => {
    names.push(`${prefix}-${names.length}`)
    return names.at(-1)!
  }
  yield* Effect.addFinalizer(() => {
    const request = { topicNames: names, topics: names.map((name) => ({ name })), timeoutMs: TIMEOUT_MS }
    return Effect.ignore(roundRobin(first, 0).request(DeleteTopicsApi, request), { log: true })
  })
  const create = Effect.fnUntraced(function* (at: Connection, numPartitions: number) {
    const name = fresh()
    const request = { topics: [{ name, numPartitions, replicationFactor }], timeoutMs: TIMEOUT_MS }
    yield* check(`Creating ${name}`, (yield* at.request(CreateTopicsApi, request)).topics[0]!)
    return name
  })
  const createAndWrite = Effect.fnUntraced(function* (i: number) {
    const name = yield* create(roundRobin(first, i), PARTITIONS)
    yield* Effect.all(yield* writersOf(first, i, name), AT_ONCE)
  })
  const known = yield* create(roundRobin(first, 0), PARTITIONS)
  for (const at of first.values()) yield* describe(at, known)
  const timings = {
    "metadata query": yield* timed(5_000, (i) => describe(roundRobin(first, i), known)),
    "config write": yield* timed(1_000, (i) => configure(roundRobin(first, i), known, 3_600_000 + i)),
    "create until acks from 6 partitions": yield* timed(125, createAndWrite),
    "topic creation": yield* timed(500, (i) => create(roundRobin(first, i), 1)),
    "128 creations at once": yield* timed(5, () =>
      Effect.forEach(clients, (links, i) => create(roundRobin(links, i), 1), AT_ONCE)
    )
  }
  return { timings, autoCreatingRecordsPerSecond: yield* autoCreating(clients, fresh) }
}, Effect.scoped)

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      bootstrap: { type: "string" },
      "replication-factor": { type: "string", default: "3" },
      set: { type: "string", multiple: true, default: [] },
      json: { type: "boolean", default: false }
    }
  })
  const factor = Number(values["replication-factor"])
  const args = [`default.replication.factor=${factor}`, ...values.set].flatMap((one) => ["--set", one])
  const nodes = values.bootstrap === undefined ? await Nodes.make({ links: false, args }) : undefined
  try {
    await nodes?.start()
    if (nodes !== undefined) await untilHealthy(nodes.bootstrap, TIMEOUT_MS)
    const report = await Effect.runPromise(measureMetadata(values.bootstrap ?? nodes!.bootstrap, factor))
    if (values.json) console.log(JSON.stringify(report))
    else {
      console.table(report.timings)
      console.log(`${CLIENTS} clients that auto-create their topics: ${report.autoCreatingRecordsPerSecond} records/s`)
    }
  } finally {
    await nodes?.dispose()
  }
}
