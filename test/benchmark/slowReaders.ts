/**
 * Measures the memory of a node with slow readers: `npm run bench -- slow-readers [--mib 512] [--readers 300]
 * [--seconds 8] [KIND...]`.
 *
 * For each kind of reader, a new node is told that its container has this much memory. No real limit is set, so that an
 * excess can be measured. The readers send requests, read nothing, and reconnect every two seconds. Meanwhile, a healthy
 * client produces and fetches. The run fails if the node's anonymous memory reaches the limit.
 */
import { randomBytes } from "node:crypto"
import { readFileSync, rmSync, writeFileSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import { connect as connectTls } from "node:tls"
import { parseArgs } from "node:util"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { MEMORY_BYTES_MIN } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  fetchOne,
  fetchRequest,
  produce,
  produceRequest,
  type Topic
} from "../support/raw/Requests.ts"
import { buildBundle, PATHS } from "./Host.ts"

const HOST = "127.0.0.1"
/** A node that serves the healthy client no sooner is killed, which fails the run. */
const HANG_MS = 10_000
const RECONNECT_MS = 2_000
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    mib: { type: "string", default: String(MEMORY_BYTES_MIN / 2 ** 20) },
    readers: { type: "string", default: "300" },
    seconds: { type: "string", default: "8" }
  }
})
const [limitMib, readers, seconds] = [Number(values.mib), Number(values.readers), Number(values.seconds)]

interface Node {
  readonly peer: Peer
  readonly ports: Readonly<Record<"kafka" | "tls" | "admin" | "registry", number>>
  /** 64 batches of 1 MB, and 80 MB in batches of 20 kB, which have filled the commit ring. */
  readonly large: Topic
  readonly small: Topic
}

/** Prepares the node, and returns the port and the requests of a reader. */
type Kind = (node: Node) => Promise<readonly [keyof Node["ports"], (reader: number) => Uint8Array | string]>

const frames = <Req>(count: number, api: Api<Req, unknown>, version: number, value: Partially<Req>): Uint8Array =>
  Buffer.concat(Array.from({ length: count }, (_, id) => encodeRequestFrame(api, version, id, "slow", value)).flat())
const fetches = (topic: Topic, count: number, offset: number) =>
  frames(count, FetchApi, 12, fetchRequest([topic], { offset }))
const get = (path: string, count = 1): string => `GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(count)
const manyPartitions = ({ peer }: Node) => createTopic(peer, "many", {}, 5_000)

const shareGroups = async ({ peer, large }: Node): Promise<void> => {
  await peer.call(FindCoordinatorApi, 3, { key: "g" })
  const configs = [{ name: "share.auto.offset.reset", value: "earliest" }]
  for (let i = 0; i < readers; i++) {
    await peer.call(IncrementalAlterConfigsApi, 1, {
      resources: [{ resourceType: 32, resourceName: `g${i}`, configs }]
    })
    const member = { groupId: `g${i}`, memberId: "m", subscribedTopicNames: [large.name] }
    while ((await peer.call(ShareGroupHeartbeatApi, 1, member)).errorCode !== 0) await pause(50)
  }
}

const shareFetches = ({ topicId }: Topic, reader: number): Uint8Array => {
  const topics = [{ topicId, partitions: [{ partitionIndex: 0 }] }]
  const body = { groupId: `g${reader}`, memberId: "m", maxWaitMs: 5_000, maxRecords: 500, batchSize: 500, topics }
  return frames(1, ShareFetchApi, 1, body)
}

const registerSchemas = async ({ ports }: Node): Promise<void> => {
  for (let i = 0; i < 15;) {
    const schema = JSON.stringify({ type: "record", name: `R${i}`, doc: "x".repeat(1_000_000), fields: [] })
    const request = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ schema })
    }
    const response = await fetch(`http://${HOST}:${ports.registry}/subjects/s${i}/versions`, request)
    if (response.ok) i++
    else if (response.status < 500) throw new Error(await response.text())
  }
}

const rpcStreams = (): string => {
  const payload = { topic: "large", valueBytesMax: 1_000_000 }
  const call = (id: number) => `${JSON.stringify({ _tag: "Request", id, tag: "Records", payload, headers: [] })}\n`
  const body = Array.from({ length: 20 }, (_, id) => call(id)).join("")
  return `POST /rpc HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`
}

const KINDS: Readonly<Record<string, Kind>> = {
  fetch: async ({ large }) => ["kafka", (i) => fetches(large, 16, i % 60)],
  "fetch-small": async ({ small }) => ["kafka", (i) => fetches(small, 1_000, i * 13)],
  "fetch-tls": async ({ large }) => ["tls", (i) => fetches(large, 16, i % 60)],
  "produce-and-fetch": async ({ large }) => {
    const records = frames(2, ProduceApi, 12, produceRequest(large, batchOf(["x".repeat(1_000_000)])))
    return ["kafka", (i) => Buffer.concat([fetches(large, 8, i % 60), records])]
  },
  "share-fetch": (node) => shareGroups(node).then(() => ["kafka", (i) => shareFetches(node.large, i)]),
  metadata: (node) => manyPartitions(node).then(() => ["kafka", () => frames(50, MetadataApi, 12, { topics: null })]),
  records: async () => ["admin", () => get("/api/Records?topic=large&valueBytesMax=1000000")],
  rpc: async () => ["admin", rpcStreams],
  metrics: (node) => manyPartitions(node).then(() => ["admin", () => get("/metrics", 50)]),
  schema: (node) => registerSchemas(node).then(() => ["registry", () => get("/schemas/ids/1", 10)]),
  "all-schemas": (node) => registerSchemas(node).then(() => ["registry", () => get("/schemas")])
}

const startNode = async (folder: string, ports: Node["ports"]): Promise<BrokerProcess> => {
  const files = await signedCertificates([{ file: "broker.pem", subject: "CN=localhost", names: [HOST] }], 1)
  for (const [file, text] of files) writeFileSync(join(folder, file), text)
  writeFileSync(join(folder, "limit.cjs"), `process.constrainedMemory = () => ${limitMib} * 2 ** 20`)
  process.env.NODE_OPTIONS = `--require ${join(folder, "limit.cjs")}`
  const settings = [
    `listeners=PLAINTEXT://${HOST}:${ports.kafka},SSL://${HOST}:${ports.tls}`,
    "ssl.keystore.type=PEM",
    `ssl.keystore.location=${join(folder, "broker.pem")}`
  ].flatMap((setting) => ["--set", setting])
  const flags = ["--admin-port", ports.admin, "--schema-registry", "--schema-registry-port", ports.registry].map(String)
  const broker = new BrokerProcess({
    port: ports.kafka,
    dataDir: join(folder, "data"),
    args: [...settings, ...flags],
    entry: PATHS.bundle,
    hasListeners: true
  })
  await broker.start()
  return broker
}

const filled = async (peer: Peer, name: string, batches: number, bytes: number): Promise<Topic> => {
  const [topic, batch] = [await createTopic(peer, name), batchOf([randomBytes(bytes / 2).toString("hex")])]
  for (let i = 0; i < batches; i += 32) await Promise.all(Array.from({ length: 32 }, () => produce(peer, topic, batch)))
  return topic
}

/** Produces a record and fetches it on a new connection, again and again. Returns the sorted times in milliseconds. */
const healthyClient = async (port: number, topic: Topic, until: number): Promise<ReadonlyArray<number>> => {
  const times: Array<number> = []
  using peer = await Peer.connect(port)
  while (performance.now() < until) {
    const started = performance.now()
    const { baseOffset: offset } = await produce(peer, topic, batchOf(["x".repeat(100_000)]))
    if (batchesIn(await fetchOne(peer, topic, { offset })).length !== 1) throw new Error("A record is missing.")
    times.push(performance.now() - started)
    await pause(20)
  }
  return times.sort((a, b) => a - b)
}

const measure = async (name: string): Promise<boolean> => {
  const folder = temporaryDirectory()
  const ports = { kafka: await freePort(), tls: await freePort(), admin: await freePort(), registry: await freePort() }
  const broker = await startNode(folder, ports)
  const { pid } = broker
  const mib = () => Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) >> 10
  const sockets: Array<Socket> = []
  const timers: Array<NodeJS.Timeout> = []
  try {
    using peer = await Peer.connect(ports.kafka)
    const [large, small] = [await filled(peer, "large", 64, 1_000_000), await filled(peer, "small", 4_000, 20_000)]
    const healthy = await createTopic(peer, "healthy")
    const [port, requestsOf] = await KINDS[name]!({ peer, ports, large, small })
    const before = mib()
    let peak = before
    timers.push(setInterval(() => (peak = Math.max(peak, mib())), 10))
    const open = (reader: number): void => {
      sockets[reader]?.destroy()
      const address = { host: HOST, port: ports[port] }
      const socket = port === "tls" ? connectTls({ ...address, rejectUnauthorized: false }) : connect(address)
      sockets[reader] = socket.on("error", () => socket.destroy())
      socket.write(requestsOf(reader))
    }
    const timed = healthyClient(ports.kafka, healthy, performance.now() + seconds * 1_000)
    let next = 0
    for (let reader = 0; reader < readers; reader++) open(reader)
    timers.push(setInterval(() => open(next++ % readers), RECONNECT_MS / readers))
    timers.push(setTimeout(() => broker.end(), seconds * 1_000 + HANG_MS))
    const times = await timed
    const [median, longest] = [times[times.length >> 1]!, times.at(-1)!].map(Math.round)
    console.log(`${name}: from ${before} to ${peak} MiB; produce and fetch: p50 ${median} ms, max ${longest} ms`)
    return peak < limitMib
  } finally {
    for (const timer of timers) clearInterval(timer)
    for (const socket of sockets) socket.destroy()
    await broker.dispose()
    rmSync(folder, { recursive: true })
  }
}

buildBundle()
for (const name of positionals.length > 0 ? positionals : Object.keys(KINDS)) {
  if (!(await measure(name))) process.exitCode = 1
}
