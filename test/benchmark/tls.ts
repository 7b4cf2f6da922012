/**
 * Measures the cost of TLS for produce requests, in chronik-effect and in Apache Kafka. Each broker has a plaintext and
 * a TLS listener, and the rounds of the four are interleaved.
 *
 *   npm run bench -- tls [--rounds 5] [--seconds 1] [--warm-up 20]
 *
 * Both brokers use the same certificate and the same TLS 1.3 cipher suite. Each connection has one request with
 * acks=all in flight. chronik-effect responds after an fsync, and Kafka without one. Each figure is the median of the
 * rounds. The client shares the host and also encrypts, so the broker's CPU time says more about the broker than the
 * throughput does.
 */

import { randomBytes } from "node:crypto"
import { readFileSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { createTopic, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { retrying } from "@chronik-effect/client/connection/Retry.ts"
import { type ProduceLane, produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { renderTable } from "../../packages/cli/src/render/table.ts"
import { missingForKafka } from "../kafka/Jars.ts"
import { launchKafka, type Settings } from "../kafka/Launcher.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { listOffset } from "../support/Offsets.ts"
import { asProperties, KAFKA_RETENTION, OURS, RETENTION, SOCKET_BUFFERS } from "./Candidates.ts"
import { buildBundle, cpuMs, describeHost, PATHS, untilIdle } from "./Host.ts"
import { WARM_UP_SECONDS_MIN, warmUp } from "./WarmUp.ts"

const HOST = "127.0.0.1"
const LOADS = [
  { name: "100 B, 64 connections", bytes: 100, connections: 64 },
  { name: "64 KiB, 16 connections", bytes: 65_536, connections: 16 }
] as const
type Load = (typeof LOADS)[number]
const PARTITIONS = 8
const TOPIC_CONFIGS = new Map([
  ["retention.bytes", "16000000"],
  ["segment.bytes", "67108864"]
])

interface Broker {
  readonly name: string
  readonly pid: number
  readonly ports: { readonly plain: number; readonly TLS: number }
}

const twoPorts = Effect.promise(async () => ({ plain: await freePort(), TLS: await freePort() }))

const listenersOf = ({ plain, TLS }: Broker["ports"]) => `PLAINTEXT://${HOST}:${plain},SSL://${HOST}:${TLS}`

const tlsOf = (folder: string): Settings => ({
  "ssl.keystore.type": "PEM",
  "ssl.keystore.location": join(folder, "broker.pem"),
  "ssl.enabled.protocols": "TLSv1.3",
  "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384"
})

const startOurs = Effect.fnUntraced(function* (folder: string) {
  const ports = yield* twoPorts
  const file = join(folder, "ours.properties")
  const settings = asProperties({ listeners: listenersOf(ports), ...RETENTION, ...tlsOf(folder) })
  writeFileSync(file, settings.join("\n"))
  const broker = new BrokerProcess({
    port: ports.plain,
    dataDir: join(folder, "ours"),
    args: ["--config", file],
    entry: PATHS.bundle,
    hasListeners: true
  })
  yield* Effect.addFinalizer(() => Effect.promise(() => broker.end()))
  yield* Effect.promise(() => broker.start())
  return { name: OURS, pid: broker.pid, ports }
})

const startKafka = Effect.fnUntraced(function* (folder: string) {
  const ports = yield* twoPorts
  const controller = yield* Effect.promise(() => freePort())
  const listeners = `${listenersOf(ports)},CONTROLLER://${HOST}:${controller}`
  const settings = {
    listeners,
    "advertised.listeners": listeners,
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
    ...KAFKA_RETENTION,
    ...SOCKET_BUFFERS,
    ...tlsOf(folder)
  }
  const options = { directory: join(folder, "kafka"), nodes: [{ client: ports.plain, controller }], settings }
  const kafka = yield* Effect.promise(() => launchKafka(options))
  yield* Effect.addFinalizer(() => Effect.promise(kafka.stop))
  return { name: "kafka", pid: kafka.pids[0]!, ports }
})

/** Creates a topic for one listener of a broker, and opens the connections. */
const openSide = Effect.fnUntraced(function* ({ name, pid, ports }: Broker, way: "plain" | "TLS", folder: string) {
  const [topic, port] = [way, ports[way]]
  const tls = way === "TLS" ? { authorities: readFileSync(join(folder, "ca.pem"), "utf8") } : undefined
  const client = yield* makeKafkaClient({ bootstrap: `${HOST}:${port}`, tls, waitForBroker: true })
  yield* createTopic(client, { name: topic, partitions: PARTITIONS, replicationFactor: 1, configs: TOPIC_CONFIGS })
  // Kafka reports a topic as created before all partitions are ready.
  for (let i = 0; i < PARTITIONS; i++) yield* retrying(client.timeoutMs, () => listOffset(client, topic, i, LATEST))
  const { topicId } = yield* client.topic(topic)
  const lanes: Array<ProduceLane> = []
  for (let i = 0; i < Math.max(...LOADS.map(({ connections }) => connections)); i++) {
    const connection = yield* client.dedicated({ host: HOST, port })
    lanes.push(yield* produceLane(connection, { topic, topicId, partition: i % PARTITIONS }, -1, client.timeoutMs))
  }
  return { name: `${name}, ${way}`, pid, lanes }
})
type Side = Effect.Success<ReturnType<typeof openSide>>

const quantile = (values: ReadonlyArray<number>, share: number): number =>
  Float64Array.from(values).sort()[Math.floor(share * (values.length - 1))]!

const measure = async ({ pid, lanes }: Side, { bytes, connections }: Load, seconds: number) => {
  const batch = buildBatch([{ key: null, value: randomBytes(bytes), timestamp: Date.now() }])
  const usedMs = () => cpuMs(pid) ?? Number.NaN
  const times: Array<number> = []
  const [usedBeforeMs, startMs] = [usedMs(), performance.now()]
  const drive = async (lane: ProduceLane) => {
    for (let sentMs = performance.now(); sentMs < startMs + seconds * 1_000; sentMs = performance.now()) {
      await new Promise((responded, failed) => lane.send(batch, responded, failed))
      times.push(performance.now() - sentMs)
    }
  }
  await Promise.all(lanes.slice(0, connections).map(drive))
  return {
    requests: times.length,
    perSecond: (1_000 * times.length) / (performance.now() - startMs),
    processorMicros: (1_000 * (usedMs() - usedBeforeMs)) / times.length,
    p50Ms: quantile(times, 0.5),
    p99Ms: quantile(times, 0.99)
  }
}
type Round = Awaited<ReturnType<typeof measure>>

const COLUMNS = ["requests/s", "min-max", "MB/s", "p50 ms", "p99 ms", "broker µs/request"]

const cellsOf = (rounds: ReadonlyArray<Round>, { bytes }: Load): ReadonlyArray<string> => {
  const of = (figure: keyof Round, share = 0.5) =>
    quantile(
      rounds.map((round) => round[figure]),
      share
    )
  return [
    of("perSecond").toFixed(0),
    `${of("perSecond", 0).toFixed(0)}-${of("perSecond", 1).toFixed(0)}`,
    ((of("perSecond") * bytes) / 1e6).toFixed(1),
    of("p50Ms").toFixed(2),
    of("p99Ms").toFixed(2),
    of("processorMicros").toFixed(1)
  ]
}

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
    "warm-up": { type: "string", default: String(WARM_UP_SECONDS_MIN) }
  }
})
for (const [name, value] of Object.entries(values)) {
  if (!(Number(value) > 0)) throw new Error(`--${name} must be a positive number, but is "${value}".`)
}

const compare = async (sides: ReadonlyArray<Side>, load: Load): Promise<void> => {
  const pids = sides.map(({ pid }) => pid)
  for (const side of sides) {
    await untilIdle(pids)
    await warmUp({ name: side.name, pids: [side.pid] }, Number(values["warm-up"]), async () => {
      const { perSecond, requests } = await measure(side, load, Number(values.seconds))
      return { speed: perSecond, work: requests }
    })
  }
  const rounds = new Map(sides.map((side) => [side, [] as Array<Round>]))
  for (let round = 0; round < Number(values.rounds); round++) {
    // The order alternates, so that one broker's deferred disk writes do not always slow down the same successor.
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      await untilIdle(pids)
      rounds.get(side)!.push(await measure(side, load, Number(values.seconds)))
    }
  }
  const columns = [{ title: load.name }, ...COLUMNS.map((title) => ({ title, align: "right" as const }))]
  const rows = [...rounds].map(([{ name }, its]) => [name, ...cellsOf(its, load)])
  console.log(`\n${renderTable(columns, rows).join("\n")}`)
}

const main = Effect.gen(function* () {
  buildBundle()
  console.log(JSON.stringify(describeHost()))
  const missing = missingForKafka()
  if (missing !== undefined) console.log(`Apache Kafka is left out. ${missing}`)
  const folder = temporaryDirectory()
  yield* Effect.addFinalizer(() => Effect.sync(() => rmSync(folder, { recursive: true, force: true })))
  const wanted = [{ file: "broker.pem", subject: "CN=localhost", names: [HOST] }]
  for (const [file, text] of yield* Effect.promise(() => signedCertificates(wanted, 1))) {
    writeFileSync(join(folder, file), text)
  }
  const sides: Array<Side> = []
  for (const start of missing === undefined ? [startOurs, startKafka] : [startOurs]) {
    const broker = yield* start(folder)
    sides.push(yield* openSide(broker, "plain", folder), yield* openSide(broker, "TLS", folder))
  }
  for (const load of LOADS) yield* Effect.promise(() => compare(sides, load))
})

// A signal interrupts the program, so that its finalizers stop the brokers and delete their data.
const stopped = new AbortController()
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopped.abort())
await Effect.runPromise(Effect.scoped(main), { signal: stopped.signal })
