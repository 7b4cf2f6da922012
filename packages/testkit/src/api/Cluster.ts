/** The types of a test cluster. */
import type { EmbeddedBroker } from "@chronik-effect/embedded/broker/EmbeddedBroker.ts"
import type { WaitOptions } from "./Duration.ts"
import type { Kit } from "./Kit.ts"
import type { BrokerOptions } from "./Options.ts"
import type { SavedState } from "./Snapshot.ts"

export interface ClusterOptions extends Omit<BrokerOptions, "port" | "dataDir" | "durability" | "from"> {
  /** The number of nodes, from 1 to 5. Their ids start at 1. Default: 3. */
  readonly nodes?: number
}

export interface ClusterNode {
  readonly id: number
  readonly host: string
  /** The port stays the same across restarts. */
  readonly port: number
  /** The address for Kafka clients, as `host:port`. */
  readonly bootstrap: string
  /** The address of the admin port, as `host:port`. Undefined unless `adminPort` is set. */
  readonly admin: string | undefined
  /** The URL of the schema registry. Undefined unless `schemaRegistry` is true. */
  readonly schemaRegistryUrl: string | undefined
  /** The current state. A node is `starting` until a controller has registered it, which needs a majority. */
  readonly state: "starting" | "running" | "paused" | "down"
}

export interface SettleOptions extends WaitOptions {
  /** With false, the call resolves without waiting for the cluster to react. Default: true. */
  readonly wait?: boolean
}

export interface ClusterRestartOptions extends SettleOptions {
  /** Whether a running node is killed, instead of being shut down gracefully. Default: false. */
  readonly crash?: boolean
}

/** One node id, or several. */
export type NodeIds = number | ReadonlyArray<number>

/**
 * `kill`, `pause`, `resume`, `partition` and `heal` take effect during the call. Like `restart`, they resolve when the
 * cluster has *settled*: the unreachable nodes are fenced, every partition with a majority of its replicas has a leader
 * that accepts writes, the reachable replicas are in sync, and the nodes that are cut off know it.
 */
export interface Cluster extends Kit, Pick<EmbeddedBroker, "adminClient" | "readyMs" | "failed">, AsyncDisposable {
  /** The addresses of all nodes, separated by commas. */
  readonly bootstrap: string
  /** The URL of node 1's schema registry. Undefined unless `schemaRegistry` is true. */
  readonly schemaRegistryUrl: string | undefined
  /** All nodes, in the order of their ids. */
  readonly nodes: ReadonlyArray<ClusterNode>
  readonly node: (id: number) => ClusterNode
  /** Ends a node as `kill -9` does. Its port refuses connections, and its data survives. */
  readonly kill: (id: number, options?: SettleOptions) => Promise<void>
  /** Starts a node on its port and data. A running node first hands over its partitions and shuts down. */
  readonly restart: (id: number, options?: ClusterRestartOptions) => Promise<void>
  /** Freezes a node as SIGSTOP does. Its connections stay open, and it responds to nothing. */
  readonly pause: (id: number, options?: SettleOptions) => Promise<void>
  readonly resume: (id: number, options?: SettleOptions) => Promise<void>
  /**
   * Splits the network between the nodes into sides, such as `partition([1], [2, 3])`. The nodes that are not listed
   * form one more side, so `partition(1)` cuts off node 1. Clients still reach all nodes. It replaces an earlier split.
   */
  readonly partition: (
    ...sides: [NodeIds, ...Array<NodeIds>] | [NodeIds, ...Array<NodeIds>, SettleOptions]
  ) => Promise<void>
  /** Ends the network partition. Paused and killed nodes stay as they are. */
  readonly heal: (options?: SettleOptions) => Promise<void>
  /**
   * Moves a partition's leadership to node `to`, or by default to another replica. Resolves with the new leader when it
   * accepts writes and all reachable nodes report it.
   */
  readonly moveLeader: (topic: string, partition: number, to?: number, options?: WaitOptions) => Promise<number>
  /** Returns the id of a partition's leader. Throws if it has none right now. */
  readonly leaderOf: (topic: string, partition: number) => number
  /** Returns the id of a group's coordinator. Throws if it has none right now. */
  readonly coordinatorOf: (group: string) => number
  /** Returns the id of the controller, which leads the metadata log. Throws if there is none right now. */
  readonly controller: () => number
  /** Resolves with a partition's leader when it accepts writes and all reachable nodes report it. */
  readonly waitForLeader: (topic: string, partition: number, options?: WaitOptions) => Promise<number>
  /** Resolves when all nodes are running and connected, and all replicas are in sync. */
  readonly waitUntilHealthy: (options?: WaitOptions) => Promise<void>
  /** Saves the data of all nodes, whatever their state. The result has the `cluster dev` command that opens it. */
  readonly save: (directory: string) => Promise<SavedState>
  /** Stops all nodes, whatever their state, and frees their memory. Repeated calls return the same promise. */
  readonly close: () => Promise<void>
}
