/** Plans the contents of a new backup: topics, their configs and offset ranges, and group offsets. */

import { visibleCoordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { resolveGroup, storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { END, offsetsOf, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import { replicationFactors } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import { companionsOf } from "@chronik-effect/client/jobs/Companions.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { rangesOf } from "@chronik-effect/client/jobs/Pages.ts"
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
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { importSources } from "../import/ImportState.ts"
import { BATCH_READ } from "./FetchBatches.ts"
import type { Manifest, SavedPartition, SavedTopic } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import { DEAD_LETTER_TOPIC, saveShareGroup } from "./ShareGroupConfigs.ts"

/** Kafka's `ConfigSource` of a config that is set on the topic. */
export const SET_ON_TOPIC = 1
const INHERITED = ["cleanup.policy", "retention.ms", "retention.bytes", "message.timestamp.type", ...LOCAL_RETENTION]
const REQUESTS_AT_A_TIME = 16
const TRANSACTION_POLL_MS = 100

const hasPrefix = ({ name }: TopicMetadata, ...prefixes: Array<string>): boolean =>
  prefixes.some((prefix) => name!.startsWith(prefix))

/**
 * The marks of redrives end first, so that the backup has the job of each mark. Wait topics are copied next, because the
 * queue deletes a job there soon after moving it.
 */
const urgencyOf = (topic: TopicMetadata): number =>
  [WAIT_PREFIX, REDRIVE_PREFIX].findIndex((prefix) => hasPrefix(topic, prefix))

export const planBackup = Effect.fnUntraced(function* (
  client: KafkaClient,
  selection: ReadonlyArray<string>,
  withGroups: boolean,
  progress: Progress
): Effect.fn.Return<Manifest, ClientError | TransferError> {
  const startedAt = new Date().toISOString()
  const { clusterId } = yield* client.atAny(() => client.metadata([]))
  const all = yield* Admin.listTopics(client)
  const selected = all.filter(
    ({ name, isInternal }) => !isInternal && (selection.length === 0 || selection.includes(name!))
  )
  const sources = yield* importSources(client, selected)
  for (const [name, source] of sources) {
    if (!isRestoreSource(source)) {
      warnOf(progress, { _tag: "topic-mirrored", topic: name })
      continue
    }
    const reason = { _tag: "restore-unfinished", topic: name } as const
    if (selection.length > 0) return yield* new TransferError(reason)
    warnOf(progress, reason)
  }
  const chosen = selected.filter(({ name }) => !isRestoreSource(sources.get(name!)))
  chosen.sort((a, b) => urgencyOf(b) - urgencyOf(a))
  const names = new Set(chosen.map(({ name }) => name!))
  const missing = selection.find((name) => !names.has(name))
  if (missing !== undefined) {
    return yield* Effect.fail(new TransferError({ _tag: "topic-not-visible", topic: missing }))
  }
  // Wait until every partition of the offsets topic has a leader. Otherwise the list of groups would silently omit the
  // groups of a leaderless partition.
  if (withGroups && all.some(({ name }) => name === OFFSETS_TOPIC))
    yield* client.atAny(() => client.topic(OFFSETS_TOPIC, true))
  // Group offsets are read first, so after a restore a consumer may repeat records but never skips one.
  const groups = withGroups ? yield* planGroups(client, names, selection.length === 0, progress) : { offsets: [] }
  const { factorOf } = yield* replicationFactors(client, all)
  const plan = (topic: TopicMetadata): Effect.Effect<SavedTopic, ClientError> => {
    const isOfQueue = hasPrefix(topic, WAIT_PREFIX, RETRY_PREFIX, REDRIVE_PREFIX) || names.has(waitTopicOf(topic.name!))
    return planTopic(client, { name: topic.name!, isOfQueue, replicationFactor: factorOf(topic) }, progress)
  }
  const topics = yield* Effect.forEach(chosen, plan)
  // The saved offsets and marks may have passed a job whose copy is in a topic that the queue has just created.
  const known = new Set(all.map(({ name }) => name))
  const created = (yield* Admin.listTopics(client)).filter(
    (topic) => !known.has(topic.name) && hasPrefix(topic, WAIT_PREFIX, RETRY_PREFIX, DEAD_LETTER_PREFIX)
  )
  if (selection.length === 0) topics.unshift(...(yield* Effect.forEach(created, plan)))
  const companions = omittedCompanions([...all, ...created], new Set(topics.map(({ name }) => name)), groups)
  const omitted = yield* Effect.filter(companions, (name) => mayHoldJobs(client, name))
  if (omitted.length > 0) warnOf(progress, { _tag: "queue-topics-not-backed-up", topics: omitted })
  yield* warnOfHidden(client, { selection, withGroups }, progress)
  return { complete: false, startedAt, clusterId, selection, withGroups, topics, ...groups }
})

/** Says what the backup may lack because ACLs filter the lists of topics and groups. */
export const warnOfHidden = Effect.fnUntraced(function* (
  client: KafkaClient,
  { selection, withGroups }: Pick<Manifest, "selection" | "withGroups">,
  progress: Progress
): Effect.fn.Return<void, ClientError> {
  if (!(yield* seesWhole(client, "topics")))
    warnOf(progress, selection.length === 0 ? { _tag: "backup-may-lack-topics" } : { _tag: "backup-may-lack-jobs" })
  if (withGroups && !(yield* seesWhole(client, "groups"))) warnOf(progress, { _tag: "backup-may-lack-groups" })
})

/** Workers create a dead-letter topic before they need it. A topic whose ends cannot be read gets the warning. */
const mayHoldJobs = (client: KafkaClient, name: string): Effect.Effect<boolean> =>
  name.startsWith(WAIT_PREFIX) || name.startsWith(RETRY_PREFIX)
    ? Effect.succeed(true)
    : Effect.match(rangesOf(client, name), {
        onSuccess: (ranges) => ranges.some(({ from, end }) => from < end),
        onFailure: () => true
      })

/** Returns each topic of the job queue that belongs to the named topics, but is not among them. */
export const omittedCompanions = (
  all: ReadonlyArray<Pick<TopicMetadata, "name">>,
  names: ReadonlySet<string>,
  { offsets, shareGroups = [] }: Pick<Manifest, "offsets" | "shareGroups">
): ReadonlyArray<string> => {
  const configs = new Map(shareGroups.map(({ group, configs }) => [group, configs]))
  const subscriptions = offsets
    .filter(({ group }) => configs.has(group))
    .map(({ group, topic }) => ({ group, topic, deadLetterTopic: configs.get(group)?.[DEAD_LETTER_TOPIC]?.trim() }))
  const topics = all.map(({ name }) => name!)
  const owners = companionsOf(topics, subscriptions)
  return topics.filter((name) => !names.has(name) && owners.get(name)?.some((owner) => names.has(owner)))
}

const planGroups = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlySet<string>,
  isFull: boolean,
  progress: Progress
): Effect.fn.Return<Pick<Manifest, "offsets" | "shareGroups">, ClientError> {
  // Apache Kafka lists denied groups too. The backup may skip one only if `warnOfHidden` says so.
  const isWhole = yield* seesWhole(client, "groups")
  const unlessDenied = <A, B>(call: Effect.Effect<A, ClientError>, fallback: B): Effect.Effect<A | B, ClientError> =>
    isWhole ? call : ifAllowed(call, fallback)
  const listed = yield* listGroups(client, { onlyDescribable: true })
  const groups = new Map(listed.map(({ groupId, groupType }) => [groupId, groupType === "share"]))
  for (const { message, reason } of yield* visibleCoordinatorFindings(client, "groups")) progress.warn(message, reason)
  for (const [group, isShare] of groups) {
    if (!isShare) continue
    const found = yield* unlessDenied(resolveGroup(client, group, false), undefined)
    if (found?.isShare) continue
    if (found) warnOf(progress, { _tag: "share-group-missing", group })
    groups.delete(group)
  }
  const byGroup = yield* Effect.forEach(
    groups,
    ([group, isShare]) =>
      Effect.map(unlessDenied(storedOffsets(client, { groupId: group, isShare }), []), (all) =>
        all.map(({ topic, partition, offset, metadata = "" }) => ({ group, topic, partition, offset, metadata }))
      ),
    { concurrency: REQUESTS_AT_A_TIME }
  )
  const offsets = byGroup.flat().filter(({ topic }) => topics.has(topic))
  const withOffsets = new Set(offsets.map(({ group }) => group))
  const shareGroups = yield* Effect.forEach(
    [...groups].filter(([group, isShare]) => isShare && (isFull || withOffsets.has(group))),
    ([group]) => saveShareGroup(client, group, progress),
    { concurrency: REQUESTS_AT_A_TIME }
  )
  return { offsets, shareGroups }
})

const planTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  {
    name,
    isOfQueue,
    replicationFactor
  }: Pick<SavedTopic, "name" | "replicationFactor"> & { readonly isOfQueue: boolean },
  progress: Progress
): Effect.fn.Return<SavedTopic, ClientError> {
  const topic = yield* client.atAny(() => client.placement(name))
  const configs: Record<string, string> = {}
  const inherited: Record<string, string> = {}
  for (const config of yield* Admin.topicConfigs(client, name)) {
    // Skip replication throttles, because their broker ids apply only to this cluster.
    if (config.value === null || config.name.endsWith(".throttled.replicas")) continue
    if (config.name === IMPORT_SOURCE) continue
    if (config.source === SET_ON_TOPIC) configs[config.name] = config.value
    else if (INHERITED.includes(config.name) && !isUnsetDefault(config.name, config.value))
      inherited[config.name] = config.value
  }
  const partitions = yield* Effect.forEach(
    topic.partitions.keys(),
    (partition) => planPartition(client, name, partition, isOfQueue, progress),
    { concurrency: REQUESTS_AT_A_TIME }
  )
  return { name, topicId: topic.topicId, replicationFactor, configs, inherited, partitions }
})

const planPartition = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partition: number,
  isOfQueue: boolean,
  progress: Progress
): Effect.fn.Return<SavedPartition, ClientError> {
  const queries = { startOffset: START, highWatermark: END }
  const { startOffset, highWatermark } = yield* offsetsOf(client, { topic, partition }, queries)
  // The saved offsets and marks may have passed a job whose copy is behind an open transaction, or still lacks its marker.
  const endOffset = yield* Effect.repeat(Admin.lastStableOffset(client, topic, partition), {
    while: (offset) => isOfQueue && offset < highWatermark,
    schedule: Schedule.spaced(TRANSACTION_POLL_MS),
    times: Math.ceil(client.timeoutMs / TRANSACTION_POLL_MS)
  })
  if (endOffset < highWatermark) {
    if (isOfQueue) yield* requireOneWriter(client, topic, partition, endOffset, highWatermark)
    warnOf(progress, { _tag: "backup-before-transaction", topic, partition, endOffset, highWatermark })
  }
  return { startOffset, endOffset }
})

/** Another writer's records behind an open transaction can be the only copies of jobs that were sent long before it. */
const requireOneWriter = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partition: number,
  start: number,
  end: number
): Effect.fn.Return<void, ClientError> {
  const { topicId } = yield* client.atAny(() => client.placement(topic))
  const writers = new Set<number>()
  for (let from = start; from < end && writers.size < 2;) {
    const page = yield* readNext(client, { topic, topicId, partition, from, end }, { ...BATCH_READ, isolationLevel: 0 })
    for (const batch of page.batches) writers.add(RecordBatch.producerId(batch, 0))
    from = page.nextOffset
  }
  if (writers.size < 2) return
  return yield* clientError(
    "unsupported",
    `The backup would lack jobs that are behind an open transaction in ${topic}-${partition}, at offset ${start}. ` +
      "Try again after it has ended. `chronik-effect transaction list` shows the open transactions."
  )
})
