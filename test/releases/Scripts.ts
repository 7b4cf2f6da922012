/**
 * Runs an operator's script with a release, and then with today's commands, today's broker or both. Every command must keep
 * its exit code, and every field of its JSON must keep its type.
 */
import assert from "node:assert/strict"
import { spawnSync } from "node:child_process"
import { Kafka } from "kafkajs"
import { buildBundle, PATHS } from "../benchmark/Host.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { programOf } from "./Checkout.ts"

/** Only catches hangs. */
const LIMIT_MS = 120_000

const SET_UP = ["topic create orders --partitions 2 --config retention.ms=3600000", "topic create orders"]
const AFTER_WRITING = [
  "topic create orders --if-not-exists",
  "topic create other",
  "topic create third --json",
  "topic list --json",
  "topic describe orders --json",
  "topic describe missing --json",
  "config alter topic orders --set cleanup.policy=compact --yes",
  "config alter topic orders --set retention.ms=soon",
  "config describe topic orders --json",
  "group reset billing --topic orders --to-earliest --execute",
  "group reset billing --topic orders --shift-by 1 --execute --json",
  "group list --json",
  "group describe billing --json",
  "group describe missing --json",
  "consume orders --json",
  "cluster status --json",
  "doctor --json",
  "group delete billing --yes",
  "topic delete other --dry-run --json",
  "topic delete other"
]

interface Outcome {
  readonly code: number | null
  /** The paths of the fields with their types, such as `.partitions[].leader: number`. */
  readonly fields: ReadonlyArray<string>
}

function fieldsOf(value: unknown, path = ""): ReadonlyArray<string> {
  if (value === null) return [path]
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`))
  if (typeof value !== "object") return [path, `${path}: ${typeof value}`]
  return [path, ...Object.entries(value).flatMap(([key, field]) => fieldsOf(field, `${path}.${key}`))]
}

function runLine(program: string, line: string, bootstrap: string): Outcome {
  const words = [program, ...line.split(" "), "-b", bootstrap]
  const { status, stdout } = spawnSync(process.execPath, words, { encoding: "utf8", timeout: LIMIT_MS })
  // `consume` prints one document per record.
  const documents = line.endsWith("--json") ? stdout.split(/^(?=[[{])/m).filter((text) => text !== "") : []
  return { code: status, fields: documents.flatMap((text) => fieldsOf(JSON.parse(text))) }
}

async function write(bootstrap: string): Promise<void> {
  const producer = new Kafka({ brokers: [bootstrap], logLevel: 0, connectionTimeout: LIMIT_MS }).producer()
  await producer.connect()
  await producer.send({
    topic: "orders",
    messages: [0, 0, 1].map((partition) => ({ partition, key: "k", value: "v" }))
  })
  await producer.disconnect()
}

async function runScript(commands: string, server: string): Promise<ReadonlyMap<string, Outcome>> {
  const broker = await BrokerProcess.make({ entry: server, args: ["--admin-port", "0"] })
  const runAll = (lines: ReadonlyArray<string>) =>
    lines.map((line) => [line, runLine(commands, line, broker.bootstrap)] as const)
  try {
    await broker.start()
    const first = runAll(SET_UP)
    await write(broker.bootstrap)
    return new Map([...first, ...runAll(AFTER_WRITING)])
  } finally {
    await broker.dispose()
  }
}

export async function checkScripts(checkout: string): Promise<void> {
  buildBundle()
  const old = programOf(checkout)
  const released = [...(await runScript(old, old))]
  assert(
    released.some(([, { fields }]) => fields.length > 0),
    "The release has printed no JSON."
  )
  for (const [commands, server] of [
    [PATHS.bundle, PATHS.bundle],
    [PATHS.bundle, old],
    [old, PATHS.bundle]
  ] as const) {
    const outcomes = await runScript(commands, server)
    const changes = released.flatMap(([line, before]) => {
      const { code, fields } = outcomes.get(line)!
      if (code !== before.code) return `${line}: exit code ${code} instead of ${before.code}`
      return [...new Set(before.fields)].filter((one) => !fields.includes(one)).map((one) => `${line}: lacks ${one}`)
    })
    assert.deepEqual(changes, [], `The commands of ${commands} have changed with the broker of ${server}.`)
  }
  console.log(`${released.length} command lines keep their exit codes and JSON fields.`)
}
