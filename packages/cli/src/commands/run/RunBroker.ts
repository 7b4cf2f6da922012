/** Starts the test broker of `run`, or a test cluster if a Compose file has several brokers. */

import { randomBytes } from "node:crypto"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import { lacksAdminKey } from "@chronik-effect/server/config/Protection.ts"
import { startNode } from "@chronik-effect/testkit/api/Broker.ts"
import type { Harness } from "@chronik-effect/testkit/harness/Harness.ts"
import { START_FLAGS } from "../../settings/StartFlags.ts"
import type { Plan } from "./Plan.ts"
import type { Addresses } from "./Variables.ts"

export interface RunBroker extends Addresses {
  /** Resolves with the reason if a node cannot continue. */
  readonly failed: Promise<string>
  readonly hadClients: () => boolean
  readonly close: () => Promise<void>
}

/** The listeners may come from a Compose file instead of a flag. */
const { listener: _, ...FLAGS } = START_FLAGS

async function startHarness(first: NodeConfigValues, plan: Plan): Promise<Harness> {
  if (plan.nodes.length === 1) return (await startNode(first, plan.options, FLAGS)).harness
  return (await import("./RunCluster.ts")).startRunCluster(first, plan, FLAGS)
}

/** Returns the first node's settings. Its admin port reaches all nodes, so it needs a key if any of them would. */
function withAdminKey({ nodes }: Plan): NodeConfigValues {
  const values = nodes[0]!
  const { admin } = values
  if (typeof admin !== "object" || !nodes.some((node) => lacksAdminKey({ ...node, admin }))) return values
  return { ...values, admin: { ...admin, key: Buffer.from(randomBytes(32).toString("base64url")) } }
}

export async function startRunBroker(plan: Plan): Promise<RunBroker> {
  const first = withAdminKey(plan)
  const harness = await startHarness(first, plan).catch((cause: unknown) => {
    if (!(cause instanceof Error) || cause instanceof CliFailure) throw cause
    throw new CliFailure(cause.message, EXIT_FAILED, { cause })
  })
  const running = await Promise.all(harness.nodes.map((node) => node.start()))
  const { admin, schemaRegistryUrl } = running[0]!.report
  const key = typeof first.admin === "object" ? first.admin.key : undefined
  const { nextConnectionId } = harness
  return {
    brokers: running.map(({ bootstrap }) => bootstrap),
    admin: `${admin!.host}:${admin!.port}`,
    adminKey: key && Buffer.from(key).toString(),
    registry: schemaRegistryUrl,
    failed: Promise.race(harness.nodes.map(({ failed }) => failed)),
    hadClients: () => harness.nextConnectionId > nextConnectionId,
    close: () => harness.close({ crash: true })
  }
}
