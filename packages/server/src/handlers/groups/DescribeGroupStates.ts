/** DescribeGroupStates (private): returns the states of one group's partitions, or the causes in all groups of this node. */
import type { Cause } from "@chronik-effect/core/conditions/GroupConditions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  DescribeGroupStatesApi,
  type DescribeGroupStatesRequest,
  type DescribeGroupStatesResponse
} from "@chronik-effect/core/protocol/private/DescribeGroupStates.ts"
import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { makeGroupReport } from "../../progress/GroupReport.ts"
import { type GroupSurvey, makeGroupSurvey } from "../../progress/GroupSurvey.ts"
import { PENDING_MS } from "../../progress/ShareCauses.ts"
import type { Handler } from "../request/Handler.ts"

type Item = DescribeGroupStatesResponse["items"][number]

export const make = Effect.gen(function* () {
  const [coordinator, metadata] = [yield* GroupCoordinator, yield* MetadataStore]
  const [survey, reportOf] = [yield* makeGroupSurvey, yield* makeGroupReport]
  const ofGroup = Effect.fnUntraced(function* (groupId: string) {
    const { errorCode, value } = yield* coordinator.standing(groupId)
    const rejections = coordinator.rejections(groupId)
    if (value === undefined) return { errorCode, rejections }
    const surveys: Array<GroupSurvey> = []
    yield* survey("exact")([value], (one) => surveys.push(one))
    const { positions, topics } = surveys[0]!
    const items: Array<Item> = []
    yield* forEachInSlices(positions, (one) => items.push({ groupId, topic: one.topic, json: JSON.stringify(one) }))
    return { items, isPartial: topics === undefined, rejections }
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
    const { causes, causesByCode, mayHavePendingLetters, unsurveyed, isPartial } = yield* reportOf("full")
    const first = new Set([...causesByCode.values(), causes].flatMap(({ items }) => items))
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
    handle: ({ groupId }) => (groupId === null ? ofAll : ofGroup(groupId))
  } satisfies Handler<DescribeGroupStatesRequest, DescribeGroupStatesResponse>
})
