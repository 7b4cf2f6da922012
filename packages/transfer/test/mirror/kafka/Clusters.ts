/** Three nodes of Apache Kafka or of chronik-effect, behind one interface. */
import { appendFileSync } from "node:fs"
import type { KafkaVersion } from "../../../../../test/kafka/Jars.ts"
import { freeNodePorts, LIGHT_JVM, launchKafka, type Settings } from "../../../../../test/kafka/Launcher.ts"
import { NODES, Nodes } from "../../../../../test/support/cluster/Nodes.ts"

/** Node ids start at 1. */
export interface Cluster {
  readonly bootstrap: string
  /** Kafka 2.1 lacks topic ids, ElectLeaders, AlterClientQuotas and the transactions of current Kafka Streams. */
  readonly isOldest?: boolean
  readonly kill: (node: number) => Promise<void>
  readonly signal: (node: number, signal: "SIGSTOP" | "SIGCONT") => void
  readonly restart: (node: number) => Promise<void> | void
  readonly stop: () => Promise<void>
}

const SETTINGS: Settings = {
  "group.initial.rebalance.delay.ms": "0",
  "log.cleaner.backoff.ms": "1000",
  "log.cleaner.dedupe.buffer.size": "4000000",
  "log.retention.check.interval.ms": "1000",
  "offsets.topic.num.partitions": "3",
  "transaction.state.log.num.partitions": "3"
}

export const startKafka = async (directory: string, version: KafkaVersion): Promise<Cluster> => {
  const nodes = await freeNodePorts(NODES)
  const settings = {
    ...SETTINGS,
    "broker.heartbeat.interval.ms": "1000",
    "broker.session.timeout.ms": "6000",
    "log.initial.task.delay.ms": "1000",
    "zookeeper.connection.timeout.ms": "60000",
    "zookeeper.session.timeout.ms": "6000"
  }
  const kafka = await launchKafka({ directory, nodes, version, settings, jvm: LIGHT_JVM })
  return { ...kafka, isOldest: version === "2.1.1", bootstrap: nodes.map(({ client }) => `127.0.0.1:${client}`).join() }
}

export const startChronik = async (directory: string, name: string): Promise<Cluster> => {
  const args = Object.entries(SETTINGS).flatMap((setting) => ["--set", setting.join("=")])
  const nodes = await Nodes.make({ links: false, admin: true, args, entry: process.env.TEST_LAUNCHER })
  process.on("exit", () => {
    for (const node of nodes.processes) if (node.running) process.kill(node.pid, "SIGKILL")
  })
  await nodes.start()
  const kill = async (id: number): Promise<void> => {
    await nodes.processes[id - 1]!.end()
    appendFileSync(`${directory}/${name}-${id}.log`, nodes.processes[id - 1]!.output)
  }
  return {
    bootstrap: nodes.bootstrap,
    kill,
    signal: (id, signal) => void process.kill(nodes.processes[id - 1]!.pid, signal),
    restart: (id) => nodes.processes[id - 1]!.start(),
    stop: () => Promise.all([1, 2, 3].map(kill)).then(() => nodes.dispose())
  }
}
