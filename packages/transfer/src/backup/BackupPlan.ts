/** Plans the contents of a new backup: topics, their configs and offset ranges, and group offsets. */

import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import { listUndamagedGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { offsetsOfGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import { askAboutGroups } from "@chronik-effect/client/admin/GroupRouting.ts"
import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import { replicationFactors } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import { lookUpShareGroups } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import { isRestoreSource } from "@chronik-effect/core/config/MirrorSource.ts"
import { isUnsetDefault, LOCAL_RETENTION } from "@chronik-effect/core/config/RestoredTier.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import {
  DEAD_LETTER_PREFIX,
  OFFSETS_TOPIC,
  REDRIVE_PREFIX,
  RETRY_PREFIX,
  WAIT_PREFIX
} from "@chronik-effect/core/model/TopicRoles.ts"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { importSources } from "../import/ImportState.ts"
import type { Manifest, SavedTopic } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import { omittedCompanions } from "./QueueTopics.ts"
import { saveShareGroup } from "./ShareGroupConfigs.ts"
import { stableRangesOf } from "./StableRange.ts"
import { configsOfTopics } from "./TopicConfigs.ts"

/** Kafka's `ConfigSource` of a config that is set on the topic. */
export const SET_ON_TOPIC = 1
const INHERITED = ["cleanup.policy", "retention.ms", "retention.bytes", "message.timestamp.type", ...LOCAL_RETENTION]

type Failure = ClientError | TransferError
type SavedGroups = Pick<Manifest, "offsets" | "shareGroups">

/** What a backup is asked to copy. */
export interface Selection {
  /** Each brings the topics of its job queue. Empty means all topics except the internal ones. */
  readonly topics: ReadonlyArray<string>
  readonly skipped?: ReadonlyArray<string>
  readonly withGroups: boolean
}

const hasPrefix = (name: string, ...prefixes: Array<string>): boolean =>
  prefixes.some((prefix) => name.startsWith(prefix))

/**
 * The marks of redrives end first, so that the backup has the job of each mark. Wait topics are copied next, because the
 * queue deletes a job there soon after moving it.
 */
const urgencyOf = (name: string): number => [WAIT_PREFIX, REDRIVE_PREFIX].findIndex((prefix) => name.startsWith(prefix))

export const byUrgency = (a: { readonly name: string | null }, b: { readonly name: string | null }): number =>
  urgencyOf(b.name!) - urgencyOf(a.name!)

/** Fails instead of planning a backup that is known to lack something. A manifest has no place to say so. */
export const planBackup = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topics: asked, skipped = [], withGroups }: Selection,
  progress: Progress
): Effect.fn.Return<Manifest, Failure> {
  const startedAt = new Date().toISOString()
  const selection = [...new Set(asked)].sort()
  const isFull = selection.length === 0
  const { clusterId } = yield* client.retry(() => client.metadata([]))
  const all = yield* Admin.listTopics(client)
  const eligible = (topics: ReadonlyArray<TopicMetadata>): ReadonlyArray<string> =>
    topics.flatMap(({ name, isInternal }) => (isInternal || skipped.includes(name!) ? [] : name!))
  const visible = eligible(all)
  const missing = selection.find((name) => !visible.includes(name))
  if (missing !== undefined) return yield* new TransferError({ _tag: "topic-not-visible", topic: missing })
  // Wait until every partition of the offsets topic has a leader. Otherwise the list of groups would silently omit the
  // groups of a leaderless partition.
  if (withGroups && all.some(({ name }) => name === OFFSETS_TOPIC))
    yield* client.retry(() => client.topic(OFFSETS_TOPIC, true))
  // Group offsets are read first, so after a restore a consumer may repeat records but never skips one.
  const stored = withGroups ? yield* readGroups(client, progress) : undefined
  const { names, groups } = yield* withQueues(client, visible, selection, stored)
  const chosen = all.filter(({ name }) => names.has(name!)).sort(byUrgency)
  yield* requireFilled(client, chosen, isFull, progress)
  const { factorOf } = yield* replicationFactors(client, all)
  const plan = Effect.fnUntraced(function* (some: ReadonlyArray<TopicMetadata>) {
    const configs = yield* configsOfTopics(
      client,
      some.map(({ name }) => name!)
    )
    // The list has cached them, except for a topic with an error, whose partitions it may lack.
    const placed = yield* Effect.forEach(some, ({ name }) => client.retry(() => client.placement(name!)))
    const described = some.map((one, at) => describeTopic(placed[at]!, configs[at]!, factorOf(one)))
    const sources = described.flatMap(({ partitions }) => partitions)
    const ranges = new Map((yield* stableRangesOf(client, sources)).map((range, at) => [sources[at]!, range]))
    return described.map((one): SavedTopic => ({ ...one, partitions: one.partitions.map((at) => ranges.get(at)!) }))
  })
  const topics = yield* Effect.forEach(Map.groupBy(chosen, ({ name }) => urgencyOf(name!)).values(), plan)
  // The saved offsets and marks may have passed a job whose copy is in a topic that the queue has just created.
  const later = yield* Admin.listTopics(client)
  const created = new Set(
    isFull
      ? eligible(later).filter(
          (name) => !names.has(name) && hasPrefix(name, WAIT_PREFIX, RETRY_PREFIX, DEAD_LETTER_PREFIX)
        )
      : omittedCompanions(eligible(later), names, groups)
  )
  topics.unshift(yield* plan(later.filter(({ name }) => created.has(name!))))
  yield* warnOfHidden(client, { selection, withGroups }, progress)
  return { complete: false, startedAt, clusterId, selection, withGroups, topics: topics.flat(), ...groups }
})

/**
 * Fails for a topic that a restore is still filling. A backup of a whole cluster may have a mirror's copies, because their
 * source has the rest. The backup of a named topic may be meant to replace that source.
 */
const requireFilled = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<TopicMetadata>,
  isFull: boolean,
  progress: Progress
): Effect.fn.Return<void, Failure> {
  for (const [topic, source] of yield* importSources(client, topics)) {
    if (isRestoreSource(source)) return yield* new TransferError({ _tag: "restore-unfinished", topic })
    if (!isFull) return yield* new TransferError({ _tag: "topic-mirrored", topic })
    warnOf(progress, { _tag: "topic-mirrored", topic })
  }
})

/** Says what the backup may lack because ACLs filter the lists of topics and groups. */
const warnOfHidden = Effect.fnUntraced(function* (
  client: KafkaClient,
  { selection, withGroups }: Pick<Manifest, "selection" | "withGroups">,
  progress: Progress
): Effect.fn.Return<void, ClientError> {
  if (!(yield* seesWhole(client, "topics")))
    warnOf(progress, selection.length === 0 ? { _tag: "backup-may-lack-topics" } : { _tag: "backup-may-lack-jobs" })
  if (withGroups && !(yield* seesWhole(client, "groups"))) warnOf(progress, { _tag: "backup-may-lack-groups" })
})

/** The offsets of all groups. */
interface StoredGroups {
  readonly offsets: Manifest["offsets"]
  readonly shareIds: ReadonlyArray<string>
}

/** Returns the selected topics with those of their job queues, and what the groups have of them. */
const withQueues = Effect.fnUntraced(function* (
  client: KafkaClient,
  visible: ReadonlyArray<string>,
  selection: ReadonlyArray<string>,
  stored: StoredGroups | undefined
): Effect.fn.Return<{ readonly names: ReadonlySet<string>; readonly groups: SavedGroups }, Failure> {
  const isFull = selection.length === 0
  const names = new Set(isFull ? visible : selection)
  // A dead-letter topic can be a job topic too.
  while (true) {
    const offsets = stored?.offsets.filter(({ topic }) => names.has(topic)) ?? []
    const readers = new Set(offsets.map(({ group }) => group))
    const shareIds = stored?.shareIds.filter((group) => isFull || readers.has(group))
    const shareGroups = shareIds && (yield* forEachMerged(shareIds, (id) => saveShareGroup(client, id)))
    const groups = { offsets, ...(shareGroups && { shareGroups }) }
    const omitted = omittedCompanions(visible, names, groups)
    if (omitted.length === 0) return { names, groups }
    for (const name of omitted) names.add(name)
  }
})

const readGroups = Effect.fnUntraced(function* (
  client: KafkaClient,
  progress: Progress
): Effect.fn.Return<StoredGroups, Failure> {
  // Apache Kafka lists denied groups too. The backup may skip one only if `warnOfHidden` says so.
  const isWhole = yield* seesWhole(client, "groups")
  const unlessDenied = <A>(result: A | ClientError): Effect.Effect<A | undefined, ClientError> => {
    if (!isError(result)) return Effect.succeed(result)
    return !isWhole && isForbidden(result) ? Effect.undefined : Effect.fail(result)
  }
  const { groups: listed, parts } = yield* listUndamagedGroups(client, { onlyDescribable: true })
  const groups = new Map(listed.map(({ groupId, groupType }) => [groupId, groupType === "share"]))
  const [doubt] = yield* coordinatorFindings(client, "groups", { parts })
  if (doubt !== undefined) return yield* new TransferError({ _tag: "groups-unlisted", detail: doubt.message })
  const shareIds = (): Array<string> => [...groups].flatMap(([group, isShare]) => (isShare ? group : []))
  for (const [group, result] of yield* askAboutGroups(client, shareIds(), lookUpShareGroups)) {
    const found = yield* unlessDenied(result)
    if (typeof found === "object") continue
    if (found !== undefined) warnOf(progress, { _tag: "share-group-missing", group })
    groups.delete(group)
  }
  const refs = Array.from(groups, ([groupId, isShare]) => ({ groupId, isShare }))
  const byGroup = yield* Effect.forEach(yield* offsetsOfGroups(client, refs), ([group, result]) =>
    Effect.map(unlessDenied(result), (all = []) =>
      all.map(({ topic, partition, offset, metadata = "" }) => ({ group, topic, partition, offset, metadata }))
    )
  )
  return { offsets: byGroup.flat(), shareIds: shareIds() }
})

type DescribedTopic = Omit<SavedTopic, "partitions"> & { readonly partitions: ReadonlyArray<ProduceTarget> }

function describeTopic(
  topic: TopicMetadata,
  entries: ReadonlyArray<Admin.ConfigEntry>,
  replicationFactor: number
): DescribedTopic {
  const name = topic.name!
  const configs: Record<string, string> = {}
  const inherited: Record<string, string> = {}
  for (const config of entries) {
    // Skip replication throttles, because their broker ids apply only to this cluster.
    if (config.value === null || config.name.endsWith(".throttled.replicas")) continue
    if (config.name === IMPORT_SOURCE) continue
    if (config.source === SET_ON_TOPIC) configs[config.name] = config.value
    else if (INHERITED.includes(config.name) && !isUnsetDefault(config.name, config.value))
      inherited[config.name] = config.value
  }
  const partitions = topic.partitions.map((_, partition) => ({ topic: name, topicId: topic.topicId, partition }))
  return { name, topicId: topic.topicId, replicationFactor, configs, inherited, partitions }
}
