/** The admin calls that describe a node, its cluster and the caller. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput } from "./AdminErrors.ts"
import { lenientLiterals } from "./Literals.ts"

export const NodeAddress = Schema.Struct({
  node: Schema.Int,
  /** The address for Kafka clients, as `host:port`. */
  kafka: Schema.String,
  /** The address of the node's admin port, if it has one. */
  admin: Schema.optional(Schema.String),
  /** Whether the controller has received no heartbeat from the node within the session timeout. */
  fenced: Schema.Boolean
})

export const NodeStatus = Schema.Struct({
  version: Schema.String,
  node: Schema.Int,
  clusterId: Schema.String,
  /** Milliseconds since the Unix epoch. */
  startedAtMs: Schema.Number,
  /** The current time on the node's clock, which also timestamps its traces. */
  nowMs: Schema.Number,
  durability: lenientLiterals(["durable", "ephemeral", "unsafe-no-fsync"]),
  /** The caller's principal, such as `User:alice`, if the caller is a user. */
  principal: Schema.optional(Schema.String),
  /**
   * The lists in which ACLs can hide entries from the caller, if there are any: `topics`, `group-ids`, `groups` (with
   * their offsets), `transactions` or `subjects`.
   */
  filteredLists: Schema.optional(Schema.Array(Schema.String)),
  /** All nodes of the cluster, including this one. */
  nodes: Schema.Array(NodeAddress)
})

/** Returns this node's version, id and durability mode, and the addresses of all nodes. */
export const Status = Rpc.make("Status", { success: NodeStatus })

/**
 * Returns which of the console's calls the caller's ACLs allow on a resource, such as `DeleteTopic`. For the cluster, the
 * result has `CreateTopic` and `RegisterSchema` if they are allowed for at least one name.
 */
export const AllowedCalls = Rpc.make("AllowedCalls", {
  payload: {
    kind: Schema.Literals(["cluster", "topic", "group", "subject", "transactionalId"]),
    /** Empty for the cluster. */
    name: Schema.String
  },
  success: Schema.Array(Schema.String),
  error: InvalidInput
})
