/** Admin calls that list the nodes of `cluster dev` and inject faults into them. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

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

/** Lists the nodes of `cluster dev`. Returns null for any other cluster. */
export const DevNodes = Rpc.make("DevNodes", {
  success: Schema.NullOr(Schema.Array(Schema.Struct({ node: Schema.Int, state: Schema.Literals(DEV_STATES) }))),
  error: AdminError
})

/** Applies an action to a node, and returns a message that describes the result. */
export const DevOrder = Rpc.make("DevOrder", {
  payload: { node: Schema.Int, action: Schema.Literals(DEV_ACTIONS) },
  success: Schema.Struct({ sentence: Schema.String }),
  error: AdminError
})
