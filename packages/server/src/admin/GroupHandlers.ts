/** Admin handlers for consumer groups and share groups. */

import * as GroupAdmin from "@chronik-effect/client/GroupAdmin.ts"
import { withLagTimes } from "@chronik-effect/client/GroupLagTimes.ts"
import {
  groupPositions,
  planReset,
  positionsOf,
  type ResetTarget,
  resolveGroup,
  storeOffsets
} from "@chronik-effect/client/GroupPositions.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { LagTimes } from "@chronik-effect/client/LagTimes.ts"
import { deleteShareOffsets } from "@chronik-effect/client/ShareGroupAdmin.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import type { ResetTo } from "@chronik-effect/core/admin/GroupRpcs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { deleteGroupAndRetries } from "@chronik-effect/queue/letters/GroupDeletion.ts"
import { withoutRetryTopics } from "@chronik-effect/queue/topics/GroupTopics.ts"
import { Effect } from "effect"
import type { ShareGroups } from "../share/ShareGroups.ts"
import { type InternalClient, pageOf, partitionsOf, timestampOf } from "./InternalClient.ts"
import { knownLag, shareProgress } from "./ShareProgress.ts"
import { consumersOf } from "./TopicUsage.ts"
import { type Allows, onGroup } from "./users/Permissions.ts"

/** The number of groups whose lag is computed concurrently. Each group requests the end offsets of its partitions. */
const CONCURRENCY = 4
/** The offset that Kafka's protocol uses for an unknown offset. */
const UNKNOWN_OFFSET = -1
const LAG_LIMITS = { readsPerLeader: 500, timeoutMs: 2_000 }

const targetOf = (to: typeof ResetTo.Type): ResetTarget => {
  if (to === "earliest") return { _tag: "Earliest" }
  if (to === "latest") return { _tag: "Latest" }
  if ("offset" in to) return { _tag: "Offset", offset: to.offset }
  return "shift" in to ? { _tag: "Shift", by: to.shift } : { _tag: "Time", timestampMs: timestampOf(to.timeMs) }
}

const lagOfGroup = (kafka: InternalClient, group: string, topic: string | undefined) =>
  Effect.map(
    kafka.request((client) => groupPositions(client, group)),
    ({ positions }) => {
      const counted = positions.filter((position) => topic === undefined || position.topic === topic)
      return {
        lag: counted.reduce((sum, position) => sum + (position.lag ?? 0), 0),
        ...(counted.some(({ end }) => end === undefined) && { isLagPartial: true })
      }
    }
  )

type Shares = ShareGroups["Service"]

/** Retries while the group's coordinator moves or loads. */
const progressOf = (client: KafkaClient, shares: Shares, group: string) =>
  client.atAny(() => shareProgress(shares, group))

/** A listed group has no totals if it was deleted since, or if share groups are disabled. */
const shareTotals = (kafka: InternalClient, shares: Shares, group: string, topic: string | undefined) =>
  kafka.request((client) =>
    progressOf(client, shares, group).pipe(
      Effect.map((all) => all.filter((one) => topic === undefined || one.topic === topic)),
      Effect.map((partitions) => ({
        lag: knownLag(partitions),
        ...(partitions.some(({ endOffset }) => endOffset < 0) && { isLagPartial: true }),
        deliveries: sumDeliveries(partitions)
      })),
      Effect.catchIf(
        ({ code }) => code === ErrorCode.GROUP_ID_NOT_FOUND,
        () => Effect.undefined
      )
    )
  )

const consumerPositions = (client: KafkaClient, group: GroupAdmin.DescribedGroup) =>
  Effect.map(positionsOf(client, group), ({ positions }) => ({
    positions: positions.map(({ topic, partition, committed = null, end = UNKNOWN_OFFSET, lag = null, member }) => ({
      topic,
      partition,
      committed,
      end,
      lag,
      member: member?.memberId ?? null
    }))
  }))

const sharePositions = (client: KafkaClient, shares: Shares, group: GroupAdmin.DescribedGroup) =>
  Effect.map(progressOf(client, shares, group.groupId), (partitions) => {
    const membersAt = GroupAdmin.membersOf(group)
    const positions = partitions.map((one) => {
      const members = membersAt(one).map(({ memberId }) => memberId)
      return {
        topic: one.topic,
        partition: one.partition,
        committed: one.startOffset < 0 ? null : one.startOffset,
        end: one.endOffset,
        lag: one.lag < 0 ? null : one.lag,
        member: members.at(-1) ?? null,
        members,
        deliveries: sumDeliveries([one])
      }
    })
    return { positions, deliveries: sumDeliveries(partitions) }
  })

const details = Effect.fnUntraced(function* (client: KafkaClient, shares: Shares, times: LagTimes, groupId: string) {
  const group = yield* GroupAdmin.describeGroup(client, groupId)
  const progress =
    group.type === "share" ? yield* sharePositions(client, shares, group) : yield* consumerPositions(client, group)
  return {
    group: groupId,
    type: group.type,
    state: group.state,
    assignor: group.assignor,
    members: group.members.map(({ memberId, clientId, clientHost, assignment }) => ({
      member: memberId,
      clientId,
      host: clientHost.replace(/^\//, ""),
      partitions: assignment.length
    })),
    ...progress,
    positions: yield* withLagTimes(client, groupId, progress.positions, times, LAG_LIMITS)
  }
})

const deleteOffsets = Effect.fnUntraced(function* (
  kafka: InternalClient,
  { group, topic, partitions }: Input<"DeleteOffsets">
) {
  const chosen = yield* partitionsOf(kafka, topic, partitions)
  const { isShare } = yield* kafka((client) => resolveGroup(client, group, false))
  if (!isShare) return yield* kafka((client) => GroupAdmin.deleteOffsets(client, group, topic, chosen))
  if (partitions === undefined) return yield* kafka((client) => deleteShareOffsets(client, group, topic))
  return yield* new InvalidInput({
    message: `The offsets of share group "${group}" can be deleted only for a whole topic. Leave out "partitions".`
  })
})

/** The handlers of a node's users share what they have read. `withLagTimes` checks each user's permission. */
const lagTimes = new WeakMap<object, LagTimes>()

export const groupHandlers = (kafka: InternalClient, shares: Shares, allows: Allows, node: object) => {
  const times = lagTimes.get(node) ?? new LagTimes()
  lagTimes.set(node, times)
  return {
    Groups: (request: Input<"Groups">) =>
      Effect.gen(function* () {
        const { topic } = request
        const all = yield* kafka.request((client) =>
          topic === undefined ? GroupAdmin.listGroups(client) : consumersOf(client, topic)
        )
        const { page, leftOut } = yield* pageOf(all, ({ groupId }) => groupId, request)
        const groups = yield* Effect.forEach(
          page,
          ({ groupId, groupType, groupState }) => {
            const summary = { group: groupId, type: groupType, state: groupState }
            // A user who may describe the cluster sees the names of all groups, but not their offsets.
            if (request.lag !== true || !allows(onGroup("DESCRIBE", groupId))) return Effect.succeed(summary)
            return groupType === "share"
              ? Effect.map(shareTotals(kafka, shares, groupId, topic), (totals) => ({ ...summary, ...totals }))
              : Effect.map(lagOfGroup(kafka, groupId, topic), (totals) => ({ ...summary, ...totals }))
          },
          { concurrency: CONCURRENCY }
        )
        return { groups, leftOut }
      }),
    Group: ({ group }: { readonly group: string }) => kafka((client) => details(client, shares, times, group)),
    ResetGroup: ({ group, to, topics, dryRun = false, share = false }: Input<"ResetGroup">) =>
      Effect.gen(function* () {
        if (topics?.length === 0 || topics?.some(({ partitions }) => partitions?.length === 0)) {
          const message = 'A list of "topics" or "partitions" is empty. To reset all of them, leave out the list.'
          return yield* new InvalidInput({ message })
        }
        for (const { topic, partitions } of topics ?? []) if (partitions) yield* partitionsOf(kafka, topic, partitions)
        const scopes = (topics ?? []).map(({ topic: name, partitions = [] }) => ({ name, partitions }))
        const ref = yield* kafka((client) => resolveGroup(client, group, share))
        const plan = yield* kafka((client) => planReset(client, ref, scopes, targetOf(to), withoutRetryTopics))
        if (!dryRun && plan.length > 0) {
          yield* rejectWithMembers(kafka, group)
          yield* kafka((client) => storeOffsets(client, ref, plan))
        }
        return plan.map(({ topic, partition, from, offset }) => ({ topic, partition, from: from ?? null, to: offset }))
      }),
    DeleteOffsets: (request: Input<"DeleteOffsets">) => deleteOffsets(kafka, request),
    DeleteGroup: ({ group }: Input<"DeleteGroup">) =>
      kafka((client) =>
        Effect.flatMap(deleteGroupAndRetries(client, group), (warning) =>
          warning ? Effect.logWarning(warning) : Effect.void
        )
      )
  }
}

/**
 * Fails if the group has members. The broker would return UNKNOWN_MEMBER_ID, which does not tell the user what to do.
 */
const rejectWithMembers = (kafka: InternalClient, group: string) =>
  Effect.gen(function* () {
    const members = (yield* kafka((client) => GroupAdmin.lookUpGroup(client, group)))?.members.length ?? 0
    if (members === 0) return
    return yield* new InvalidInput({
      message:
        `Cannot reset the offsets of group "${group}": it has ${members} active ` +
        `${members === 1 ? "member" : "members"}. Stop its consumers first.`
    })
  })
