/**
 * Restores the topics of a verified backup into a cluster. Every step can be repeated, so running the same command again
 * resumes an interrupted restore.
 */

import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import { Obstacles } from "../errors/Obstacles.ts"
import type { TransferError } from "../errors/TransferError.ts"
import { importMarks } from "../import/ImportState.ts"
import type { CheckedRestore } from "../import/Outline.ts"
import { checkRoom, checkTopicAccess } from "./ClusterChecks.ts"
import { checkExistingTopics } from "./ExistingTopics.ts"
import type { SavedShareGroup } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import { planGroups } from "./RestoreGroups.ts"
import {
  destinationOf,
  isBegun,
  markedTopic,
  outlineTopic,
  planConfigs,
  type RestoreOptions,
  type Review,
  type TopicPlan
} from "./RestorePlan.ts"
import { performSteps } from "./RestoreSteps.ts"
import { chooseClosed, finishTopics, prepareTopic, withTemporaryConfigs, writeTopics } from "./RestoreTopics.ts"
import { reviewEach } from "./ReviewEach.ts"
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
    const unfinished = yield* forEachMerged(pending, (plan) =>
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
  const earlier = yield* checkExistingTopics(client, marked, isContinued, review)
  return yield* reviewEach(marked, review, (topic, own): Effect.Effect<TopicPlan, ClientError | TransferError> => {
    const found = earlier.get(topic) ?? { state: "absent" as const, restored: topic.partitions.map(() => 0) }
    if (found.state === "restored") return Effect.succeed({ ...topic, ...found })
    const planned = own.obstacles.check(planConfigs(client, topic, topic.existing, own))
    return Effect.map(planned, (plan = topic) => ({ ...plan, ...found }))
  })
})
