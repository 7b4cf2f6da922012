/**
 * Restores the topics of a verified backup into a cluster. Every step can be repeated, so running the same command again
 * resumes an interrupted restore.
 */

import { describeGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import {
  type GroupRef,
  resolveGroup,
  storedOffsets,
  storeOffsets
} from "@chronik-effect/client/admin/GroupPositions.ts"
import { PAGED, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { Obstacles } from "../errors/Obstacles.ts"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { importMarks } from "../import/ImportState.ts"
import type { CheckedRestore } from "../import/Outline.ts"
import { checkGroupAccess, checkRoom, checkTopicAccess } from "./ClusterChecks.ts"
import type { SavedOffset, SavedShareGroup } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import {
  destinationOf,
  isBegun,
  markedTopic,
  outlineTopic,
  planTopic,
  type RestoreOptions,
  type Review,
  type TopicPlan
} from "./RestorePlan.ts"
import { type PlannedGroups, performSteps } from "./RestoreSteps.ts"
import { chooseClosed, finishTopics, prepareTopic, withTemporaryConfigs, writeTopics } from "./RestoreTopics.ts"
import { restoreShareConfigs } from "./ShareGroupConfigs.ts"
import type { VerifiedTopic } from "./Verify.ts"

export interface Restored {
  /** The number of records that an earlier run wrote. */
  readonly alreadyRestored: number
  /** The number of groups for which this run committed offsets. */
  readonly groups: number
}

export const countRecords = (topics: ReadonlyArray<VerifiedTopic>): number =>
  topics.flatMap(({ partitions }) => partitions).reduce((sum, { records }) => sum + records, 0)

/** Checks the topics, the groups and the cluster. Only the result's `run` changes anything. */
export const checkBackupRestore = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<VerifiedTopic>,
  options: RestoreOptions,
  progress: Progress,
  shareGroups: ReadonlyArray<SavedShareGroup> = []
): Effect.fn.Return<CheckedRestore<Restored, ClientError | TransferError>, ClientError | TransferError> {
  const cluster = yield* client.retry(() => client.metadata(null))
  const destination = yield* destinationOf(client, cluster.brokers)
  const obstacles = new Obstacles<ClientError | TransferError>()
  const review: Review = { destination, options, progress, obstacles }
  const plans = yield* planTopics(client, topics, cluster.topics, review)
  const offsets = options.withGroups
    ? plans.flatMap(({ name, partitions }) =>
        partitions.flatMap((partition) => partition.offsets.map((offset) => ({ ...offset, topic: name })))
      )
    : []
  const finished = new Set(plans.filter(({ state }) => state === "restored").map(({ name }) => name))
  const begun = plans.filter(isBegun).map(({ name }) => name)
  const groups = yield* planGroups(client, { offsets, shareGroups }, new Set([...finished, ...begun]), review)
  const pending = plans.filter(({ state }) => state !== "restored")
  const closed = yield* chooseClosed(client, pending, review)
  const writes = ({ name, state, partitions, restored }: TopicPlan): boolean =>
    partitions.some(({ records }, at) => records > restored[at]!) || (closed.has(name) && state === "unfinished")
  const operationsFor = (plan: TopicPlan): ReadonlyArray<Operation> => [
    ...(plan.state === "restored" ? [] : [Operation.ALTER_CONFIGS]),
    ...(writes(plan) ? [Operation.WRITE] : []),
    ...(groups.topics.has(plan.name) ? [Operation.READ] : [])
  ]
  yield* checkTopicAccess(client, new Map(plans.map((plan) => [plan.name, operationsFor(plan)])), review)
  const empty = plans.filter(({ restored }) => restored.every((count) => count === 0))
  const canOffload = yield* checkRoom(client, { pending, fresh: empty }, review)
  yield* obstacles.requireNone
  const alreadyRestored = plans.flatMap(({ restored }) => restored).reduce((sum, count) => sum + count, 0)
  const run = Effect.gen(function* () {
    const unfinished = yield* Effect.forEach(pending, (plan) =>
      closed.has(plan.name) ? Effect.succeed(plan) : withTemporaryConfigs(client, plan)
    )
    const filling = { plans, unfinished, groups, canOffload, progress }
    const [copy, finish] = [writeTopics(client, filling), finishTopics(client, unfinished, filling)]
    const steps = { topics: unfinished, total: countRecords(unfinished), groups, copy, finish }
    yield* performSteps({ ...steps, prepare: (plan) => prepareTopic(client, plan, progress) }, progress)
    return { alreadyRestored, groups: groups.count }
  })
  const outlines = pending.map((plan) => outlineTopic(plan, plan.savedName))
  return { outline: { topics: outlines, groups: groups.count, omissions: [], incomplete: [] }, run }
})

const planTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: ReadonlyArray<VerifiedTopic>,
  all: ReadonlyArray<TopicMetadata>,
  review: Review
): Effect.fn.Return<ReadonlyArray<TopicPlan>, ClientError | TransferError> {
  const existing = new Map(all.map((topic) => [topic.name, topic]))
  const names = topics.map(({ name }) => review.options.topics.get(name) ?? name)
  const { sources, open } = yield* importMarks(
    client,
    names.flatMap((name) => existing.get(name) ?? [])
  )
  const marked = names.map((name, at) => markedTopic(topics[at]!, name, existing.get(name), sources.get(name)))
  const isContinued = open.length > 0 || marked.some(isBegun)
  return yield* Effect.forEach(marked, (topic) => planTopic(client, topic, isContinued, review))
})

export interface SavedGroups {
  /** These have the topics' new names. */
  readonly offsets: ReadonlyArray<SavedOffset>
  readonly shareGroups: ReadonlyArray<SavedShareGroup>
}

/** Checks the groups, and changes nothing. */
export const planGroups = Effect.fnUntraced(function* (
  client: KafkaClient,
  { offsets, shareGroups }: SavedGroups,
  finished: ReadonlySet<string>,
  review: Review
): Effect.fn.Return<PlannedGroups, ClientError | TransferError> {
  const { options, progress, obstacles } = review
  const byGroup = Map.groupBy(offsets, ({ group }) => group)
  const shareIds = new Set(shareGroups.map(({ group }) => group))
  const refOf = (groupId: string): GroupRef => ({ groupId, isShare: shareIds.has(groupId) })
  const commits = yield* Effect.forEach(byGroup, ([group, saved]) =>
    obstacles.check(planGroup(client, refOf(group), saved, finished, review))
  )
  const groups = commits.flatMap((commit) => (commit?.length ? [commit] : []))
  for (const commit of groups) yield* obstacles.check(checkGroupAccess(client, commit[0]!.group))
  const commit = Effect.forEach(groups, (saved) => {
    const { group } = saved[0]!
    return Effect.mapError(storeOffsets(client, refOf(group), saved), (error) =>
      error.code === ErrorCode.UNKNOWN_MEMBER_ID || error.code === ErrorCode.NON_EMPTY_GROUP
        ? new TransferError({ _tag: "group-in-use", group })
        : error
    )
  })
  const configure = Effect.gen(function* () {
    const isFull = options.withGroups && options.topics.size === 0
    for (const saved of shareGroups) {
      if (isFull || byGroup.has(saved.group)) yield* restoreShareConfigs(client, saved, options.topics, progress)
    }
  })
  return { count: groups.length, topics: new Set(groups.flat().map(({ topic }) => topic)), commit, configure }
})

/** After a restore without the groups, retention has not kept their records. */
const warnOfDeleted = Effect.fnUntraced(function* (
  client: KafkaClient,
  offsets: ReadonlyArray<SavedOffset>,
  progress: Progress
): Effect.fn.Return<void, ClientError> {
  const warned = new Set<string>()
  const logs = yield* readOffsets(client, offsets, { start: START }, PAGED)
  for (const [at, { group, topic, offset }] of offsets.entries()) {
    if (warned.has(topic) || offset >= logs[at]!.start) continue
    warned.add(topic)
    warnOf(progress, { _tag: "group-records-deleted", group, topic })
  }
})

/**
 * Returns the offsets to commit. A group keeps its current offsets for the topics that an earlier run has finished
 * or begun to import (`finished`), because repeating a restore must not rewind consumers.
 */
const planGroup = Effect.fnUntraced(function* (
  client: KafkaClient,
  ref: GroupRef,
  saved: ReadonlyArray<SavedOffset>,
  finished: ReadonlySet<string>,
  { progress, obstacles }: Review
): Effect.fn.Return<ReadonlyArray<SavedOffset>, ClientError | TransferError> {
  const group = ref.groupId
  const found = yield* Effect.mapError(resolveGroup(client, group, ref.isShare), (error) =>
    error.kind === "unsupported"
      ? new TransferError({ _tag: "group-unsupported", group, detail: error.message })
      : error
  )
  if (found.isShare !== ref.isShare) return yield* new TransferError({ _tag: "group-type-differs", group })
  const ifUnknown = <A>(call: Effect.Effect<A, ClientError>, fallback: A) =>
    Effect.catch(call, (error) => (error.code === ErrorCode.GROUP_ID_NOT_FOUND ? Effect.succeed(fallback) : error))
  const committed = yield* ifUnknown(storedOffsets(client, ref), [])
  const current = new Map(
    committed.filter(({ topic }) => finished.has(topic)).map((one) => [`${one.topic}/${one.partition}`, one.offset])
  )
  if (saved.some(({ topic, partition, offset }) => (current.get(`${topic}/${partition}`) ?? offset) !== offset)) {
    warnOf(progress, { _tag: "group-offsets-kept", group })
  }
  const missing = saved.filter(({ topic, partition }) => !current.has(`${topic}/${partition}`))
  if (missing.length === 0) return missing
  yield* warnOfDeleted(
    client,
    missing.filter(({ topic }) => finished.has(topic)),
    progress
  )
  const members = yield* ifUnknown(
    Effect.map(describeGroup(client, group), ({ members }) => members.length),
    0
  )
  if (members > 0) obstacles.add(new TransferError({ _tag: "group-in-use", group }))
  return missing
})
