/**
 * `npm run bench -- peers`: compares chronik-effect with Apache Kafka and a baseline server on this host, in one run.
 *
 * Each round of a row measures every candidate once, in alternating order, so that changes in the host's speed affect all
 * of them alike. Before that, each candidate gets the row's load until it is warm (`WarmUp.ts`). The run ends with a Markdown table.
 *
 *   --only KINDS          start, create, produce, fetch, e2e, bench, clients and tools (one node), and failover (three nodes, without Kafka)
 *   --nodes 1,3           cluster sizes                   --match TEXT       only rows whose title contains TEXT
 *   --rounds 3            rounds per row                  --all              adds more connection and partition counts
 *   --seconds 2           length of a measurement         --megabytes 100    per measurement of clients (tools: ten times as many)
 *   --warm-up 20          least seconds of each warm-up   --without kafka,baseline         candidates to leave out
 *   --dir FOLDER          where the servers store data    --out FILE         raw results (default: in .cache/bench)
 *   --before CHECKOUT     also measures the bundle that was built in another checkout, to show the effect of a change
 *   --cores 8             makes chronik-effect size its codec pool as on a host with that many cores. Compare the main thread
 *   --together            runs the candidates' rounds at the same time. Only their CPU times are meaningful then, but noise cancels
 *
 * Exit codes: 0 on success, 1 if a request failed or a server never got warm, 2 if an option is invalid or a program is missing.
 */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { missingForKafka } from "../kafka/Jars.ts"
import { exitOnSignals } from "../support/Children.ts"
import { BENCH_ROWS, type BenchRow, runBenchLoad } from "./BenchLoad.ts"
import { KAFKA } from "./Candidates.ts"
import { CLIENT_ROWS, type ClientRow, runClientLoads } from "./ClientLoads.ts"
import { brokerStarts, type Comparison, inOrderOf } from "./Comparison.ts"
import { CREATION_ROW, runCreations } from "./Creation.ts"
import { FAILOVER_ROWS, type FailoverRow, runFailovers } from "./Failover.ts"
import { runGeneratorLoads } from "./GeneratorLoads.ts"
import { buildBundle, compileGenerators, describeHost, missingForGenerators, untilIdle } from "./Host.ts"
import { type Options, readOptions } from "./PeerOptions.ts"
import { errorsOf, type Line, type Result, type Rounds, renderMarkdown, renderText, WARM_UP_LINE } from "./Report.ts"
import { type Row, rowsFor } from "./Rows.ts"
import { runToolLoads, TOOL_ROWS, type ToolRow } from "./ToolLoads.ts"

/** The rows that the options select for one cluster size. */
interface Plan {
  readonly nodes: number
  readonly start: boolean
  readonly bench: ReadonlyArray<BenchRow>
  readonly create: boolean
  readonly loads: ReadonlyArray<Row>
  readonly clients: ReadonlyArray<ClientRow>
  readonly tools: ReadonlyArray<ToolRow>
  readonly failovers: ReadonlyArray<FailoverRow>
}

const START_ROW = { kind: "start", title: "start" }
const START_LINES: ReadonlyArray<Line> = [
  { name: "startMs", label: "time, ms" },
  { name: "idleMb", label: "idle memory, MiB" }
]

function plansOf({ nodes: sizes, only, match, all }: Options): ReadonlyArray<Plan> {
  const selected = ({ kind, title }: typeof START_ROW): boolean => only.has(kind) && title.includes(match)
  return sizes.map((nodes) => ({
    nodes,
    start: selected(START_ROW),
    bench: BENCH_ROWS.filter(selected),
    create: selected(CREATION_ROW),
    loads: rowsFor(nodes, all).filter(selected),
    clients: nodes === 1 ? CLIENT_ROWS.filter(selected) : [],
    tools: nodes === 1 ? TOOL_ROWS.filter(selected) : [],
    failovers: nodes === 1 ? [] : FAILOVER_ROWS.filter(selected)
  }))
}

/** Measures the start time, and the memory of an idle broker without topics. */
async function runStarts(comparison: Comparison): Promise<void> {
  const rounds: Rounds = {}
  for (let round = 0; round < comparison.options.rounds; round++) {
    for (const start of inOrderOf(round, brokerStarts(comparison))) {
      const broker = await start()
      await untilIdle(broker.pids)
      rounds[broker.name] = [...(rounds[broker.name] ?? []), { startMs: broker.startMs, idleMb: broker.residentMb() }]
      await broker.stop()
    }
  }
  comparison.report(START_ROW.title, START_LINES, rounds)
}

async function main(options: Options): Promise<void> {
  buildBundle()
  const root = mkdtempSync(join(options.dir, "chronik-peers-"))
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  // The nodes of the failover rows store their data in temporary directories.
  process.env.TMPDIR = root
  if (options.cores !== undefined) {
    const program = `process.getBuiltinModule("node:os").availableParallelism = () => ${options.cores}`
    process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --import=data:text/javascript,${encodeURIComponent(program)}`
  }
  const generators = compileGenerators(root)
  const record = { at: new Date().toISOString(), host: describeHost(), results: [] as Array<Result> }
  console.log(JSON.stringify(record.host))
  mkdirSync(dirname(options.out), { recursive: true })
  try {
    for (const { nodes, start, bench, create, loads, clients, tools, failovers } of plansOf(options)) {
      const report: Comparison["report"] = (title, lines, rounds) => {
        const result = { nodes, title, lines: [...lines, WARM_UP_LINE], rounds }
        record.results.push(result)
        writeFileSync(options.out, `${JSON.stringify(record, null, 1)}\n`)
        console.log(`${nodes === 1 ? "1 node" : `${nodes} nodes`}: ${renderText(result)}\n`)
        if (errorsOf(Object.values(rounds).flat()) > 0) process.exitCode = 1
      }
      const comparison: Comparison = { nodes, folder: mkdtempSync(join(root, "nodes-")), options, generators, report }
      if (start) await runStarts(comparison)
      if (create) await runCreations(comparison)
      if (loads.length > 0) await runGeneratorLoads(loads, comparison)
      for (const row of bench) await runBenchLoad(row, comparison)
      if (clients.length > 0) await runClientLoads(clients, comparison)
      if (tools.length > 0) await runToolLoads(tools, comparison)
      await runFailovers(failovers, comparison)
      rmSync(comparison.folder, { recursive: true })
    }
  } finally {
    // The rows that finished are still valid if a later one fails.
    if (record.results.length > 0) console.log(`\nRaw results: ${options.out}\n\n${renderMarkdown(record.results)}`)
  }
}

/** Returns the reasons why the selected rows cannot run here. */
function problemsOf(options: Options): ReadonlySet<string> {
  const { before, without } = options
  const plans = plansOf(options)
  const compares = plans.some(
    ({ start, bench, create, loads, clients, tools }) =>
      start || create || [bench, loads, clients, tools].flat().length > 0
  )
  const withClients = plans.flatMap(({ clients, tools, failovers }) => [...clients, ...tools, ...failovers])
  const kafka = compares && !without.has(KAFKA) ? missingForKafka() : undefined
  const problems = [
    compares || withClients.length > 0 ? undefined : "No row matches --only, --nodes and --match together.",
    before === undefined || existsSync(before) ? undefined : `${before} does not exist. Run \`npm run build\` there.`,
    missingForGenerators(),
    kafka && `${kafka} To measure without Kafka, pass --without kafka.`,
    ...withClients.map(({ kind, missing }) => missing()?.concat(` It is needed for rows of the kind ${kind}.`))
  ]
  return new Set(problems.filter((problem) => problem !== undefined))
}

function checkedOptions(): Options {
  try {
    const options = readOptions()
    const problems = problemsOf(options)
    if (problems.size > 0) throw new Error([...problems].join("\n"))
    return options
  } catch (error) {
    console.error((error as Error).message)
    return process.exit(2)
  }
}

exitOnSignals()
await main(checkedOptions())
