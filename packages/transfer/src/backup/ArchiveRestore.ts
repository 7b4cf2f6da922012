/**
 * Restores topics from an archive into a running cluster, with their offsets (docs/internals/restore.md). A topic's
 * `import.source` says how far a run got, so every step can be repeated.
 */

import { END, PAGED, readOffsets } from "@chronik-effect/client/admin/LogOffsets.ts"
import { merging } from "@chronik-effect/client/admin/MergedRequests.ts"
import { replicationFactorOf } from "@chronik-effect/client/admin/ReplicationFactors.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import type { Configs } from "@chronik-effect/core/archive/ClusterState.ts"
import { hasTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { type Acl, covers, Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import type { ArchiveError } from "../archive/Documents.ts"
import { Obstacles } from "../errors/Obstacles.ts"
import { TransferError } from "../errors/TransferError.ts"
import { type GroupPosition, readGroups } from "../import/ArchivedGroups.ts"
import { requireImportAccess } from "../import/Importer.ts"
import { importSources } from "../import/ImportState.ts"
import { meetKnownLosses } from "../import/KnownLosses.ts"
import { Losses, type LostOffsets } from "../import/Losses.ts"
import { openAmong } from "../import/OpenTopics.ts"
import { type CheckedRestore, outlineOf, outlinePoint, type RestoreOutline } from "../import/Outline.ts"
import type { Point } from "../import/Point.ts"
import { copyLogs, logsOf, openTopics, sourceOf } from "../import/RestoreLogs.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveOptions, type Choice, type ChosenTarget, chooseTopics, partsOf } from "./ArchiveChoice.ts"
import { beginImports, closeTopic, importObstacle } from "./ClosedTopics.ts"
import { checkRoom, checkTopicAccess } from "./ClusterChecks.ts"
import type { Progress } from "./Progress.ts"
import { warnOfOmittedJobs } from "./QueueTopics.ts"
import { planGroups, type SavedGroups } from "./RestoreGroups.ts"
import {
  checkSource,
  destinationOf,
  hasHeldRecords,
  isBegun,
  type Marked,
  outlineTopic,
  planConfigs,
  type Review,
  substituteFor,
  type TopicShape,
  topicConflict
} from "./RestorePlan.ts"
import { performSteps } from "./RestoreSteps.ts"
import { reviewEach } from "./ReviewEach.ts"

type Failure = ClientError | TransferError | ArchiveError | StoreError

interface Plan extends ChosenTarget, TopicShape, Marked {}

export const archivedBytes = ({ targets }: Choice): number =>
  bytesOf(targets.flatMap(({ point, topic }) => logsOf(point.catalog, topic).flatMap(({ extents }) => extents)))

export interface ArchiveRestored extends Choice {
  /** The number of groups for which this run committed offsets. */
  readonly groups: number
  readonly lost: ReadonlyArray<LostOffsets>
}

/** Checks the point, the topics, the groups and the cluster. Only the result's `run` changes anything. */
export const checkArchiveRestore = Effect.fnUntraced(function* (
  client: KafkaClient,
  store: ObjectStore,
  options: ArchiveOptions,
  progress: Progress
): Effect.fn.Return<CheckedRestore<ArchiveRestored, Failure>, Failure> {
  const cluster = yield* client.retry(() => client.metadata(null))
  const names = new Set(options.topics.values())
  const existing = cluster.topics.filter(({ name }) => names.size === 0 || names.has(name!))
  const sources = yield* importSources(client, existing)
  const { obstacles: doubts, ...choice } = yield* chooseTopics(store, options, sources, progress)
  const obstacles = new Obstacles<Failure>(doubts)
  const { targets } = choice
  if (targets.length > 0) yield* obstacles.check(checkSupport(client, targets[0]!.name))
  if (!options.allowUnprotected) yield* obstacles.check(checkProtection(client, targets))
  const review: Review = { destination: yield* destinationOf(client, cluster.brokers), options, progress, obstacles }
  const byName = new Map(existing.map((topic) => [topic.name, topic]))
  const plans = yield* reviewEach(targets, review, (target, own) =>
    planTopic(client, { ...shapeOf(target), existing: byName.get(target.name), current: sources.get(target.name) }, own)
  )
  const begun = new Set(plans.filter(isBegun).map(({ name }) => name))
  const { warn } = progress
  const policy = { skips: options.skipsDamaged === true, flag: "--skip-damaged", warn }
  const parts = partsOf(choice).map((part) => ({ ...part, losses: new Losses(store, part.point, policy) }))
  const saved = (yield* obstacles.check(groupsOf(client, store, parts, review))) ?? {
    offsets: [],
    shareGroups: []
  }
  const groups = yield* planGroups(client, saved, begun, review)
  yield* checkTopicAccess(client, new Map(plans.map((plan) => [plan.name, operationsFor(plan, groups.topics)])), review)
  // An interrupted run may have copied the packs that are damaged by now, and has used some of the space.
  const fresh = plans.filter((plan) => !isBegun(plan))
  const surveys = yield* Effect.forEach(parts, ({ point, losses }) => {
    const logs = fresh.flatMap((plan) => (plan.point === point ? logsOf(point.catalog, plan.topic) : []))
    return obstacles.check(meetKnownLosses(store, point.timeline, logs, losses))
  })
  const canOffload = yield* checkRoom(client, { pending: plans, fresh }, review)
  yield* obstacles.requireNone
  const found = yield* outlinePoint(store, choice.point, {
    scope: names.size > 0 ? "named" : "topics",
    parts: parts.map(({ point, targets }) => ({ point, names: targets.map(({ topic }) => topic.name) }))
  })
  const copy = copyTopics(client, store, { plans, parts, canOffload }, progress)
  // A repeated run would reject a topic that is already open.
  const finish = openTopics(client, plans)
  const steps = { topics: plans, total: archivedBytes(choice), groups, copy, finish }
  const run = Effect.map(
    performSteps({ ...steps, prepare: (plan) => closeTopic(client, plan, progress) }, progress),
    () => ({ ...choice, groups: groups.count, lost: parts.flatMap(({ losses }) => losses.lost) })
  )
  const outline: RestoreOutline = {
    ...found,
    topics: plans.map((plan) => ({ ...outlineTopic(plan, plan.topic.name), ...outlineOf(plan.point) })),
    groups: groups.count,
    omissions: [...found.omissions, ...parts.flatMap(({ losses }) => losses.omissions)],
    incomplete: surveys.every(Boolean) ? found.incomplete : [...found.incomplete, "archived-objects"]
  }
  return { outline, run }
})

const planTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  saved: Plan,
  review: Review
): Effect.fn.Return<Plan, ClientError | TransferError> {
  const { existing } = saved
  const { obstacles, options } = review
  if (existing !== undefined) yield* obstacles.check(checkExisting(client, saved, existing, options))
  return (yield* obstacles.check(planConfigs(client, saved, existing, review))) ?? saved
})

interface Work {
  readonly canOffload: boolean
  readonly plans: ReadonlyArray<Plan>
  readonly parts: ReadonlyArray<{ readonly point: Point; readonly losses: Losses }>
}

const copyTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  store: ObjectStore,
  { plans, parts, canOffload }: Work,
  progress: Progress
): Effect.fn.Return<void, Failure> {
  yield* beginImports(client, plans)
  const filled = plans.map((plan) => ({ ...plan, isTiered: canOffload && hasTier(plan.configs) }))
  for (const { point, losses } of parts) {
    const own = filled.filter((plan) => plan.point === point)
    yield* merging(copyLogs(client, store, point, own, progress, losses))
  }
})

/** The last step sets a log's start offset with DeleteRecords. */
const operationsFor = ({ point, topic, name }: Plan, read: ReadonlySet<string>): Array<Operation> => [
  Operation.WRITE,
  Operation.ALTER_CONFIGS,
  ...(read.has(name) ? [Operation.READ] : []),
  ...(logsOf(point.catalog, topic).some(({ startOffset }) => startOffset > 0) ? [Operation.DELETE] : [])
]

const shapeOf = ({ point, topic, name }: ChosenTarget): Omit<Plan, "existing" | "current"> => ({
  ...topic,
  point,
  topic,
  name,
  savedName: topic.name,
  source: sourceOf(point, topic),
  inherited: point.catalog.state.topicDefaults,
  partitions: logsOf(point.catalog, topic).map(({ extents }) => ({
    bytes: bytesOf(extents),
    oldestTimestamp: extents.reduce(
      (least, { maxTimestamp }) => (maxTimestamp < 0 ? least : Math.min(least, maxTimestamp)),
      Number.POSITIVE_INFINITY
    )
  }))
})

/** Fails if the cluster or the user cannot write at chosen offsets. Later steps report the other errors. */
const checkSupport = Effect.fnUntraced(function* (client: KafkaClient, topic: string): Effect.fn.Return<void, Failure> {
  const detail = yield* importObstacle(client, substituteFor(topic))
  if (detail !== undefined) return yield* new TransferError({ _tag: "import-unsupported", detail })
  yield* requireImportAccess(client, topic)
})

/** Fails if every client could read a topic that the archive's ACLs protect. A restore of topics copies no ACL. */
const checkProtection = Effect.fnUntraced(function* (
  client: KafkaClient,
  targets: ReadonlyArray<ChosenTarget>
): Effect.fn.Return<void, Failure> {
  const secured = targets.filter(({ point }) => point.catalog.state.acls.length > 0)
  if (secured.length === 0) return
  const { hasAuthorizer, names } = yield* openAmong(
    client,
    secured.map(({ name }) => name)
  )
  const open = new Set(names)
  // A cluster with an authorizer may be the archived one, in which a topic without ACLs was open too.
  const wasProtected = ({ point, topic }: ChosenTarget): boolean =>
    !hasAuthorizer ||
    point.catalog.state.acls.some((acl) => acl.resourceType === ResourceType.TOPIC && covers(acl as Acl, topic.name))
  const topics = secured.filter((one) => open.has(one.name) && wasProtected(one)).map(({ name }) => name)
  if (topics.length > 0) return yield* new TransferError({ _tag: "topics-exposed", names: topics, hasAuthorizer })
})

/** Fails unless the topic has always been empty, or is an unfinished restore of the same topic and point. */
const checkExisting = Effect.fnUntraced(function* (
  client: KafkaClient,
  plan: Plan,
  existing: TopicMetadata,
  { replicationFactor }: Review["options"]
): Effect.fn.Return<void, ClientError | TransferError> {
  const { name, topic, current } = plan
  const conflict = (reason: string) => Effect.fail(topicConflict(topic.name, name, reason))
  yield* checkSource(plan)
  const { partitions } = existing
  const replicas = yield* replicationFactorOf(client, existing)
  if (replicas !== (replicationFactor ?? replicas))
    return yield* conflict(`its replication factor is ${replicas}, not ${replicationFactor}`)
  if (partitions.length > topic.partitions)
    return yield* conflict(`its partition count is ${partitions.length}, not ${topic.partitions}`)
  if (current !== undefined) return
  const places = partitions.map((_, partition) => ({ topic: name, partition }))
  const logs = yield* readOffsets(client, places, { end: END }, PAGED)
  if (logs.some(({ end }) => end > 0)) return yield* Effect.fail(hasHeldRecords(plan))
})

/** Each topic gets the offsets of its own point. A share group gets its configs from the newest point that it needs. */
const groupsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  store: ObjectStore,
  parts: ReadonlyArray<Choice & { readonly losses: Losses }>,
  { options: { withGroups }, progress }: Review
): Effect.fn.Return<SavedGroups, Failure> {
  const names = new Map(parts.flatMap(({ targets }) => targets.map(({ topic, name }) => [topic.name, name] as const)))
  const shareConfigs = new Map<string, Configs>()
  const offsets: Array<GroupPosition> = []
  for (const { point, targets, losses } of parts.toSorted((a, b) => a.point.name.timeMs - b.point.name.timeMs)) {
    const all = withGroups ? yield* readGroups(store, point.timeline, point.catalog, losses) : []
    const own = new Set(targets.map(({ topic }) => topic.name))
    for (const one of all) if (own.has(one.topic) && one.offset >= 0) offsets.push(one)
    const configs = new Map(point.catalog.state.groupConfigs.map(({ name, configs }) => [name, configs]))
    for (const { group, isShare } of all) if (isShare) shareConfigs.set(group, configs.get(group) ?? {})
  }
  const shareGroups = Array.from(shareConfigs, ([group, configs]) => ({ group, configs }))
  const topics = new Map<string, boolean>()
  for (const {
    point: { catalog }
  } of parts)
    for (const topic of catalog.state.topics)
      topics.set(topic.name, topics.get(topic.name) || logsOf(catalog, topic).some(({ extents }) => extents.length > 0))
  yield* warnOfOmittedJobs(client, { topics, offsets, shareGroups }, names, progress)
  return { offsets: offsets.map((one) => ({ ...one, topic: names.get(one.topic)! })), shareGroups }
})
