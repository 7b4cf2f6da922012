/**
 * What one node is told at its start: where it listens, where its data lies, what an acknowledgement means, and the static
 * broker configs of Kafka. Everything has a default, so that `NodeConfig.layer()` is a whole node.
 *
 * The values are final: reading flags, environment and files, and their precedence, is the command line's work; the
 * definitions and validation of Kafka's dotted names are `core/config`. What an operator changes at run time
 * (IncrementalAlterConfigs) lives in the metadata log, never here.
 */
import type { DevAction, DevState } from "@chronik-effect/core/admin/DevRpcs.ts"
import { type BrokerConfig, makeBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import * as Context from "effect/Context"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Result from "effect/Result"
import { surroundings } from "../io/Surroundings.ts"
import { reviewBroker } from "./BrokerReview.ts"
import type { Advertised, ListenerSetting } from "./Listeners.ts"
import { LiveStores } from "./LiveStores.ts"
import { defaultNodeConfig, type LogFormat, type LogLevel } from "./NodeDefaults.ts"
import type { OtlpSettings } from "./OtlpSettings.ts"

export type { Advertised, ListenerSetting } from "./Listeners.ts"
export {
  DEFAULT_ADMIN,
  defaultNodeConfig,
  LOG_FORMATS,
  LOG_LEVELS,
  type LogFormat,
  type LogLevel
} from "./NodeDefaults.ts"

/**
 * `durable`: an acknowledgement follows the fsync. `ephemeral`: memory only, nothing is written. `unsafe-no-fsync`: written
 * to files, never synced: a power cut loses what was acknowledged.
 */
export type Durability = "durable" | "ephemeral" | "unsafe-no-fsync"

/** Where a node of the cluster listens for its peers. */
export interface PeerSetting {
  readonly node: number
  readonly host: string
  readonly port: number
}

/** Where operators look in. */
export interface AdminSetting {
  readonly host: string
  /** 0 = any free port. */
  readonly port: number
  /** False: where the port is taken, any free one does as well. */
  readonly exactly: boolean
  /** What has to be shown. Needed beyond the loopback interface. */
  readonly key?: Uint8Array | undefined
  /** Instead of `key`, on loopback. */
  readonly generated?: GeneratedKeys | undefined
}

/** Admin keys that `serve` makes, and publishes at the moments that the node tells it. */
export interface GeneratedKeys {
  readonly accepted: ReadonlyArray<Uint8Array>
  /** The response to a client's challenge in these request headers, if there is one. */
  readonly prove: (headers: Readonly<Record<string, unknown>>) => string | undefined
  readonly onBound: (address: string, port: number) => void
  /** The data directory is formatted and locked, and the node is about to report that it is ready. */
  readonly onServing: () => void
}

/** What a node of `cluster dev` asks of the process that runs them all. */
export interface DevCluster {
  /** This node is taken off the network between the nodes. */
  readonly isCut: () => boolean
  readonly nodes: () => Promise<ReadonlyArray<{ readonly node: number; readonly state: DevState }>>
  readonly carry: (order: { readonly node: number; readonly action: DevAction }) => Promise<{
    readonly done: boolean
    readonly sentence: string
  }>
}

/** What a node has been told, whoever told it. */
interface NodeSettings {
  readonly nodeId: number
  /** The only cluster that this node forms or joins. Absent: a new cluster generates its id. */
  readonly clusterId?: string | undefined
  /** Ignored when `durability` is `ephemeral`. */
  readonly dataDir: string
  /** The address to bind: an IP literal or a name. */
  readonly host: string
  /** 0 = any free port. */
  readonly kafkaPort: number
  /** Absent: derived from `host` and the bound port. Metadata never names a broker without an address. */
  readonly advertised?: Advertised | undefined
  /** Several listeners, or one with a protocol of its own; instead of `kafkaPort` and `advertised`. */
  readonly listeners?: ReadonlyArray<ListenerSetting> | undefined
  /** The file of the key that belongs to `ssl.keystore.location`; absent: it is in that file, too. */
  readonly tlsKeyFile?: string | undefined
  /**
   * The nodes that begin the cluster, this one among them; the same on each. Absent: a node on its own.
   */
  readonly peers?: ReadonlyArray<PeerSetting> | undefined
  /** Where it listens for them; absent: at the port that `peers` gives this node. */
  readonly peerPort?: number | undefined
  /** The address that the peer port binds; absent: `host`. */
  readonly peerHost?: string | undefined
  /** What the nodes prove to each other. Optional only on loopback, without logins and without an authorizer. */
  readonly clusterSecret?: Uint8Array | undefined
  /** Also accepted while the cluster changes its secret, one node at a time. `none`: the cluster had no secret. */
  readonly previousClusterSecret?: Uint8Array | "none" | undefined
  /** The Kafka settings of this node declare a controller listener that asks for no password. */
  readonly peersWithoutSecret?: boolean | undefined
  /** Absent: nowhere, but for `serve`, which has a default. */
  readonly admin?: AdminSetting | "off" | undefined
  /** Only in a cluster that is there to be tried out and broken. */
  readonly dev?: DevCluster | undefined
  /** Where metrics and traces are exported; absent: nowhere. */
  readonly otlp?: OtlpSettings | undefined
  /** `--otlp-url` as it is shown, without credentials. The node goes by `otlp`. */
  readonly otlpUrl?: string | undefined
  /** The share of all requests that it gets as traces, from 0 (absent) to 1. */
  readonly otlpSample?: number | undefined
  readonly durability: Durability
  readonly logFormat: LogFormat
  readonly logLevel: LogLevel
}

/** The values a node is started with, as plain data. */
export interface NodeConfigValues extends NodeSettings {
  /** The same as `num.partitions` in `broker`, which wins where both are given. */
  readonly defaultPartitions?: number | undefined
  /** Static broker configs by Kafka's dotted name (`log.retention.ms`); only what differs from the default. */
  readonly broker: ReadonlyMap<string, string>
}

/** A static broker config that is unknown or out of bounds; `problems` are sentences. */
export class InvalidNodeConfig extends Data.TaggedError("InvalidNodeConfig")<{
  readonly problems: ReadonlyArray<string>
}> {
  override get message(): string {
    return this.problems.join(" ")
  }
}

/** The service's shape: the values checked, the broker configs with their types and defaults. */
export interface NodeConfigShape extends NodeSettings {
  /** All of them, whoever gave them; the first is the one that is meant where one is. */
  readonly listeners: ReadonlyArray<ListenerSetting>
  /** Partitions of a topic that is created without a count. */
  readonly defaultPartitions: number
  /** Static values only: what is changed while running is laid over it by whoever follows the metadata. */
  readonly broker: BrokerConfig
  readonly liveStores: LiveStores
}

/** Fills in defaults and checks the broker configs. */
export const makeNodeConfig = (
  values: Partial<NodeConfigValues> = {}
): Result.Result<NodeConfigShape, InvalidNodeConfig> => {
  const { broker: overrides, defaultPartitions, ...settings } = { ...defaultNodeConfig, ...values }
  const named = new Map(overrides)
  if (defaultPartitions !== undefined && !named.has("num.partitions")) {
    named.set("num.partitions", String(defaultPartitions))
  }
  const { listeners, ...review } = reviewBroker({ ...settings, broker: named }, surroundings)
  const broker = makeBrokerConfig(settings.peers === undefined ? "standalone" : "cluster", review.values)
  const problems = review.problems.map(({ message }) => message)
  if (Result.isFailure(broker)) problems.push(...broker.failure)
  if (Result.isFailure(listeners)) problems.push(listeners.failure)
  if (Result.isFailure(broker) || Result.isFailure(listeners) || problems.length > 0) {
    return Result.fail(new InvalidNodeConfig({ problems }))
  }
  return Result.succeed({
    ...settings,
    listeners: listeners.success,
    broker: broker.success,
    liveStores: new LiveStores(),
    defaultPartitions: broker.success.integer("num.partitions")
  })
}

export class NodeConfig extends Context.Service<NodeConfig, NodeConfigShape>()("chronik/NodeConfig") {
  static readonly layer = (values: Partial<NodeConfigValues> = {}): Layer.Layer<NodeConfig, InvalidNodeConfig> =>
    Layer.effect(NodeConfig, Effect.fromResult(makeNodeConfig(values)))
}

/** An advertised host that no other machine can connect to, though the listener accepts from everywhere. */
const WILDCARDS: ReadonlySet<string> = new Set(["0.0.0.0", "::", "[::]", "*", ""])

/** True when the listener takes connections on every interface, so that its bind address cannot be advertised. */
export const bindsEverywhere = (host: string): boolean => WILDCARDS.has(host)

/**
 * The address that Metadata names for this node. `routable` is an address of this machine that others reach (the caller
 * asks the operating system); it is used only when the listener binds every interface.
 */
export const advertisedAddress = (
  values: Pick<NodeSettings, "host" | "advertised">,
  boundPort: number,
  routable: string
): { readonly host: string; readonly port: number } => ({
  host: values.advertised?.host ?? (bindsEverywhere(values.host) ? routable : values.host),
  port: values.advertised?.port ?? boundPort
})
