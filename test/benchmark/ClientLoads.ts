/**
 * The rows of the kind `clients`: a real client writes JSON events to a new topic on one node, and reads them back.
 *
 * The producers are idempotent, use acks=all and linger for 5 ms. On a small host the client limits the throughput, so
 * the rows compare the broker's CPU time per MB of uncompressed events.
 */
import { execFile } from "node:child_process"
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { promisify } from "node:util"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { missingForKafka } from "../kafka/Jars.ts"
import { freePort } from "../support/Ports.ts"
import { type Candidate, FOR_CLIENTS, FreshTopics } from "./Candidates.ts"
import { brokerStarts, type Comparison, runWarm } from "./Comparison.ts"
import { type Events, KEY_DELIMITER, writeEvents } from "./Events.ts"
import { succeeds } from "./Host.ts"
import { consumerPerformance, producerPerformance } from "./KafkaTools.ts"
import type { Line } from "./Report.ts"
import type { Figures } from "./Rows.ts"

interface Broker extends Candidate {
  readonly tlsPort: number
}

interface Load {
  readonly bootstrap: string
  readonly topic: string
  readonly codec: string
  readonly events: Events
  /** The file with the CA's certificate, if the load uses TLS. */
  readonly authority: string | undefined
}

interface Client {
  readonly name: string
  /** Returns why the client cannot run here, or undefined if it can. */
  readonly missing: () => string | undefined
  /** Writes the events, and returns the number of records that it then reads. */
  readonly writeAndRead: (load: Load) => Promise<number>
}

export interface ClientRow extends Client {
  readonly kind: "clients"
  readonly title: string
  readonly codec: string
  readonly tls: boolean
}

const PARTITIONS = 12
const RUN_MS_MAX = 600_000
const PRODUCER_SETTINGS = ["enable.idempotence=true", "acks=all", "linger.ms=5"]
/** Without these settings, librdkafka pauses whenever its queue is full or a partition has no more records. */
const KCAT_READ_SETTINGS = ["fetch.wait.max.ms=10", "queued.min.messages=5000000", "queued.max.messages.kbytes=1000000"]

/** chronik-effect flushes whole WAL segments, so a round can pay for the previous one. A median would hide that cost. */
const LINES: ReadonlyArray<Line> = [
  { name: "cpu", label: "CPU, ms per MB, mean", mean: true, ratio: true },
  { name: "main", label: "main thread, ms per MB, mean", mean: true, ratio: true }
]

const output = async (command: string, ...args: ReadonlyArray<string>): Promise<string> =>
  (await promisify(execFile)(command, args, { timeout: RUN_MS_MAX, maxBuffer: Number.POSITIVE_INFINITY })).stdout

const KCAT: Client = {
  name: "kcat",
  missing: () => (succeeds("kcat", "-V") ? undefined : "kcat is not installed. Install it (Debian package kcat)."),
  writeAndRead: async ({ bootstrap, topic, codec, events, authority }) => {
    const tls = authority === undefined ? [] : ["security.protocol=SSL", `ssl.ca.location=${authority}`]
    const kcat = (settings: ReadonlyArray<string>, ...args: ReadonlyArray<string>): Promise<string> =>
      output("kcat", "-b", bootstrap, "-t", topic, ...[...tls, ...settings].flatMap((one) => ["-X", one]), ...args)
    await kcat(PRODUCER_SETTINGS, "-P", "-K", KEY_DELIMITER, "-z", codec, "-l", events.all)
    // The format prints one character per record.
    return (await kcat(KCAT_READ_SETTINGS, "-C", "-e", "-q", "-o", "beginning", "-f", ".")).length
  }
}

/** Kafka's own performance tools. The producer picks lines of the sample at random, and sends them without a key. */
const JAVA: Client = {
  name: "Java",
  missing: missingForKafka,
  writeAndRead: async ({ bootstrap, topic, codec, events }) => {
    const target = { bootstrap, topic, records: events.count }
    const settings = [...PRODUCER_SETTINGS, `compression.type=${codec}`]
    await producerPerformance(target, ["--payload-file", events.sample], settings)
    return (await consumerPerformance(target)).records
  }
}

const row = (client: Client, codec: string, tls = false): ClientRow => ({
  ...client,
  kind: "clients",
  title: `write and read JSON, ${client.name}, ${tls ? "TLS" : codec === "none" ? "uncompressed" : codec}`,
  codec,
  tls
})

export const CLIENT_ROWS: ReadonlyArray<ClientRow> = [
  ...["none", "lz4", "snappy", "zstd", "gzip"].map((codec) => row(KCAT, codec)),
  row(KCAT, "none", true),
  ...["none", "lz4"].map((codec) => row(JAVA, codec))
]

async function startBrokers(comparison: Comparison): Promise<ReadonlyArray<Broker>> {
  const wanted = [{ file: "broker.pem", subject: "CN=localhost", names: ["127.0.0.1"] }]
  for (const [file, text] of await signedCertificates(wanted, 1)) writeFileSync(join(comparison.folder, file), text)
  const brokers: Array<Broker> = []
  for (const start of brokerStarts(comparison)) {
    const tls = { port: await freePort(), keystore: join(comparison.folder, "broker.pem") }
    brokers.push({
      ...(await start({ settings: FOR_CLIENTS, tls })),
      tlsPort: tls.port
    })
  }
  return brokers
}

export async function runClientLoads(rows: ReadonlyArray<ClientRow>, comparison: Comparison): Promise<void> {
  const { folder, options, report } = comparison
  const events = writeEvents(folder, options.megabytes)
  const brokers = await startBrokers(comparison)
  const topics = new FreshTopics()
  for (const { title, codec, tls, writeAndRead } of rows) {
    const rounds = await runWarm(brokers, comparison, {
      prepare: (broker) => topics.renew(broker, PARTITIONS),
      run: async (to): Promise<Figures> => {
        const [bootstrap, authority] = [
          `127.0.0.1:${tls ? to.tlsPort : to.port}`,
          tls ? join(folder, "ca.pem") : undefined
        ]
        const beganMs = performance.now()
        const records = await writeAndRead({ bootstrap, topic: topics.of(to), codec, events, authority })
        if (records !== events.count)
          throw new Error(`${title}: ${to.name} returned ${records} of ${events.count} records.`)
        return { elapsedMs: performance.now() - beganMs }
      },
      progressOf: ({ elapsedMs }) => ({ speed: (1_000 * events.megabytes) / elapsedMs!, work: events.megabytes })
    })
    report(title, LINES, rounds)
  }
  for (const broker of brokers) await broker.stop()
}
