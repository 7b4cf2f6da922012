/** Checks that a topic can be restored, and decides its configs. It changes nothing in the cluster. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { fencedNodes } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { defaultFactorOf } from "@chronik-effect/client/admin/ClusterGrowth.ts"
import { replicationFactorOf } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { hasFewReplicas } from "@chronik-effect/client/health/FewReplicas.ts"
import { mirrorPhase } from "@chronik-effect/core/config/MirrorSource.ts"
import { fittedLocalRetention, hasTier, spaceWarning, withoutTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { isTierConfig, TIERED, tierFindings } from "@chronik-effect/core/config/TierConfigs.ts"
import {
  DECOMPRESSED_BYTES,
  IMPORT_SOURCE,
  RECORD_BYTES_UNLIMITED,
  UNFINISHED
} from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { timeText } from "../archive/Points.ts"
import type { Obstacles } from "../errors/Obstacles.ts"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import type { TopicOutline } from "../import/Outline.ts"
import { backupSourceOf, pointOfSource, preparing } from "../import/RestoreSource.ts"
import type { Configs } from "../import/TopicRequests.ts"
import { SET_ON_TOPIC } from "./BackupPlan.ts"
import { hasPolicy, type SavedTopic, sha256Of } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import { checkSizes } from "./SizeWarning.ts"
import type { VerifiedTopic } from "./Verify.ts"

export interface RestoreOptions {
  /** Maps names in the backup to names in the cluster. Empty means all topics, under their own names. */
  readonly topics: ReadonlyMap<string, string>
  readonly withGroups: boolean
  readonly replicationFactor: number | undefined
  /** Configs that override the saved configs of every topic. */
  readonly configs: Configs
  /** Saved configs to leave out. */
  readonly unset: ReadonlyArray<string>
  readonly allowExpired: boolean
}

/** A topic's part in a restore with `import.source`. */
export interface Marked {
  readonly name: string
  readonly savedName: string
  /** The `import.source` that the topic has while it is filled. */
  readonly source: string
  readonly existing: TopicMetadata | undefined
  /** The `import.source` of the existing topic. */
  readonly current: string | undefined
}

export const isBegun = ({ source, current }: Marked): boolean => current === source

/** Fails if the existing topic belongs to a mirror or to another restore. */
export const checkSource = (topic: Marked): Effect.Effect<void, TransferError> => {
  const { name, savedName, current } = topic
  if (current === undefined || isBegun(topic) || current === preparing(topic)) return Effect.void
  if (mirrorPhase(current)) return topicConflict(savedName, name, "is mirrored")
  const other = pointOfSource(current)
  return new TransferError({
    _tag: "other-restore-unfinished",
    topic: name,
    source: other ? timeText(other.name.timeMs) : current
  })
}

/** A topic with the name, configs and replication factor that it gets in the cluster. */
export interface TopicPlan extends VerifiedTopic, Marked {
  /** `unfinished`: the topic is empty, or holds the first records of the backup. */
  readonly state: "absent" | "unfinished" | "restored"
  /** Per partition, the number of records that are already restored. */
  readonly restored: ReadonlyArray<number>
}

/** The cluster that a backup is restored into. */
export interface Destination {
  /** The number of nodes that are up. */
  readonly brokers: number
  /** The replication factor of a topic that was saved with a lower one, unless the options name a factor. */
  readonly replicasMin: number
}

/**
 * Describes the cluster. If it has its own default replication factor, a backup of a single node gets that many
 * replicas. A user who may not read the broker's configs gets the saved factor, with a warning if that is low.
 */
export const destinationOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  brokers: ReadonlyArray<{ readonly nodeId: number }>
): Effect.fn.Return<Destination, ClientError> {
  if (brokers.length <= 1) return { brokers: brokers.length, replicasMin: 1 }
  const replicasMin = yield* askingFirst(defaultFactorOf(client, brokers[0]!.nodeId)).pipe(
    Effect.map(({ factor, isSet }) => (isSet ? 1 : factor)),
    Effect.catch((error) => (error.code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED ? Effect.succeed(1) : error))
  )
  const nodes = brokers.length + (replicasMin > brokers.length ? (yield* fencedNodes(client)).length : 0)
  return { brokers: brokers.length, replicasMin: Math.min(replicasMin, nodes) }
})

/** What the checks of one run share. */
export interface Review {
  readonly destination: Destination
  readonly options: RestoreOptions
  readonly progress: Progress
  readonly obstacles: Pick<Obstacles<ClientError | TransferError>, "add" | "check">
}

export const markedTopic = (
  saved: VerifiedTopic,
  name: string,
  existing: TopicMetadata | undefined,
  current: string | undefined
): VerifiedTopic & Marked => {
  const source = backupSourceOf(sha256Of([saved.topicId, saved.partitions.map(({ sha256 }) => sha256)]))
  return { ...saved, name, savedName: saved.name, source, existing, current }
}

/** What the rules for a topic's configs need to know, from a backup or an archive. */
export interface TopicShape extends Pick<SavedTopic, "name" | "replicationFactor" | "configs" | "inherited"> {
  readonly partitions: ReadonlyArray<{ readonly oldestTimestamp: number; readonly bytes?: number | undefined }>
}

/** Returns the topic, which must have its new name, with the configs and replication factor that it gets. */
export const planConfigs = Effect.fnUntraced(function* <Topic extends TopicShape>(
  client: KafkaClient,
  saved: Topic,
  existing: TopicMetadata | undefined,
  { destination: { brokers, replicasMin }, options, progress, obstacles }: Review
): Effect.fn.Return<Topic, ClientError | TransferError> {
  const { name } = saved
  const replicationFactor =
    (existing && (yield* replicationFactorOf(client, existing))) ??
    options.replicationFactor ??
    (saved.replicationFactor < replicasMin ? replicasMin : Math.min(saved.replicationFactor, brokers))
  if (replicationFactor < saved.replicationFactor && replicationFactor !== options.replicationFactor) {
    const [down] = existing === undefined ? yield* fencedNodes(client) : []
    const change = { topic: name, replicationFactor, saved: saved.replicationFactor }
    if (down !== undefined) obstacles.add(new TransferError({ _tag: "replica-node-down", ...change, node: down }))
    else warnOf(progress, { _tag: "replication-factor-changed", ...change })
  }
  if (existing === undefined && options.replicationFactor === undefined && hasFewReplicas(replicationFactor, brokers))
    warnOf(progress, { _tag: "few-replicas", topics: [name], replicas: replicationFactor, nodes: brokers })
  const kept = (all: Configs) => Object.fromEntries(Object.entries(all).filter(([key]) => !options.unset.includes(key)))
  // A stored backup may have the mark of a mirrored topic.
  const { [IMPORT_SOURCE]: _, ...configs } = kept(saved.configs)
  if (Number(configs["min.insync.replicas"]) > replicationFactor && !("min.insync.replicas" in options.configs)) {
    configs["min.insync.replicas"] = String(replicationFactor)
    warnOf(progress, { _tag: "min-insync-replicas-lowered", topic: name, replicationFactor })
  }
  const check = (all: Configs) =>
    validate(client, { ...saved, replicationFactor, configs: all }, existing !== undefined)
  if (UNFINISHED in configs && !(UNFINISHED in options.configs) && !(yield* canKeepUnfinished(check))) {
    if (configs[UNFINISHED] === "keep" && !("retention.ms" in options.configs)) {
      configs["retention.ms"] = "-1"
      warnOf(progress, { _tag: "unfinished-not-kept", topic: name })
    }
    delete configs[UNFINISHED]
  }
  const obstacle = hasTier(configs) && !(TIERED in options.configs) ? yield* tierObstacle(check) : undefined
  const wanted = { ...(obstacle === undefined ? configs : withoutTier(configs)), ...options.configs }
  const inherited = kept(hasTier(wanted) ? saved.inherited : withoutTier(saved.inherited))
  const plan = { ...saved, replicationFactor, configs: wanted, inherited }
  if (!options.allowExpired) yield* obstacles.check(rejectExpired(plan))
  // A tier's configs may be valid only together with the inherited ones.
  const defaults = yield* check(hasTier(wanted) ? withoutTier(wanted) : wanted)
  for (const [key, value] of Object.entries(plan.inherited)) {
    if (key in plan.configs || defaults.get(key) === value) continue
    plan.configs[key] = value
    warnOf(progress, { _tag: "source-default-set", topic: name, config: key, value })
  }
  for (const [key, value] of Object.entries(fittedLocalRetention(plan.configs, (key) => defaults.get(key)))) {
    if (key in options.configs) continue
    plan.configs[key] = value
    warnOf(progress, { _tag: "local-retention-fitted", topic: name, config: key, value })
  }
  if (hasTier(plan.configs)) yield* check(plan.configs)
  const bytes = saved.partitions.reduce((sum, { bytes = 0 }) => sum + bytes, 0)
  const space = spaceWarning(name, saved.configs, plan.configs, bytes)
  const detail = [space, obstacle].filter(Boolean).join(" ")
  if (space !== undefined) warnOf(progress, { _tag: "needs-disk-space", topic: name, bytes, detail })
  yield* checkConfigs(client, plan, defaults, options, progress)
  return plan
})

/** The saved topic's tier was checked when it was set, so only a new tier config is a reason to check it. */
const checkConfigs = Effect.fnUntraced(function* (
  client: KafkaClient,
  { name, configs }: TopicShape,
  defaults: ReadonlyMap<string, string | null>,
  options: RestoreOptions,
  progress: Progress
): Effect.fn.Return<void, ClientError> {
  const all = Object.entries(configs).map(([name, value]) => ({ name, value }))
  yield* checkSizes(client, all, (detail) => warnOf(progress, { _tag: "restored-size-lowered", topic: name, detail }))
  if (!Object.keys(options.configs).some(isTierConfig)) return
  const text = (key: string): string => configs[key] ?? defaults.get(key) ?? ""
  for (const { message, reason } of tierFindings(name, { text, isOwn: (key) => key in configs }))
    progress.warn(message, reason)
})

/** Apache Kafka lacks the config, and so does a cluster below data format 19. */
const canKeepUnfinished = (
  check: (configs: Configs) => Effect.Effect<unknown, ClientError>
): Effect.Effect<boolean, ClientError> =>
  Effect.catch(Effect.as(check({ [UNFINISHED]: "keep" }), true), (error) =>
    error.code === ErrorCode.INVALID_CONFIG ? Effect.succeed(false) : error
  )

/** Returns why the cluster rejects every tiered topic, if it does. */
export const tierObstacle = (
  check: (configs: Configs) => Effect.Effect<unknown, ClientError>
): Effect.Effect<string | undefined, ClientError> =>
  check({ [TIERED]: "true", "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1" }).pipe(
    Effect.as(undefined),
    Effect.catch((error) => (error.code === ErrorCode.INVALID_CONFIG ? Effect.succeed(error.message) : error))
  )

export const substituteFor = (topic: string): string => `${topic.slice(0, 200)}-restore-check`

/**
 * Has the cluster validate the topic's configs, and returns the values that the topic would have. The map is empty if
 * the cluster does not report them.
 */
function validate(
  client: KafkaClient,
  plan: TopicShape,
  exists: boolean
): Effect.Effect<ReadonlyMap<string, string | null>, ClientError> {
  const name = exists ? substituteFor(plan.name) : plan.name
  return Admin.validateTopic(client, { ...newTopic(plan, plan.configs), name }).pipe(
    // An existing topic is validated under a substitute name, which the user may not be authorized to create. In that
    // case, only an invalid config is an error.
    Effect.catch((error) => (exists && error.code !== ErrorCode.INVALID_CONFIG ? Effect.succeed(new Map()) : error))
  )
}

/** Returns whether the topic has a record size limit in the cluster, or one that an interrupted restore has lifted. */
export const limitsRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  plan: TopicPlan
): Effect.fn.Return<boolean, ClientError> {
  const isLimit = (value?: string | null): boolean => Number(value ?? RECORD_BYTES_UNLIMITED) < RECORD_BYTES_UNLIMITED
  if (plan.state === "absent") return isLimit((yield* validate(client, plan, false)).get(DECOMPRESSED_BYTES))
  const config = (yield* Admin.topicConfigs(client, plan.name)).find(({ name }) => name === DECOMPRESSED_BYTES)
  return config?.source === SET_ON_TOPIC || isLimit(config?.value)
})

export const outlineTopic = ({ name, partitions }: TopicShape, savedName: string): TopicOutline => ({
  name,
  savedName,
  partitions: partitions.length,
  copiedBytes: partitions.reduce((sum, { bytes = 0 }) => sum + bytes, 0),
  sharedBytes: 0
})

export const newTopic = ({ name, partitions, replicationFactor }: TopicShape, configs: Configs): Admin.NewTopic => ({
  name,
  partitions: partitions.length,
  replicationFactor,
  configs: new Map(Object.entries(configs))
})

/**
 * Fails if retention would delete some of the restored records right away. Records keep their timestamps, so this
 * happens with an old backup.
 */
const rejectExpired = Effect.fnUntraced(function* (plan: TopicShape): Effect.fn.Return<void, TransferError> {
  const configs = { ...plan.inherited, ...plan.configs }
  const retentionMs = Number(configs["retention.ms"])
  const oldest = plan.partitions.reduce(
    (least, { oldestTimestamp }) => Math.min(least, oldestTimestamp),
    Number.POSITIVE_INFINITY
  )
  const expires =
    hasPolicy(configs, "delete") && retentionMs >= 0 && oldest + retentionMs < (yield* Clock.currentTimeMillis)
  // Such a topic deletes only the jobs that are finished.
  if (!expires || configs[UNFINISHED] === "keep") return
  const oldestTime = new Date(oldest).toISOString()
  return yield* new TransferError({ _tag: "records-would-expire", topic: plan.name, oldestTime, retentionMs })
})

export const topicConflict = (savedName: string, topic: string, detail: string): TransferError =>
  new TransferError({ _tag: "topic-in-use", topic, savedName, detail })

export const hasHeldRecords = ({ savedName, name }: Marked): TransferError =>
  topicConflict(savedName, name, "has held records")
