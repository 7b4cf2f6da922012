/** Collects what a description says about a group's members, their topics and their rebalances. */
import {
  type GroupRebalance,
  groupNotes,
  type MemberSummary,
  type UnreadTopic
} from "@chronik-effect/core/model/GroupMembers.ts"
import { isRebalance } from "@chronik-effect/core/model/GroupPartitionState.ts"
import type { LagPosition, LogSpan } from "@chronik-effect/core/model/Lag.ts"
import { RETRY_PREFIX } from "@chronik-effect/core/model/TopicRoles.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { DescribedGroup, GroupMember } from "./GroupAdmin.ts"
import type { ToldMembers } from "./GroupStates.ts"
import { readTopicLogs } from "./LogSpans.ts"

/** Of the subscribed topics without a position, this many are looked up. The others may be hidden, and are left out. */
const LOOKED_UP_MAX = 1_000
const LOGS_MS = 2_000

export interface Membership {
  /** In the order of the group's members. */
  readonly members: ReadonlyArray<MemberSummary>
  readonly subscribed: ReadonlyArray<string>
  /** Each of these is absent if it is empty. */
  readonly unreadTopics?: ReadonlyArray<UnreadTopic>
  readonly rebalances?: ReadonlyArray<GroupRebalance>
  readonly notes?: ReadonlyArray<string>
}

export interface MembershipSources {
  readonly positions: ReadonlyArray<LagPosition>
  /** The partitions with records in which the group has no position. */
  readonly unassigned: ReadonlyArray<{ readonly topic: string }>
  readonly toldMembers?: ToldMembers | undefined
}

const stateOf = (logs: ReadonlyArray<LogSpan | undefined> = []): UnreadTopic["state"] =>
  logs.length === 0 ? "missing" : logs.every((log) => log?.end === 0) ? "empty" : "unassigned"

const misassigned = ({ assignment, subscribed, pattern }: GroupMember): ReadonlyArray<string> =>
  pattern ? [] : [...new Set(assignment.map(({ topic }) => topic)).difference(new Set(subscribed))]

/** A queue's retry topic is empty or missing until a job fails. */
const isOrdinary = (topic: string): boolean => !topic.startsWith(RETRY_PREFIX)

/** It leaves out the topics that the client may not describe. */
export const membershipOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: DescribedGroup,
  { positions, unassigned, toldMembers: told }: MembershipSources
): Effect.fn.Return<Membership, ClientError> {
  const placed = Map.groupBy(positions, ({ topic }) => topic)
  const names = [...new Set(group.subscribed)].sort()
  const others = names.filter((topic) => !placed.has(topic))
  const asked = others.slice(0, LOOKED_UP_MAX)
  const { spans, hidden } = yield* readTopicLogs(client, asked, LOGS_MS)
  const unplaced = asked.filter((topic) => !hidden.has(topic))
  const visible = new Set([...placed.keys(), ...unplaced])
  const unreadTopics = unplaced.filter(isOrdinary).map((topic) => ({ topic, state: stateOf(spans.get(topic)) }))
  const members = group.members.map(({ memberId, clientId, clientHost, assignment, subscribed, pattern }) => ({
    member: memberId,
    clientId,
    host: clientHost.replace(/^\//, ""),
    partitions: assignment.length,
    subscribed: subscribed.filter((topic) => visible.has(topic)),
    ...(pattern !== undefined && { pattern }),
    throttled: told?.quotas.get(memberId) ?? (told?.listsAllThrottled ? (false as const) : null)
  }))
  const filled = new Set(unassigned.map(({ topic }) => topic))
  const isEmpty = (topic: string): boolean =>
    placed.get(topic)?.every(({ end }) => end === 0 && !filled.has(topic)) ?? stateOf(spans.get(topic)) === "empty"
  const notes = groupNotes({
    // The members of other protocols, such as Kafka Connect's, have no subscriptions.
    isSettled:
      !isRebalance(group.state) && group.members.some(({ subscribed, pattern }) => subscribed.length > 0 || pattern),
    members,
    unreadTopics,
    emptyTopics: names.filter(isOrdinary).filter(isEmpty),
    misassignedTopics: [...new Set(group.members.flatMap(misassigned)).intersection(visible)]
  })
  if (others.length > asked.length)
    notes.push(`This leaves out ${plural(others.length - asked.length, "more subscribed topic")}.`)
  return {
    members,
    subscribed: names.filter((topic) => visible.has(topic)),
    ...(unreadTopics.length > 0 && { unreadTopics }),
    ...(told !== undefined && told.rebalances.length > 0 && { rebalances: told.rebalances }),
    ...(notes.length > 0 && { notes })
  }
})
