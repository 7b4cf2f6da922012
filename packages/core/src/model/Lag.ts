/**
 * The rule for a group's lag, which the commands, the admin API and the metrics share.
 *
 * A group has a position in each partition for which it has an offset or an assigned member. The lag counts the offsets
 * that the log still has from the committed offset on. Offsets that were deleted unread are counted separately. Without
 * a commit, a member may be anywhere in the log, so the lag is unknown and has only an upper bound. A total counts
 * that bound, so that no script takes unread records for finished ones. Tables say that it is unknown.
 */

import { plural } from "../text/Plural.ts"
import { ageText } from "../text/Units.ts"
import { type Finding, findingOf, type Sentences } from "./Reason.ts"

/** The offsets that a log has, from `start` up to `end` (exclusive). */
export interface LogSpan {
  readonly start: number
  readonly end: number
}

/**
 * Returns a consumer group's lag in one partition, and the number of offsets that were deleted before it read them.
 * `next` is the first offset from the commit on that may have had a record.
 */
export const lagIn = (
  { start, end }: LogSpan,
  committed: number | undefined,
  next: number = committed ?? start
): Pick<LagPosition, "lag" | "lagMax"> & { readonly deleted: number } =>
  committed === undefined && start < end
    ? { lag: undefined, lagMax: end - start, deleted: 0 }
    : {
        lag: Math.max(0, end - Math.max(start, committed ?? start)),
        deleted: committed === undefined ? 0 : Math.max(0, start - next)
      }

interface Place {
  readonly topic: string
  readonly partition: number
}

export interface LagPosition extends Place {
  /** For a share group, the start offset. */
  readonly committed: number | undefined
  /** Undefined if the partition's offsets cannot be read. */
  readonly end: number | undefined
  readonly lag: number | undefined
  /** The most that the lag can be. Present only if the lag is unknown for lack of a commit. */
  readonly lagMax?: number | undefined
  /** The offsets that were deleted unread. It is a total, which a share group's reset and the deletion of an offset end. */
  readonly deleted?: number | undefined
  /** The part of `deleted` that a consumer group's commits have passed, and how long ago the last one did. */
  readonly passed?: { readonly records: number; readonly ageMs: number } | undefined
  /** The lag as time. It is null if it is unknown, and absent if it was not measured. */
  readonly lagMs?: number | null
}

export interface GroupProgress<Position extends LagPosition = LagPosition> {
  readonly isShare: boolean
  readonly positions: ReadonlyArray<Position>
  /** The other partitions of the positions' topics, unless they are empty. */
  readonly unassigned: ReadonlyArray<Place>
  /** Whether `positions` leaves out a topic that the caller may not describe. */
  readonly hasHiddenTopics: boolean
}

type InPartitions<Tag> = { readonly _tag: Tag; readonly topic: string; readonly partitions: ReadonlyArray<number> }

export type LagReason =
  | { readonly _tag: "group-without-offsets" }
  | { readonly _tag: "lag-topics-hidden" }
  | InPartitions<"lag-unknown">
  | InPartitions<"lag-without-start-offset">
  | InPartitions<"lag-omits-partitions">
  | InPartitions<"lag-time-unknown">
  | InPartitions<"lag-from-log-start">
  | InPartitions<"offset-beyond-log-end">
  /** `records` counts offsets, some of which may have had no record. */
  | (InPartitions<"unread-records-deleted"> & { readonly records: number; readonly passedAgoMs?: number })
  | (InPartitions<"unfinished-records-deleted"> & { readonly records: number })

/** The admin API measures the lag of at most this many groups per call. */
export const MEASURED_GROUPS_MAX = 5_000

const NAMED_MAX = 5

/** Lists the first names of partitions, and counts the others. */
export function partitionList(names: ReadonlyArray<string>): string {
  const more = names.length - NAMED_MAX
  return names.slice(0, NAMED_MAX).join(", ") + (more > 0 ? ` and ${plural(more, "more partition")}` : "")
}

const where = ({ topic, partitions }: InPartitions<string>): string =>
  partitionList(partitions.map((partition) => `${topic}-${partition}`))

const SENTENCES: Sentences<LagReason> = {
  "group-without-offsets": () => "The lag is unknown, because the group has no offsets and no assigned partitions.",
  "lag-topics-hidden": () => "The lag leaves out topics for which you lack the Describe permission.",
  "lag-unknown": (reason) =>
    `The lag in ${where(reason)} is unknown, because no leader returned the offsets. Check the cluster's status.`,
  "lag-without-start-offset": (reason) =>
    `The lag in ${where(reason)} is unknown until a member's first fetch sets the start offset.`,
  "lag-omits-partitions": (reason) =>
    `The lag leaves out ${where(reason)}, where the group has neither a committed offset nor a member.`,
  "lag-time-unknown": (reason) =>
    `The lag time in ${where(reason)} is unknown. That happens without the Read permission on the topic, if the ` +
    "record's timestamp is missing or in the future, or if reading takes too long.",
  "lag-from-log-start": (reason) =>
    `The lag in ${where(reason)} is unknown, because the group has not committed an offset there. Its upper bound ` +
    "counts from the start of the log.",
  "offset-beyond-log-end": (reason) =>
    `The committed offset in ${where(reason)} is beyond the end of the log, so the group may skip records. Reset ` +
    "its offsets.",
  "unread-records-deleted": (reason) =>
    `Retention or DeleteRecords removed up to ${plural(reason.records, "record")} that the group had not read in ` +
    `${where(reason)}. ` +
    (reason.passedAgoMs === undefined
      ? "The lag counts only what remains."
      : `The group last committed past such a gap ${ageText(reason.passedAgoMs)} ago.`),
  "unfinished-records-deleted": ({ topic, records }) =>
    `Retention or DeleteRecords removed ${plural(records, "record")} of ${topic} that the group had not finished. ` +
    "Keep the topic's retention longer than the group's longest backlog."
}

const sumOf = (positions: ReadonlyArray<LagPosition>, field: "lag" | "lagMax" | "deleted"): number =>
  positions.reduce((sum, position) => sum + (position[field] ?? 0), 0)

/** Returns one reason per topic. */
const byTopic = <A extends Place, const Tag>(_tag: Tag, places: ReadonlyArray<A>): Array<InPartitions<Tag>> =>
  Array.from(
    Map.groupBy(places, ({ topic }) => topic),
    ([topic, own]) => ({ _tag, topic, partitions: own.map(({ partition }) => partition) })
  )

/** Returns the reasons why the total lacks a part. */
function gapsOf({ positions, unassigned, hasHiddenTopics }: GroupProgress): ReadonlyArray<LagReason> {
  const unknown = positions.filter(({ lag, lagMax }) => lag === undefined && lagMax === undefined)
  const uncommitted = positions.filter(({ lagMax }) => lagMax !== undefined)
  const isUnstarted = ({ committed, end }: LagPosition): boolean => committed === undefined && end !== undefined
  return [
    ...(hasHiddenTopics ? [{ _tag: "lag-topics-hidden" } as const] : []),
    ...(positions.length === 0 && !hasHiddenTopics ? [{ _tag: "group-without-offsets" } as const] : []),
    ...byTopic(
      "lag-unknown",
      unknown.filter((one) => !isUnstarted(one))
    ),
    ...byTopic("lag-without-start-offset", unknown.filter(isUnstarted)),
    ...byTopic("lag-from-log-start", uncommitted),
    ...byTopic("lag-omits-partitions", unassigned)
  ]
}

function warningsOf({ isShare, positions }: GroupProgress): ReadonlyArray<LagReason> {
  const losing = positions.filter(({ deleted = 0 }) => deleted > 0)
  const losses = byTopic(isShare ? "unfinished-records-deleted" : "unread-records-deleted", losing).map((reason) => {
    const own = losing.filter(({ topic }) => topic === reason.topic)
    const agoMs = own.reduce((least, { passed }) => Math.min(least, passed?.ageMs ?? least), Number.POSITIVE_INFINITY)
    return { ...reason, records: sumOf(own, "deleted"), ...(Number.isFinite(agoMs) && { passedAgoMs: agoMs }) }
  })
  const ahead = positions.filter(({ committed = 0, end = committed }) => committed > end)
  return [...losses, ...byTopic("offset-beyond-log-end", ahead)]
}

/** The optional fields are absent unless they have something to say. */
export interface LagTotal {
  readonly lag: number
  /** Whether `lag` leaves out partitions, or counts upper bounds. */
  readonly isLagPartial?: boolean
  /** The part of `lag` that is certain, if `lag` counts upper bounds. */
  readonly lagMin?: number
  /** The upper bound, if missing commits are the only reason why `lag` is partial. */
  readonly lagMax?: number
  readonly deleted?: number
  readonly findings?: ReadonlyArray<Finding<LagReason>>
}

export function totalLag(progress: GroupProgress): LagTotal {
  const { positions } = progress
  const gaps = gapsOf(progress)
  const untimed = positions.filter(({ lag, lagMs }) => lag !== undefined && lagMs === null)
  const findings = [
    ...warningsOf(progress).map((reason) => findingOf("warning", SENTENCES, reason)),
    ...[...gaps, ...byTopic("lag-time-unknown", untimed)].map((reason) => findingOf("unknown", SENTENCES, reason))
  ]
  const deleted = sumOf(positions, "deleted")
  const lagMin = sumOf(positions, "lag")
  const lag = lagMin + sumOf(positions, "lagMax")
  const isBounded = gaps.length > 0 && gaps.every(({ _tag }) => _tag === "lag-from-log-start")
  return {
    lag,
    ...(gaps.length > 0 && { isLagPartial: true }),
    ...(lagMin < lag && { lagMin }),
    ...(isBounded && { lagMax: lag }),
    ...(deleted > 0 && { deleted }),
    ...(findings.length > 0 && { findings })
  }
}

/** Formats a total for a table. A lower bound of 0 says nothing, so it is shown as unknown. */
export const lagText = (
  {
    lag,
    isLagPartial,
    lagMin = lag
  }: { readonly lag: number; readonly isLagPartial?: boolean | undefined; readonly lagMin?: number | undefined },
  format: (count: number) => string
): string => (!isLagPartial ? format(lag) : lagMin > 0 ? `≥ ${format(lagMin)}` : "unknown")
