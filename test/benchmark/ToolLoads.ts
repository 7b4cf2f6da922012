/**
 * The rows of the kind `tools`: Kafka's own performance tools write records of 1 KiB to a topic on one node, and read them.
 * The bytes written are those of the whole device, so the host must be otherwise idle.
 */
import { missingForKafka } from "../kafka/Jars.ts"
import { type Candidate, FOR_CLIENTS, FreshTopics } from "./Candidates.ts"
import { brokerStarts, type Comparison, runWarm } from "./Comparison.ts"
import { diskWork, untilIdle } from "./Host.ts"
import { consumerPerformance, endToEndLatency, producerPerformance, type Target } from "./KafkaTools.ts"
import type { Line } from "./Report.ts"
import type { Figures } from "./Rows.ts"

export interface ToolRow {
  readonly kind: "tools"
  readonly title: string
  readonly missing: () => string | undefined
  readonly partitions: number
  readonly lines: ReadonlyArray<Line>
  /** Fills the topic once, and all rounds then share it. Without it, each round gets an empty topic. */
  readonly fill?: (target: Target) => Promise<unknown>
  readonly load: (target: Target, writtenBytes: () => Promise<number>) => Promise<Figures>
}

const RECORD_BYTES = 1_024
const LONE_RECORDS = 10_000
/** A tool needs some seconds to reach its speed, so these rows write this many times `--megabytes`. */
const SIZE_FACTOR = 10

const RATE: Line = { name: "mibPerSecond", label: "MiB/s", ratio: true }
const CPU: Line = { name: "cpu", label: "CPU, ms per MiB", ratio: true }

function whole<A extends { readonly records: number }>({ topic, records }: Target, figures: A): A {
  if (figures.records < records) throw new Error(`${topic}: the tool handled ${figures.records} of ${records} records.`)
  return figures
}

const produce = async (target: Target, settings: ReadonlyArray<string> = []): Promise<Figures> =>
  whole(target, await producerPerformance(target, ["--record-size", String(RECORD_BYTES)], settings))

/** Includes the flush that a broker has deferred, and what it has left in the page cache. */
async function writtenBy({ pids }: Candidate, folder: string): Promise<number> {
  await untilIdle(pids)
  return diskWork(folder).writtenMb * 1e6
}

const TOOL = { kind: "tools", missing: missingForKafka, partitions: 6 } as const

const producerRow = (title: string, ...settings: ReadonlyArray<string>): ToolRow => ({
  ...TOOL,
  title: `kafka-producer-perf-test, ${title}`,
  lines: [
    RATE,
    { name: "p99Ms", label: "p99, ms", ratio: true },
    CPU,
    { name: "written", label: "bytes written per byte" }
  ],
  load: async (target, writtenBytes) => {
    const before = await writtenBytes()
    const figures = await produce(target, settings)
    return { ...figures, written: ((await writtenBytes()) - before) / (target.records * RECORD_BYTES) }
  }
})

export const TOOL_ROWS: ReadonlyArray<ToolRow> = [
  producerRow("defaults"),
  producerRow("batches of 256 KiB", "batch.size=262144", "linger.ms=10"),
  {
    ...TOOL,
    title: "kafka-consumer-perf-test",
    lines: [RATE, CPU],
    fill: produce,
    load: async (target) => whole(target, await consumerPerformance(target))
  },
  {
    ...TOOL,
    title: "kafka-e2e-latency",
    partitions: 1,
    lines: [{ name: "meanMs", label: "mean, ms", ratio: true }],
    load: async (target) => ({ meanMs: await endToEndLatency({ ...target, records: LONE_RECORDS }, RECORD_BYTES) })
  }
]

export async function runToolLoads(rows: ReadonlyArray<ToolRow>, comparison: Comparison): Promise<void> {
  const { folder, options, report } = comparison
  const mebibytes = SIZE_FACTOR * options.megabytes
  const records = Math.ceil((mebibytes * 2 ** 20) / RECORD_BYTES)
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start({ settings: FOR_CLIENTS }))
  const topics = new FreshTopics()
  const targetOf = (to: Candidate): Target => ({ bootstrap: `127.0.0.1:${to.port}`, topic: topics.of(to), records })
  for (const { title, partitions, lines, fill, load } of rows) {
    const renew = (broker: Candidate): Promise<void> => topics.renew(broker, partitions)
    for (const broker of fill === undefined ? [] : brokers) {
      await renew(broker)
      await fill!(targetOf(broker))
    }
    const rounds = await runWarm(brokers, comparison, {
      ...(fill === undefined && { prepare: renew }),
      run: (broker) => load(targetOf(broker), () => writtenBy(broker, folder)),
      progressOf: ({ mibPerSecond, meanMs }) => ({ speed: mibPerSecond ?? 1_000 / meanMs!, work: mebibytes })
    })
    report(title, lines, rounds)
  }
  for (const broker of brokers) await broker.stop()
}
