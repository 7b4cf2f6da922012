/**
 * The two brokers of a run: Apache Kafka, started through a script that the caller names, and ours on a fresh directory. Or two
 * clusters, of as many nodes each.
 *
 * The script is called as `SCRIPT up DIR NODES name=value…` and `SCRIPT down DIR`; it prints the bootstrap addresses as the last
 * word of `up`, with commas between them, and makes what it needs. Both brokers get the same settings. Where clients log in it must listen at
 * the variable PORT, and its controller at the next one.
 */
import { execFile } from "node:child_process"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { promisify } from "node:util"
import { BrokerProcess, freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { DevCluster } from "../../support/DevCluster.ts"
import { kafkaLoginSettings, loginSettings } from "./Logins.ts"
import { Side } from "./Wire.ts"

export interface Running {
  readonly side: Side
  /** Where clients log in. */
  readonly loginPort?: number
  /** As a crash would. */
  readonly kill: (node: number) => Promise<unknown>
  readonly end: () => Promise<void>
}

/**
 * Nothing of it happens by itself in the minutes of a run: what retention does depends on when it looks, what an assignor does
 * on how long ago it ran.
 */
const SETTINGS: Readonly<Record<string, string>> = {
  "num.partitions": "4",
  "group.initial.rebalance.delay.ms": "0",
  "group.consumer.min.assignment.interval.ms": "0",
  "group.consumer.assignment.interval.ms": "0",
  "log.retention.check.interval.ms": "86400000"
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

const START_MS_MAX = 300_000

/** `addresses`: of all nodes, which share a host. */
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
  const kill = () => Promise.reject(new Error("a cluster that was not started here loses no node"))
  return { side, kill, end: () => side.close() }
}

type Settings = Readonly<Record<string, string>>

export const SCRIPTS_PORT = 19_092

export const startKafka = async (
  script: string,
  nodes: number,
  more: Settings = {},
  logins = false
): Promise<Running> => {
  const loginPort = await freePort()
  const port = Number(process.env.PORT ?? SCRIPTS_PORT)
  const listening = logins ? kafkaLoginSettings(port, loginPort) : {}
  const directory = mkdtempSync(join(tmpdir(), "oracle-kafka-"))
  const settings = Object.entries({ ...replicated(nodes), ...more, ...listening }).map(
    ([name, value]) => `${name}=${value}`
  )
  const call = (...args: ReadonlyArray<string>) => promisify(execFile)(script, [...args], { timeout: START_MS_MAX })
  const { stdout } = await call("up", directory, String(nodes), ...settings)
  const address = stdout.trim().split(/\s+/).at(-1) ?? ""
  const side = sideAt("kafka", address)
  return {
    side,
    loginPort,
    kill: (node) => call("kill", directory, String(node)),
    end: async () => {
      await side.close()
      await call("down", directory)
      rmSync(directory, { recursive: true, force: true })
    }
  }
}

export const startOurs = async (nodes: number, more: Settings = {}, logins = false): Promise<Running> => {
  if (nodes > 1) {
    const cluster = await DevCluster.start({ nodes, config: replicated(nodes) })
    const side = sideAt("ours", cluster.bootstrap)
    const kill = (node: number) => cluster.order("kill", node)
    return { side, kill, end: () => side.close().then(() => cluster.dispose()) }
  }
  const [port, loginPort] = [await freePort(), await freePort()]
  const listening = logins ? loginSettings(port, loginPort) : {}
  const settings = Object.entries({ ...replicated(1), ...more, ...listening }).flatMap(([name, value]) => [
    "--set",
    `${name}=${value}`
  ])
  const broker = new BrokerProcess(port, temporaryDirectory(), settings, undefined, !logins)
  await broker.start()
  const side = sideAt("ours", broker.bootstrap)
  return {
    side,
    loginPort,
    kill: () => broker.end("SIGKILL"),
    end: async () => {
      await side.close()
      await broker.dispose()
    }
  }
}
