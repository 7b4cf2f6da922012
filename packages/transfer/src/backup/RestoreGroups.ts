/** Checks the groups of a restore, from a backup or an archive, and plans their offsets and configs. */

import {
  type DescribedGroup,
  describeGroupsAt,
  setGroupOffsetsAt,
  type TopicPartition
} from "@chronik-effect/client/admin/GroupAdmin.ts"
import { type GroupRef, resolveFound, type StoredOffset } from "@chronik-effect/client/admin/GroupPositions.ts"
import { offsetsOfGroups } from "@chronik-effect/client/admin/GroupReader.ts"
import { askAboutGroups, type ByGroup, resultOf } from "@chronik-effect/client/admin/GroupRouting.ts"
import { PAGED, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import { lookUpShareGroups, type ShareLookup, setShareOffsetsAt } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { isError } from "@chronik-effect/client/connection/Leaders.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import { warnOf } from "../import/CopyReason.ts"
import { checkGroupAccess } from "./ClusterChecks.ts"
import type { SavedOffset, SavedShareGroup } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import type { Review } from "./RestorePlan.ts"
import type { PlannedGroups } from "./RestoreSteps.ts"
import { reviewEach } from "./ReviewEach.ts"
import { restoreShareConfigs } from "./ShareGroupConfigs.ts"

/** Each page has the client's timeout for its retries. */
const COMMITS_PER_PAGE = 128
const COMMITS_AT_ONCE = 16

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
  const { options, progress } = review
  const byGroup = Map.groupBy(offsets, ({ group }) => group)
  const shareIds = new Set(shareGroups.map(({ group }) => group))
  const refOf = (groupId: string): GroupRef => ({ groupId, isShare: shareIds.has(groupId) })
  const refs = Array.from(byGroup.keys(), refOf)
  const found = yield* readGroups(client, refs)
  const commits = yield* reviewEach(refs, review, (ref, own) =>
    own.obstacles.check(planGroup({ ref, saved: byGroup.get(ref.groupId)!, found, finished }, own))
  )
  const groups = commits.flatMap((commit) => (commit?.length ? [commit] : []))
  const late = groups.flat().filter(({ topic }) => finished.has(topic))
  yield* review.obstacles.check(warnOfDeleted(client, late, progress))
  yield* checkGroupAccess(
    client,
    groups.map((commit) => commit[0]!.group),
    review
  )
  const commit = Effect.forEach(chunksOf(groups, COMMITS_PER_PAGE), (page) => commitPage(client, page, shareIds), {
    discard: true
  })
  const isFull = options.withGroups && options.topics.size === 0
  const configure = Effect.asVoid(
    forEachMerged(
      shareGroups.filter(({ group }) => isFull || byGroup.has(group)),
      (saved) => restoreShareConfigs(client, saved, options.topics, progress)
    )
  )
  return { count: groups.length, topics: new Set(groups.flat().map(({ topic }) => topic)), commit, configure }
})

/** Kafka's protocol commits the offsets of one group per request, so the groups share only the lookup of their coordinators. */
const commitPage = Effect.fnUntraced(function* (
  client: KafkaClient,
  page: ReadonlyArray<ReadonlyArray<SavedOffset>>,
  shareIds: ReadonlySet<string>
): Effect.fn.Return<void, ClientError | TransferError> {
  const byGroup = new Map(page.map((saved) => [saved[0]!.group, saved]))
  const results = yield* askAboutGroups<void>(client, [...byGroup.keys()], (connection, ids) => {
    const commit = (id: string): Effect.Effect<void | ClientError, ClientError> =>
      Effect.catch(
        (shareIds.has(id) ? setShareOffsetsAt : setGroupOffsetsAt)(connection, id, byGroup.get(id)!),
        (error) => (error.kind === "broker" ? Effect.succeed(error) : Effect.fail(error))
      )
    const all = Effect.forEach(ids, commit, { concurrency: COMMITS_AT_ONCE })
    return Effect.map(all, (errors) => new Map(ids.map((id, at) => [id, errors[at]])))
  })
  for (const [group, error] of results) {
    if (!isError(error)) continue
    const isInUse = error.code === ErrorCode.UNKNOWN_MEMBER_ID || error.code === ErrorCode.NON_EMPTY_GROUP
    return yield* isInUse ? new TransferError({ _tag: "group-in-use", group }) : error
  }
})

/** What the cluster has under the ids of the saved groups. A group whose lookup has failed is not asked about again. */
interface FoundGroups {
  readonly lookups: ByGroup<ShareLookup>
  readonly offsets: ByGroup<ReadonlyArray<StoredOffset>>
  readonly described: ByGroup<DescribedGroup>
}

const readGroups = Effect.fnUntraced(function* (
  client: KafkaClient,
  refs: ReadonlyArray<GroupRef>
): Effect.fn.Return<FoundGroups> {
  const idsOf = (some: ReadonlyArray<GroupRef>): Array<string> => some.map(({ groupId }) => groupId)
  const lookups = yield* askAboutGroups(client, idsOf(refs), lookUpShareGroups)
  const readable = refs.filter(({ groupId }) => !isError(lookups.get(groupId)))
  const offsets = yield* offsetsOfGroups(client, readable)
  return { lookups, offsets, described: yield* askAboutGroups(client, idsOf(readable), describeGroupsAt) }
})

const placeOf = ({ topic, partition }: TopicPartition): string => `${topic}/${partition}`

/** After a restore without the groups, retention has not kept their records. */
const warnOfDeleted = Effect.fnUntraced(function* (
  client: KafkaClient,
  offsets: ReadonlyArray<SavedOffset>,
  progress: Progress
): Effect.fn.Return<void, ClientError> {
  const places = [...new Map(offsets.map((one) => [placeOf(one), one])).values()]
  const logs = yield* readOffsets(client, places, { start: START }, PAGED)
  const starts = new Map(places.map((one, at) => [placeOf(one), logs[at]!.start]))
  const warned = new Set<string>()
  for (const one of offsets) {
    const { group, topic, offset } = one
    if (warned.has(`${topic}/${group}`) || offset >= starts.get(placeOf(one))!) continue
    warned.add(`${topic}/${group}`)
    warnOf(progress, { _tag: "group-records-deleted", group, topic })
  }
})

interface GroupCase {
  readonly ref: GroupRef
  readonly saved: ReadonlyArray<SavedOffset>
  readonly found: FoundGroups
  readonly finished: ReadonlySet<string>
}

/**
 * Returns the offsets to commit. A group keeps its current offsets for the topics that an earlier run has finished
 * or begun to import (`finished`), because repeating a restore must not rewind consumers.
 */
const planGroup = Effect.fnUntraced(function* (
  { ref, saved, found, finished }: GroupCase,
  { progress, obstacles }: Review
): Effect.fn.Return<ReadonlyArray<SavedOffset>, ClientError | TransferError> {
  const group = ref.groupId
  const ifKnown = <A>(results: ByGroup<A>): Effect.Effect<A | undefined, ClientError> =>
    Effect.catch(resultOf(group)(results), (error) =>
      error.code === ErrorCode.GROUP_ID_NOT_FOUND ? Effect.undefined : error
    )
  const resolving = Effect.flatMap(resultOf(group)(found.lookups), (lookup) =>
    resolveFound(ref, lookup, ifKnown(found.described))
  )
  const { isShare } = yield* Effect.mapError(resolving, (error) =>
    error.kind === "unsupported"
      ? new TransferError({ _tag: "group-unsupported", group, detail: error.message })
      : error
  )
  if (isShare !== ref.isShare) return yield* new TransferError({ _tag: "group-type-differs", group })
  const committed = (yield* ifKnown(found.offsets)) ?? []
  const current = new Map(committed.filter(({ topic }) => finished.has(topic)).map((one) => [placeOf(one), one.offset]))
  if (saved.some((one) => (current.get(placeOf(one)) ?? one.offset) !== one.offset)) {
    warnOf(progress, { _tag: "group-offsets-kept", group })
  }
  const missing = saved.filter((one) => !current.has(placeOf(one)))
  if (missing.length === 0) return missing
  const members = (yield* ifKnown(found.described))?.members.length ?? 0
  if (members > 0) obstacles.add(new TransferError({ _tag: "group-in-use", group }))
  return missing
})
