/**
 * `npm run clients:schemas`: unmodified registry clients register, evolve and write, and then read each other's
 * records. It needs npm, Python 3 and Go, and installs the clients into CHRONIK_CONFORMANCE (default
 * ~/.cache/chronik-conformance).
 *
 * A client's program takes `write` or `read`, the broker's address and the registry's URL. It reads a JSON list of
 * jobs from standard input, and prints one JSON list per job. For `write`, the list has "written" or an error for each
 * step. For `read`, it has the value or an error for each record. An error starts with its HTTP status if it has one.
 *
 * Exit codes: 0 if every case passes, 1 otherwise.
 */
import { join } from "node:path"
import { isDeepStrictEqual } from "node:util"
import { Kafka } from "kafkajs"
import { must } from "../../conformance/suites/Programs.ts"
import { BrokerProcess, freePort } from "../../support/BrokerProcess.ts"
import { runCommand } from "../../support/CommandProcess.ts"
import { CASES, type Case } from "./Cases.ts"
import { CACHE, FRANZ, install, PYTHON, withDescriptors } from "./Install.ts"

type Action = "write" | "read"

interface Job extends Case {
  readonly writer: string
  readonly topic: string
}

interface Client {
  readonly name: string
  readonly run: (action: Action, jobs: ReadonlyArray<Job>) => Promise<ReadonlyArray<ReadonlyArray<unknown>>>
  /** Returns whether the client has the features that the job needs. */
  readonly supports: (action: Action, job: Job) => boolean
}

await install()
const registryPort = String(await freePort())
const flags = ["--admin-port", "off", "--schema-registry", "--schema-registry-port", registryPort]
const broker = await BrokerProcess.make({ args: flags })

const parseLines = (text: string) => text.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]))

const program =
  (command: string, ...args: ReadonlyArray<string>): Client["run"] =>
  async (action, jobs) => {
    const all = [...args, action, broker.bootstrap, `http://127.0.0.1:${registryPort}`]
    return parseLines(await must(command, all, { cwd: CACHE, input: JSON.stringify(jobs), timeoutMs: 180_000 }))
  }

const cli = (args: ReadonlyArray<string>, input = "") =>
  runCommand([...args, "-b", broker.bootstrap], { input, timeoutMs: 180_000 })

const writeWithCli = async ({ topic, type, steps, message, reference }: Job): Promise<Array<string>> => {
  const register = ["schema", "register", "--type", type.toLowerCase()]
  if (reference !== undefined) {
    await cli([...register, reference.name, "-"], reference.schema)
    register.push("--reference", `${reference.name}=${reference.name}`)
  }
  const produce = ["produce", topic, "--schema", `${topic}-value`, ...(message ? ["--schema-message", message] : [])]
  const outcomes = []
  for (const step of steps) {
    const registered = await cli([...register, `${topic}-value`, "-"], step.schema)
    const { code, stderr } = registered.code === 0 ? await cli(produce, JSON.stringify(step.value)) : registered
    outcomes.push(code === 0 ? "written" : /incompatible|not compatible/.test(stderr) ? `409 ${stderr}` : stderr)
  }
  return outcomes
}

const runCli: Client["run"] = async (action, jobs) => {
  const results = []
  for (const job of jobs) {
    if (action === "write") results.push(await writeWithCli(job))
    else {
      const { stdout, stderr } = await cli(["consume", job.topic])
      results.push(stderr === "" ? parseLines(stdout) : [stderr])
    }
  }
  return results
}

const KAFKAJS = "kafkajs-registry"
const javascript = join(import.meta.dirname, "javascript.mjs")

/** The kafkajs client omits the message indexes that the wire format requires, so the other libraries reject it. */
const standard = (_: Action, job: Job): boolean => job.writer !== KAFKAJS || job.type !== "PROTOBUF"

const CLIENTS: ReadonlyArray<Client> = [
  { name: "confluent-js", run: program(process.execPath, javascript, "confluent"), supports: standard },
  {
    name: KAFKAJS,
    run: program(process.execPath, javascript, "kafkajs"),
    // It knows no headers, no well-known imports, and only the first message of a file.
    supports: (_, job) => !job.header && !/second|nested|timestamp/.test(job.name)
  },
  { name: "confluent-python", run: program(PYTHON, "-B", join(import.meta.dirname, "python.py")), supports: standard },
  { name: "franz-go", run: program(FRANZ), supports: standard },
  { name: "chronik-effect", run: runCli, supports: (action, job) => action === "read" || !job.header }
]

const passes = (action: Action, job: Job, result: ReadonlyArray<unknown> = []): boolean =>
  action === "write"
    ? result[0] === "written" && result[1] === "written" && String(result[2]).startsWith("409")
    : isDeepStrictEqual(result, [job.steps[0]!.value, job.steps[1]!.value])

/** Runs the jobs that the client supports, prints the failures, and returns each job's verdict. */
const check = async (client: Client, action: Action, all: ReadonlyArray<Job>) => {
  const jobs = all.filter((job) => client.supports(action, job))
  const results = await client.run(action, jobs)
  return jobs.map((job, index) => {
    const passed = passes(action, job, results[index])
    if (!passed) {
      process.stderr.write(`${client.name} failed to ${action} ${job.topic}: ${JSON.stringify(results[index])}\n`)
      process.exitCode = 1
    }
    return { job, passed }
  })
}

const score = (verdicts: ReadonlyArray<{ readonly passed: boolean }>): string =>
  `${verdicts.filter(({ passed }) => passed).length}/${verdicts.length}`

try {
  await broker.start()
  const cases: Array<Case> = []
  for (const one of CASES) cases.push(await withDescriptors(one, CACHE))
  const jobsOf = (writer: string) => cases.map((one): Job => ({ ...one, writer, topic: `${writer}.${one.name}` }))
  const admin = new Kafka({ brokers: [broker.bootstrap] }).admin()
  const topics = CLIENTS.flatMap(({ name }) => jobsOf(name)).map(({ topic }) => ({ topic, numPartitions: 1 }))
  await admin.createTopics({ topics }).finally(() => admin.disconnect())

  const writes = []
  for (const client of CLIENTS) writes.push(await check(client, "write", jobsOf(client.name)))
  const written = writes.flat().flatMap(({ job, passed }) => (passed ? [job] : []))
  const rows = [
    ["", ...CLIENTS.map(({ name }) => name)],
    ["registers, evolves, writes", ...writes.map(score)]
  ]
  for (const reader of CLIENTS) {
    const reads = await check(reader, "read", written)
    const cells = CLIENTS.map(({ name }) => score(reads.filter(({ job }) => job.writer === name)))
    rows.push([`read by ${reader.name}`, ...cells])
  }
  for (const [title, ...cells] of rows) {
    process.stdout.write(`${title!.padEnd(26)}${cells.map((cell) => cell.padStart(18)).join("")}\n`)
  }
} finally {
  await broker.dispose()
}
