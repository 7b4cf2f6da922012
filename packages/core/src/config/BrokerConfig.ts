/**
 * The configuration of one broker, keyed by Kafka's dotted names. Values follow Kafka's order of precedence: per-broker
 * dynamic value, cluster-wide dynamic value, static value, default.
 *
 * A `BrokerConfig` is immutable; `withDynamic` returns a new one for a dynamic change. This module reads no files,
 * environment variables or flags: `server/config` collects the static values and passes them to `makeBrokerConfig`.
 */
import * as Result from "effect/Result"
import { BROKER_CONFIGS, CLUSTER_DEFAULTS } from "./BrokerConfigDefinitions.ts"
import { brokerRulesProblem } from "./BrokerRules.ts"
import { booleanOf, integerOf, invalidReason, listElements } from "./ConfigDefinition.ts"
import { definitionOf, listenerKey } from "./ListenerConfig.ts"

/**
 * Selects the set of defaults. A standalone development broker starts a group's first rebalance without delay, and its
 * internal topics have one replica.
 */
export type BrokerProfile = "standalone" | "cluster"

/** `ConfigSource` of DescribeConfigs. */
export const ConfigSource = {
  TOPIC: 1,
  DYNAMIC_BROKER: 2,
  DYNAMIC_DEFAULT_BROKER: 3,
  STATIC_BROKER: 4,
  DEFAULT: 5,
  DYNAMIC_BROKER_LOGGER: 6,
  CLIENT_METRICS: 7,
  GROUP: 8
} as const
export type ConfigSource = (typeof ConfigSource)[keyof typeof ConfigSource]

export interface SourcedValue {
  readonly name: string
  readonly value: string | null
  readonly source: ConfigSource
}

/**
 * The hidden config that holds a desired number of replicas (`metadata/WantedReplicas`). Among the cluster-wide broker
 * configs, it raises the built-in default of `default.replication.factor`, so a node's own setting still wins.
 */
export const REPLICAS_CONFIG = "cluster.replicas"
export const DEFAULT_FACTOR = "default.replication.factor"

const NONE: ReadonlyMap<string, string> = new Map()

export class BrokerConfig {
  readonly profile: BrokerProfile
  /** The values that the operator set at startup, by name. */
  readonly staticValues: ReadonlyMap<string, string>
  readonly dynamicDefault: ReadonlyMap<string, string>
  readonly dynamicOwn: ReadonlyMap<string, string>
  /** The default of `default.replication.factor` that follows from the number of nodes. */
  readonly replicasByNodes: number

  constructor(
    profile: BrokerProfile,
    staticValues: ReadonlyMap<string, string>,
    dynamicDefault: ReadonlyMap<string, string> = NONE,
    dynamicOwn: ReadonlyMap<string, string> = NONE,
    replicasByNodes = 1
  ) {
    this.profile = profile
    this.staticValues = staticValues
    this.dynamicDefault = dynamicDefault
    this.dynamicOwn = dynamicOwn
    this.replicasByNodes = replicasByNodes
  }

  /** Returns a copy with these dynamic values, which come from the metadata image. */
  withDynamic(clusterDefault: ReadonlyMap<string, string>, own: ReadonlyMap<string, string>): BrokerConfig {
    return new BrokerConfig(this.profile, this.staticValues, clusterDefault, own, this.replicasByNodes)
  }

  /** Returns this node's config under the cluster's dynamic configs, which are listed by node id, or by "" for all nodes. */
  under(dynamic: ReadonlyMap<string, ReadonlyMap<string, string>>, replicasByNodes: number): BrokerConfig {
    const own = dynamic.get(this.text("node.id") ?? "")
    return new BrokerConfig(this.profile, this.staticValues, dynamic.get(""), own, replicasByNodes)
  }

  /** Returns the effective value: null if the key is known but unset, undefined if the key is unknown. */
  text(name: string): string | null | undefined {
    return (
      this.dynamicOwn.get(name) ?? this.dynamicDefault.get(name) ?? this.staticValues.get(name) ?? this.default(name)
    )
  }

  /**
   * Returns the value of an integer key, which must be known and set. Values beyond 2^53 become
   * `Number.MAX_SAFE_INTEGER`.
   */
  integer(name: string): number {
    return integerOf(this.requiredText(name))
  }

  double(name: string): number {
    return Number(this.requiredText(name))
  }

  boolean(name: string): boolean {
    return booleanOf(this.requiredText(name))
  }

  list(name: string): ReadonlyArray<string> {
    return listElements(this.requiredText(name))
  }

  /** Returns every value for the key on this broker with its source, highest precedence first. */
  sources(name: string): ReadonlyArray<SourcedValue> {
    const found: Array<SourcedValue> = []
    const add = (value: string | null | undefined, source: ConfigSource) => {
      if (value !== undefined) found.push({ name, value, source })
    }
    add(this.dynamicOwn.get(name), ConfigSource.DYNAMIC_BROKER)
    add(this.dynamicDefault.get(name), ConfigSource.DYNAMIC_DEFAULT_BROKER)
    add(this.staticValues.get(name), ConfigSource.STATIC_BROKER)
    const fallback = this.default(name)
    if (fallback !== null) add(fallback, ConfigSource.DEFAULT)
    return found
  }

  /** Returns whether an operator has set the key, at startup or dynamically. */
  isSet(name: string): boolean {
    return this.dynamicOwn.has(name) || this.dynamicDefault.has(name) || this.staticValues.has(name)
  }

  private default(name: string): string | null | undefined {
    if (name === DEFAULT_FACTOR) return String(this.defaultFactor())
    const special = this.profile === "cluster" ? CLUSTER_DEFAULTS.get(name) : undefined
    return special ?? BROKER_CONFIGS.get(name)?.default
  }

  private defaultFactor(): number {
    const stored = this.dynamicDefault.get(REPLICAS_CONFIG) ?? "1"
    // The stored text may come from a time when the key was unknown, and so was not validated.
    const isValid = invalidReason(BROKER_CONFIGS.get(DEFAULT_FACTOR)!, stored) === undefined
    return Math.max(isValid ? integerOf(stored) : 1, this.replicasByNodes)
  }

  private requiredText(name: string): string {
    const text = this.text(name)
    if (text === null || text === undefined) throw new RangeError(`The broker config ${name} is unknown or not set.`)
    return text
  }
}

/**
 * Validates static values and builds a `BrokerConfig`. Fails with one message per problem: an unknown name, a value
 * that does not parse or is out of range, or two values that contradict each other.
 */
export const makeBrokerConfig = (
  profile: BrokerProfile,
  values: Iterable<readonly [name: string, value: string]>
): Result.Result<BrokerConfig, ReadonlyArray<string>> => {
  const problems: Array<string> = []
  const kept = new Map<string, string>()
  for (const [name, value] of values) {
    const definition = definitionOf(name)
    if (definition === undefined) {
      problems.push(`${name} is not a known broker config. Check the spelling or remove it.`)
      continue
    }
    const reason = invalidReason(definition, value)
    if (reason === undefined) kept.set(name, value.trim())
    else problems.push(`${reason}.`)
  }
  if (problems.length > 0) return Result.fail(problems)
  const config = new BrokerConfig(profile, kept)
  const violation = brokerRulesProblem(config)
  return violation === undefined ? Result.succeed(config) : Result.fail([`${violation}.`])
}

/** Returns a configuration with only default values. */
export const defaultBrokerConfig = (profile: BrokerProfile = "standalone"): BrokerConfig =>
  new BrokerConfig(profile, NONE)

/**
 * Returns the effective configuration for a listener, or for one of its SASL mechanisms.
 *
 * A key with a listener prefix applies only if it was set statically. Dynamic prefixed keys are ignored here, because
 * the stored ones may never have been validated.
 */
export const listenerView = (broker: BrokerConfig, listener: string, mechanism?: string): BrokerConfig => {
  const own = new Map(broker.dynamicOwn)
  for (const prefix of [listenerKey(listener, ""), listenerKey(listener, "", mechanism)]) {
    for (const [name, value] of broker.staticValues) {
      if (name.startsWith(prefix)) own.set(name.slice(prefix.length), value)
    }
  }
  return broker.withDynamic(broker.dynamicDefault, own)
}
