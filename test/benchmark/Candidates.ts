/**
 * The servers that the benchmarks compare: chronik-effect, Apache Kafka and the baselines. Each runs as one node or as a
 * cluster on this host, in its own folder.
 */

import type { ChildProcess } from "node:child_process"
import { mkdirSync, readFileSync } from "node:fs"
import { connect } from "node:net"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { createTopic, deleteTopic, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { retrying } from "@chronik-effect/client/connection/Retry.ts"
import * as Effect from "effect/Effect"
import { freeNodePorts, launchKafka, type Settings } from "../kafka/Launcher.ts"
import { untilReady } from "../kafka/Ready.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { hasExited, killAll, spawnLogged } from "../support/Children.ts"
import { listOffset } from "../support/Offsets.ts"
import { freePort } from "../support/Ports.ts"
import { PATHS, residentMb } from "./Host.ts"

export const OURS = "chronik-effect"
export const KAFKA = "kafka"
export const KAFKA_FSYNC = "kafka-fsync"
export const BASELINE = "baseline"
/** chronik-effect from another checkout. */
export const BEFORE = "before"

export interface Candidate {
  readonly name: string
  /** The port of the first node, which leads all measured partitions. */
  readonly port: number
  /** The time from starting the processes until they were ready. */
  readonly startMs: number
  /** The sum over all nodes. */
  readonly residentMb: () => number
  /** One process per node. The first one listens on `port`. */
  readonly pids: ReadonlyArray<number>
  readonly stop: () => Promise<void>
}

export const TOPICS = {
  /** 64 partitions whose old segments are deleted while the benchmark runs. */
  bench: "bench",
  /** Like `bench`, but Kafka syncs every append. */
  sync: "sync",
  /** 64 partitions without retention. */
  kept: "kept",
  fetch: "fetch",
  endToEnd: "e2e",
  one: "bench-1",
  thousand: "bench-1000"
} as const

const BENCH_CONFIGS = new Map([
  ["retention.bytes", "16000000"],
  ["segment.bytes", "67108864"],
  ["retention.ms", "-1"]
])
export const FETCH_PARTITIONS = 16

const START_MS_MAX = 60_000

/** These settings make both brokers delete old segments while the benchmark runs. */
export const RETENTION: Settings = { "log.retention.check.interval.ms": "1000", "log.segment.delete.delay.ms": "500" }
export const KAFKA_RETENTION: Settings = { ...RETENTION, "log.initial.task.delay.ms": "1000" }

/** With these settings, a new group reads at once, and the files of a deleted topic do not outlast a run. */
export const FOR_CLIENTS: Settings = { "group.initial.rebalance.delay.ms": "0", "log.segment.delete.delay.ms": "500" }

export const asProperties = (settings: Settings): ReadonlyArray<string> =>
  Object.entries(settings).map(([name, value]) => `${name}=${value}`)

const costsOf = (pids: ReadonlyArray<number>): Pick<Candidate, "residentMb" | "pids"> => ({
  residentMb: () => pids.reduce((sum, pid) => sum + (residentMb(pid) ?? Number.NaN), 0),
  pids
})

type SpawnNode = (...args: ReadonlyArray<string>) => ChildProcess

/** Runs `start`, which spawns Node programs and waits for them. If it fails, they are killed and their log is reported. */
async function startNodePrograms(
  name: string,
  folder: string,
  port: number,
  start: (spawnNode: SpawnNode) => Promise<void>,
  [command = process.execPath, ...flags]: ReadonlyArray<string> = []
): Promise<Candidate> {
  mkdirSync(folder, { recursive: true })
  const log = join(folder, "log")
  const env = { ...process.env, NODE_COMPILE_CACHE: join(folder, "..", "compile-cache") }
  const children: Array<ChildProcess> = []
  const stop = (): Promise<void> => killAll(children)
  const beganMs = performance.now()
  try {
    await start((...args) => {
      children.push(spawnLogged(command, [...flags, ...args], log, { cwd: folder, env }))
      return children.at(-1)!
    })
  } catch (cause) {
    await stop()
    throw new Error(`${name} did not start. Its log ends with:\n${readFileSync(log, "utf8").slice(-2_000)}`, { cause })
  }
  return { name, port, startMs: performance.now() - beganMs, ...costsOf(children.map(({ pid }) => pid!)), stop }
}

/** A second listener for a single node. */
export interface TlsListener {
  readonly port: number
  /** A PEM file with the key and the certificate. */
  readonly keystore: string
}

export interface BrokerOptions {
  /** Replaces the settings for retention. */
  readonly settings?: Settings
  readonly tls?: TlsListener
}

interface OurOptions extends BrokerOptions {
  /** The command that runs the bundle. Default: this Node.js. */
  readonly launcher?: ReadonlyArray<string>
  /** Each node takes two ports from here on. Default: any free ports. */
  readonly firstPort?: number | undefined
  /** The admin port of the first node. Default: any free port. */
  readonly adminPort?: number
}

/** A build of chronik-effect. */
export interface Build {
  readonly name: string
  readonly bundle: string
}

const THIS_BUILD: Build = { name: OURS, bundle: PATHS.bundle }

/** Returns the build of this checkout, followed by the one to compare it with, if any. */
export const buildsOf = (before: string | undefined): ReadonlyArray<Build> =>
  before === undefined ? [THIS_BUILD] : [THIS_BUILD, { name: BEFORE, bundle: before }]

function tlsSettings({ port, keystore }: TlsListener, ...others: ReadonlyArray<string>): Settings {
  const listeners = [...others, `SSL://127.0.0.1:${port}`].join()
  return { listeners, "advertised.listeners": listeners, "ssl.keystore.type": "PEM", "ssl.keystore.location": keystore }
}

export async function startOurs(
  folder: string,
  nodes = 1,
  { settings = RETENTION, tls, launcher, firstPort, adminPort = 0 }: OurOptions = {},
  { name, bundle }: Build = THIS_BUILD
): Promise<Candidate> {
  const ports =
    firstPort === undefined
      ? await freeNodePorts(nodes)
      : Array.from({ length: nodes }, (_, i) => ({ client: firstPort + 2 * i, controller: firstPort + 2 * i + 1 }))
  const clientPorts = ports.map(({ client }) => client)
  const peers = ports.flatMap(({ controller }, i) => ["--peer", `${i + 1}@127.0.0.1:${controller}`])
  const flagsOf = (some: Settings): ReadonlyArray<string> => asProperties(some).flatMap((one) => ["--set", one])
  const start = (spawn: SpawnNode): Promise<void> => {
    const children = clientPorts.map((port, i) => {
      const listen = tls ? flagsOf(tlsSettings(tls, `PLAINTEXT://127.0.0.1:${port}`)) : []
      const cluster = nodes === 1 ? [] : ["--node-id", String(i + 1), ...peers]
      const admin = ["--admin-port", String(i === 0 ? adminPort : 0)]
      const args = ["--log-level", "warn", ...flagsOf(settings), ...listen, ...admin, ...cluster]
      const dataDir = join(folder, `data-${i + 1}`)
      return new BrokerProcess({ port, dataDir, args, entry: bundle, hasListeners: tls !== undefined, spawn }).launch()
    })
    return untilReady(clientPorts, children)
  }
  return startNodePrograms(name, folder, clientPorts[0]!, start, launcher)
}

/**
 * Lets the kernel size Kafka's socket buffers, as it does ours. With Kafka's small defaults, Linux can drop packets on the
 * loopback interface, and the followers then stall.
 */
export const SOCKET_BUFFERS: Settings = {
  "socket.send.buffer.bytes": "-1",
  "socket.receive.buffer.bytes": "-1",
  "replica.socket.receive.buffer.bytes": "-1"
}

export async function startKafka(
  folder: string,
  nodes = 1,
  { settings = KAFKA_RETENTION, tls }: BrokerOptions = {}
): Promise<Candidate> {
  const ports = await freeNodePorts(nodes)
  const { client, controller } = ports[0]!
  const listeners = tls && {
    ...tlsSettings(tls, `PLAINTEXT://127.0.0.1:${client}`, `CONTROLLER://127.0.0.1:${controller}`),
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL"
  }
  const kafka = await launchKafka({
    directory: folder,
    nodes: ports,
    settings: { ...SOCKET_BUFFERS, ...settings, ...listeners }
  })
  return { name: KAFKA, port: client, startMs: kafka.startMs, ...costsOf(kafka.pids), stop: kafka.stop }
}

/** A baseline does not support Metadata requests, so it is ready when it accepts connections. */
async function untilListening(port: number, child: ChildProcess): Promise<void> {
  const endMs = performance.now() + START_MS_MAX
  while (performance.now() < endMs && !hasExited(child)) {
    const socket = connect(port, "127.0.0.1")
    const open = await new Promise<boolean>((resolve) => {
      socket.once("connect", () => resolve(true)).once("error", () => resolve(false))
    })
    socket.destroy()
    if (open) return
    await pause(10)
  }
  throw new Error(`nothing listens on port ${port}`)
}

export async function startProduceBaseline(folder: string, nodes: number): Promise<Candidate> {
  const server = join(import.meta.dirname, "baseline/produceServer.ts")
  const ports = (await freeNodePorts(nodes)).map(({ client }) => client)
  const baseline = await startNodePrograms(BASELINE, folder, ports[0]!, async (spawnNode) => {
    for (const port of ports.slice(1)) await untilListening(port, spawnNode(server, String(port), "--follower"))
    await untilListening(ports[0]!, spawnNode(server, ...ports.map(String)))
  })
  // The leader was started last.
  return { ...baseline, pids: baseline.pids.toReversed() }
}

export async function startFetchBaseline(folder: string): Promise<Candidate> {
  const server = join(import.meta.dirname, "baseline/fetchServer.ts")
  const port = await freePort()
  return startNodePrograms(BASELINE, folder, port, (spawnNode) =>
    untilListening(port, spawnNode(server, String(port), String(FETCH_PARTITIONS)))
  )
}

type Topic = readonly [name: string, partitions: number, configs?: ReadonlyMap<string, string>]

/** Creates topics. By default, node 1 leads every partition, because a load generator talks to one node only. */
export const createTopics = (
  candidate: Candidate,
  topics: ReadonlyArray<Topic>,
  leaders: "first" | "spread" = "first"
): Promise<void> =>
  Effect.runPromise(
    Effect.scoped(
      Effect.gen(function* () {
        const client = yield* makeKafkaClient({ bootstrap: `127.0.0.1:${candidate.port}` })
        const replicas = candidate.pids.map((_, i) => i + 1)
        const replicasOf = (partition: number): Array<number> =>
          leaders === "first" ? replicas : replicas.map((_, i) => ((partition + i) % replicas.length) + 1)
        for (const [name, partitions, configs = new Map<string, string>()] of topics) {
          const each = Array.from({ length: partitions }, (_, partition) => partition)
          const layout =
            replicas.length === 1 ? { partitions, replicationFactor: 1 } : { assignments: each.map(replicasOf) }
          yield* retrying(client.timeoutMs, () => createTopic(client, { name, configs, ...layout }))
          // Kafka reports a topic as created before all partitions are ready, so each partition is polled.
          const ready = (partition: number) =>
            retrying(client.timeoutMs, () => listOffset(client, name, partition, LATEST))
          yield* Effect.forEach(each, ready, { concurrency: 16, discard: true })
        }
      })
    )
  )

export const deleteTopics = ({ port }: Candidate, names: ReadonlyArray<string>): Promise<void> =>
  Effect.runPromise(
    Effect.scoped(
      Effect.flatMap(makeKafkaClient({ bootstrap: `127.0.0.1:${port}` }), (client) =>
        Effect.forEach(names, (name) => deleteTopic(client, name), { discard: true })
      )
    )
  )

/** Gives each run of a load an empty topic. The previous one is deleted, so that a long warm-up cannot fill the disk. */
export class FreshTopics {
  readonly #current = new Map<Candidate, string>()
  #count = 0

  async renew(candidate: Candidate, partitions: number): Promise<void> {
    if (this.#current.has(candidate)) await deleteTopics(candidate, [this.of(candidate)])
    this.#current.set(candidate, `fresh-${this.#count++}`)
    await createTopics(candidate, [[this.of(candidate), partitions]])
  }

  of(candidate: Candidate): string {
    return this.#current.get(candidate)!
  }
}

/** Creates the topics that the load generators use. */
export async function prepareTopics(candidate: Candidate): Promise<void> {
  await createTopics(candidate, [
    [TOPICS.bench, 64, BENCH_CONFIGS],
    [TOPICS.endToEnd, 1]
  ])
  if (candidate.name === KAFKA) {
    await createTopics(candidate, [[TOPICS.sync, 64, new Map([...BENCH_CONFIGS, ["flush.messages", "1"]])]])
  }
  if (candidate.pids.length > 1) return
  await createTopics(candidate, [
    [TOPICS.kept, 64],
    [TOPICS.one, 1, BENCH_CONFIGS],
    [TOPICS.thousand, 1_000, BENCH_CONFIGS],
    [TOPICS.fetch, FETCH_PARTITIONS]
  ])
}
