/** Admin handlers for consumer groups and share groups. */

import { coordinatorFindings } from "@chronik-effect/client/admin/Coordinators.ts"
import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { membershipOf } from "@chronik-effect/client/admin/GroupMembers.ts"
import { lagsOf } from "@chronik-effect/client/admin/GroupPositions.ts"
import { statesOfGroups, withStates } from "@chronik-effect/client/admin/GroupStates.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withLagTimes } from "@chronik-effect/client/consume/GroupLagTimes.ts"
import { LagTimes } from "@chronik-effect/client/consume/LagTimes.ts"
import { deleteGroupAndRetries } from "@chronik-effect/client/letters/GroupDeletion.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { type Deliveries, sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { worstOf } from "@chronik-effect/core/model/GroupCauses.ts"
import {
  type GroupProgress,
  type LagPosition,
  type LagTotal,
  MEASURED_GROUPS_MAX,
  totalLag
} from "@chronik-effect/core/model/Lag.ts"
import type { Diagnosis } from "@chronik-effect/core/model/StateTexts.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { deleteOffsets } from "@chronik-effect/plans/kinds/GroupKinds.ts"
import { movesOf, resetGroup } from "@chronik-effect/plans/kinds/ResetKind.ts"
import { Clock, Effect, Semaphore } from "effect"
import type { ShareGroups } from "../../share/ShareGroups.ts"
import { sharePosition } from "../../share/ShareProgress.ts"
import { type InternalClient, pageOf } from "../caller/InternalClient.ts"
import type { Allows } from "../caller/Permissions.ts"
import { shareProgress } from "../caller/ShareProgress.ts"
import { groupLags } from "./GroupLags.ts"
import { consumersOf } from "./TopicUsage.ts"

/** The number of share groups whose lag is computed concurrently. */
const CONCURRENCY = 4
/** The offset that Kafka's protocol uses for an unknown offset. */
const UNKNOWN_OFFSET = -1
const ROUND = { first: 20, groupsMax: 100, positions: 5_000 }
/** The groups that a page reaches after this long get their lag, but no diagnosis. */
const STATES_MS = 5_000
const LAG_LIMITS = { readsPerLeader: 500, readsPerRequest: 128, timeoutMs: 2_000 }

interface Sources {
  /** Kafka's protocol silently omits the offsets in hidden topics, so only the node can tell that a total lacks them. */
  readonly unrestricted: InternalClient
  readonly shares: ShareGroups["Service"]
  readonly allows: Allows
  readonly node: object
}

const summaryOf = ({ groupId, groupType, groupState }: GroupAdmin.GroupListing) => ({
  group: groupId,
  type: groupType,
  state: groupState
})

const visibleTo =
  ({ allows }: Sources) =>
  (topic: string): boolean =>
    allows(onTopic("DESCRIBE", topic))

/** Retries while the group's coordinator moves or loads. With a topic, it covers only that topic. */
const progressOfShares = Effect.fnUntraced(function* (
  client: KafkaClient,
  sources: Sources,
  group: string,
  topic?: string
) {
  const all = yield* client.retry(() => shareProgress(sources.shares, group))
  const chosen = all.filter((one) => topic === undefined || one.topic === topic)
  const visible = chosen.filter((one) => visibleTo(sources)(one.topic))
  return {
    isShare: true,
    positions: visible.map((one) => ({ ...sharePosition(one), deliveries: sumDeliveries([one]) })),
    unassigned: [],
    hasHiddenTopics: visible.length < chosen.length,
    deliveries: sumDeliveries(visible)
  }
})

/** A listed group has no totals if it was deleted since, or if share groups are disabled. */
const shareTotals = (kafka: InternalClient, sources: Sources, group: string, topic: string | undefined) =>
  kafka.request((client) =>
    progressOfShares(client, sources, group, topic).pipe(
      Effect.map((progress) => ({ ...totalLag(progress), deliveries: progress.deliveries })),
      Effect.catchIf(
        ({ code }) => code === ErrorCode.GROUP_ID_NOT_FOUND,
        () => Effect.undefined
      )
    )
  )

type Position = LagPosition & { readonly deliveries?: Deliveries; readonly diagnosis?: Diagnosis }

const positionView = (
  { topic, partition, committed, end, lag, lagMax, lagMs, deleted, passed, deliveries, diagnosis }: Position,
  members: ReadonlyArray<GroupAdmin.GroupMember>
) => ({
  topic,
  partition,
  committed: committed ?? null,
  end: end ?? UNKNOWN_OFFSET,
  lag: lag ?? lagMax ?? null,
  ...(lagMax !== undefined && { lagMax }),
  lagMs,
  ...(diagnosis && { diagnosis }),
  ...(deleted ? { deleted } : {}),
  ...(passed && { passed }),
  member: members.at(-1)?.memberId ?? null,
  ...(deliveries && { members: members.map(({ memberId }) => memberId), deliveries })
})

const details = Effect.fnUntraced(function* (client: KafkaClient, sources: Sources, times: LagTimes, groupId: string) {
  const group = yield* GroupAdmin.describeGroup(client, groupId)
  const progress: GroupProgress<Position> & { readonly deliveries?: Deliveries } =
    group.type === "share"
      ? yield* progressOfShares(client, sources, groupId)
      : yield* lagsOf(yield* Effect.orDie(sources.unrestricted(Effect.succeed)), group, visibleTo(sources))
  const { positions: diagnosed, rejectedMembers, toldMembers } = yield* withStates(client, group, progress.positions)
  const positions = yield* withLagTimes(client, groupId, diagnosed, times, LAG_LIMITS)
  const membersAt = GroupAdmin.membersOf(group)
  const total = totalLag({ ...progress, positions })
  return {
    group: groupId,
    type: group.type,
    state: group.state,
    assignor: group.assignor,
    ...(yield* membershipOf(client, group, { ...progress, positions, toldMembers })),
    ...(rejectedMembers && { rejectedMembers }),
    positions: positions.map((position) => positionView(position, membersAt(position))),
    ...total,
    ...worstOf(diagnosed, total),
    ...(progress.deliveries && { deliveries: progress.deliveries })
  }
})

/** Returns the summaries of some groups with their lag, and the number of their positions. */
const measure = Effect.fnUntraced(function* (
  kafka: InternalClient,
  sources: Sources,
  round: ReadonlyArray<GroupAdmin.GroupListing>,
  { topic, asksStates }: { readonly topic: string | undefined; readonly asksStates: boolean }
) {
  // A user who may describe the cluster sees the names of all groups, but not their offsets.
  const readable = new Set(round.filter(({ groupId }) => sources.allows(onGroup("DESCRIBE", groupId))))
  const asked = asksStates ? Array.from(readable, ({ groupId }) => groupId) : []
  const told = yield* kafka.request((client) => statesOfGroups(client, asked))
  const scope = { topic, told, isVisible: visibleTo(sources) }
  const consumers = [...readable].filter(({ groupType }) => groupType !== "share")
  const lags = yield* sources.unrestricted.request((client) => groupLags(client, consumers, scope))
  const summaries = yield* Effect.forEach(
    round,
    (group) => {
      const own = told.get(group.groupId)?.filter((one) => topic === undefined || one.topic === topic) ?? []
      const withTotal = <T extends LagTotal>(total?: T) => ({ ...summaryOf(group), ...total, ...worstOf(own, total) })
      return group.groupType === "share" && readable.has(group)
        ? Effect.map(shareTotals(kafka, sources, group.groupId, topic), withTotal)
        : Effect.succeed(withTotal(lags.get(group.groupId)))
    },
    { concurrency: CONCURRENCY }
  )
  return { summaries, positions: [...told.values()].reduce((sum, { length }) => sum + length, 0) }
})

/** Holds the positions of one round at a time. The size of its groups decides how many the next round takes. */
const measureAll = Effect.fnUntraced(function* (
  kafka: InternalClient,
  sources: Sources,
  page: ReadonlyArray<GroupAdmin.GroupListing>,
  topic: string | undefined
) {
  const statesEndMs = (yield* Clock.currentTimeMillis) + STATES_MS
  const groups: Array<Effect.Success<ReturnType<typeof measure>>["summaries"][number]> = []
  for (let size = ROUND.first; groups.length < page.length;) {
    const asksStates = (yield* Clock.currentTimeMillis) < statesEndMs
    const round = page.slice(groups.length, groups.length + size)
    const { summaries, positions } = yield* measure(kafka, sources, round, { topic, asksStates })
    groups.push(...summaries)
    if (positions > 0) size = Math.min(ROUND.groupsMax, Math.ceil((size * ROUND.positions) / positions))
  }
  return groups
})

/**
 * The handlers of a node's users share the times that they have read. `withLagTimes` checks each user's permission.
 * They take turns to list the groups, because a listing has the names of all.
 */
const shared = new WeakMap<object, { readonly times: LagTimes; readonly listing: Semaphore.Semaphore }>()

export const groupHandlers = (kafka: InternalClient, sources: Sources) => {
  const { unrestricted, allows, node } = sources
  const { times, listing } = shared.get(node) ?? { times: new LagTimes(), listing: Semaphore.makeUnsafe(1) }
  shared.set(node, { times, listing })
  return {
    Groups: ({ topic, lag, search, limit }: Input<"Groups">) =>
      Effect.gen(function* () {
        const all = kafka.request((client) =>
          topic === undefined
            ? GroupAdmin.listUndamagedGroups(client)
            : consumersOf(client, topic, (id) => allows(onGroup("DESCRIBE", id)))
        )
        const wanted = { search, limit: lag && limit ? Math.min(limit, MEASURED_GROUPS_MAX) : limit }
        const { page, leftOut, parts } = yield* listing.withPermit(
          Effect.flatMap(all, ({ groups, parts }) =>
            Effect.map(
              pageOf(groups, ({ groupId }) => groupId, wanted),
              (found) => ({ ...found, parts })
            )
          )
        )
        const groups = lag ? yield* measureAll(kafka, sources, page, topic) : page.map(summaryOf)
        const findings = yield* unrestricted.request((client) =>
          coordinatorFindings(client, "groups", { parts, seesTopic: true })
        )
        return { groups, leftOut, ...(findings.length > 0 && { findings }) }
      }),
    Group: ({ group }: { readonly group: string }) => kafka((client) => details(client, sources, times, group)),
    ResetGroup: (request: Input<"ResetGroup">) =>
      kafka((client) =>
        request.dryRun
          ? Effect.map(movesOf(client, request), ({ moves }) => moves)
          : resetGroup.perform(client, { ...request, call: "resetGroup" })
      ),
    DeleteOffsets: (request: Input<"DeleteOffsets">) =>
      kafka((client) => deleteOffsets.perform(client, { ...request, call: "deleteOffsets" })),
    DeleteGroup: ({ group }: Input<"DeleteGroup">) =>
      kafka((client) =>
        Effect.flatMap(deleteGroupAndRetries(client, group), (warning) =>
          warning ? Effect.logWarning(warning) : Effect.void
        )
      )
  }
}
