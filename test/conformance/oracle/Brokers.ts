/**
 * Starts the two sides of a differential test, Apache Kafka and chronik-effect, on empty directories. Both get the same
 * settings and the same number of nodes.
 */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { KAFKA_VERSION } from "../../kafka/Jars.ts"
import { freeNodePorts, LIGHT_JVM, launchKafka, type NodePorts, type Settings } from "../../kafka/Launcher.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { ADMIN_DISTANCE, DevCluster } from "../../support/cluster/DevCluster.ts"
import { kafkaLoginSettings, loginSettings } from "./ScramUsers.ts"
import { Side } from "./Wire.ts"

export interface Running {
  readonly side: Side
  /** The port of the SASL listener. */
  readonly loginPort?: number
  /** The admin API of the first node of chronik-effect, if this command has started it. */
  readonly adminAddress?: string
  /** Kills a node with SIGKILL. */
  readonly kill: (node: number) => Promise<unknown>
  readonly end: () => Promise<void>
}

/**
 * These settings remove dependencies on timing: retention and the timeout of a transaction depend on when they are
 * checked, and the assignor on when it last ran.
 */
const SETTINGS: Readonly<Record<string, string>> = {
  "num.partitions": "4",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.min.assignment.interval.ms": "0",
  "group.consumer.assignment.interval.ms": "0",
  "group.share.assignment.interval.ms": "0",
  "log.retention.check.interval.ms": "86400000",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "86400000"
}

const replicated = (nodes: number): Readonly<Record<string, string>> => ({
  ...SETTINGS,
  "offsets.topic.replication.factor": String(nodes),
  "transaction.state.log.replication.factor": String(nodes),
  "transaction.state.log.min.isr": "1",
  ...(nodes === 1
    ? {}
    : {
        "min.insync.replicas": "2",
        "default.replication.factor": String(nodes),
        "auto.leader.rebalance.enable": "false"
      })
})

/** `addresses` lists all nodes, which must be on the same host. */
const sideAt = (name: string, addresses: string): Side => {
  const found = addresses.split(",").map((address) => {
    const colon = address.lastIndexOf(":")
    const port = Number(address.slice(colon + 1))
    if (colon < 1 || !Number.isInteger(port)) throw new Error(`"${address}" is not host:port`)
    return { host: address.slice(0, colon), port }
  })
  return new Side(
    name,
    found[0]!.host,
    found.map(({ port }) => port)
  )
}

export const runningAt = (name: string, address: string): Running => {
  const side = sideAt(name, address)
  const kill = () => Promise.reject(new Error("Cannot kill a node of a cluster that this command did not start."))
  return { side, kill, end: () => side.close() }
}

/** `givenPorts` is for a caller whose settings replace `listeners`. */
export const startKafka = async (
  nodes: number,
  more: Settings = {},
  logins = false,
  givenPorts?: ReadonlyArray<NodePorts>
): Promise<Running> => {
  const ports = givenPorts ?? (await freeNodePorts(nodes))
  const loginPort = await freePort()
  const listening = logins ? kafkaLoginSettings(ports[0]!, loginPort) : {}
  const directory = mkdtempSync(join(tmpdir(), "oracle-kafka-"))
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }))
  const kafka = await launchKafka({
    directory,
    nodes: ports,
    version: KAFKA_VERSION,
    jvm: LIGHT_JVM,
    settings: { ...replicated(nodes), ...more, ...listening }
  })
  const side = sideAt("kafka", ports.map(({ client }) => `127.0.0.1:${client}`).join())
  return { side, loginPort, kill: kafka.kill, end: () => side.close().then(kafka.stop) }
}

export const startOurs = async (nodes: number, more: Settings = {}, logins = false): Promise<Running> => {
  if (nodes > 1) {
    const cluster = await DevCluster.start({ nodes, config: { ...replicated(nodes), ...more } })
    const side = sideAt("ours", cluster.bootstrap)
    const kill = (node: number) => cluster.order("kill", node)
    const adminAddress = `127.0.0.1:${cluster.port + ADMIN_DISTANCE}`
    return { side, adminAddress, kill, end: () => side.close().then(() => cluster.dispose()) }
  }
  const [port, loginPort, adminPort] = [await freePort(), await freePort(), await freePort()]
  const listening = logins ? loginSettings(port, loginPort) : {}
  const settings = Object.entries({ ...replicated(1), ...more, ...listening }).flatMap(([name, value]) => [
    "--set",
    `${name}=${value}`
  ])
  const broker = new BrokerProcess({
    port,
    dataDir: temporaryDirectory(),
    args: [...settings, "--admin-port", String(adminPort)],
    hasListeners: Boolean(logins)
  })
  await broker.start()
  const side = sideAt("ours", broker.bootstrap)
  return {
    side,
    loginPort,
    adminAddress: `127.0.0.1:${adminPort}`,
    kill: () => broker.end("SIGKILL"),
    end: async () => {
      await side.close()
      await broker.dispose()
    }
  }
}
