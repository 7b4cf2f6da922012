/**
 * Fills the topics of a one-time backup, and finishes each complete one even if another one fails.
 *
 * A topic is closed with `import.source`, like one from an archive. If the cluster or the user cannot do that, the topic
 * stays open, and has temporary configs (`RestoreConfigs.ts`).
 */

import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import { MERGED_MAX } from "@chronik-effect/client/admin/MergeRules.ts"
import { isPermitted } from "@chronik-effect/client/admin/Permitted.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { hasTier } from "@chronik-effect/core/config/RestoredTier.ts"
import { REDRIVE_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { requireImportAccess } from "../import/Importer.ts"
import { setImportSources } from "../import/ImportState.ts"
import { makePace, UNPACED } from "../import/Pacing.ts"
import type { Configs } from "../import/TopicRequests.ts"
import { beginImports, closeTopic, importObstacle } from "./ClosedTopics.ts"
import type { Progress } from "./Progress.ts"
import { beginRestore, duringRestore, finishRestore } from "./RestoreConfigs.ts"
import { restoreMarks } from "./RestoreMarks.ts"
import { limitsRecords, newTopic, type Review, substituteFor, type TopicPlan } from "./RestorePlan.ts"
import {
  concernsOneTopic,
  type Fill,
  type Import,
  importPartitions,
  importTogether,
  isSmall,
  producePartitions,
  produceTogether,
  type TopicErrors
} from "./RestoreRecords.ts"
import type { PlannedGroups } from "./RestoreSteps.ts"

type Failure = ClientError | TransferError

export interface UnfinishedTopic extends TopicPlan {
  /** The configs that an open topic has until it is finished. A closed topic has none. */
  readonly temporary?: Configs
}

const isOpen = ({ temporary }: UnfinishedTopic): boolean => temporary !== undefined
const isRedriveLog = ({ name }: TopicPlan): boolean => name.startsWith(REDRIVE_PREFIX)

const canClose = Effect.fnUntraced(function* (
  client: KafkaClient,
  { name, existing }: TopicPlan,
  progress: Progress
): Effect.fn.Return<boolean, ClientError> {
  // Another product may accept `import.source`, and ignore it.
  if (yield* client.at(toAny(), (at) => Effect.succeed(at.offeredPrivately.size === 0))) return false
  if (yield* isPermitted(client, Operation.ALTER))
    return (yield* importObstacle(client, existing ? substituteFor(name) : name)) === undefined
  warnOf(progress, { _tag: "topics-stay-open" })
  return false
})

/** Returns the names of the topics to close. A restore continues in the way in which it began. */
export const chooseClosed = Effect.fnUntraced(function* (
  client: KafkaClient,
  pending: ReadonlyArray<TopicPlan>,
  { progress, obstacles }: Review
): Effect.fn.Return<ReadonlySet<string>, Failure> {
  const closed = pending.filter(({ current }) => current !== undefined)
  const empty = pending.filter(
    ({ current, restored }) => current === undefined && restored.every((count) => count === 0)
  )
  if (closed.length > 0) yield* obstacles.check(requireImportAccess(client, closed[0]!.name))
  if (empty.length > 0 && (yield* canClose(client, empty[0]!, progress))) closed.push(...empty)
  return new Set(closed.map(({ name }) => name))
})

export const withTemporaryConfigs = (
  client: KafkaClient,
  plan: TopicPlan
): Effect.Effect<UnfinishedTopic, ClientError> =>
  Effect.map(limitsRecords(client, plan), (limits) => ({ ...plan, temporary: duringRestore(plan.configs, limits) }))

/** An empty topic loses the same configs, whether it is closed or open. */
export function prepareTopic(
  client: KafkaClient,
  plan: UnfinishedTopic,
  progress: Progress
): Effect.Effect<void, Failure> {
  const { name, state, configs, temporary } = plan
  if (temporary === undefined)
    return closeTopic(client, plan, progress, (config) => config in duringRestore(configs, true))
  return state === "absent"
    ? Effect.asVoid(Admin.createTopic(client, newTopic(plan, temporary)))
    : beginRestore(client, name, temporary)
}

export interface Filling {
  /** Includes the topics that an earlier run has finished. */
  readonly plans: ReadonlyArray<TopicPlan>
  readonly unfinished: ReadonlyArray<UnfinishedTopic>
  readonly groups: PlannedGroups
  readonly canOffload: boolean
  readonly progress: Progress
}

const fillsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  plan: UnfinishedTopic,
  { progress, canOffload }: Filling
): Effect.fn.Return<ReadonlyArray<Fill>, Failure> {
  const { name: topic, restored } = plan
  const { topicId } = yield* client.retry(() => client.placement(topic, true))
  const messageBytesMax = Number(plan.configs["max.message.bytes"] ?? Number.POSITIVE_INFINITY)
  const isPaced = canOffload && hasTier(plan.configs) && (yield* isChronik(client))
  const pace = isPaced ? makePace(client, { topic, topicId }, progress.warn) : UNPACED
  const writing = { progress, messageBytesMax, pace }
  return plan.partitions.map((saved, partition) => ({
    target: { topic, topicId, partition },
    saved,
    offset: restored[partition]!,
    writing
  }))
})

const importsOf = (
  client: KafkaClient,
  plan: UnfinishedTopic,
  filling: Filling
): Effect.Effect<ReadonlyArray<Import>, Failure> =>
  Effect.map(fillsOf(client, plan, filling), (fills) =>
    fills.map((one) => ({ ...one, target: { ...one.target, source: plan.source } }))
  )

const writeTopic = (client: KafkaClient, plan: UnfinishedTopic, filling: Filling): Effect.Effect<void, Failure> =>
  isOpen(plan)
    ? Effect.flatMap(fillsOf(client, plan, filling), (fills) => producePartitions(client, fills, fills[0]!.writing))
    : Effect.flatMap(importsOf(client, plan, filling), (imports) => importPartitions(client, imports))

/** Topics that are worked on together. */
type Turn = ReadonlyArray<UnfinishedTopic>
/** A result for each topic of a turn, in order. */
type Results = ReadonlyArray<Result.Result<unknown, Failure>>

const isShared = ({ configs, partitions }: UnfinishedTopic): boolean => !hasTier(configs) && partitions.every(isSmall)

function sharedTurns(plans: ReadonlyArray<UnfinishedTopic>): ReadonlyArray<Turn> {
  const turns: Array<Array<UnfinishedTopic>> = []
  let room = 0
  for (const plan of plans) {
    if (plan.partitions.length > room) {
      turns.push([])
      room = MERGED_MAX
    }
    turns.at(-1)!.push(plan)
    room -= plan.partitions.length
  }
  return turns
}

/** Small topics share a turn, if all are closed or all are open. A tiered one may have to wait, which must not delay others. */
function turnsOf(plans: ReadonlyArray<UnfinishedTopic>): ReadonlyArray<Turn> {
  const others = plans.filter((plan) => !isRedriveLog(plan))
  return [
    ...plans.filter(isRedriveLog).map((log) => [log]),
    ...[...Map.groupBy(others.filter(isShared), isOpen).values()].flatMap(sharedTurns),
    ...others.filter((plan) => !isShared(plan)).map((plan) => [plan])
  ]
}

const writeTurn = Effect.fnUntraced(function* (
  client: KafkaClient,
  turn: Turn,
  filling: Filling
): Effect.fn.Return<Results> {
  if (turn.length === 1) return [yield* Effect.result(writeTopic(client, turn[0]!, filling))]
  const together = Effect.fnUntraced(function* <F>(
    partitionsOf: (
      client: KafkaClient,
      plan: UnfinishedTopic,
      filling: Filling
    ) => Effect.Effect<ReadonlyArray<F>, Failure>,
    write: (client: KafkaClient, page: ReadonlyArray<F>) => Effect.Effect<TopicErrors>
  ): Effect.fn.Return<Results> {
    const found = yield* forEachMerged(turn, (plan) => Effect.result(partitionsOf(client, plan, filling)))
    const page = found.flatMap((one) => (Result.isSuccess(one) ? one.success : []))
    const errors = yield* write(client, page)
    return turn.map(({ name }, at) => (errors.has(name) ? Result.fail(errors.get(name)!) : found[at]!))
  })
  return yield* isOpen(turn[0]!) ? together(fillsOf, produceTogether) : together(importsOf, importTogether)
})

/** Returns the topics for which `work` has succeeded, and the first error. Dead letters need their redrive log's marks. */
const tryEach = Effect.fnUntraced(function* (
  turns: ReadonlyArray<Turn>,
  work: (turn: Turn) => Effect.Effect<Results>
): Effect.fn.Return<{ readonly done: ReadonlyArray<UnfinishedTopic>; readonly error: Failure | undefined }> {
  const done: Array<UnfinishedTopic> = []
  let error: Failure | undefined
  let stops = false
  for (const turn of turns) {
    for (const [at, result] of (yield* work(turn)).entries()) {
      if (Result.isSuccess(result)) done.push(turn[at]!)
      else {
        error ??= result.failure
        stops ||= isRedriveLog(turn[at]!) || !concernsOneTopic(result.failure)
      }
    }
    if (stops) break
  }
  return { done, error }
})

const removeMarks = Effect.fnUntraced(function* (
  client: KafkaClient,
  plans: ReadonlyArray<UnfinishedTopic>
): Effect.fn.Return<void, Failure> {
  const open = plans.filter(isOpen)
  const turns = open.some(isRedriveLog) ? open.map((plan) => [plan]) : chunksOf(open, MERGED_MAX)
  const { error } = yield* tryEach(turns, (turn) =>
    forEachMerged(turn, (one) => Effect.result(finishRestore(client, one.name, one.configs, one.temporary!)))
  )
  yield* setImportSources(
    client,
    plans.filter((plan) => !isOpen(plan)).map(({ name }) => [name, undefined])
  )
  if (error !== undefined) return yield* error
})

/** A redrive log can get its translated marks only once it is open. */
export const finishTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  complete: ReadonlyArray<UnfinishedTopic>,
  { plans, groups, progress }: Filling
): Effect.fn.Return<void, Failure> {
  // A consumer that has started too early has reset its offset in an open topic. In a closed topic, it waits.
  if (complete.some(isOpen)) yield* groups.commit
  yield* removeMarks(client, complete.filter(isRedriveLog))
  yield* restoreMarks(client, new Map(plans.map((plan) => [plan.name, plan])), progress)
  yield* removeMarks(
    client,
    complete.filter((plan) => !isRedriveLog(plan))
  )
})

/** Writes all records. If that fails, it finishes the complete topics, unless they would lack a redrive log. */
export const writeTopics = Effect.fnUntraced(function* (
  client: KafkaClient,
  filling: Filling
): Effect.fn.Return<void, Failure> {
  const { unfinished } = filling
  yield* beginImports(
    client,
    unfinished.filter((plan) => !isOpen(plan))
  )
  const logs = unfinished.filter(isRedriveLog)
  const { done, error } = yield* tryEach(turnsOf(unfinished), (turn) => writeTurn(client, turn, filling))
  if (error === undefined) return
  if (done.length > logs.length)
    yield* Effect.catch(finishTopics(client, done, filling), ({ message: detail }) =>
      Effect.sync(() => warnOf(filling.progress, { _tag: "complete-topics-unfinished", detail }))
    )
  return yield* error
})
