/**
 * Measures transactions per second, and how long a read_committed consumer waits for a transaction. It starts a broker
 * unless `--bootstrap` is given.
 *
 *   npm run bench:transactions -- [--bootstrap HOST:PORT] [--kafka] [--rounds 1] [--seconds 5]
 *
 * `--kafka` also starts Apache Kafka, and the measurements of the two brokers alternate.
 *
 * Each producer repeatedly writes one record of 100 bytes to its own partition and commits. The consumer has a fetch
 * waiting when the transaction begins, and its latency is measured from then. The latency of a record without a
 * transaction is shown for comparison.
 */
import { rmSync } from "node:fs"
import { parseArgs } from "node:util"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Peer } from "../badinput/Peer.ts"
import { batchOf, createTopic, fetchOne, latestOffset, produce, type Topic } from "../badinput/Requests.ts"
import { TransactionClient } from "../badinput/TransactionClient.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { type Candidate, OURS, startKafka } from "./Candidates.ts"

const PRODUCERS = [1, 16, 64]
const VALUE = "x".repeat(90)
const WARM_UP = 200
const READS = 300
const WAIT_MS = 10_000

const at = (sorted: ReadonlyArray<number>, share: number): string =>
  sorted[Math.floor(share * (sorted.length - 1))]!.toFixed(2)
const ascending = (values: ReadonlyArray<number>): ReadonlyArray<number> => [...values].sort((a, b) => a - b)

const must = (errorCode: ErrorCode, what: string): void => {
  if (errorCode !== ErrorCode.NONE) throw new Error(`${what}: the broker responded with error code ${errorCode}`)
}

/**
 * Kafka returns these errors while the previous transaction is still ending, or while a topic is new. chronik-effect
 * waits for the previous transaction instead.
 */
const PASSING: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
])

const transact = async (client: TransactionClient, topic: Topic, partition: number): Promise<void> => {
  for (;;) {
    const code = await client.send(topic, VALUE, partition)
    if (code === ErrorCode.NONE) break
    if (!PASSING.has(code)) must(code, "Produce")
  }
  must(await client.end(true), "EndTxn")
}

/** Kafka creates the transaction state topic only after the first requests for it. */
const COORDINATOR_MS = 20_000
const initialized = async (client: TransactionClient): Promise<void> => {
  const since = performance.now()
  for (;;) {
    const code = await client.initialize()
    if (code === ErrorCode.NONE) return
    if (performance.now() - since > COORDINATOR_MS) must(code, "InitProducerId")
  }
}

const throughput = async (host: string, port: number, producers: number, seconds: number) => {
  const peers = await Promise.all(Array.from({ length: producers }, () => Peer.connect(port, host)))
  const topic = await createTopic(peers[0]!, `transactions-${producers}-${Date.now()}`, {}, producers)
  const times: Array<number> = []
  let until = Number.POSITIVE_INFINITY
  const run = async (peer: Peer, partition: number): Promise<void> => {
    const client = new TransactionClient(peer, `${topic.name}-${partition}`, 2)
    await initialized(client)
    for (let i = 0; i < WARM_UP / producers; i++) await transact(client, topic, partition)
    if (until === Number.POSITIVE_INFINITY) until = performance.now() + seconds * 1_000
    while (performance.now() < until) {
      const start = performance.now()
      await transact(client, topic, partition)
      times.push(performance.now() - start)
    }
  }
  await Promise.all(peers.map(run))
  for (const peer of peers) peer.end()
  const sorted = ascending(times)
  return { perSecond: Math.round(times.length / seconds), p50: at(sorted, 0.5), p99: at(sorted, 0.99) }
}

/** Measures the milliseconds until a waiting consumer receives a record. */
const delays = async (host: string, port: number, isolationLevel: 0 | 1): Promise<ReadonlyArray<number>> => {
  const [writer, reader] = [await Peer.connect(port, host), await Peer.connect(port, host)]
  const topic = await createTopic(writer, `delays-${isolationLevel}-${Date.now()}`)
  const client = new TransactionClient(writer, topic.name, 2)
  await initialized(client)
  const times: Array<number> = []
  for (let i = 0; i < READS; i++) {
    const offset = await latestOffset(writer, topic)
    const read = fetchOne(reader, topic, { offset, isolationLevel, maxWaitMs: WAIT_MS })
    const start = performance.now()
    if (isolationLevel === 1) await transact(client, topic, 0)
    else must((await produce(writer, topic, batchOf([VALUE]))).errorCode as ErrorCode, "Produce")
    await read
    times.push(performance.now() - start)
  }
  writer.end()
  reader.end()
  return ascending(times.slice(READS / 10))
}

const { values } = parseArgs({
  options: {
    bootstrap: { type: "string" },
    kafka: { type: "boolean", default: false },
    rounds: { type: "string", default: "1" },
    seconds: { type: "string", default: "5" }
  }
})

const round = async (
  brokers: ReadonlyArray<{ readonly name: string; readonly host: string; readonly port: number }>
) => {
  for (const producers of PRODUCERS) {
    for (const { name, host, port } of brokers) {
      const { perSecond, p50, p99 } = await throughput(host, port, producers, Number(values.seconds))
      console.log(`${name}, ${producers} producers: ${perSecond} transactions/s, p50 ${p50} ms, p99 ${p99} ms`)
    }
  }
  for (const level of [0, 1] as const) {
    for (const { name, host, port } of brokers) {
      const times = await delays(host, port, level)
      const what = level === 0 ? "latency without a transaction" : "latency of a transaction, read_committed"
      console.log(`${name}, ${what}: p50 ${at(times, 0.5)} ms, p99 ${at(times, 0.99)} ms`)
    }
  }
}

const own = values.bootstrap === undefined ? new BrokerProcess(await freePort(), temporaryDirectory()) : undefined
await own?.start()
const kafkaFolder = temporaryDirectory()
let kafka: Candidate | undefined
try {
  if (values.kafka) kafka = await startKafka(kafkaFolder)
  const [host = "", port = ""] = (values.bootstrap ?? own!.bootstrap).split(":")
  const brokers = [{ name: values.bootstrap ?? OURS, host, port: Number(port) }]
  if (kafka !== undefined) brokers.push({ name: kafka.name, host: "127.0.0.1", port: kafka.port })
  for (let i = 0; i < Number(values.rounds); i++) await round(brokers)
} finally {
  await kafka?.stop()
  await own?.dispose()
  rmSync(kafkaFolder, { recursive: true, force: true })
}
