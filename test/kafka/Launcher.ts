/**
 * Starts Apache Kafka on the loopback interface, for the benchmarks and the differential test. Every node is both a
 * broker and a KRaft controller. Kafka 2.x uses one ZooKeeper server instead, on the first controller port.
 */
import { type ChildProcess, execFile } from "node:child_process"
import { mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { delimiter, join } from "node:path"
import { promisify } from "node:util"
import { killAll, spawnLogged } from "../support/Children.ts"
import { freePort } from "../support/Ports.ts"
import { distribution, type KafkaVersion, kafkaJars, missingForKafka } from "./Jars.ts"
import { untilReady } from "./Ready.ts"

export type Settings = Readonly<Record<string, string>>

export interface NodePorts {
  /** The PLAINTEXT listener. */
  readonly client: number
  readonly controller: number
}

export interface KafkaOptions {
  /** The directory for configuration, data and logs. The caller deletes it. */
  readonly directory: string
  /** One entry per node; see `freeNodePorts`. */
  readonly nodes: ReadonlyArray<NodePorts>
  /** Added to every node's properties. If they replace `listeners`, they must keep both ports of the node. */
  readonly settings?: Settings
  readonly version?: KafkaVersion
  /** Replaces the default heap and garbage collector options. */
  readonly jvm?: ReadonlyArray<string>
}

export interface Kafka {
  readonly pids: ReadonlyArray<number>
  /** The time from starting the JVMs until the cluster is ready. Formatting the storage is not included. */
  readonly startMs: number
  /** Kills one node with SIGKILL. Node ids start at 1. */
  readonly kill: (node: number) => Promise<void>
  readonly signal: (node: number, signal: "SIGSTOP" | "SIGCONT") => void
  /** Starts a killed node again, without waiting for it. */
  readonly restart: (node: number) => void
  /** Kills all nodes. No caller reads their data again, so a graceful shutdown would only take time. */
  readonly stop: () => Promise<void>
}

const CLUSTER_ID = "Y2hyb25pay1lZmZlY3QtMQ"

/** The heap size and the garbage collector settings are the defaults of `kafka-server-start.sh`. */
const JVM_OPTIONS = [
  "-Xms1g",
  "-Xmx1g",
  "-XX:+UseG1GC",
  "-XX:MaxGCPauseMillis=20",
  "-XX:InitiatingHeapOccupancyPercent=35",
  "-XX:+ExplicitGCInvokesConcurrent"
]
const JVM_PROPERTIES = ["-Djava.awt.headless=true", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]

/** Starts quickly and uses little CPU time, for runs that measure nothing. */
export const LIGHT_JVM: ReadonlyArray<string> = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]

const usesZooKeeper = (version?: KafkaVersion): boolean => version?.startsWith("2.") === true

export const freeNodePorts = async (count: number): Promise<ReadonlyArray<NodePorts>> => {
  const nodes: Array<NodePorts> = []
  while (nodes.length < count) nodes.push({ client: await freePort(), controller: await freePort() })
  return nodes
}

const quorumSettings = (nodes: ReadonlyArray<NodePorts>): Settings =>
  nodes.length === 1
    ? {
        "controller.quorum.bootstrap.servers": `127.0.0.1:${nodes[0]!.controller}`,
        "offsets.topic.replication.factor": "1",
        "transaction.state.log.replication.factor": "1",
        "transaction.state.log.min.isr": "1",
        "share.coordinator.state.topic.replication.factor": "1",
        "share.coordinator.state.topic.min.isr": "1"
      }
    : {
        "controller.quorum.voters": nodes.map(({ controller }, i) => `${i + 1}@127.0.0.1:${controller}`).join(),
        "default.replication.factor": "3",
        "min.insync.replicas": "2"
      }

const properties = ({ directory, nodes, settings, version }: KafkaOptions, id: number): string => {
  const { client, controller } = nodes[id - 1]!
  const plaintext = `PLAINTEXT://127.0.0.1:${client}`
  const listeners = usesZooKeeper(version) ? plaintext : `${plaintext},CONTROLLER://127.0.0.1:${controller}`
  const all: Settings = {
    ...(usesZooKeeper(version)
      ? { "broker.id": String(id), "zookeeper.connect": `127.0.0.1:${nodes[0]!.controller}` }
      : { "node.id": String(id), "process.roles": "broker,controller", "controller.listener.names": "CONTROLLER" }),
    listeners,
    "advertised.listeners": listeners,
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "log.dirs": join(directory, `data-${id}`),
    "group.initial.rebalance.delay.ms": "0",
    "num.partitions": "4",
    ...quorumSettings(nodes),
    ...settings
  }
  return Object.entries(all)
    .map(([name, value]) => `${name}=${value}\n`)
    .join("")
}

const startZooKeeper = ({ directory, nodes }: KafkaOptions, java: ReadonlyArray<string>): ChildProcess => {
  const data = join(directory, "zookeeper")
  const address = `clientPortAddress=127.0.0.1\nclientPort=${nodes[0]!.controller}`
  writeFileSync(`${data}.properties`, `${address}\ndataDir=${data}\ntickTime=1000\nadmin.enableServer=false\n`)
  const main = "org.apache.zookeeper.server.ZooKeeperServerMain"
  return spawnLogged("java", [...java, main, `${data}.properties`], `${data}.log`)
}

/** Formats the storage, starts the nodes and waits until they are ready. Downloads Kafka first if needed. */
export const launchKafka = async (options: KafkaOptions): Promise<Kafka> => {
  const missing = missingForKafka(options.version)
  if (missing !== undefined) throw new Error(missing)
  const { directory, nodes, version, jvm = JVM_OPTIONS } = options
  // Older versions bring an SLF4J binding that would take precedence and log nothing.
  const jars = (await kafkaJars(distribution(version))).filter((jar) => !/slf4j-(log4j12|reload4j)/.test(jar))
  const java = [...jvm, ...JVM_PROPERTIES, "-cp", jars.join(delimiter)]
  const ids = nodes.map((_, i) => i + 1)
  const configFile = (id: number): string => join(directory, `node-${id}.properties`)
  const logFile = join(directory, "kafka.log")
  mkdirSync(directory, { recursive: true })
  await Promise.all(
    ids.map((id) => {
      writeFileSync(configFile(id), properties(options, id))
      if (usesZooKeeper(version)) return undefined
      const format = ["format", "-t", CLUSTER_ID, "-c", configFile(id), ...(ids.length === 1 ? ["--standalone"] : [])]
      return promisify(execFile)("java", [...java, "kafka.tools.StorageTool", ...format]).catch((cause) => {
        throw new Error(`Apache Kafka cannot format its storage:\n${cause.stdout}${cause.stderr}`)
      })
    })
  )
  const beganMs = performance.now()
  const start = (id: number): ChildProcess => spawnLogged("java", [...java, "kafka.Kafka", configFile(id)], logFile)
  const children = [...ids.map(start), ...(usesZooKeeper(version) ? [startZooKeeper(options, java)] : [])]
  const restart = (id: number): void => {
    children[id - 1] = start(id)
  }
  const stop = (): Promise<void> => killAll(children)
  try {
    await untilReady(
      nodes.map(({ client }) => client),
      children
    )
  } catch (cause) {
    await stop()
    throw new Error(`Apache Kafka did not start. Its log ends with:\n${readFileSync(logFile, "utf8").slice(-2_000)}`, {
      cause
    })
  }
  const startMs = performance.now() - beganMs
  return {
    pids: children.map(({ pid }) => pid!),
    startMs,
    kill: (node) => killAll([children[node - 1]!]),
    signal: (node, signal) => void children[node - 1]!.kill(signal),
    restart,
    stop
  }
}
