/**
 * The startup configuration of a node: its addresses, data directory, durability mode and static Kafka broker configs.
 * Everything has a default, so `NodeConfig.layer()` configures a complete node.
 *
 * The values are final. The command line reads flags, environment variables and files, and applies their precedence.
 * `core/config` defines and validates Kafka's broker configs. Run-time changes (IncrementalAlterConfigs) are stored in
 * the metadata log, never here.
 */
import { type BrokerConfig, makeBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import * as Context from "effect/Context"
import * as Data from "effect/Data"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import * as Result from "effect/Result"
import { processEnvironment } from "../io/process/Environment.ts"
import { reviewBroker } from "./BrokerReview.ts"
import type { ListenerSetting } from "./Listeners.ts"
import { LiveStores } from "./LiveStores.ts"
import { defaultNodeConfig } from "./NodeDefaults.ts"
import type { NodeConfigValues, NodeSettings } from "./NodeSettings.ts"

export type { Advertised, ListenerSetting } from "./Listeners.ts"
export { DEFAULT_ADMIN, defaultNodeConfig } from "./NodeDefaults.ts"
export type { LogFormat, LogLevel } from "./NodeSettings.ts"

/** The error for static broker configs that are unknown or invalid. `problems` has one message for each config. */
export class InvalidNodeConfig extends Data.TaggedError("InvalidNodeConfig")<{
  readonly problems: ReadonlyArray<string>
}> {
  override get message(): string {
    return this.problems.join(" ")
  }
}

/** The validated settings, with typed broker configs and their defaults. */
export interface NodeConfigShape extends NodeSettings {
  /** All listeners, from whichever source. The first one is the default listener. */
  readonly listeners: ReadonlyArray<ListenerSetting>
  /** The default number of partitions for a new topic. */
  readonly defaultPartitions: number
  /** Static values only. Components that follow the metadata apply the run-time changes on top. */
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
  const { listeners, ...review } = reviewBroker({ ...settings, broker: named }, processEnvironment)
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

/** The wildcard addresses, which bind all interfaces. Clients cannot connect to them, so they cannot be advertised. */
const WILDCARDS: ReadonlySet<string> = new Set(["0.0.0.0", "::", "[::]", "*", ""])

/** Returns whether the host binds all interfaces, in which case it cannot be advertised. */
export const bindsEverywhere = (host: string): boolean => WILDCARDS.has(host)

/**
 * Returns the address that Metadata advertises for this node. `routable` is an address of this host that other hosts
 * can reach, which the caller gets from the operating system. It is used only if the listener binds all interfaces.
 */
export const advertisedAddress = (
  values: Pick<NodeSettings, "host" | "advertised">,
  boundPort: number,
  routable: string
): { readonly host: string; readonly port: number } => ({
  host: values.advertised?.host ?? (bindsEverywhere(values.host) ? routable : values.host),
  port: values.advertised?.port ?? boundPort
})
