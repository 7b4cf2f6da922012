/** The brokers that the zoo runs on, and the planned work that their operator does. */
import assert from "node:assert/strict"
import { statusOf } from "../durability/cluster/Cluster.ts"
import { BrokerProcess, freePort } from "../support/BrokerProcess.ts"
import { runCommandAt } from "../support/CommandProcess.ts"
import { ADMIN_DISTANCE, DevCluster } from "../support/cluster/DevCluster.ts"
import { untilSuccess } from "../support/Until.ts"

/** Lets some minutes of traffic pass, as a period with this name. */
export type Pass = (period: string, minutes: number) => Promise<void>

export interface Site {
  readonly bootstrap: string
  /** The admin addresses that Prometheus scrapes. */
  readonly targets: ReadonlyArray<string>
  readonly maintain?: (pass: Pass) => Promise<void>
  readonly dispose: () => Promise<unknown>
}

/** The only setting that is not the default. This timer runs in real time, so retention would hardly get a turn. */
const CONFIG = { "log.retention.check.interval.ms": "5000" }
/** Longer than the ten minutes of `ChronikUnderReplicated`. */
const MOVE_MINUTES = 20

/** Runs a command that must succeed, and returns its output. */
export async function command(bootstrap: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await runCommandAt(bootstrap, line.split(" "))
  assert.equal(code, 0, `"${line}" has failed: ${stdout}${stderr}`)
  return stdout
}

async function nodeWith(flags: ReadonlyArray<string>): Promise<{ node: BrokerProcess; target: string }> {
  const adminPort = String(await freePort())
  const settings = Object.entries(CONFIG).flatMap(([name, value]) => ["--set", `${name}=${value}`])
  const node = await BrokerProcess.make({ args: [...flags, ...settings, "--admin-port", adminPort] })
  return { node, target: `127.0.0.1:${adminPort}` }
}

async function cluster(): Promise<Site> {
  const peers = await Promise.all([1, 2, 3, 4].map(async (id) => ["--peer", `${id}@127.0.0.1:${await freePort()}`]))
  const member = (id: number) => nodeWith(["--node-id", String(id), ...peers.slice(0, Math.max(3, id)).flat()])
  const [first, added] = [await Promise.all([1, 2, 3].map(member)), await member(4)]
  const nodes = [...first, added].map(({ node }) => node)
  const targets = first.map(({ target }) => target)
  const bootstrap = first.map(({ node }) => node.bootstrap).join()
  const isMoving = async (): Promise<boolean> => (await statusOf(bootstrap)).moves!.length > 0
  const untilHealthy = (): Promise<string> => untilSuccess(() => command(bootstrap, "cluster status"))
  await Promise.all(first.map(({ node }) => node.start()))
  await untilHealthy()

  async function maintain(pass: Pass): Promise<void> {
    for (const { node } of first) {
      await node.end("SIGTERM")
      await pass("restart", 1)
      await node.start()
      await untilHealthy()
      await pass("day", 2)
    }
    // With three replicas on three nodes, a partition has nowhere to move.
    const starting = added.node.start()
    await command(bootstrap, "config alter broker --set leader.replication.throttled.rate=1KB")
    await untilSuccess(() => command(bootstrap, "cluster add-node 4 --spread"))
    await starting
    targets.push(added.target)
    await pass("move", MOVE_MINUTES)
    assert(await isMoving(), "The move has ended too early.")
    await command(bootstrap, "config alter broker --unset leader.replication.throttled.rate")
    await untilSuccess(async () => assert(!(await isMoving()), "the move goes on"))
    await untilHealthy()
  }
  return { bootstrap, targets, maintain, dispose: () => Promise.all(nodes.map((node) => node.dispose())) }
}

async function standalone(): Promise<Site> {
  const { node, target } = await nodeWith([])
  await node.start()
  return { bootstrap: node.bootstrap, targets: [target], dispose: () => node.dispose() }
}

async function dev(): Promise<Site> {
  const started = await DevCluster.start({ config: CONFIG })
  const targets = Array.from({ length: started.nodes }, (_, i) => `127.0.0.1:${started.port + i + ADMIN_DISTANCE}`)
  return { bootstrap: started.bootstrap, targets, dispose: () => started.dispose() }
}

export const SITES: Readonly<Record<string, () => Promise<Site>>> = { cluster, standalone, dev }
