/** `--remove-stopped-members`, which is the only change that a cutover makes in the source (docs/internals/mirror.md). */

import { type DescribedGroup, type GroupMember, lookUpGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ifOffered } from "@chronik-effect/client/connection/Refusal.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import type { Mirror, MirroredTopic } from "../state/Mirror.ts"
import { type MirrorReason, named } from "../state/MirrorReason.ts"
import { readGroups } from "./Groups.ts"

/** The state's key for the classic groups whose members were removed lately. */
const REMOVAL = "removed-members"
/** `topics` is empty if a rebalance has hidden the subscriptions. */
const Removals = Schema.Array(
  Schema.Struct({ groupId: Schema.String, topics: Schema.Array(Schema.String), atMs: Schema.Number })
)
/** More than three heartbeats at the clients' default interval. */
const REJOIN_MS = 10_000
/** The default of `max.poll.interval.ms`. */
const BUSY_MS = 300_000
/** In the consumer protocol, a static member has this epoch after it has shut down. */
const CLOSED_EPOCH = -2
const MANY_MEMBERS_FROM = 3
/** These mean that the member has left or was replaced, which the cutover's next reading shows. */
const OUTDATED: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_INSTANCE_ID])

/** Any other member would have left when it shut down. A rebalance hides the assignor. */
const staysAfterShutdown = ({ assignor }: DescribedGroup, { instanceId, clientId }: GroupMember): boolean =>
  instanceId !== null || assignor === "stream" || clientId.includes("-StreamThread-")

const mayHaveStopped = Effect.fnUntraced(function* (
  source: KafkaClient,
  group: DescribedGroup
): Effect.fn.Return<boolean, ClientError> {
  const { groupId, type, members } = group
  if (type !== "consumer") return type === "classic" && members.every((member) => staysAfterShutdown(group, member))
  const { groups } = yield* source.at(toGroup(groupId), (at) =>
    at.request(ConsumerGroupDescribeApi, { groupIds: [groupId] })
  )
  const epochs = new Map(groups[0]?.members.map(({ memberId, memberEpoch }) => [memberId, memberEpoch]))
  return members.every(({ memberId }) => epochs.get(memberId) === CLOSED_EPOCH)
})

/** It names the member ids, so that an instance that has started since then stays. */
const leave = Effect.fnUntraced(function* (
  at: Connection,
  { groupId, members }: DescribedGroup
): Effect.fn.Return<void, ClientError> {
  const requests =
    Number(at.versionOf(LeaveGroupApi)) >= MANY_MEMBERS_FROM
      ? [{ members: members.map(({ memberId, instanceId }) => ({ memberId, groupInstanceId: instanceId })) }]
      : members.map(({ memberId }) => ({ memberId }))
  for (const request of requests) {
    const response = yield* at.request(LeaveGroupApi, { groupId, ...request })
    const code = [response, ...response.members].find(
      ({ errorCode }) => errorCode && !OUTDATED.has(errorCode)
    )?.errorCode
    const advice =
      code === ErrorCode.GROUP_AUTHORIZATION_FAILED ? "the source's user needs Read on the group." : undefined
    if (code !== undefined) return yield* brokerError(code, `Removing the members of group ${groupId}`, advice)
  }
})

const recentRemovals = ({ state }: Mirror, nowMs: number): typeof Removals.Type =>
  (state.get(REMOVAL, Removals) ?? []).filter(({ atMs }) => nowMs < atMs + BUSY_MS)

const remember = (mirror: Mirror, { groupId, subscribed }: DescribedGroup): Effect.Effect<void, ClientError> =>
  Effect.flatMap(Clock.currentTimeMillis, (atMs) => {
    const others = recentRemovals(mirror, atMs).filter((one) => one.groupId !== groupId)
    return mirror.state.set([[REMOVAL, [...others, { groupId, topics: [...new Set(subscribed)], atMs }]]])
  })

/** Returns the group if its members may be removed. `offsets` is the number of its offsets in the selected topics. */
export const ifStopped = Effect.fnUntraced(function* (
  source: KafkaClient,
  groupId: string,
  offsets: number
): Effect.fn.Return<DescribedGroup | undefined, ClientError> {
  const group = yield* ifOffered(lookUpGroup(source, groupId))
  // A group whose topics are unknown may belong to another application.
  if (group === undefined || offsets + group.subscribed.length === 0) return undefined
  return (yield* mayHaveStopped(source, group)) ? group : undefined
})

/** Empties each group that blocks the cutover of `topics`, unless one of its members seems to run. */
export const removeStoppedMembers = Effect.fnUntraced(function* (
  mirror: Mirror,
  topics: ReadonlyArray<MirroredTopic>,
  inform: (line: string) => void
): Effect.fn.Return<void, ClientError> {
  const { source } = mirror
  const { groups, consuming } = yield* readGroups(mirror, topics, false)
  for (const { groupId, offsets } of groups.filter((one) => consuming.includes(one.groupId))) {
    const group = yield* ifStopped(source, groupId, offsets.length)
    if (group === undefined) {
      inform(`Group ${groupId} keeps its members, because they may be running.`)
      continue
    }
    // Saving first keeps a repeated cutover from trusting the empty group, even if this one is killed.
    const save = group.type === "classic" ? remember(mirror, group) : Effect.void
    yield* source.at(toGroup(groupId), (at) => Effect.andThen(save, leave(at, group)))
    inform(`Removed ${plural(group.members.length, "member")} of group ${groupId} in the source.`)
  }
})

/** Gives the members that this or an earlier cutover has removed the time to join again. Returns what stays unknown. */
export const awaitRemovedMembers = Effect.fnUntraced(function* (
  mirror: Mirror,
  selected: ReadonlyArray<Pick<MirroredTopic, "name">>,
  inform: (line: string) => void
): Effect.fn.Return<ReadonlyArray<MirrorReason>> {
  const nowMs = yield* Clock.currentTimeMillis
  const removals = recentRemovals(mirror, nowMs).filter(
    ({ groupId, topics }) =>
      mirror.wantsGroup(groupId) && (topics.length === 0 || selected.some(({ name }) => topics.includes(name)))
  )
  const ms = Math.min(REJOIN_MS, Math.max(0, ...removals.map(({ atMs }) => atMs + REJOIN_MS - nowMs)))
  if (ms > 0) {
    inform(`Waiting ${Math.ceil(ms / 1_000)} s, because a removed member joins again if it still runs.`)
    yield* Effect.sleep(ms)
  }
  return named(
    "removed-members-unknown",
    removals.map(({ groupId }) => groupId)
  )
})
