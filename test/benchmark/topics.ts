/**
 * `npm run bench -- topics`: compares `chronik-effect/topics` with other Kafka clients, against one durable node.
 * `topics/client.ts` says what is measured.
 *
 *   --loads single,batches,consume,consume-batches     --partitions 6,100     --bytes 100,10000
 *   --only NAMES          of chronik-effect, platformatic, kafkajs and confluent
 *   --confluent FOLDER    a project in which @confluentinc/kafka-javascript is installed; without it, that is left out
 *   --rounds 3            after the warm-up            --seconds 0.5          how long a sender runs
 */
import { fork } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { exitOnSignals } from "../support/Children.ts"
import { FOR_CLIENTS, FreshTopics, OURS, startOurs } from "./Candidates.ts"
import { inOrderOf } from "./Comparison.ts"
import { buildBundle, describeHost } from "./Host.ts"
import { listOf, positive } from "./PeerOptions.ts"
import { type Line, type Result, type Rounds, renderMarkdown, renderText } from "./Report.ts"
import type { Figures } from "./Rows.ts"
import { type Command, LOADS } from "./topics/client.ts"
import { LIBRARIES } from "./topics/Libraries.ts"
import { warmUp } from "./WarmUp.ts"

const LINES: ReadonlyArray<Line> = [
  { name: "perCpu", label: "records per CPU second", ratio: true },
  { name: "rate", label: "records/s" }
]
const WARM_UP_SECONDS = 2
/** A consumer reads this much, or else the most records. */
const BACKLOG_BYTES = 60e6
const BACKLOG_RECORDS = 60_000

async function startClient(name: string, port: number, project: string) {
  const env = { ...process.env, KAFKAJS_NO_PARTITIONER_WARNING: "1" }
  const child = fork(join(import.meta.dirname, "topics/client.ts"), [name, `127.0.0.1:${port}`, project], { env })
  // The client has printed its error.
  child.on("exit", () => process.exit(2))
  process.prependListener("exit", () => child.kill("SIGKILL"))
  await once(child, "message")
  const call = async (command: Command): Promise<Figures> => {
    child.send(command)
    return (await once(child, "message"))[0]
  }
  return { name, pids: [child.pid!], call }
}

function readOptions() {
  const { values } = parseArgs({
    options: {
      loads: { type: "string", default: LOADS.join() },
      partitions: { type: "string", default: "6,100" },
      bytes: { type: "string", default: "100,10000" },
      only: { type: "string" },
      confluent: { type: "string", default: "" },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "0.5" }
    }
  })
  const available = Object.keys(LIBRARIES).filter((name) => name !== "confluent" || values.confluent !== "")
  const numbers = (flag: "partitions" | "bytes") => values[flag].split(",").map((one) => positive(flag, one))
  return {
    names: listOf("only", values.only ?? available.join(), available),
    loads: listOf("loads", values.loads, LOADS) as ReadonlyArray<Command["load"]>,
    shapes: numbers("bytes").flatMap((bytes) => numbers("partitions").map((partitions) => ({ bytes, partitions }))),
    project: values.confluent,
    rounds: positive("rounds", values.rounds),
    seconds: positive("seconds", values.seconds)
  }
}

async function main(): Promise<void> {
  const { names, loads, shapes, project, seconds, ...options } = readOptions()
  buildBundle()
  const root = mkdtempSync(join(tmpdir(), "chronik-topics-"))
  process.on("exit", () => rmSync(root, { recursive: true, force: true, maxRetries: 3 }))
  console.log(JSON.stringify(describeHost()))
  const broker = await startOurs(join(root, OURS), 1, { settings: FOR_CLIENTS })
  const filler = await startClient(OURS, broker.port, project)
  const clients = await Promise.all(names.map((name) => startClient(name, broker.port, project)))
  const topics = new FreshTopics()
  const results: Array<Result> = []
  for (const load of loads)
    for (const { bytes, partitions } of shapes) {
      await topics.renew(broker, partitions)
      const backlog = Math.min(BACKLOG_RECORDS, BACKLOG_BYTES / bytes)
      const command = { load, topic: topics.of(broker), bytes, records: backlog, seconds }
      if (load.startsWith("consume")) await filler.call({ ...command, load: "batches", seconds: 3_600 })
      for (const client of clients)
        await warmUp(client, WARM_UP_SECONDS, async () => {
          const { perCpu, count } = await client.call(command)
          return { speed: perCpu!, work: count! }
        })
      const rounds: Rounds = Object.fromEntries(names.map((name) => [name, []]))
      for (let round = 0; round < options.rounds; round++)
        for (const client of inOrderOf(round, clients)) rounds[client.name]!.push(await client.call(command))
      const lines = LINES.map((line) => ({ ...line, ratio: line.ratio === true && names.includes(OURS) }))
      results.push({ nodes: 1, title: `${load}, ${bytes} B, ${partitions} partitions`, lines, rounds })
      console.log(`${renderText(results.at(-1)!)}\n`)
    }
  console.log(`\n${renderMarkdown(results)}`)
}

exitOnSignals()
try {
  await main()
  process.exit(0)
} catch (error) {
  console.error((error as Error).message)
  process.exit(2)
}
