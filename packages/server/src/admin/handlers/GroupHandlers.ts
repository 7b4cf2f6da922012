/** Admin handlers for consumer groups and share groups. */

import * as GroupAdmin from "@chronik-effect/client/admin/GroupAdmin.ts"
import { positionsOf } from "@chronik-effect/client/admin/GroupPositions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withLagTimes } from "@chronik-effect/client/consume/GroupLagTimes.ts"
import { LagTimes } from "@chronik-effect/client/consume/LagTimes.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { deleteOffsets } from "@chronik-effect/plans/kinds/GroupKinds.ts"
import { movesOf, resetGroup } from "@chronik-effect/plans/kinds/ResetKind.ts"
import { deleteGroupAndRetries } from "@chronik-effect/queue/letters/GroupDeletion.ts"
import { Effect } from "effect"
import type { ShareGroups } from "../../share/ShareGroups.ts"
import { type InternalClient, pageOf } from "../caller/InternalClient.ts"
import { type Allows, onGroup } from "../caller/Permissions.ts"
import { knownLag, shareProgress } from "../caller/ShareProgress.ts"
import { groupLags } from "./GroupLags.ts"
import { consumersOf } from "./TopicUsage.ts"

/** The number of share groups whose lag is computed concurrently. */
const CONCURRENCY = 4
/** The offset that Kafka's protocol uses for an unknown offset. */
const UNKNOWN_OFFSET = -1
const LAG_LIMITS = { readsPerLeader: 500, timeoutMs: 2_000 }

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
        // A user who may describe the cluster sees the names of all groups, but not their offsets.
        const hasLag = (groupId: string): boolean => request.lag === true && allows(onGroup("DESCRIBE", groupId))
        const ids = page.flatMap(({ groupId, groupType }) => (groupType !== "share" && hasLag(groupId) ? groupId : []))
        const lags = yield* kafka.request((client) => groupLags(client, ids, topic))
        const groups = yield* Effect.forEach(
          page,
          ({ groupId, groupType, groupState }) => {
            const summary = { group: groupId, type: groupType, state: groupState }
            return groupType === "share" && hasLag(groupId)
              ? Effect.map(shareTotals(kafka, shares, groupId, topic), (totals) => ({ ...summary, ...totals }))
              : Effect.succeed({ ...summary, ...lags.get(groupId) })
          },
          { concurrency: CONCURRENCY }
        )
        return { groups, leftOut }
      }),
    Group: ({ group }: { readonly group: string }) => kafka((client) => details(client, shares, times, group)),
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
