/** DescribeGroupStates (private): returns the states of some groups' partitions, or the causes in all groups of this node. */

import type { Cause } from "@chronik-effect/core/conditions/GroupConditions.ts"
import type { GroupStanding } from "@chronik-effect/core/group/GroupStandings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  DescribeGroupStatesApi,
  type DescribeGroupStatesRequest,
  type DescribeGroupStatesResponse
} from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import { forEachInSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { makeGroupReport } from "../../progress/GroupReport.ts"
import { type GroupSurvey, makeGroupSurvey } from "../../progress/GroupSurvey.ts"
import { PENDING_MS } from "../../progress/ShareCauses.ts"
import { type GroupThrottles, makeThrottles } from "../../progress/Throttles.ts"
import type { Handler } from "../request/Handler.ts"

type Item = DescribeGroupStatesResponse["items"][number]

/** A response takes no further group once it has this many of either. */
const GROUPS_MAX = 256
const POSITIONS_MAX = 5_000

const listOf = ({ quotas, isComplete }: GroupThrottles) => ({
  throttled: Array.from(quotas, ([memberId, quota]) => ({ memberId, quota })),
  listsAllThrottled: isComplete
})

type ThrottlesOf = (groupId: string) => Effect.Effect<GroupThrottles>

const itemsOf = Effect.fnUntraced(function* (surveys: ReadonlyArray<GroupSurvey>, throttlesOf: ThrottlesOf) {
  const items: Array<Item> = []
  for (const { groupId, positions } of surveys) {
    const { mark } = yield* throttlesOf(groupId)
    yield* forEachInSlices(positions, (one) => {
      const json = JSON.stringify({ ...one, state: mark(one.topic, one.partition, one.state) })
      items.push({ groupId, topic: one.topic, json })
    })
  }
  return items
})

/** Adds the quota to each cause whose member is throttled. */
const withThrottles = Effect.fnUntraced(function* (causes: Iterable<Cause>, throttlesOf: ThrottlesOf) {
  const marked: Array<Cause> = []
  const known = new Map<string, GroupThrottles>()
  for (const cause of causes) {
    const { reason } = cause
    yield* pace
    if ("state" in reason) {
      const { mark } = known.get(reason.group) ?? known.getOrInsert(reason.group, yield* throttlesOf(reason.group))
      marked.push({ ...cause, reason: { ...reason, state: mark(reason.topic, reason.partition, reason.state) } })
    } else marked.push(cause)
  }
  return marked
})

export const make = Effect.gen(function* () {
  const [coordinator, metadata] = [yield* GroupCoordinator, yield* MetadataStore]
  const [survey, reportOf] = [yield* makeGroupSurvey, yield* makeGroupReport]
  const throttles = yield* makeThrottles
  const ofGroups = Effect.fnUntraced(function* (first: string, more: ReadonlyArray<string>, includeMembers: boolean) {
    const standings: Array<GroupStanding> = []
    const covered: Array<{ groupId: string; errorCode: number }> = []
    let size = 0
    for (const groupId of new Set([first, ...more.slice(0, GROUPS_MAX - 1)])) {
      if (size >= POSITIONS_MAX) break
      yield* pace
      const { errorCode, value } = yield* coordinator.standing(groupId)
      covered.push({ groupId, errorCode })
      if (value !== undefined) standings.push(value)
      size += value?.standings.length ?? 0
    }
    const rejections = coordinator.rejections(first)
    const surveys: Array<GroupSurvey> = []
    const surveyed = standings.length > 0 ? survey("exact")(standings, (one) => surveys.push(one)) : Effect.void
    const [, throttlesOf] = yield* Effect.all([surveyed, throttles], { concurrency: 2 })
    const items = yield* itemsOf(surveys, throttlesOf)
    const members = includeMembers && {
      rebalances: coordinator.rebalances(first),
      ...listOf(yield* throttlesOf(first))
    }
    const isPartial = surveys.some(({ topics }) => topics === undefined)
    return { errorCode: covered[0]!.errorCode, items, isPartial, rejections, moreGroups: covered.slice(1), ...members }
  })
  /** Only a second look tells a dead letter that cannot be written from one that is on its way. */
  const pendingLetters = Effect.fnUntraced(function* (groupIds: ReadonlySet<string>) {
    const found: Array<Cause> = []
    if (groupIds.size > 0) yield* Effect.sleep(PENDING_MS + 1)
    const again = survey("local")
    for (const groupId of groupIds) {
      const { value } = yield* coordinator.standing(groupId)
      yield* again(value ? [value] : [], ({ topics = [] }) => found.push(...topics.flatMap(({ causes }) => causes)))
    }
    return found.filter(({ reason }) => reason._tag === "dead-letters-pending")
  })
  const ofAll = Effect.gen(function* () {
    const [report, throttlesOf] = yield* Effect.all([reportOf("full"), throttles], { concurrency: 2 })
    const { causes, causesByCode, mayHavePendingLetters, unsurveyed, isPartial } = report
    const first = yield* withThrottles(
      new Set([...causesByCode.values(), causes].flatMap(({ items }) => items)),
      throttlesOf
    )
    const items: Array<Item> = []
    const send = (cause: Cause): unknown =>
      items.push({ groupId: cause.reason.group, topic: cause.reason.topic, json: JSON.stringify(cause) })
    const isSeenAgain = ({ reason }: Cause): boolean =>
      reason._tag === "dead-letters-pending" && mayHavePendingLetters.has(reason.group)
    yield* forEachInSlices(yield* pendingLetters(mayHavePendingLetters), send)
    yield* forEachInSlices(first, (cause) => isSeenAgain(cause) || send(cause))
    const lacksLeader =
      metadata
        .image()
        .topic(OFFSETS_TOPIC)
        ?.partitions.some(({ leader }) => leader < 0) === true
    return { errorCode: ErrorCode.NONE, items, isPartial: isPartial || lacksLeader || unsurveyed + causes.omitted > 0 }
  })
  return {
    api: DescribeGroupStatesApi,
    handle: ({ groupId, moreGroupIds, includeMembers }) =>
      groupId === null ? ofAll : ofGroups(groupId, moreGroupIds, includeMembers)
  } satisfies Handler<DescribeGroupStatesRequest, DescribeGroupStatesResponse>
})
