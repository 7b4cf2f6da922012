/**
 * The lasting conditions of consumer groups and share groups. A group's coordinator finds their causes, and a cause is a
 * condition once it has lasted for its limit.
 */

import { type GroupPartitionState, PAUSE_MS, type StateTag } from "../model/GroupPartitionState.ts"
import { isLettersGroup } from "../model/LettersGroup.ts"
import { RECORD_WAIT_MS } from "../model/RecordWait.ts"
import { diagnosisOf, rhythmAdvice, STATES } from "../model/StateTexts.ts"
import { WAIT_PREFIX } from "../model/TopicRoles.ts"
import { plural } from "../text/Plural.ts"
import type { Row, Rows } from "./Row.ts"

type InTopic<Tag> = { readonly _tag: Tag; readonly group: string; readonly topic: string }

/** `partition` and `state` are those of the partition in which the cause has lasted longest. */
type InState<Tag> = InTopic<Tag> & {
  readonly partition: number
  readonly partitions: number
  readonly state: GroupPartitionState
}

type Counted<Tag> = InTopic<Tag> & { readonly records: number }

export type StateReason =
  | InState<"group-stuck">
  | InState<"group-blocked">
  | InState<"group-rebalancing">
  | InState<"group-not-committing">
  | InState<"group-without-member">
  | InState<"group-gone">
  | InState<"group-falls-behind">
  | InState<"group-lag-unknown">

export type CountReason =
  | Counted<"unread-records-deleted">
  | Counted<"dead-letters-pending">
  | Counted<"jobs-discarded">
  | Counted<"unfinished-records-deleted">

export type GroupReason = StateReason | CountReason | { readonly _tag: "groups-unchecked"; readonly cause: string }

/** The cause of a condition, which may be too young to be one. */
export interface Cause {
  readonly reason: StateReason | CountReason
  readonly forMs: number
  /** The group's own `max.record.wait.ms`, if it applies to the cause. */
  readonly limitMs?: number
}

const MINUTE_MS = 60_000
/** A loss is a condition for this long. */
export const LOSS_MS = 60 * MINUTE_MS

/** These say that records wait without a commit, and share one limit. */
const WAITS: ReadonlyArray<string> = [
  "group-stuck",
  "group-rebalancing",
  "group-not-committing",
  "group-gone",
  "group-without-member"
]

const OTHER_LIMITS_MS: Readonly<Record<string, number>> = {
  "group-falls-behind": 15 * MINUTE_MS,
  "group-blocked": 5 * MINUTE_MS
}

/** Returns the limit of a group without a config, which the alert rules have too. At 0, a cause is a condition at once. */
export const defaultLimitMs = (code: string): number =>
  WAITS.includes(code) ? RECORD_WAIT_MS : (OTHER_LIMITS_MS[code] ?? 0)

export const withLimit = (cause: Cause, limitMs: number | undefined): Cause =>
  limitMs !== undefined && WAITS.includes(cause.reason._tag) ? { ...cause, limitMs } : cause

export const limitOf = ({ reason, limitMs }: Cause): number => limitMs ?? defaultLimitMs(reason._tag)

export const isCondition = (cause: Cause): boolean => cause.forMs >= limitOf(cause)

/** A group that falls behind is a condition only above this lag in the topic. */
export const LAG_MIN = 10_000

/** Delayed jobs and dead letters wait on purpose. */
const waitsOnPurpose = (group: string, topic: string): boolean => topic.startsWith(WAIT_PREFIX) || isLettersGroup(group)

const STALLS = {
  "not-advancing": "group-stuck",
  blocked: "group-blocked",
  rebalancing: "group-rebalancing",
  "no-commit": "group-not-committing",
  "no-member": "group-without-member"
} as const

/** Returns the condition that a partition's state is or will become, and for how long the state has lasted. */
export function stateCause(
  group: string,
  topic: string,
  state: GroupPartitionState
): { readonly code: StateReason["_tag"]; readonly forMs: number } | undefined {
  if (state._tag === "caught-up" || waitsOnPurpose(group, topic)) return undefined
  // A state that is unknown after a load resolves itself within seconds.
  if (state._tag === "unknown")
    return state.cause === "just-loaded" ? undefined : { code: "group-lag-unknown", forMs: 0 }
  if (state._tag === "advancing")
    return state.trend === "falling-behind" ? { code: "group-falls-behind", forMs: state.behindMs ?? 0 } : undefined
  const { forMs = 0 } = state
  if (forMs < PAUSE_MS) return undefined
  // The alerts tell a consumer that was seen to leave from one that never came.
  if (state._tag === "no-member" && state.leftForMs !== undefined) return { code: "group-gone", forMs }
  return { code: STALLS[state._tag], forMs }
}

/** Says where the group is in which state, without the remedy. */
export function stateText({ group, topic, partition, partitions, state }: StateReason): string {
  const more = partitions > 1 ? ` and ${plural(partitions - 1, "more partition")}` : ""
  return `Group ${group}, in ${topic}-${partition}${more}: ${diagnosisOf(state, { topic, partition }).message}`
}

const stateRow = (tag: StateTag, summary: string, alert: string): Row<StateReason> => ({
  severity: tag === "unknown" ? "unknown" : "warning",
  summary,
  remedy: STATES[tag].remedy,
  observation: stateText,
  advice: ({ _tag, group, state }) => {
    const remedy = diagnosisOf(state).remedy ?? STATES[tag].remedy
    // A longer wait would only hide a crash loop.
    return WAITS.includes(_tag) && !("joins" in state) ? [rhythmAdvice(group), remedy] : [remedy]
  },
  ...(tag === "unknown" && { effectOf: ["leaderless"] }),
  alerts: [alert],
  isOfGroup: true
})

const countRow = (row: Row<CountReason>): Row<CountReason> => ({ ...row, advice: [row.remedy], isOfGroup: true })

export const GROUP_CONDITIONS: Rows<GroupReason> = {
  "group-stuck": stateRow(
    "not-advancing",
    "Records have been waiting for 15 minutes or the group's max.record.wait.ms, and their member has not advanced.",
    "ChronikGroupStuck"
  ),
  "group-blocked": stateRow(
    "blocked",
    "A group has reached a transaction that has been open for 5 minutes.",
    "ChronikGroupStuck"
  ),
  "group-rebalancing": stateRow(
    "rebalancing",
    "A group is rebalancing, and has not advanced for 15 minutes or its max.record.wait.ms, although records are waiting.",
    "ChronikGroupStuck"
  ),
  "group-not-committing": stateRow(
    "no-commit",
    "A member has had records to read for 15 minutes or the group's max.record.wait.ms, and the group has never committed an offset there.",
    "ChronikGroupStuck"
  ),
  "group-without-member": stateRow(
    "no-member",
    "Records have been waiting for 15 minutes or the group's max.record.wait.ms, and the coordinator knows of no member for their partition.",
    "ChronikGroupStuck"
  ),
  "group-gone": stateRow(
    "no-member",
    "Records have been waiting for 15 minutes or the group's max.record.wait.ms, and the last member of their partition has left or timed out.",
    "ChronikGroupGone"
  ),
  "group-falls-behind": stateRow(
    "advancing",
    "A group is more than 10,000 records and 15 minutes behind in a topic, and reads no faster than the producers write.",
    "ChronikGroupFallsBehind"
  ),
  "group-lag-unknown": stateRow(
    "unknown",
    "A partition of a group has no leader, or one that does not respond, so the group may be stuck unnoticed.",
    "ChronikGroupLagUnknown"
  ),
  "unread-records-deleted": countRow({
    severity: "warning",
    summary: "Retention or DeleteRecords has removed records that a consumer group had not read.",
    remedy:
      "Raise the topic's retention or add consumers. The condition ends an hour after the group has committed past the deleted records, or was reset.",
    observation: ({ group, topic, records }) =>
      `Up to ${plural(records, "record")} of ${topic} were deleted before group ${group} read them.`,
    alerts: ["ChronikUnreadRecordsDeleted"]
  }),
  "dead-letters-pending": countRow({
    severity: "warning",
    summary: "Failed records of a share group cannot be written to its dead-letter topic.",
    remedy:
      "Check that the group's dead-letter topic exists, accepts writes, and has errors.deadletterqueue.group.enable=true.",
    observation: ({ group, topic, records }) =>
      `Group ${group} has ${plural(records, "record")} of ${topic} waiting for its dead-letter topic.`,
    alerts: ["ChronikDeadLettersPending"]
  }),
  "jobs-discarded": countRow({
    severity: "warning",
    summary: "A share group without a dead-letter topic has discarded failed records.",
    remedy:
      "To keep such jobs, set the group's errors.deadletterqueue.topic.name to a topic that it does not read. The condition ends after an hour.",
    observation: ({ group, topic, records }) =>
      `Group ${group} has discarded ${plural(records, "failed record")} of ${topic} since its creation or its last reset.`,
    alerts: ["ChronikJobsDiscarded"]
  }),
  "unfinished-records-deleted": countRow({
    severity: "warning",
    summary: "Retention or DeleteRecords has removed records that a share group had not finished.",
    remedy:
      "Raise the topic's retention or add consumers, or delete the group if it is unused. The condition ends after an hour.",
    observation: ({ group, topic, records }) =>
      `Group ${group} has lost ${plural(records, "unfinished record")} of ${topic} since its creation or its last reset.`,
    alerts: ["ChronikUnfinishedRecordsDeleted"]
  }),
  "groups-unchecked": {
    severity: "unknown",
    summary: "A node did not report on the groups that it coordinates, so one of them may be stuck unnoticed.",
    remedy: 'Check again once every node is up, or use "chronik-effect group describe".',
    observation: () => "Not all groups were checked.",
    advice: ({ cause }) => [cause],
    effectOf: ["unreachable", "down", "no-quorum"],
    isFoundByClient: true,
    isOfGroup: true
  }
}
