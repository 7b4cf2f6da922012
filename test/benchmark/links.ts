/**
 * `npm run bench -- links`: how a follower catches up over a thin link, beside a plain TCP copy of as many bytes.
 *
 * Node 3 is behind the link (`ThinLink`), and has missed what the link carries in `--seconds`. With `--load`, producers
 * use that percentage of the link meanwhile. The exit code is 1 if the catch-up misses a target.
 *
 *   npm run bench -- links [--mbit 100] [--round-trip-ms 40] [--loss 1] [--load 40] [--seconds 20] [--partitions 24]
 */
import { type ChildProcess, spawnSync } from "node:child_process"
import { randomUUID } from "node:crypto"
import { once } from "node:events"
import { rmSync, writeFileSync } from "node:fs"
import { connect } from "node:net"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Effect, Schedule } from "effect"
import { BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { makeProducer } from "../support/Producer.ts"
import { eventually } from "../support/Until.ts"
import { ADDRESSES, ThinLink } from "./ThinLink.ts"

const text = (value: string) => ({ type: "string", default: value }) as const
const { values } = parseArgs({
  options: {
    ...{ mbit: text("100"), "round-trip-ms": text("0"), loss: text("0"), load: text("0") },
    ...{ seconds: text("20"), partitions: text("24"), isolated: { type: "boolean" } as const }
  }
})
if (values.isolated !== true) {
  process.exit(spawnSync("unshare", ["--net", ...process.argv, "--isolated"], { stdio: "inherit" }).status ?? 1)
}

const TOPIC = "missed"
const BATCH_BYTES = 100_000
const shape = { mbit: +values.mbit, roundTripMs: +values["round-trip-ms"], lossPercent: +values.loss }
const partitions = Number(values.partitions)
const batchesPerSecond = (shape.mbit * 1e6) / 8 / BATCH_BYTES
const batches = Math.round(batchesPerSecond * Number(values.seconds))
const directory = temporaryDirectory()
const link = new ThinLink()
let log = ""

const sideOf = (node: number) => (node === 3 ? "far" : "near")

const serve = (node: number): ChildProcess => {
  const child = new BrokerProcess({
    port: 19_000 + node,
    dataDir: join(directory, `${node}`),
    args: [
      ...[
        `--node-id=${node}`,
        `--host=${ADDRESSES[sideOf(node)]}`,
        `--peer-port=1901${node}`,
        `--admin-port=1902${node}`
      ],
      `--cluster-secret-file=${join(directory, "secret")}`,
      ...[1, 2, 3].map((peer) => `--peer=${peer}@${ADDRESSES[sideOf(peer)]}:1901${peer}`)
    ],
    spawn: (...command) => link.spawn(sideOf(node), process.execPath, ...command)
  }).launch()
  for (const stream of [child.stdout!, child.stderr!]) stream.on("data", (line) => (log += line))
  return child
}

/** Returns the bytes per millisecond of one TCP connection, and its bytes on the wire per byte. */
const plainCopy = async (bytes: number) => {
  const sink = 'net.createServer((socket) => socket.resume()).listen(19000, () => console.log("ready"))'
  await once(link.spawn("far", process.execPath, "-e", sink).stdout!, "data")
  const [before, startMs] = [link.sentBytes, performance.now()]
  await once(connect(19_000, ADDRESSES.far).end(Buffer.alloc(bytes)).resume(), "close")
  return { rate: bytes / (performance.now() - startMs), overhead: (link.sentBytes - before) / bytes }
}

const catchUp = Effect.gen(function* () {
  const third = [1, 2, 3].map(serve)[2]!
  const kafka = yield* makeKafkaClient({ bootstrap: `${ADDRESSES.near}:19001`, waitForBroker: true, timeoutMs: 60_000 })
  const schedule = Schedule.spaced(100)
  const connection = yield* Effect.retry(kafka.any, schedule)
  const metadata = connection.request(MetadataApi, { topics: null }, 10_000)
  yield* Effect.repeat(metadata, { schedule, until: ({ brokers }) => brokers.length === 3 })
  const assignments = Array.from({ length: partitions }, (_, index) => (index % 2 === 0 ? [1, 2, 3] : [2, 1, 3]))
  yield* createTopic(kafka, { name: TOPIC, assignments })
  third.kill("SIGTERM")
  yield* Effect.promise(() => once(third, "exit"))
  const producer = yield* makeProducer(kafka, { idempotent: false })
  const value = new Uint8Array(BATCH_BYTES)
  let written = 0
  const write = Effect.suspend(() => producer.send(TOPIC, written++ % partitions, [{ value, timestamp: Date.now() }]))
  yield* Effect.replicateEffect(write, batches, { concurrency: 8, discard: true })
  const before = link.sentBytes
  serve(3)
  yield* Effect.promise(() => eventually("the first records", () => link.sentBytes > before + BATCH_BYTES, 50))
  const startMs = performance.now()
  log = ""
  const loadMs = 100_000 / Number(values.load) / batchesPerSecond
  if (loadMs < Infinity) yield* Effect.forkScoped(Effect.repeat(Effect.forkScoped(write), Schedule.fixed(loadMs)))
  let listed = ""
  yield* Effect.repeat(metadata, {
    schedule,
    until: ({ brokers, topics }) => {
      listed += brokers.length
      return topics.every((topic) => topic.partitions.every(({ isrNodes }) => isrNodes.length === 3))
    }
  })
  const bytes = written * BATCH_BYTES
  // A node is down if its connection ends for silence, or if the list of brokers shrinks from three.
  const downs = [...log.matchAll(/has not responded/g), ...listed.matchAll(/3[^3]/g)]
  return { bytes, rate: bytes / (performance.now() - startMs), overhead: (link.sentBytes - before) / bytes, downs }
})

process.on("SIGINT", () => process.exit(130))
process.on("exit", (code) => {
  if (code !== 0) process.stderr.write(log)
  link.close()
  rmSync(directory, { recursive: true, maxRetries: 8 })
})
writeFileSync(join(directory, "secret"), randomUUID(), { mode: 0o600 })
await link.open(shape, directory)
const plain = await plainCopy(batches * BATCH_BYTES)
const { bytes, rate, overhead, downs } = await Effect.runPromise(Effect.scoped(Effect.timeout(catchUp, "10 minutes")))
process.stdout.write(
  `${shape.mbit} Mbit/s, ${shape.roundTripMs} ms, ${shape.lossPercent} % loss: ${bytes / 1e6} MB at ` +
    `${(rate / 125).toFixed(1)} Mbit/s, ${((100 * rate) / plain.rate).toFixed(0)} % of a plain copy; ` +
    `${overhead.toFixed(3)} bytes on the wire per byte (plain copy: ${plain.overhead.toFixed(3)}); ` +
    `${downs.length} reports of a node that is down\n`
)
process.exit(overhead <= 1.1 && rate >= 0.8 * plain.rate && downs.length === 0 ? 0 : 1)
