/**
 * `npm run bench:catch-up`: how fast a node catches up after it was down, and how that affects clients.
 *
 * Three nodes run on this host. One is killed, the others accept `--mib` MiB of records, and the node is restarted. A
 * client writes small records to another topic at a fixed rate, before and during the catch-up. For comparison,
 * `PlainCopy` copies the same amount over TCP to the same disk.
 *
 *   npm run bench:catch-up -- [--mib 2048] [--partitions 4] [--rate 1000] [--seconds 8]
 */
import { parseArgs } from "node:util"
import { brokerError } from "@chronik-effect/client/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { DevCluster } from "../support/DevCluster.ts"
import { plainCopySpeed } from "./PlainCopy.ts"

const { values } = parseArgs({
  options: {
    mib: { type: "string", default: "2048" },
    partitions: { type: "string", default: "4" },
    rate: { type: "string", default: "1000" },
    seconds: { type: "string", default: "8" }
  }
})
const MIB = 1024 * 1024
const mib = Number(values.mib)
const partitions = Number(values.partitions)
const TOPIC = "missed"
const FOREGROUND = "foreground"
const REQUESTS_AT_ONCE = 8
const AWAY = 3

const say = (line: string): void => void process.stdout.write(`${line}\n`)

const fill = (client: KafkaClient) =>
  Effect.gen(function* () {
    const value = new Uint8Array(1_000)
    for (let i = 0; i < value.length; i++) value[i] = (i * 31) & 0xff
    const records = buildBatch(Array.from({ length: 1_000 }, () => ({ value, timestamp: Date.now() })))
    const count = Math.ceil((mib * MIB) / records.length)
    const { topicId } = yield* client.topic(TOPIC)
    const write = (index: number) =>
      client.atLeader(TOPIC, index, (connection) => {
        const topicData = [{ name: TOPIC, topicId, partitionData: [{ index, records }] }]
        return Effect.flatMap(
          connection.request(ProduceApi, { acks: -1, timeoutMs: 30_000, topicData }, 30_000),
          ({ responses }) => {
            const errorCode = responses[0]!.partitionResponses[0]!.errorCode as ErrorCode
            return errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, "The produce")
          }
        )
      })
    const all = Array.from({ length: count }, (_, i) => i % partitions)
    yield* Effect.forEach(all, write, { concurrency: REQUESTS_AT_ONCE, discard: true })
  })

const isWhole = (client: KafkaClient) =>
  Effect.gen(function* () {
    const connection = yield* client.any
    const request = { topics: [{ name: TOPIC }], allowAutoTopicCreation: false }
    const { topics } = yield* connection.request(MetadataApi, request, 5_000)
    return topics[0]!.partitions.every(({ isrNodes }) => isrNodes.includes(AWAY))
  })

interface Latency {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
}

/** Measures the latency of a client that produces small records. */
const foreground = async (cluster: DevCluster): Promise<Latency> => {
  const load = ["--rate", values.rate, "--record-size", "100", "-n", "8", "--warm-up", "0.5", "-d", values.seconds]
  const { stdout, stderr } = await cluster.run("bench", "--topic", FOREGROUND, ...load, "-q", "--json", "-")
  if (stdout === "") throw new Error(stderr)
  return (JSON.parse(stdout) as { readonly runs: ReadonlyArray<{ readonly latency: Latency }> }).runs[0]!.latency
}

const shown = ({ p50Ms, p99Ms, maxMs }: Latency): string =>
  `p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms, max ${maxMs.toFixed(0)} ms`

const cluster = await DevCluster.start()
try {
  await cluster.run("topic", "create", FOREGROUND, "--partitions", "8")
  await cluster.run("topic", "create", TOPIC, "--partitions", String(partitions))
  await cluster.statusWhere(({ healthy }) => healthy)
  await cluster.order("kill", AWAY)
  await cluster.statusWhere(({ nodes, leaderless }) => leaderless.length === 0 && nodes.some(({ alive }) => !alive))
  const program = Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, waitForBroker: true })
    yield* fill(client)
    const copy = yield* Effect.promise(() => plainCopySpeed(cluster.directory, mib))
    const quiet = yield* Effect.promise(() => foreground(cluster))
    yield* Effect.promise(() => cluster.order("restart", AWAY))
    const began = performance.now()
    const busy = foreground(cluster)
    while (!(yield* isWhole(client))) yield* Effect.sleep(20)
    const seconds = (performance.now() - began) / 1_000
    return { seconds, copy, quiet, busy: yield* Effect.promise(() => busy) }
  })
  const { seconds, copy, quiet, busy } = await Effect.runPromise(Effect.scoped(program))
  const speed = mib / seconds
  say(`caught up on ${mib} MiB in ${partitions} partitions in ${seconds.toFixed(1)} s: ${speed.toFixed(0)} MiB/s`)
  say(`plain copy over TCP: ${copy.toFixed(0)} MiB/s (the catch-up is ${(speed / copy).toFixed(2)} times as fast)`)
  say(`produce latency during the catch-up: ${shown(busy)}`)
  say(`produce latency before the catch-up: ${shown(quiet)}`)
} finally {
  await cluster.dispose()
}
