/** The functions of the kit that load their code on first use. */

import type { AdminApi } from "@chronik-effect/admin/api/AdminApi.ts"
import { checkArgument, fields, satisfying, text } from "@chronik-effect/core/base/Arguments.ts"
import type { EmbeddedBroker } from "@chronik-effect/embedded/broker/EmbeddedBroker.ts"
import { checkNode } from "@chronik-effect/platform/runtime/NodeVersion.ts"
import type { ApiName, ErrorName, RequestFacts } from "../rules/LoggedRequest.ts"
import type { StopOptions } from "./Broker.ts"
import { withCallerStack } from "./Calls.ts"
import type { Clock } from "./Clock.ts"
import type { Duration, WaitOptions } from "./Duration.ts"
import type { Group } from "./Group.ts"
import type { Kit } from "./Kit.ts"
import type { BrokerOptions } from "./Options.ts"
import type { Produce, RecordsOptions, RegisterSchema, TopicRecord } from "./Records.ts"
import type { RequestFilter, RequestQuery } from "./Requests.ts"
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

/** Starts a cluster, and resolves when all of its nodes accept clients. */
export const startCluster: (options?: ClusterOptions) => Promise<Cluster> = withCallerStack(async (options = {}) => {
  checkNode()
  return (await import("./ClusterStart.ts")).start(options)
})

export interface ConnectOptions {
  /** The admin key. Default: the environment variable CHRONIK_ADMIN_KEY, or the key that a local broker has generated. */
  readonly key?: string | undefined
}

export interface RemoteFault {
  readonly description: string
  /** Returns how often the fault has struck. */
  readonly hits: () => Promise<number>
  /** Resolves once the fault has struck `count` times in total. The default is 1. */
  readonly waitForHits: (count?: number, options?: WaitOptions) => Promise<void>
  /** Ends the fault. Requests that it holds or delays continue. */
  readonly remove: () => Promise<void>
}

export interface RemoteGate extends RemoteFault {
  /** Lets the held requests and all later ones continue. */
  readonly open: () => Promise<void>
}

/** Like `FaultBuilder`. The fault is in place once the promise of its action resolves. */
export interface RemoteFaultBuilder {
  readonly times: (count: number) => RemoteFaultBuilder
  readonly before: () => RemoteFaultBuilder
  readonly after: () => RemoteFaultBuilder
  readonly optional: () => RemoteFaultBuilder
  readonly error: (error: ErrorName) => Promise<RemoteFault>
  readonly delay: (duration: Duration) => Promise<RemoteFault>
  readonly hold: () => Promise<RemoteGate>
  readonly disconnect: () => Promise<RemoteFault>
  readonly evict: () => Promise<RemoteFault>
}

export interface RemoteFaults {
  readonly on: <A extends ApiName = ApiName>(
    api: A | ReadonlyArray<A> | "*",
    filter?: Omit<RequestFilter<NoInfer<A>>, "where" | "node">
  ) => RemoteFaultBuilder
  readonly fillDisk: () => Promise<RemoteFault>
  /** Closes the connections of all clients. Returns how many it closed. */
  readonly disconnectAll: () => Promise<number>
  /** Rejects if a fault has never struck or has `times` left, unless it is optional, or if a chain has no action. */
  readonly verify: () => Promise<void>
  readonly clear: () => Promise<void>
}

export interface RemoteTopic {
  readonly name: string
  readonly records: (options?: Omit<RecordsOptions, "where">) => Promise<Array<TopicRecord>>
  readonly waitForRecords: (
    count?: number,
    options?: Omit<RecordsOptions, "where"> & WaitOptions
  ) => Promise<Array<TopicRecord>>
}

/** An entry of the request log. Its messages are plain JSON, with bytes as base64. */
export interface RemoteRequest extends RequestFacts {
  readonly api: ApiName
  readonly request: unknown
  readonly response?: unknown
  /** The decoded record batches of a Produce request. */
  readonly batches?: ReadonlyArray<unknown>
}

/** A test broker in another process. Its members work as those of `Broker`, but all return promises. It needs no closing. */
export interface RemoteBroker {
  readonly bootstrap: string
  readonly brokers: Array<string>
  readonly adminClient: AdminApi
  readonly produce: Produce
  readonly registerSchema: RegisterSchema
  readonly topic: (name: string) => RemoteTopic
  readonly group: (id: string) => Omit<Group, "describe" | "waitUntilRebalancing">
  readonly faults: RemoteFaults
  readonly requests: (filter?: Omit<RequestQuery, "where" | "node">) => Promise<Array<RemoteRequest>>
  readonly waitForRequest: (
    filter: Omit<RequestQuery, "where" | "node" | "partial">,
    options?: WaitOptions
  ) => Promise<RemoteRequest>
  readonly clock: Pick<Clock, "advance">
  readonly reset: () => Promise<void>
  readonly restart: (options?: StopOptions) => Promise<void>
  /** Saves the data to a new directory in the temporary folder of the broker's host. */
  readonly save: () => Promise<SavedState>
}

const ADDRESS = satisfying(
  'the address of an admin port, such as broker.admin or "127.0.0.1:9094"',
  (value) => typeof value === "string" && /^https?:\/\/\S+$|^\S+:\d+$/.test(value)
)

/**
 * Connects to the admin port of `serve --testing`, or of `startBroker({ adminPort: 0, remoteControl: true })`. Rejects
 * if `address` is undefined, so that you can pass an environment variable.
 */
export const connectBroker: (address: string | undefined, options?: ConnectOptions) => Promise<RemoteBroker> =
  withCallerStack(async (address, options = {}) => {
    checkArgument("connectBroker()", "address", address, ADDRESS)
    checkArgument("connectBroker()", "options", options, fields({ key: text }))
    return (await import("./RemoteClient.ts")).connect({ address, key: options.key })
  })
