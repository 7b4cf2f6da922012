/**
 * `npm run oracle`: the differential test. It sends the same seeded script of requests to Apache Kafka and to chronik-effect,
 * and compares the responses. It downloads and starts Kafka, which needs Java and Maven.
 *
 *   --seed N           the first seed (1)                     --seeds N      the number of consecutive seeds (1)
 *   --requests N       minimum requests per seed (5000)       --only API     only the steps that use this API
 *   --kafka HOST:PORT  uses a running Kafka, which must have the settings of Brokers.ts
 *   --ours HOST:PORT   uses a running chronik-effect          --trace FILE   logs every request and difference
 *   --nodes 3          compares two clusters (see Nodes.ts); with --only transactions, just their transactions
 *   --states           holds both brokers in the middle of a change (see states/States.ts), also with --nodes 3;
 *                      with --only NAME,NAME, just in these states
 *   --access           enables authorization, and calls every API with no, some and all permissions (see Access.ts)
 *   --access --scram   the same with SCRAM users (see ScramUsers.ts); cannot be used with --kafka or --ours
 *   --listeners        compares which clients are served on listeners with different security (see Listeners.ts)
 *   --write-docs       only writes the page that lists the known differences
 *
 * Exit codes: 0 if every difference is a known one, 1 if not, 2 if the test cannot run.
 */
import { closeSync, openSync, writeFileSync, writeSync } from "node:fs"
import { parseArgs } from "node:util"
import { KAFKA_VERSION, missingForKafka } from "../../kafka/Jars.ts"
import { exitOnSignals } from "../../support/Children.ts"
import { AUTHORIZED, runAccessScenario } from "./Access.ts"
import { type Running, runningAt, startKafka, startOurs } from "./Brokers.ts"
import { DOCUMENT_PATH, renderDocument } from "./Document.ts"
import { Findings } from "./Findings.ts"
import { runListenerScenario } from "./Listeners.ts"
import { runClusterScenario } from "./Nodes.ts"
import { renderReport } from "./Report.ts"
import { runSeed } from "./Script.ts"
import { HOLDING, HOLDING_IN_KAFKA, runStates, statesFor } from "./states/States.ts"

const say = (text: string): void => void process.stdout.write(`${text}\n`)

const parse = () =>
  parseArgs({
    options: {
      seed: { type: "string", default: "1" },
      seeds: { type: "string", default: "1" },
      requests: { type: "string", default: "5000" },
      only: { type: "string" },
      kafka: { type: "string" },
      ours: { type: "string" },
      nodes: { type: "string", default: "1" },
      states: { type: "boolean", default: false },
      access: { type: "boolean", default: false },
      scram: { type: "boolean", default: false },
      listeners: { type: "boolean", default: false },
      trace: { type: "string" },
      "write-docs": { type: "boolean", default: false }
    }
  }).values

const number = (name: string, text: string): number => {
  const value = Number(text)
  if (!Number.isSafeInteger(value) || value < 0) throw new Error(`--${name} needs a whole number, not "${text}"`)
  return value
}

const sceneOf = ({ access, states, nodes }: ReturnType<typeof parse>) => {
  if (states) return "states"
  if (access) return "access"
  return nodes === "1" ? undefined : "nodes"
}

const settingsOf = ({ access, states }: ReturnType<typeof parse>, side: "kafka" | "ours") => {
  if (states) return side === "kafka" ? HOLDING_IN_KAFKA : HOLDING
  return access ? AUTHORIZED : {}
}

const loginsOf = ({ scram }: ReturnType<typeof parse>, kafka: Running, ours: Running) => {
  if (!scram) return undefined
  if (kafka.loginPort === undefined || ours.loginPort === undefined) {
    throw new Error("--scram needs brokers that this command starts. Omit --kafka and --ours.")
  }
  return { kafka: kafka.loginPort, ours: ours.loginPort }
}

const main = async (): Promise<boolean> => {
  const given = parse()
  if (given["write-docs"]) {
    writeFileSync(DOCUMENT_PATH, renderDocument())
    return true
  }
  const missing = given.kafka === undefined || given.listeners ? missingForKafka(KAFKA_VERSION) : undefined
  if (missing !== undefined) {
    console.error(missing)
    process.exit(2)
  }
  if (given.listeners) return runListenerScenario(say)
  const [first, count, requests] = [
    number("seed", given.seed),
    number("seeds", given.seeds),
    number("requests", given.requests)
  ]
  const nodes = number("nodes", given.nodes)
  const states = given.states ? statesFor(nodes, given.only) : undefined
  const kafka =
    given.kafka === undefined
      ? await startKafka(nodes, settingsOf(given, "kafka"), given.scram)
      : runningAt("kafka", given.kafka)
  const trace = given.trace === undefined ? undefined : openSync(given.trace, "w")
  const findings = new Findings(trace === undefined ? undefined : (line) => void writeSync(trace, `${line}\n`))
  // A running Kafka may still have topics and groups from an interrupted run, so names get a unique tag.
  const tag = given.kafka === undefined ? "" : Date.now().toString(36).slice(-5)
  const ours =
    given.ours === undefined
      ? await startOurs(nodes, settingsOf(given, "ours"), given.scram)
      : runningAt("ours", given.ours)
  try {
    if (states !== undefined) await runStates(states, { tag, kafka, ours, findings, say })
    else if (given.access)
      await runAccessScenario({
        tag,
        kafka: kafka.side,
        ours: ours.side,
        findings,
        logins: loginsOf(given, kafka, ours)
      })
    else if (kafka.side.ports.length > 1) await runClusterScenario({ tag, kafka, ours, findings, only: given.only })
    else
      for (let seed = first; seed < first + count; seed++) {
        await runSeed({ seed, tag, requests, only: given.only, kafka: kafka.side, ours: ours.side, findings, say })
      }
  } finally {
    await Promise.all([kafka.end(), ours.end()])
    if (trace !== undefined) closeSync(trace)
  }
  say(renderReport(findings, { seeds: count, only: sceneOf(given) ?? given.only }))
  return findings.unexplained.size === 0 && findings.roundTrips.broken.length === 0
}

exitOnSignals()
process.exitCode = await main().then(
  (ok) => (ok ? 0 : 1),
  (error: unknown) => {
    console.error(error)
    return 2
  }
)
