/**
 * Measures the speed of compaction and its effect on producers: the latency of single records to one topic, first alone
 * and then while the broker compacts another topic with many keys.
 *
 *   npm run bench -- cleaning [--keys 20000] [--times 50] [--value-bytes 100] [--batch 500] [--codec 0..4]
 *     [--dedupe-bytes 134217728] [--seconds 10]
 *
 * Each key is written `times` times, in rotation. The output is one line of JSON. `longestTurnMs` is the CPU time of
 * the broker's longest event-loop tick. The other figures are wall-clock times, so run this on an idle host.
 */
import { randomBytes } from "node:crypto"
import { readdirSync, readFileSync, statSync } from "node:fs"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, produce, type Topic } from "../support/raw/Requests.ts"
import { readTicks } from "./LongestTick.ts"

const SEGMENT_BYTES = 16 * 2 ** 20
const TOPIC_RESOURCE = 2

const logBytes = (dataDir: string, topic: string): number => {
  const folder = join(dataDir, "topics")
  const directory = readdirSync(folder).find((name) => name.startsWith(`${topic}-0.`))
  if (directory === undefined) return 0
  return readdirSync(join(folder, directory))
    .filter((name) => name.endsWith(".log"))
    .reduce((sum, name) => sum + (statSync(join(folder, directory, name), { throwIfNoEntry: false })?.size ?? 0), 0)
}

interface Load {
  readonly keys: number
  readonly times: number
  readonly valueBytes: number
  readonly batchRecords: number
  readonly codec: Codec
}

const fill = async (peer: Peer, topic: Topic, load: Load): Promise<void> => {
  const { keys, times, valueBytes, batchRecords, codec } = load
  // The text is much larger than a codec's window, so it compresses like natural text, to half its size or less.
  const text = randomBytes(2 ** 20 + valueBytes).toString("hex")
  for (let n = 0; n < keys * times;) {
    const records = Array.from({ length: Math.min(batchRecords, keys * times - n) }, () => {
      const value = Buffer.from(
        `{"order":${n},"town":"Town ${n % 997}","text":"${text.slice((n * 7_919) % 2 ** 21, ((n * 7_919) % 2 ** 21) + valueBytes)}`.slice(
          0,
          valueBytes
        )
      )
      return { key: Buffer.from(`key-${n++ % keys}`), value, timestamp: Date.now() }
    })
    await produce(peer, topic, buildBatch(records, { codec, compress }))
  }
}

/** Sends single records in sequence while `keepGoing` returns true, and returns their latencies in milliseconds. */
const latencies = async (peer: Peer, topic: Topic, keepGoing: () => boolean): Promise<ReadonlyArray<number>> => {
  const times: Array<number> = []
  while (keepGoing()) {
    const started = performance.now()
    await produce(peer, topic, batchOf(["one"]))
    times.push(performance.now() - started)
  }
  return times.sort((a, b) => a - b)
}

const shown = (times: ReadonlyArray<number>) => {
  const at = (share: number) =>
    Number((times[Math.min(times.length - 1, Math.floor(times.length * share))] ?? 0).toFixed(2))
  return { n: times.length, p50: at(0.5), p99: at(0.99), p999: at(0.999), max: at(1) }
}

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "20000" },
    times: { type: "string", default: "50" },
    "value-bytes": { type: "string", default: "100" },
    batch: { type: "string", default: "500" },
    "dedupe-bytes": { type: "string", default: String(128 * 2 ** 20) },
    seconds: { type: "string", default: "10" },
    codec: { type: "string", default: "0" }
  }
})
const seconds = Number(values.seconds)
const turnsFile = join(temporaryDirectory(), "turns")
process.env.LONGEST_TURN_FILE = turnsFile
process.env.NODE_OPTIONS = `--import ${new URL("./LongestTick.ts", import.meta.url).href}`
const broker = await BrokerProcess.make({
  args: [
    // The size of the files shows the progress only if replaced files are removed at once.
    ...["--set", "log.cleaner.backoff.ms=50", "--set", "log.segment.delete.delay.ms=0"],
    ...["--set", `log.cleaner.dedupe.buffer.size=${values["dedupe-bytes"]}`]
  ]
})
await broker.start()
try {
  const peer = await Peer.connect(broker.port)
  const probe = await createTopic(peer, "probe")
  // The compaction lag keeps the cleaner away while the topic is filled.
  const kv = await createTopic(peer, "kv", {
    "cleanup.policy": "compact",
    "min.compaction.lag.ms": "3600000",
    "segment.bytes": String(SEGMENT_BYTES),
    "max.message.bytes": "10000000"
  })
  const load: Load = {
    keys: Number(values.keys),
    times: Number(values.times),
    valueBytes: Number(values["value-bytes"]),
    batchRecords: Number(values.batch),
    codec: Number(values.codec) as Codec
  }
  await fill(peer, kv, load)
  await latencies(peer, probe, until(performance.now() + 2_000))
  const aloneAt = Date.now()
  const alone = await latencies(peer, probe, until(performance.now() + seconds * 1_000))
  const before = logBytes(broker.dataDir, "kv")
  // Compaction leaves one record per key, and the active segment, which is never compacted.
  const left = (before / load.times) * 1.05 + SEGMENT_BYTES
  const startedAt = Date.now()
  const configs = [{ name: "min.compaction.lag.ms", configOperation: 0, value: "0" }]
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: "kv", configs }]
  await peer.call(IncrementalAlterConfigsApi, 1, { resources, validateOnly: false })
  const started = performance.now()
  let checkedAt = started
  let cleanedAt = Number.NaN
  const during = await latencies(peer, probe, () => {
    const now = performance.now()
    if (now - checkedAt > 100) {
      checkedAt = now
      if (logBytes(broker.dataDir, "kv") < left) cleanedAt = now
    }
    return Number.isNaN(cleanedAt) && now - started < 300_000
  })
  const after = logBytes(broker.dataDir, "kv")
  const cleaningSeconds = (cleanedAt - started) / 1_000
  const mibPerSecond = before / 2 ** 20 / cleaningSeconds
  const turns = readTicks(readFileSync(turnsFile, "utf8"))
  const longest = (from: number, to: number) =>
    Math.max(...turns.filter(({ at }) => at - 1_000 >= from && at <= to).map(({ longestMs }) => longestMs))
  const longestTurnMs = { alone: longest(aloneAt, startedAt), during: longest(startedAt, Date.now()) }
  process.stdout.write(
    `${JSON.stringify({ ...values, bytesBefore: before, bytesAfter: after, cleaningSeconds, mibPerSecond, longestTurnMs, aloneMs: shown(alone), duringMs: shown(during) })}\n`
  )
  peer[Symbol.dispose]()
} finally {
  await broker.dispose()
}

function until(end: number): () => boolean {
  return () => performance.now() < end
}
