/**
 * Runs the rows of `Rows.ts`, whose loads come from the generators.
 */
import { join } from "node:path"
import * as Candidates from "./Candidates.ts"
import { BASELINE, type Candidate, KAFKA, KAFKA_FSYNC } from "./Candidates.ts"
import { brokerStarts, type Comparison, runRounds, warmUp } from "./Comparison.ts"
import type { Line } from "./Report.ts"
import { fillFetchTopic, headline, measure, type Row, SMALL_RECORDS } from "./Rows.ts"

interface Contestant extends Candidate {
  readonly topic?: string
}

/** The unmeasured start of every produce measurement. */
const RAMP_UP_SECONDS = 0.5
/** An unmeasured first read brings the data back into the page cache, in case it was evicted. */
const FIRST_READ_SECONDS = 4

const LATENCY: ReadonlyArray<Line> = [{ name: "p99us", label: "p99, µs" }]
const COSTS: ReadonlyArray<Line> = [
  { name: "cpu", label: "CPU, µs per request", ratio: true },
  { name: "main", label: "main thread, µs per request", ratio: true }
]

async function runRow(row: Row, contestants: ReadonlyArray<Contestant>, comparison: Comparison): Promise<void> {
  const { generators, options, report } = comparison
  // The warm-up has only produced, so the fetch path gets one unmeasured run.
  for (const { port } of row.kind === "produce" ? [] : contestants) {
    await measure(row, { generators, port, seconds: FIRST_READ_SECONDS, warmUpSeconds: 0 })
  }
  const run = { generators, seconds: options.seconds, warmUpSeconds: RAMP_UP_SECONDS }
  const rounds = await runRounds(
    contestants,
    comparison,
    ({ port, topic }) => measure(row, { ...run, port, topic }),
    ({ responses }) => 1_000 / (responses ?? Number.NaN)
  )
  report(row.title, [{ ...headline(row), ratio: true }, ...(row.kind === "e2e" ? LATENCY : COSTS)], rounds)
}

/** Runs the rows with all brokers up at the same time. An idle broker costs the others very little. */
export async function runGeneratorLoads(rows: ReadonlyArray<Row>, comparison: Comparison): Promise<void> {
  const { nodes, folder, options, generators, report } = comparison
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start())
  for (const broker of brokers) await Candidates.prepareTopics(broker)
  await warmUp(brokers, options, ({ port }, seconds) =>
    measure(SMALL_RECORDS, { generators, port, seconds, warmUpSeconds: 0 })
  )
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
