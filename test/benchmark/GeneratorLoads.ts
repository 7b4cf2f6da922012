/**
 * Runs the rows of `Rows.ts`, whose loads come from the generators.
 */
import { join } from "node:path"
import * as Candidates from "./Candidates.ts"
import { BASELINE, type Candidate, KAFKA, KAFKA_FSYNC } from "./Candidates.ts"
import { brokerStarts, type Comparison, runWarm } from "./Comparison.ts"
import type { Line } from "./Report.ts"
import { fillFetchTopic, headline, measure, type Row } from "./Rows.ts"

interface Contestant extends Candidate {
  readonly topic?: string
}

/** The unmeasured start of every produce measurement. */
const RAMP_UP_SECONDS = 0.5

const LATENCY: ReadonlyArray<Line> = [{ name: "p99us", label: "p99, µs" }]
const COSTS: ReadonlyArray<Line> = [
  { name: "cpu", label: "CPU, µs per request", ratio: true },
  { name: "main", label: "main thread, µs per request", ratio: true }
]

async function runRow(row: Row, contestants: ReadonlyArray<Contestant>, comparison: Comparison): Promise<void> {
  const { generators, options, report } = comparison
  const run = { generators, seconds: options.seconds, warmUpSeconds: RAMP_UP_SECONDS }
  const main = headline(row)
  const rounds = await runWarm(contestants, comparison, {
    run: ({ port, topic }) => measure(row, { ...run, port, topic }),
    progressOf: (figures) => ({
      speed: main.name === "p50us" ? 1e6 / figures.p50us! : figures[main.name]!,
      work: (row.kind === "e2e" ? figures.records! : figures.responses!) / 1_000
    })
  })
  report(row.title, [{ ...main, ratio: true }, ...(row.kind === "e2e" ? LATENCY : COSTS)], rounds)
}

/** Runs the rows with all brokers up at the same time. An idle broker costs the others very little. */
export async function runGeneratorLoads(rows: ReadonlyArray<Row>, comparison: Comparison): Promise<void> {
  const { nodes, folder, options, generators, report } = comparison
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start())
  for (const broker of brokers) await Candidates.prepareTopics(broker)
  const baselines: { produce?: Candidate; fetch?: Candidate } = {}
  const baselineFor = async (row: Row): Promise<ReadonlyArray<Candidate>> => {
    if (options.without.has(BASELINE) || row.kind === "e2e") return []
    if (row.kind === "fetch") baselines.fetch ??= await Candidates.startFetchBaseline(join(folder, "fetch-baseline"))
    // The produce baseline has only the topic with 64 partitions.
    else if (row.partitions !== 64) return []
    else baselines.produce ??= await Candidates.startProduceBaseline(join(folder, "produce-baseline"), nodes)
    return [baselines[row.kind]!]
  }
  for (const row of rows) {
    if (row === rows.find(({ kind }) => kind === "fetch")) {
      for (const { port } of brokers) await fillFetchTopic(generators, port)
    }
    // Both variants of Kafka are one process, so their CPU times cannot be separated if they are loaded together.
    const withFsync = row.kind === "produce" && row.partitions === 64 && !options.together
    const variants = (broker: Candidate): ReadonlyArray<Contestant> =>
      withFsync && broker.name === KAFKA
        ? [broker, { ...broker, name: KAFKA_FSYNC, topic: Candidates.TOPICS.sync }]
        : [broker]
    await runRow(row, [...(await baselineFor(row)), ...brokers.flatMap(variants)], comparison)
  }
  const memory = Object.fromEntries(brokers.map(({ name, residentMb }) => [name, [{ loadedMb: residentMb() }]]))
  report("after these loads", [{ name: "loadedMb", label: "memory, MiB" }], memory)
  for (const candidate of [...brokers, ...Object.values(baselines)]) await candidate.stop()
}
