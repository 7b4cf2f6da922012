/**
 * The part of the metadata that an archive keeps: everything that does not depend on the cluster's nodes. Delegation
 * tokens are left out, because a restore would make revoked tokens valid again.
 */

import * as Schema from "effect/Schema"
import {
  Finite,
  Boolean as Flag,
  Int,
  Array as List,
  Literals,
  NullOr,
  optionalKey,
  Struct,
  String as Text,
  Tuple
} from "effect/Schema"
import type { BrokerConfig } from "../config/BrokerConfig.ts"
import { BROKER_CONFIGS } from "../config/BrokerConfigDefinitions.ts"
import { isUnsetDefault, LOCAL_RETENTION } from "../config/RestoredTier.ts"
import { topicSettings } from "../config/TopicSettings.ts"
import { topicConfigValue } from "../config/TopicValues.ts"
import type { MetadataImage, TopicImage } from "../metadata/MetadataImage.ts"
import { protectionsOf } from "../metadata/Protection.ts"
import { replicationFactorOf } from "../metadata/ReplicationFactor.ts"
import { hasRecords, isTiered, tierOf } from "../metadata/Tiers.ts"
import { VARIABLES } from "../metadata/Variables.ts"
import { REPLICAS_CONFIG, wantedReplicas } from "../metadata/WantedReplicas.ts"

const Configs = Schema.Record(Text, Text)
export type Configs = typeof Configs.Type
const NamedConfigs = List(Struct({ name: Text, configs: Configs }))
const Base64 = Text.check(Schema.isBase64())

export const ArchivedTopic = Struct({
  name: Text,
  topicId: Text,
  internal: Flag,
  partitions: Int,
  /** The number of replicas that the topic has, or is growing to. */
  replicationFactor: Int,
  configs: Configs,
  /** The end of each partition's tier, or 0. Only a tiered topic without a local retention has it, from format 3 on. */
  tierEnds: optionalKey(List(Int))
})
export type ArchivedTopic = typeof ArchivedTopic.Type

const Credential = Struct({
  mechanism: Literals([1, 2]),
  iterations: Int,
  salt: Base64,
  storedKey: Base64,
  serverKey: Base64
})
const Acl = Struct({
  resourceType: Int,
  patternType: Int,
  resourceName: Text,
  principal: Text,
  host: Text,
  operation: Int,
  permission: Int
})
const Quota = Struct({
  entity: List(Tuple([Literals(["user", "client-id", "ip"]), NullOr(Text)])),
  values: Schema.Record(Text, Finite)
})

const Protection = Struct({ configs: Configs, logins: Configs, openListeners: List(Text), hasArchive: Flag })

export const ClusterState = Struct({
  /** The size of the cluster, which limited the replication factors. */
  nodes: Int,
  /** The cluster's data format, from archive format 4 on. */
  dataFormat: optionalKey(Int),
  topics: List(ArchivedTopic),
  /** The values that topics inherited, for the configs that decide which records a topic accepts and keeps. */
  topicDefaults: Configs,
  /** The cluster-wide dynamic configs. */
  brokerConfigs: Configs,
  groupConfigs: NamedConfigs,
  clientMetrics: NamedConfigs,
  users: List(Struct({ name: Text, credentials: List(Credential) })),
  acls: List(Acl),
  quotas: List(Quota),
  features: Schema.Record(Text, Int),
  /** The settings with which the nodes protected the data, from data format 21 on. */
  protections: optionalKey(List(Protection))
})
export type ClusterState = typeof ClusterState.Type

const INHERITED = [
  "cleanup.policy",
  "delete.retention.ms",
  ...LOCAL_RETENTION,
  "max.message.bytes",
  "message.timestamp.type",
  "min.compaction.lag.ms",
  "retention.bytes",
  "retention.ms"
]

const toBase64 = Schema.encodeSync(Schema.Uint8ArrayFromBase64)

const sorted = <K, V>(map: Iterable<readonly [K, V]>): ReadonlyArray<readonly [K, V]> =>
  [...map].sort(([a], [b]) => (a < b ? -1 : 1))

const recordOf = <V>(
  map: Iterable<readonly [string, V]>,
  keeps = (_name: string): boolean => true
): Record<string, V> => Object.fromEntries(sorted(map).filter(([name]) => keeps(name)))

const namedConfigs = (map: MetadataImage["groupConfigs"]): typeof NamedConfigs.Type =>
  sorted(map).map(([name, configs]) => ({ name, configs: recordOf(configs) }))

/** An unknown key may hold a secret, or belong to a listener or a reassignment of the old nodes. */
export const isPortable = (name: string): boolean => {
  const definition = BROKER_CONFIGS.get(name)
  return definition?.mutability === "cluster-wide" && definition.type !== "password"
}

const archivedTopic = ({ name, topicId, internal, partitions, configs }: TopicImage): ArchivedTopic => ({
  name,
  topicId,
  internal,
  partitions: partitions.length,
  replicationFactor: Math.max(replicationFactorOf({ partitions }), wantedReplicas({ configs })),
  configs: recordOf(configs, (key) => key !== REPLICAS_CONFIG && !key.endsWith(".throttled.replicas"))
})

/** Without a local retention, tiers no longer grow, and nothing else tells a restore which records fit the disks. */
const fixedTiers = (image: MetadataImage, topic: TopicImage, broker: BrokerConfig): Pick<ArchivedTopic, "tierEnds"> => {
  if (!isTiered(topic)) return {}
  const { localRetentionMs, localRetentionBytes } = topicSettings(topic, broker)
  if (localRetentionMs >= 0 || localRetentionBytes >= 0) return {}
  const tiers = topic.partitions.map(({ partition }) => tierOf(image, topic.topicId, partition))
  return { tierEnds: tiers.map((tier) => (hasRecords(tier) ? tier!.endOffset : 0)) }
}

/**
 * Returns the state. Equal states have equal JSON, and an election, a restart or an archive commit does not change it,
 * unless the nodes have different defaults.
 */
export const clusterStateOf = (image: MetadataImage, broker: BrokerConfig): ClusterState => ({
  nodes: image.brokers.size,
  dataFormat: image.format,
  topics: sorted(image.fields.topicsByName)
    .filter(([name]) => name !== "__transaction_state")
    .map(([, topic]) => ({ ...archivedTopic(topic), ...fixedTiers(image, topic, broker) })),
  topicDefaults: recordOf(
    INHERITED.map((name) => [name, topicConfigValue(new Map(), broker, name)!] as const).filter(
      ([name, value]) => !isUnsetDefault(name, value)
    )
  ),
  brokerConfigs: recordOf(image.brokerConfigs.get("") ?? [], isPortable),
  groupConfigs: namedConfigs(image.groupConfigs),
  clientMetrics: namedConfigs(image.clientMetrics),
  users: sorted(image.scramUsers).map(([name, credentials]) => ({
    name,
    credentials: sorted(credentials).map(([mechanism, { iterations, salt, storedKey, serverKey }]) => ({
      mechanism,
      iterations,
      salt: toBase64(salt),
      storedKey: toBase64(storedKey),
      serverKey: toBase64(serverKey)
    }))
  })),
  acls: sorted(image.acls).map(
    ([, { resourceType, patternType, resourceName, principal, host, operation, permission }]) => ({
      resourceType,
      patternType,
      resourceName,
      principal,
      host,
      operation,
      permission
    })
  ),
  quotas: sorted(image.clientQuotas).map(([, { entity, values }]) => ({ entity, values: recordOf(values) })),
  features: recordOf(image.features),
  ...(image.format >= VARIABLES.protection.firstFormat && { protections: protectionsOf(image) })
})
