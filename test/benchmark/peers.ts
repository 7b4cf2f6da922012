/**
 * `npm run bench:peers`: compares chronik-effect with Apache Kafka and a baseline server on this host, in one run.
 *
 * Each round of a row measures every candidate once, in sequence, so that changes in the host's speed affect all of them
 * alike. The output shows medians over the rounds. Without options, the run produces the table of docs/performance.md.
 *
 *   --nodes 1,3           cluster sizes                   --only start,produce,fetch,e2e   kinds of rows
 *   --rounds 3            rounds per row                  --match TEXT       only rows whose title contains TEXT
 *   --seconds 2           length of a measurement         --all              adds more connection and partition counts
 *   --warm-up 60          seconds of warm-up for Kafka    --without kafka,baseline         candidates to leave out
 *   --dir FOLDER          where the servers store data    --out FILE         raw results (default: in .cache/bench)
 *   --before CHECKOUT     also measures the bundle that was built in another checkout, to show the effect of a change
 *   --together            loads the candidates at the same time. Only their CPU times are meaningful then, but noise cancels
 *
 * Exit codes: 0 on success, 1 if a request failed, 2 if an option is invalid or a program is missing.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { exitOnSignals } from "../kafka/Children.ts"
import { missingForKafka } from "../kafka/Jars.ts"
import * as Candidates from "./Candidates.ts"
import { type Candidate, KAFKA, OURS } from "./Candidates.ts"
import {
  buildBundle,
  compileGenerators,
  describeHost,
  type Generators,
  missingForGenerators,
  untilIdle
} from "./Host.ts"
import { type Options, readOptions } from "./PeerOptions.ts"
import { type Figures, fillFetchTopic, headline, measure, median, type Row, rowsFor, SMALL_RECORDS } from "./Rows.ts"

/** The figures of each round, by candidate. */
type Rounds = Record<string, Array<Figures>>

/** One comparison, at one cluster size. */
interface Comparison {
  readonly nodes: number
  readonly folder: string
  readonly options: Options
  readonly generators: Generators
}

interface Contestant extends Candidate {
  readonly topic?: string
}

/** The unmeasured start of every produce measurement. */
const RAMP_UP_SECONDS = 1
/** V8 compiles the hot paths within seconds, so chronik-effect gets a shorter warm-up than the JVM. */
const OWN_WARM_UP_SECONDS_MAX = 10
/** An unmeasured first read brings the data back into the page cache, in case it was evicted. */
const FIRST_READ_SECONDS = 4

const middle = (rounds: ReadonlyArray<Figures> | undefined, figure: string): number =>
  median((rounds ?? []).map((one) => one[figure] ?? Number.NaN))

const column = (value: number, width: number, digits = 0): string =>
  value.toLocaleString("en-US", { maximumFractionDigits: digits }).padStart(width)

function printRow(row: Row, rounds: Rounds): void {
  const { name: key, unit, lowerIsBetter } = headline(row)
  const ours = middle(rounds[OURS], key)
  console.log(`\n${row.title}`)
  for (const [name, figures] of Object.entries(rounds)) {
    const [value, cpuUs] = [middle(figures, key), middle(figures, "cpuUs")]
    const errors = figures.reduce((sum, one) => sum + (one.errors ?? 0), 0)
    if (errors > 0) process.exitCode = 1
    const cpuRatio = median(figures.map((one, i) => rounds[OURS]![i]!.cpuUs! / one.cpuUs!))
    const parts = [
      `  ${name.padEnd(14)} ${column(value, 9, 1)} ${unit.padEnd(6)}`,
      `p50 ${column(middle(figures, "p50us"), 7)} µs`,
      `p99 ${column(middle(figures, "p99us"), 7)} µs`,
      Number.isNaN(cpuUs) ? "" : `CPU ${column(cpuUs, 7, 1)} µs per request`,
      errors > 0 ? `${errors} ERRORS` : "",
      name === OURS ? "" : `${OURS} is ${(lowerIsBetter ? value / ours : ours / value).toFixed(2)} times as fast`,
      name === OURS || Number.isNaN(cpuRatio) ? "" : `with ${cpuRatio.toFixed(2)} times the CPU time`
    ]
    console.log(parts.filter((part) => part !== "").join("  "))
  }
}

async function runRow(row: Row, contestants: ReadonlyArray<Contestant>, comparison: Comparison): Promise<Rounds> {
  const { generators, options } = comparison
  // The warm-up has only produced, so the fetch path gets one unmeasured run.
  for (const { port } of row.kind === "produce" ? [] : contestants) {
    await measure(row, { generators, port, seconds: FIRST_READ_SECONDS, warmUpSeconds: 0 })
  }
  await untilIdle(contestants)
  const rounds: Rounds = Object.fromEntries(contestants.map(({ name }) => [name, []]))
  const runOne = async ({ name, port, topic, cpuMs }: Contestant): Promise<void> => {
    const beforeMs = cpuMs()
    const run = { generators, port, topic, seconds: options.seconds, warmUpSeconds: RAMP_UP_SECONDS }
    const figures = await measure(row, run)
    // The CPU time includes work that a server defers until after its responses, such as flushing the WAL.
    await untilIdle(contestants)
    const cpuUs = (1_000 * (cpuMs() - beforeMs)) / (figures.responses ?? Number.NaN)
    rounds[name]!.push({ ...figures, cpuUs })
  }
  for (let round = 0; round < options.rounds; round++) {
    if (options.together) await Promise.all((round % 2 === 0 ? contestants : contestants.toReversed()).map(runOne))
    else for (const contestant of contestants) await runOne(contestant)
  }
  printRow(row, rounds)
  return rounds
}

/** Returns a function for each broker that starts it on an empty directory. */
function brokerStarts({ nodes, folder, options }: Comparison): ReadonlyArray<() => Promise<Candidate>> {
  const fresh = (): string => mkdtempSync(join(folder, "broker-"))
  const { before, without } = options
  return [
    ...(without.has(KAFKA) ? [] : [() => Candidates.startKafka(fresh(), nodes)]),
    () => Candidates.startOurs(fresh(), nodes),
    ...(before === undefined ? [] : [() => Candidates.startOurs(fresh(), nodes, "before", before)])
  ]
}

/** Measures the start time, and the memory of an idle broker without topics. */
async function runStarts(comparison: Comparison): Promise<Rounds> {
  const rounds: Rounds = {}
  for (let round = 0; round < comparison.options.rounds; round++) {
    for (const start of brokerStarts(comparison)) {
      const broker = await start()
      await untilIdle([broker])
      rounds[broker.name] = [...(rounds[broker.name] ?? []), { startMs: broker.startMs, idleMb: broker.residentMb() }]
      await broker.stop()
    }
  }
  console.log("\nstart time and idle memory")
  for (const [name, figures] of Object.entries(rounds)) {
    const [startMs, idleMb] = [middle(figures, "startMs"), middle(figures, "idleMb")]
    console.log(`  ${name.padEnd(14)} ${column(startMs, 9)} ms  ${column(idleMb, 6)} MiB`)
  }
  return rounds
}

/** Runs the rows with all brokers up at the same time. An idle broker costs the others very little. */
async function runLoads(rows: ReadonlyArray<Row>, comparison: Comparison): Promise<object> {
  const { nodes, folder, options, generators } = comparison
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) {
    const broker = await start()
    brokers.push(broker)
    await Candidates.prepareTopics(broker, nodes)
    const seconds = broker.name === KAFKA ? options.warmUp : Math.min(options.warmUp, OWN_WARM_UP_SECONDS_MAX)
    await measure(SMALL_RECORDS, { generators, port: broker.port, seconds, warmUpSeconds: 0 })
  }
  const baselines: { produce?: Candidate; fetch?: Candidate } = {}
  const baselineFor = async (row: Row): Promise<ReadonlyArray<Candidate>> => {
    if (options.without.has("baseline") || row.kind === "e2e") return []
    if (row.kind === "fetch") baselines.fetch ??= await Candidates.startFetchBaseline(join(folder, "fetch-baseline"))
    // The produce baseline has only the topic with 64 partitions.
    else if (row.partitions !== 64) return []
    else baselines.produce ??= await Candidates.startProduceBaseline(join(folder, "produce-baseline"), nodes)
    return [baselines[row.kind]!]
  }
  const results: Record<string, Rounds> = {}
  for (const row of rows) {
    if (row === rows.find(({ kind }) => kind === "fetch")) {
      for (const { port } of brokers) await fillFetchTopic(generators, port)
    }
    const withFsync = nodes === 1 && row.kind === "produce" && row.partitions === 64
    const variants = (broker: Candidate): ReadonlyArray<Contestant> =>
      withFsync && broker.name === KAFKA
        ? [broker, { ...broker, name: "kafka-fsync", topic: Candidates.TOPICS.sync }]
        : [broker]
    results[row.title] = await runRow(row, [...(await baselineFor(row)), ...brokers.flatMap(variants)], comparison)
  }
  const loadedMb = Object.fromEntries(brokers.map(({ name, residentMb }) => [name, residentMb()]))
  console.log("\nmemory after all rows")
  for (const [name, mb] of Object.entries(loadedMb)) console.log(`  ${name.padEnd(14)} ${column(mb, 9)} MiB`)
  for (const candidate of [...brokers, ...Object.values(baselines)]) await candidate.stop()
  return { rows: results, loadedMb }
}

async function main(options: Options): Promise<void> {
  buildBundle()
  const root = mkdtempSync(join(options.dir, "chronik-peers-"))
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  const generators = compileGenerators(root)
  const record = { at: new Date().toISOString(), host: describeHost(), comparisons: [] as Array<object> }
  console.log(JSON.stringify(record.host))
  mkdirSync(dirname(options.out), { recursive: true })
  for (const nodes of options.nodes) {
    console.log(`\n== ${nodes === 1 ? "1 node" : `${nodes} nodes`} ==`)
    const comparison: Comparison = { nodes, folder: mkdtempSync(join(root, "nodes-")), options, generators }
    const starts = options.only.has("start") ? await runStarts(comparison) : {}
    const rows = rowsFor(nodes, options.all).filter(
      ({ kind, title }) => options.only.has(kind) && title.includes(options.match)
    )
    record.comparisons.push({ nodes, starts, ...(rows.length === 0 ? {} : await runLoads(rows, comparison)) })
    writeFileSync(options.out, `${JSON.stringify(record, null, 1)}\n`)
    rmSync(comparison.folder, { recursive: true })
  }
  console.log(`\nRaw results: ${options.out}`)
}

function checkedOptions(): Options {
  try {
    const options = readOptions()
    const kafka = options.without.has(KAFKA) ? undefined : missingForKafka()
    const missing = [missingForGenerators(), kafka && `${kafka} To measure without Kafka, pass --without kafka.`]
    if (missing.some(Boolean)) throw new Error(missing.filter(Boolean).join("\n"))
    return options
  } catch (error) {
    console.error((error as Error).message)
    return process.exit(2)
  }
}

exitOnSignals()
await main(checkedOptions())
