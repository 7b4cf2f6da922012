/**
 * The suites for Apache Kafka's Java clients, which are tested through Kafka's command line tools.
 */
import { join } from "node:path"
import { PROMPT_CLEANER } from "../../../support/GappedTopic.ts"
import { folder } from "../Programs.ts"
import { type BrokerAddress, type Case, Cases, type Context, type Suite } from "../Suite.ts"
import { clusterCases } from "./cluster.ts"
import { configCases } from "./configs.ts"
import { connectCases } from "./connect.ts"
import { groupCases } from "./groups.ts"
import { jars, type KafkaVersion } from "./Jars.ts"
import { JavaTools } from "./JavaTools.ts"
import { nodesCases } from "./nodes.ts"
import { recordCases } from "./records.ts"
import { restoredCases } from "./restored.ts"
import { SECURED, securityCases } from "./security.ts"
import { segmentCases } from "./segments.ts"
import { shareCases } from "./share.ts"
import { streamsCases } from "./streams.ts"
import { topicCases } from "./topics.ts"
import { transactionCases } from "./transactions.ts"

const BROKER_ID = "1"

type Part = (cases: Cases, tools: JavaTools, broker: BrokerAddress) => Promise<void>

/** Parts that need more than one broker. */
const NODES: Readonly<Record<string, number>> = { nodes: 3 }

const PARTS: Readonly<Record<string, Part>> = {
  topics: topicCases,
  configs: (cases, tools) => configCases(cases, tools, BROKER_ID),
  groups: groupCases,
  share: shareCases,
  records: recordCases,
  transactions: transactionCases,
  restored: restoredCases,
  streams: streamsCases,
  connect: connectCases,
  cluster: clusterCases,
  nodes: nodesCases,
  segments: segmentCases,
  security: securityCases
}

/** Additional broker configs for some parts. */
const CONFIGS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  security: SECURED,
  share: { "group.share.min.record.lock.duration.ms": "1000" },
  segments: PROMPT_CLEANER,
  restored: PROMPT_CLEANER
}

const runAll = async (context: Context, version: KafkaVersion): Promise<ReadonlyArray<Case>> => {
  const classpath = await jars(version)
  if (classpath.missing !== undefined) throw new Error(classpath.missing)
  // --case also accepts the name of a part, and then runs that whole part.
  const parts = Object.entries(PARTS).filter(([name]) => context.only.length === 0 || context.only.includes(name))
  const cases = new Cases(parts.length === 0 ? context : { ...context, only: [] })
  const archive = join(folder(context.cache, "java", version), "classes.jsa")
  for (const [name, part] of parts.length === 0 ? Object.entries(PARTS) : parts) {
    // Each part gets its own broker, so that it cannot affect the next part.
    const wishes = {
      partitions: 2,
      nodes: NODES[name] ?? 1,
      config: { "group.initial.rebalance.delay.ms": "0", ...CONFIGS[name] }
    }
    await context.withBroker(wishes, async (broker) => {
      const started = performance.now()
      await part(cases, new JavaTools(version, classpath.path, broker, archive), broker).catch((error: unknown) => {
        const reason = error instanceof Error ? error.message : String(error)
        cases.push({
          name: `${name}: setup`,
          outcome: "failed",
          reason,
          seconds: (performance.now() - started) / 1000
        })
      })
    })
  }
  return cases.all
}

const suite = (version: KafkaVersion): Suite => ({
  name: `java-${version.slice(0, 3)}`,
  about: `Apache Kafka's Java clients and command line tools, ${version}`,
  prepare: async () => (await jars(version)).missing,
  run: (context) => runAll(context, version)
})

export const javaSuites: ReadonlyArray<Suite> = [suite("3.9.2"), suite("4.4.0")]
