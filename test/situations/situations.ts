/**
 * Runs ordinary problems of consumers side by side on one broker, with KafkaJS, librdkafka and Java, and compares what
 * the broker says of each group with `Answers.ts`. It takes twelve minutes, because all timeouts keep their defaults.
 *
 *   node test/situations/situations.ts
 */
import { type ChildProcess, spawn } from "node:child_process"
import { delimiter, join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"
import type { Diagnosis } from "@chronik-effect/core/model/StateTexts.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { addProgramsToPath } from "../ci/Programs.ts"
import { kafkaJars } from "../kafka/Jars.ts"
import { LIGHT_JVM } from "../kafka/Launcher.ts"
import { exitOnSignals } from "../support/Children.ts"
import { CLIENTS, SITUATIONS } from "./Answers.ts"

/** A killed member keeps its partition for 45 s, and the third life of a crash loop must have begun. */
const WARM_UP_MS = 105_000
/** A slow handler takes 310 s, and its third life must have begun. */
const LATE_MS = 660_000
const LOOKS = 5
const LOOK_INTERVAL_MS = 2_500
const HOT_RECORDS_PER_SECOND = 200

addProgramsToPath()
exitOnSignals()
const broker = await startBroker()
const { adminClient: admin, bootstrap } = broker
const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
const children = new Set<ChildProcess>()
function stopChildren(): void {
  for (const child of children) child.kill("SIGKILL")
  children.clear()
}
process.on("exit", stopChildren)

const rows = Object.entries(SITUATIONS).flatMap(([situation, { answers, members = 1, ...topic }]) =>
  CLIENTS.flatMap((client) => {
    const answer = answers[client]
    return answer ? [{ ...topic, situation, client, members, answer, name: `${client}-${situation}` }] : []
  })
)

const produce = (topic: string, partition: number, length: number, bad = -1): Promise<unknown> =>
  admin.produce({
    topic,
    records: Array.from({ length }, (_, at) => ({ partition, value: at === bad ? "bad" : "ok" }))
  })

/** Starts the program again whenever it fails. */
function supervise(program: string, args: ReadonlyArray<string>): void {
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] })
  children.add(child)
  child.on("exit", (code) => children.delete(child) && code !== 0 && setTimeout(supervise, 3_000, program, args))
}

async function runKafkaJs(name: string, situation: string): Promise<void> {
  const consumer = kafka.consumer({ groupId: name })
  if (situation === "stopped") consumer.on(consumer.events.COMMIT_OFFSETS, () => void consumer.disconnect())
  await consumer.subscribe({ topic: name })
  await consumer.run({
    eachMessage: async ({ message }) => {
      const isBad = String(message.value) === "bad"
      if (situation === "poison" && isBad) throw new Error("bad")
      await pause(situation === "slow" && isBad ? 35_000 : situation === "hot" ? 10 : 4)
    }
  })
}

for (const { name, situation, partitions, records } of rows) {
  await admin.createTopic({ topic: name, partitions })
  for (let partition = 0; partition < partitions; partition++) await produce(name, partition, records, 3)
  await admin.resetGroup({ group: name, topics: [{ topic: name }], to: "earliest" })
  if (situation !== "open") continue
  const options = { transactionalId: `open-${name}`, transactionTimeout: 900_000 }
  const producer = kafka.producer({ ...options, createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await (await producer.transaction()).send({ topic: name, messages: [{ value: "open" }] })
}

const members = rows.flatMap((row) => Array<typeof row>(row.members).fill(row))
const inJava = members.filter(({ client }) => client === "java").map(({ situation }) => situation)
const classPath = (await kafkaJars()).join(delimiter)
const jvm = [...LIGHT_JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"]
supervise("java", [...jvm, "-cp", classPath, join(import.meta.dirname, "Consume.java"), bootstrap, ...inJava])
for (const { client, name, situation } of members) {
  if (client === "kafkajs") void runKafkaJs(name, situation)
  if (client === "librdkafka") supervise("python3", [join(import.meta.dirname, "consume.py"), bootstrap, situation])
}
const hot = setInterval(() => CLIENTS.map((client) => produce(`${client}-hot`, 0, HOT_RECORDS_PER_SECOND)), 1_000)

await pause(WARM_UP_MS - 30_000)
for (const client of CLIENTS) await produce(`${client}-stopped`, 0, 5)
await pause(30_000)

/** By group, the first wrong result, or else the last one. */
const results = new Map<string, { readonly isRight: boolean; readonly all: ReadonlyArray<Diagnosis> }>()
async function lookAt(some: typeof rows): Promise<void> {
  for (let look = 0; look < LOOKS; look++, await pause(LOOK_INTERVAL_MS)) {
    for (const { name, answer } of some) {
      const all = (await admin.group({ group: name })).positions.map(({ diagnosis }) => diagnosis as Diagnosis)
      if (results.get(name)?.isRight !== false) results.set(name, { isRight: answer[1](all), all })
    }
  }
}
await lookAt(rows.filter(({ isLate }) => !isLate))
clearInterval(hot)
await pause(LATE_MS - WARM_UP_MS)
await lookAt(rows.filter(({ isLate }) => isLate))
for (const { name, answer } of rows) {
  const { isRight, all } = results.get(name)!
  console.log(`${isRight ? "right" : "WRONG"}  ${name}: ${answer[0]}`)
  for (const text of new Set(all.map(({ label, message }) => `${label}: ${message}`))) console.log(`         ${text}`)
}
stopChildren()
await broker.stop()
process.exit([...results.values()].every(({ isRight }) => isRight) ? 0 : 1)
