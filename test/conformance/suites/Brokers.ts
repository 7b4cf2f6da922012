/**
 * Provides the broker for a suite: a CLI process on a new directory, `cluster dev` with several nodes, or a broker that
 * is already running.
 */
import { rmSync } from "node:fs"
import { join } from "node:path"
import { BrokerProcess } from "../../support/BrokerProcess.ts"
import { DevCluster } from "../../support/cluster/DevCluster.ts"
import type { BrokerAddress, BrokerOptions, Context } from "./Suite.ts"

const argumentsOf = (wishes: BrokerOptions): ReadonlyArray<string> => [
  "--default-partitions",
  String(wishes.partitions ?? 1),
  ...Object.entries(wishes.config ?? {}).flatMap(([name, value]) => ["--set", `${name}=${value}`])
]

/** The running brokers. They are killed when this process exits. */
const live = new Set<BrokerProcess>()
process.on("exit", () => {
  for (const broker of live) {
    if (broker.running) process.kill(broker.pid, "SIGKILL")
    rmSync(broker.dataDir, { recursive: true, force: true })
  }
})

/** Starts a new broker for each use, or a new cluster if `nodes` or the suite requires one. */
export const ownBrokers =
  (nodes: number): Context["withBroker"] =>
  (wishes, use) => {
    const count = Math.max(nodes, wishes.nodes ?? 1)
    return count === 1 ? withNode(wishes, use) : withCluster(count, wishes, use)
  }

/** Topics get as many replicas as there are nodes, up to three. */
const withCluster = async <A>(
  nodes: number,
  { partitions = 1, config }: BrokerOptions,
  use: (broker: BrokerAddress) => Promise<A>
): Promise<A> => {
  const cluster = await DevCluster.start({ nodes, config: { "num.partitions": String(partitions), ...config } })
  const end = (): void => {
    cluster.terminal.kill("SIGKILL")
    // The nodes may still create files while they exit.
    rmSync(cluster.directory, { recursive: true, force: true, maxRetries: 5 })
  }
  process.once("exit", end)
  try {
    return await use({
      bootstrap: cluster.bootstrap,
      nodes,
      dataDir: join(cluster.directory, "node-1"),
      restart: undefined,
      cluster
    })
  } finally {
    process.off("exit", end)
    await cluster.dispose()
  }
}

const withNode: Context["withBroker"] = async (wishes, use) => {
  const broker = await BrokerProcess.make({ args: argumentsOf(wishes) })
  try {
    await broker.start()
    live.add(broker)
    const address: BrokerAddress = {
      bootstrap: broker.bootstrap,
      nodes: 1,
      dataDir: broker.dataDir,
      restart: async () => {
        await broker.end("SIGTERM")
        await broker.start()
      }
    }
    return await use(address)
  } finally {
    live.delete(broker)
    await broker.dispose()
  }
}

/** Always uses the broker given by `--bootstrap`, and never stops or reconfigures it. */
export const externalBroker =
  (bootstrap: string): Context["withBroker"] =>
  (_wishes, use) =>
    use({ bootstrap, nodes: bootstrap.split(",").length, dataDir: undefined, restart: undefined })
