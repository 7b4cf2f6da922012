/** Starts a test cluster in which each node has the listeners and configs of one Compose service. */

import { explained } from "@chronik-effect/embedded/broker/Started.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { SettingNames } from "@chronik-effect/server/config/StartErrors.ts"
import { applyKitOptions } from "@chronik-effect/testkit/api/KitOptions.ts"
import { TestCluster } from "@chronik-effect/testkit/cluster/TestCluster.ts"
import { Harness } from "@chronik-effect/testkit/harness/Harness.ts"
import type { Plan } from "./Plan.ts"

/** A test cluster has higher defaults than Kafka. */
const KAFKA_DEFAULTS = Object.entries({ "default.replication.factor": "1", "min.insync.replicas": "1" })

export async function startRunCluster(
  first: NodeConfigValues,
  { nodes, options }: Plan,
  names: SettingNames
): Promise<Harness> {
  const { harness } = new TestCluster(new Harness(), nodes.length, { ...first, broker: new Map(KAFKA_DEFAULTS) })
  for (const [i, node] of harness.nodes.entries()) {
    const { listeners, broker } = nodes[i]!
    node.values = { ...node.values, listeners, broker: new Map([...node.values.broker, ...broker]) }
  }
  applyKitOptions(harness, options)
  await explained(harness.start(), { ...first, listeners: nodes.flatMap(({ listeners = [] }) => listeners) }, names)
  return harness
}
