/** Tests a Flink job with a Kafka source, keyed state and a Kafka sink with the guarantee EXACTLY_ONCE. */
import { deepEqual } from "node:assert/strict"
import type { JarSet } from "../../../kafka/Jars.ts"
import { untilSuccess } from "../../../support/Until.ts"
import { column } from "../java/JavaTools.ts"
import type { Suite } from "../Suite.ts"
import { type Application, exactlyOnceCases } from "./Pipeline.ts"
import { PARTITIONS, prepareJars, type Workspace } from "./Workspace.ts"

/** The latest release for which there is a Kafka connector. */
const VERSION = "2.3.0"
const CONNECTOR_VERSION = "5.1.0-2.3"
const JARS: JarSet = {
  version: `flink-${VERSION}`,
  artifacts: [
    ...["clients", "streaming-java", "connector-base"].map((name) => `org.apache.flink:flink-${name}:${VERSION}`),
    `org.apache.flink:flink-connector-kafka:${CONNECTOR_VERSION}`,
    "org.slf4j:slf4j-simple:1.7.36"
  ],
  transitive: true
}
const BATCH_RECORDS = 50
const WORDS = 7

/** The console producer's defaults would delay each batch, and give up while a node is down. */
const PRODUCER_CONFIG = ["linger.ms=5", "retries=2147483647", "request.timeout.ms=30000", "enable.idempotence=true"]

async function start(workspace: Workspace): Promise<Application> {
  const { name, tools } = workspace
  const input = `${name}-words`
  const topic = `${name}-counts`
  await workspace.createTopic(input)
  await workspace.createTopic(topic)
  const job = await workspace.startProgram("FlinkCounts", JARS, [tools.bootstrap, name, input, topic])
  const producer = workspace.adopt(
    tools.start("org.apache.kafka.tools.ConsoleProducer", [
      ...["--bootstrap-server", tools.bootstrap, "--topic", input, "--reader-property", "parse.key=true"],
      ...PRODUCER_CONFIG.flatMap((setting) => ["--command-property", setting])
    ])
  )
  let sent = 0
  let crashes = 0
  return {
    topic,
    decode: (value) => value,
    initial: [],
    feed: () =>
      Array.from({ length: BATCH_RECORDS }, () => {
        const id = sent++
        const word = `word${id % WORDS}`
        producer.write([`${word}\t${word} ${id}`])
        return `${word}\t${id} ${Math.floor(id / WORDS) + 1}`
      }),
    crash: async () => {
      producer.write([`fail\tfail ${++crashes}`])
      await job.waitForOutput(new RegExp(`^Failing at: fail ${crashes}$`, "m"))
    },
    // The source commits its offsets after each checkpoint.
    checkEnd: () =>
      untilSuccess(async () => {
        const tool = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
        const described = await tools.admin(tool, "--describe", "--group", name)
        deepEqual(column(described, "LAG", input), Array(PARTITIONS).fill("0"))
      })
  }
}

const NAMES = {
  crashes: "Flink counts each word exactly once if its job fails during a transaction",
  kills: "Flink counts each word exactly once while each node is killed in turn"
}

export const flinkSuite: Suite = {
  name: "flink",
  about: `Apache Flink ${VERSION} with its Kafka connector ${CONNECTOR_VERSION} and an exactly-once sink`,
  prepare: () => prepareJars(JARS),
  run: (context) => exactlyOnceCases(context, NAMES, start)
}
