/**
 * Sets one config at a time, and reports how the described configs of all resources change. `recordConfigs.ts` does this
 * with Apache Kafka, and `setConfigs.test.ts` with chronik-effect.
 */
import { readFileSync } from "node:fs"
import { CONFIG_TYPE_ID, type ConfigType } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import {
  DescribeConfigsApi,
  type DescribeConfigsResponse
} from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import type { Peer } from "../support/raw/Peer.ts"

export type Config = DescribeConfigsResponse["results"][number]["configs"][number]
export type Kind = "topic" | "broker" | "clientMetrics" | "group"
export type Row = readonly [type: number, default_: string | null, readOnly: boolean]
export type Scope = keyof typeof RESOURCES
export type Setting = readonly [scope: Scope, name: string, value: string]

const NAME = "recorded-configs"
export const RESOURCES = {
  topic: { resourceType: 2, resourceName: NAME },
  broker: { resourceType: 4, resourceName: "1" },
  brokers: { resourceType: 4, resourceName: "" },
  logger: { resourceType: 8, resourceName: "1" },
  clientMetrics: { resourceType: 16, resourceName: NAME },
  group: { resourceType: 32, resourceName: NAME }
}
const SCOPES = Object.keys(RESOURCES) as ReadonlyArray<Scope>

/** Returns the configs that Kafka lists while none is set. */
export const kafkaConfigs = (): Readonly<Record<Kind, Readonly<Record<string, Row>>>> =>
  JSON.parse(readFileSync(new URL("kafkaConfigs.json", import.meta.url), "utf8"))

export const createTopic = (peer: Peer) =>
  peer.call(CreateTopicsApi, 7, { topics: [{ name: NAME, numPartitions: 1, replicationFactor: 1 }], timeoutMs: 10_000 })

/** Returns a valid value. If possible, it is the default in a spelling that Kafka parses but would not print. */
export const sampleOf = ([typeId, fallback]: Row): string => {
  const type = Object.keys(CONFIG_TYPE_ID).find((name) => CONFIG_TYPE_ID[name as ConfigType] === typeId)
  if (type === "boolean") return fallback!.toUpperCase()
  if (type === "double") return "0.50"
  if (type === "short" || type === "int" || type === "long") return ` +${fallback ?? 60_000}`.replace("+-", "-")
  return fallback === null ? "text" : fallback && ` ${fallback.replaceAll(",", " , ")}`
}

/** The broker configs that Kafka lists only once they are set. */
const UNLISTED = [
  "leader.replication.throttled.rate",
  "follower.replication.throttled.rate",
  "replica.alter.log.dirs.io.max.bytes.per.second",
  "listener.name.plaintext.max.connections",
  "listener.name.plaintext.max.connection.creation.rate",
  "listener.name.plaintext.num.network.threads",
  "listener.name.plaintext.sasl.login.refresh.buffer.seconds",
  "listener.name.plaintext.gssapi.sasl.jaas.config",
  "plugin.key"
]
/** Changing these would move Kafka's listeners. */
const SKIPPED = ["listeners", "listener.security.protocol.map"]

/** Returns a setting for each config that Kafka can change at run time, in each of its scopes. */
export const settings = (): ReadonlyArray<Setting> => [
  ...Object.entries(kafkaConfigs()).flatMap(([kind, rows]) =>
    Object.entries(rows)
      .filter(([name, [, , readOnly]]) => !readOnly && !SKIPPED.includes(name))
      .flatMap(([name, row]) =>
        (kind === "broker" ? ["broker", "brokers"] : [kind]).map((scope) => [scope, name, sampleOf(row)] as Setting)
      )
  ),
  ...UNLISTED.flatMap((name) => (["broker", "brokers"] as const).map((scope) => [scope, name, "+5000"] as const)),
  ...["1", "0", ".25", "0.0001"].map((value) => ["topic", "min.cleanable.dirty.ratio", value] as const),
  ...["1000000", "12345678"].map((value) => ["broker", "log.cleaner.io.max.bytes.per.second", value] as const),
  ["topic", "cleanup.policy", "compact, delete"],
  ["topic", "internal.segment.bytes", "2000"],
  ["clientMetrics", "metrics", "a, b"],
  ["logger", "root", "FATAL"]
]

export const describeAll = async (peer: Peer): Promise<ReadonlyArray<readonly [Scope, Config]>> => {
  const resources = SCOPES.map((scope) => ({
    ...RESOURCES[scope],
    configurationKeys: scope === "logger" ? ["root"] : null
  }))
  const { results } = await peer.call(DescribeConfigsApi, 4, { resources, includeSynonyms: true })
  return SCOPES.flatMap((scope, i) => results[i]!.configs.map((config) => [scope, config] as const))
}

/** Returns one line per config. A value is followed by `@` and its source. */
export const linesOf = async (peer: Peer): Promise<ReadonlyArray<string>> =>
  (await describeAll(peer)).map(([scope, config]) =>
    [
      `${scope} ${config.name}=${config.value}@${config.configSource} type ${config.configType}`,
      ...(config.isSensitive ? ["sensitive"] : []),
      ...(config.readOnly ? ["read-only"] : []),
      ...config.synonyms.map(({ name, value, source }) => `<${name === config.name ? "" : name}=${value}@${source}>`)
    ].join(" ")
  )

/** Sets a config, or removes it if the value is null. Returns the name of the error code. */
export const alter = async (peer: Peer, scope: Scope, name: string, value: string | null): Promise<string> => {
  const resources = [{ ...RESOURCES[scope], configs: [{ name, configOperation: value === null ? 1 : 0, value }] }]
  return errorName((await peer.call(IncrementalAlterConfigsApi, 1, { resources })).responses[0]!.errorCode)
}

export const titleOf = ([scope, name, value]: Setting): string => `${scope} ${name}=${value}`

/**
 * Returns the lines that a setting changes, or undefined if it is rejected, and then removes it. `settle` waits
 * until the broker describes a change that it has confirmed.
 */
export const effectOf = async (
  peer: Peer,
  [scope, name, value]: Setting,
  settle: () => Promise<void> = async () => {}
): Promise<ReadonlyArray<string> | undefined> => {
  const before = new Set(await linesOf(peer))
  if ((await alter(peer, scope, name, value)) !== "NONE") return undefined
  await settle()
  const after = await linesOf(peer)
  await alter(peer, scope, name, null)
  await settle()
  return after.filter((line) => !before.has(line)).sort()
}
