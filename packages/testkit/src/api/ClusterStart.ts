/** Checks the options of a test cluster, and starts it. */
import { type Check, type Checks, checkArgument, integer, text } from "@chronik-effect/core/base/Arguments.ts"
import { valuesOf } from "@chronik-effect/embedded/broker/NodeValues.ts"
import { readOptions } from "@chronik-effect/embedded/broker/OptionReading.ts"
import { embeddedBrokerOf, explained } from "@chronik-effect/embedded/broker/Started.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { monotonicMicros } from "@chronik-effect/server/io/process/EventLoopTick.ts"
import { TestCluster } from "../cluster/TestCluster.ts"
import { Harness } from "../harness/Harness.ts"
import { saveCluster } from "../harness/Snapshot.ts"
import { kitCall } from "./Calls.ts"
import type { Cluster, ClusterNode, ClusterOptions } from "./Cluster.ts"
import { clusterCalls } from "./ClusterCalls.ts"
import { checkTicks } from "./FakeTicks.ts"
import { applyKitOptions } from "./KitOptions.ts"
import { makeKit } from "./KitParts.ts"
import { BROKER_CHECKS } from "./OptionChecks.ts"

const NODES_MAX = 5

const unsupported =
  (reason: string): Check =>
  (_, name) =>
    `a cluster has no option "${name}". ${reason}`

const CLUSTER_CHECKS: Checks<ClusterOptions> & Record<string, Check> = {
  ...BROKER_CHECKS,
  nodes: integer(1, NODES_MAX),
  port: unsupported("Each node picks a free port. Read the addresses from cluster.brokers."),
  dataDir: unsupported("Its nodes keep their data in memory."),
  from: unsupported("Only a single broker starts from a snapshot.")
}

/** The configs that give a node its identity, its addresses or its connections to other nodes. */
const PER_NODE =
  /^(advertised\.)?listeners$|^listener\.security\.protocol\.map$|inter\.broker\.(protocol|listener\.name)$/

function checkConfigs({ broker }: NodeConfigValues, nodes: number): void {
  for (const [name, value] of broker) {
    if (PER_NODE.test(name)) {
      throw new TypeError(
        `startCluster(): config["${name}"] cannot be set, because the cluster chooses its nodes' listeners. For ` +
          "SASL, use the users option. For TLS, use startBroker()."
      )
    }
    if (name.endsWith(".replication.factor") && Number(value) > nodes) {
      throw new TypeError(`startCluster(): config["${name}"] is ${value}, which is more than nodes (${nodes}).`)
    }
  }
}

export async function start(given: ClusterOptions): Promise<Cluster> {
  const startedMicros = monotonicMicros()
  const options = readOptions("startCluster()", given, CLUSTER_CHECKS)
  checkTicks("startCluster()")
  const { nodes: count = 3 } = options
  const values = valuesOf(options)
  checkConfigs(values, count)
  const harness = new Harness()
  const cluster = new TestCluster(harness, count, values)
  applyKitOptions(harness, options)
  await explained(harness.start(), values)
  const close = () => harness.close({ crash: true })
  const { callAdmin } = cluster
  const failed = Promise.race(harness.nodes.map(async (node) => `Node ${node.values.nodeId}: ${await node.failed}`))
  const running = await Promise.all(harness.nodes.map((node) => node.start()))
  const brokers = running.map((node) => embeddedBrokerOf({ ...node, callAdmin, failed, close }))
  const nodes = brokers.map(({ host, port, bootstrap, admin, schemaRegistryUrl }, index): ClusterNode => {
    const node = cluster.topology.node(index + 1)
    return {
      ...{ id: node.id, host, port, bootstrap, admin, schemaRegistryUrl },
      get state() {
        return node.state
      }
    }
  })
  const first = brokers[0]!
  return {
    ...makeKit(harness),
    ...clusterCalls(cluster, nodes),
    bootstrap: nodes.map(({ bootstrap }) => bootstrap).join(","),
    nodes,
    schemaRegistryUrl: first.schemaRegistryUrl,
    adminClient: first.adminClient,
    failed: first.failed,
    readyMs: (monotonicMicros() - startedMicros) / 1000,
    save: kitCall(harness, (directory: string) => {
      checkArgument("save()", "directory", directory, text)
      return saveCluster(harness, directory)
    }),
    close: first.close,
    [Symbol.asyncDispose]: first.close
  }
}
