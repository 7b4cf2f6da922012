/** Admin calls that list the nodes of `cluster dev` and inject faults into them. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput } from "./AdminErrors.ts"
import { lenientLiterals } from "./Literals.ts"

/**
 * The actions on a node.
 *
 * - `kill` simulates a crash. `restart` restarts the node gracefully, or starts a node that was killed.
 * - `pause` suspends the process, and `resume` continues it.
 * - `cut` partitions the node from its peers, and `mend` heals the partition. Clients can still reach the node.
 */
export const DEV_ACTIONS = ["kill", "pause", "resume", "restart", "cut", "mend"] as const
export type DevAction = (typeof DEV_ACTIONS)[number]

export const DEV_STATES = ["starting", "ready", "paused", "cut", "stopped"] as const
export type DevState = (typeof DEV_STATES)[number]

/** Lists the nodes of `cluster dev` and their states. Returns null for any other cluster. */
export const DevNodes = Rpc.make("DevNodes", {
  success: Schema.NullOr(Schema.Array(Schema.Struct({ node: Schema.Int, state: lenientLiterals(DEV_STATES) })))
})

/**
 * Injects a fault into a node of `cluster dev` or recovers the node, and returns a message that describes the result.
 * `cut` disconnects the node from the other nodes to simulate a network partition, and `mend` reconnects it.
 */
export const DevOrder = Rpc.make("DevOrder", {
  payload: { node: Schema.Int, action: Schema.Literals(DEV_ACTIONS) },
  success: Schema.Struct({ sentence: Schema.String }),
  error: InvalidInput
})
