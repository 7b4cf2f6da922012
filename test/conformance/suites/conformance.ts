/**
 * `npm run conformance`: runs third-party clients, tools and test suites against chronik-effect, one suite at a time.
 *
 * ```
 * npm run conformance -- [--only SUITE[,SUITE]] [--case PART[,PART]] [--nodes N | --bootstrap HOST:PORT]
 *                        [--jobs N] [--part 1/2] [--list]
 * ```
 * A suite with a missing prerequisite fails in CI, and is otherwise skipped with a message.
 * Tools, downloads and builds are kept in the directory
 * CHRONIK_CONFORMANCE (default ~/.cache/chronik-conformance). The exit code is 1 if a required case fails.
 */
import { parseArgs } from "node:util"
import { inPart } from "../../ci/Part.ts"
import { maySkip } from "../../ci/Programs.ts"
import { externalBroker, ownBrokers } from "./Brokers.ts"
import { kafkaTests, passRate } from "./kafka/KafkaTests.ts"
import { conformanceCache } from "./Programs.ts"
import { type Report, summary } from "./Report.ts"
import { type Case, type Context, type Suite, since } from "./Suite.ts"
import { SUITES } from "./suites.ts"

const list = (text: string | undefined): ReadonlyArray<string> => text?.split(",").filter((part) => part !== "") ?? []

const hasParts = (name: string): boolean => name === kafkaTests.name || name.startsWith("librdkafka")

const OWN_NODES = "Each case starts the nodes that it needs, so the suite cannot use --nodes or --bootstrap."

const options = () => {
  const { values } = parseArgs({
    options: {
      only: { type: "string" },
      case: { type: "string" },
      bootstrap: { type: "string" },
      nodes: { type: "string" },
      jobs: { type: "string", default: "2" },
      part: { type: "string" },
      list: { type: "boolean", default: false }
    }
  })
  const only = list(values.only)
  const unknown = only.filter((name) => !SUITES.some((suite) => suite.name === name))
  if (unknown.length > 0) throw new Error(`Unknown suite: ${unknown.join(", ")}. Run with --list to see the suites.`)
  if (values.part !== undefined && !(only.length > 0 && only.every(hasParts)))
    throw new Error("--part splits only kafka-tests and the librdkafka suites. Select one with --only.")
  const jobs = Number(values.jobs)
  if (!Number.isInteger(jobs) || jobs < 1)
    throw new Error(`--jobs must be a positive integer, but is "${values.jobs}".`)
  const nodes = Number(values.nodes ?? 1)
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > 9)
    throw new Error(`--nodes must be an integer from 1 to 9, but is "${values.nodes}".`)
  const choosesBroker = values.nodes !== undefined || values.bootstrap !== undefined
  if (choosesBroker && only.includes(kafkaTests.name)) throw new Error(`Cannot run ${kafkaTests.name}. ${OWN_NODES}`)
  const suites = SUITES.filter((suite) => only.length === 0 || only.includes(suite.name))
  return { ...values, jobs, nodes, choosesBroker, suites }
}

const runSuite = async (suite: Suite, context: Context): Promise<Report> => {
  const started = performance.now()
  const report = (cases: ReadonlyArray<Case>, missing = ""): Report => ({
    suite: suite.name,
    cases,
    missing,
    figure: "",
    seconds: since(started)
  })
  const broken = (error: unknown, while_: string) => {
    const reason = `${while_}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`
    context.say(`  FAIL ${reason}`)
    return report([{ name: suite.name, outcome: "failed", reason, seconds: since(started) }])
  }
  context.say(`${suite.name}: ${suite.about}`)
  let missing: string | undefined
  try {
    missing = await suite.prepare(context)
  } catch (error) {
    return broken(error, "during preparation")
  }
  if (missing !== undefined) {
    if (!maySkip()) return broken(missing, "during preparation")
    context.say(`  skipped: ${missing}`)
    return report([], missing)
  }
  const ran = (cases: ReadonlyArray<Case>): Report =>
    // A suite that ran no cases fails, unless --case filtered them out.
    cases.length === 0 && context.only.length === 0
      ? broken(new Error("no case ran"), "after the suite")
      : { ...report(cases), figure: suite === kafkaTests ? passRate(cases) : "" }
  return suite.run(context).then(ran, (error: unknown) => broken(error, "outside a case"))
}

const main = async (): Promise<number> => {
  const { suites, bootstrap, nodes, choosesBroker, jobs, part = "1/1", case: cases, list: listing } = options()
  if (listing) {
    for (const suite of suites) process.stdout.write(`${suite.name.padEnd(24)}${suite.about}\n`)
    return 0
  }
  const context: Context = {
    cache: conformanceCache(),
    withBroker: bootstrap === undefined ? ownBrokers(nodes) : externalBroker(bootstrap),
    jobs,
    isInPart: inPart(part),
    only: list(cases),
    say: (line) => process.stdout.write(`${line}\n`)
  }
  const reports: Array<Report> = []
  for (const suite of suites) {
    if (suite === kafkaTests && choosesBroker) context.say(`${suite.name}: skipped. ${OWN_NODES}`)
    else reports.push(await runSuite(suite, context))
  }
  const { text, failed } = summary(reports)
  process.stdout.write(`\n${text}\n`)
  return failed ? 1 : 0
}

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`)
  return 2
})
