/** Tests a Spring Boot application. It sends what a case tells it to, and prints what its listeners receive. */
import { match } from "node:assert/strict"
import type { JarSet } from "../../../kafka/Jars.ts"
import { Cases, type Suite } from "../Suite.ts"
import { isRecord, Ledger } from "./Ledger.ts"
import { prepareJars, Workspace } from "./Workspace.ts"

const VERSION = "4.2.1"
const JARS: JarSet = {
  version: `spring-boot-${VERSION}`,
  artifacts: [`org.springframework.boot:spring-boot-starter-kafka:${VERSION}`],
  transitive: true
}
const KEYS = 20

interface Exchange {
  readonly name: string
  /** The topic that gets the records, without the run's prefix. */
  readonly topic: string
  readonly values: ReadonlyArray<string>
  /** Returns what the listeners must print for a value, in order. */
  readonly expected: (value: string) => ReadonlyArray<string>
}

const numbered = (prefix: string, count: number): ReadonlyArray<string> =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

/** A listener fails on a poison value, which then arrives once per suffix of its topic. */
const retried =
  (topic: string, suffixes: ReadonlyArray<string>): Exchange["expected"] =>
  (value) =>
    (value.startsWith("poison") ? suffixes : [""]).map((suffix) => `${topic}${suffix} ${value}`)

const EXCHANGES: ReadonlyArray<Exchange> = [
  {
    name: "Three concurrent listeners receive each record once and in order",
    topic: "orders",
    values: numbered("order", 5_000),
    expected: (value) => [`orders ${value}`]
  },
  {
    name: "A batch listener receives each record once and in order",
    topic: "batches",
    values: numbered("item", 5_000),
    expected: (value) => [`batches ${value}`]
  },
  {
    name: "RetryableTopic moves a failing record through two retry topics to the dead-letter topic",
    topic: "orders",
    values: numbered("poison", 3),
    expected: retried("orders", ["", "-retry-100", "-retry-200", "-dlt"])
  },
  {
    name: "DefaultErrorHandler retries a failing record twice, and then publishes a dead letter",
    topic: "payments",
    values: ["first", "poison", "last"],
    expected: retried("payments", ["", "", "", "-dlt"])
  },
  {
    name: "ReplyingKafkaTemplate gets the reply to each request",
    topic: "requests",
    values: numbered("hello", 100),
    expected: (value) => [`replies ${value.toUpperCase()}`]
  }
]

async function runCases(cases: Cases, workspace: Workspace): Promise<void> {
  const { name: prefix, tools } = workspace
  const application = await workspace.startProgram("SpringListeners", JARS, [
    `--prefix=${prefix}`,
    `--spring.kafka.bootstrap-servers=${tools.bootstrap}`,
    "--spring.kafka.consumer.auto-offset-reset=earliest",
    "--logging.level.root=WARN"
  ])
  await application.waitForOutput(/^Ready$/m, 120_000)
  await cases.add("KafkaAdmin creates a declared topic with its partitions and configs", async () => {
    const args = ["--describe", "--topic", `${prefix}-batches`]
    const described = await tools.admin("org.apache.kafka.tools.TopicCommand", ...args)
    match(described, /PartitionCount: 2\s.*\bretention\.ms=600000\b/)
  })
  for (const [index, { name, topic, values, expected }] of EXCHANGES.entries()) {
    await cases.add(name, async () => {
      const ledger = new Ledger(workspace.log)
      const keyPrefix = `case${index}-`
      application.onLine((line) => {
        if (isRecord(line) && line.startsWith(keyPrefix)) ledger.receive(line)
      })
      const send = (key: string, value: string): void => {
        ledger.expect(expected(value).map((printed) => `${key}\t${prefix}-${printed}`))
        application.write([`${prefix}-${topic} ${key} ${value}`])
      }
      for (const [i, value] of values.entries()) send(`${keyPrefix}${i % KEYS}`, value)
      await ledger.received()
      // A duplicate of a key's last record would arrive before this record.
      for (const key of numbered(keyPrefix, KEYS)) send(key, "end")
      await ledger.received()
    })
  }
}

export const springKafkaSuite: Suite = {
  name: "spring-kafka",
  about: `Spring for Apache Kafka in Spring Boot ${VERSION}: listeners, retries, dead letters and replies`,
  prepare: () => prepareJars(JARS),
  run: async (context) => {
    const cases = new Cases(context)
    await Workspace.use(context, 1, (workspace) => runCases(cases, workspace))
    return cases.all
  }
}
