/** Turns an archived state into the commands and topics that give it to a new cluster. Each command can be repeated. */

import { Array as Arrays, HashMap } from "effect"
import * as Schema from "effect/Schema"
import { type BrokerConfig, DEFAULT_FACTOR } from "../config/BrokerConfig.ts"
import { fittedLocalRetention, hasTier, withoutTier } from "../config/RestoredTier.ts"
import { UNFINISHED } from "../config/TopicConfig.ts"
import { topicSettings } from "../config/TopicSettings.ts"
import { topicConfigValue } from "../config/TopicValues.ts"
import { type Command, ConfigOp, ConfigResource } from "../metadata/Command.ts"
import type { MetadataImage } from "../metadata/MetadataImage.ts"
import { configuredReplicas } from "../metadata/WantedReplicas.ts"
import { command } from "../text/Command.ts"
import type { Catalog } from "./Catalog.ts"
import { type ArchivedTopic, type ClusterState, type Configs, isPortable } from "./ClusterState.ts"

const ACLS_PER_COMMAND = 100
const DAY_MS = 86_400_000

const fromBase64 = Schema.decodeSync(Schema.Uint8ArrayFromBase64)

const alter = (
  resourceType: ConfigResource,
  resource: string,
  configs: ReadonlyArray<readonly [string, string | null]>
): Command => ({
  _tag: "AlterConfigs",
  resourceType,
  resource,
  changes: configs.map(([name, value]) => ({ name, op: value === null ? ConfigOp.DELETE : ConfigOp.SET, value }))
})

/** Returns the configs that precede the topics. They leave out the connection limits, which could stop the restore. */
export const defaultsOf = ({ brokerConfigs }: ClusterState): ReadonlyArray<readonly [string, string]> =>
  Object.entries(brokerConfigs).filter(([name]) => !name.startsWith("max.connection"))

export const defaultsCommand = (state: ClusterState): Command => alter(ConfigResource.BROKER, "", defaultsOf(state))

/** Returns the commands that remove what a restore has done before `finalCommands`. */
export const discardCommands = (image: MetadataImage): ReadonlyArray<Command> => [
  ...Array.from(image.topics(), ({ topicId }): Command => ({ _tag: "DeleteTopic", topicId })),
  alter(
    ConfigResource.BROKER,
    "",
    [...(image.brokerConfigs.get("")?.keys() ?? [])].filter(isPortable).map((name) => [name, null])
  )
]

/** Returns the commands that follow the records. A user whom the operator has already added keeps the new password. */
export const finalCommands = (state: ClusterState, image: MetadataImage): ReadonlyArray<Command> => [
  ...state.users
    .filter(({ name }) => !HashMap.has(image.scramUsers, name))
    .map(
      ({ name, credentials }): Command => ({
        _tag: "AlterScramCredentials",
        user: name,
        changes: credentials.map(({ mechanism, iterations, salt, storedKey, serverKey }) => ({
          mechanism,
          credential: {
            iterations,
            salt: fromBase64(salt),
            storedKey: fromBase64(storedKey),
            serverKey: fromBase64(serverKey)
          }
        }))
      })
    ),
  ...Arrays.chunksOf(state.acls, ACLS_PER_COMMAND).map((acls): Command => ({ _tag: "CreateAcls", acls })),
  alter(ConfigResource.BROKER, "", Object.entries(state.brokerConfigs)),
  ...state.groupConfigs.map(({ name, configs }) => alter(ConfigResource.GROUP, name, Object.entries(configs))),
  ...state.clientMetrics.map(({ name, configs }) =>
    alter(ConfigResource.CLIENT_METRICS, name, Object.entries(configs))
  ),
  ...state.quotas.map(
    ({ entity, values }): Command => ({
      _tag: "AlterClientQuotas",
      entity,
      changes: Object.entries(values).map(([key, value]) => ({ key, value }))
    })
  ),
  ...Object.entries(state.features).map(([name, level]): Command => ({ _tag: "SetFeature", name, level }))
]

/** Returns the topic's replication factor. A topic that was on all nodes of a small cluster gets the new default. */
export const restoredFactor = (
  state: ClusterState,
  { name, configs, replicationFactor }: ArchivedTopic,
  broker: BrokerConfig
): number => {
  if (broker.profile === "standalone") return 1
  if (replicationFactor < state.nodes) return replicationFactor
  const configured = configuredReplicas({ name, configs: new Map(Object.entries(configs)) }, broker)
  return Math.max(replicationFactor, configured || broker.integer(DEFAULT_FACTOR))
}

/** Returns the values that topics inherited from the archived cluster, but would not inherit from this broker. */
export const changedDefaults = ({ topicDefaults }: ClusterState, broker: BrokerConfig): Configs =>
  Object.fromEntries(
    Object.entries(topicDefaults).filter(([name, value]) => topicConfigValue(new Map(), broker, name) !== value)
  )

export interface PointAge {
  readonly nowMs: number
  readonly ageMs: number
  /** Whether the operator has asked for a time, perhaps to get records that retention has deleted since. */
  readonly isChosen: boolean
}

/**
 * Returns a topic's configs, and a warning if it has records that are past their retention. A busy topic always has
 * some, so the retention is extended only for a chosen or an old point: by the point's age, and by some time to react.
 */
export const restoredConfigs = (
  catalog: Catalog,
  topic: ArchivedTopic,
  broker: BrokerConfig,
  { nowMs, ageMs, isChosen }: PointAge
): { readonly configs: Configs; readonly warning?: string } => {
  const { name, topicId, partitions } = topic
  const defaults = changedDefaults(catalog.state, broker)
  const fitted = (all: Configs): Configs => ({
    ...all,
    ...fittedLocalRetention(all, (key) => topicConfigValue(new Map(), broker, key))
  })
  const configs = fitted({ ...(hasTier(topic.configs) ? defaults : withoutTier(defaults)), ...topic.configs })
  const { deletes, retentionMs } = topicSettings({ configs: new Map(Object.entries(configs)) }, broker)
  let oldestMs = nowMs
  for (let partition = 0; partition < partitions; partition++)
    for (const { maxTimestamp } of catalog.log({ topicId, partition }).extents)
      if (maxTimestamp >= 0) oldestMs = Math.min(oldestMs, maxTimestamp)
  if (!deletes || retentionMs < 0 || nowMs - oldestMs <= retentionMs) return { configs }
  const problem = `Topic ${name} has records that are older than its retention.ms=${retentionMs}`
  const which = configs[UNFINISHED]?.trim() === "keep" ? "those that are finished" : "them"
  if (!isChosen && ageMs < retentionMs / 10) return { configs, warning: `${problem}. Retention will delete ${which}.` }
  const extended = Math.ceil(retentionMs + ageMs + Math.min(retentionMs, DAY_MS))
  return {
    configs: fitted({ ...configs, "retention.ms": String(extended) }),
    warning: `${problem}, so it now has retention.ms=${extended}. To undo that, run "${command("chronik-effect topic alter", name, { "--config": `retention.ms=${retentionMs}` })}".`
  }
}
