/** What reading an archive can find. `--json` prints these reasons, so their tags and fields are public. */

import { TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { findingsOf, type ReasonsOf, type TransferFinding, textsOf } from "../errors/Findings.ts"
import { listText, rangeText } from "./DamageText.ts"

export const SKIP_FLAG = "--skip-damaged (for serve, --restore-skip-damaged)"
export const TIMELINE_FLAG = "--timeline (for serve, --restore-timeline)"
export const PARTIAL_RISK = "may contain part of a transaction, because some partitions could not be archived"

type Topic = { topic: string }
type Partition = Topic & { partition: number }

/** `endOffset` is exclusive. */
export type Offsets = { topic: string; partition: number; baseOffset: number; endOffset: number }

/** `detail` says what is wrong with the object. `affects` is set if the chosen point has records in it. */
export type Damage = { key: string; detail: string; affects?: Offsets | undefined; hasIntactCopy?: boolean }

const entriesText = ({ first, last }: { first: number; last: number }): string =>
  first === last ? `entry ${first}` : `entries ${first} to ${last}`

const SENTENCES = {
  "object-damaged": ({ detail, affects, hasIntactCopy }: Damage) => {
    if (hasIntactCopy) return `${detail} Its other copy is intact.`
    if (affects === undefined) return detail
    return `${detail} This affects offsets ${affects.baseOffset} to ${affects.endOffset - 1} of ${affects.topic}-${affects.partition}.`
  },
  "records-damaged": (reason: { location: string; ranges: ReadonlyArray<Offsets & { key: string }> }) =>
    `The archive ${reason.location} has damaged or missing objects: ${listText(reason.ranges.map(({ key }) => key))}. This affects ` +
    `${listText(reason.ranges.map((one) => rangeText(one.topic, one.partition, one.baseOffset, one.endOffset)))}. ` +
    `Put them back, run "archive sync" if the cluster still runs, or restore the rest with ${SKIP_FLAG}.`,
  "point-unreadable": ({ detail }: { detail: string }) => detail,
  "entries-skipped": ({ entries }: { entries: ReadonlyArray<{ first: number; last: number }> }) =>
    `Skipped the unreadable journal ${entries.map(entriesText).join(", ")}. A partition that got no later records may end early, so a transaction ` +
    "may be incomplete. The last change to the topics, configs, users or ACLs may be missing, so check them.",
  "point-partial": ({ time }: { time: string }) => `The point of ${time} ${PARTIAL_RISK}.`,
  /** `since` is null if nothing of the partition is known to be archived. */
  "partition-behind": ({ topic, partition, since }: Partition & { since: string | null }) =>
    `Partition ${partition} of ${topic} could not be archived, so this point may lack ${since === null ? "some or all of its records" : `the records after ${since}`}.`,
  "later-timeline-empty": ({ timeline, advice }: { timeline: string; advice: string | undefined }) =>
    `The later timeline ${timeline} had no point yet, so nothing that its cluster wrote is included.${advice ? ` ${advice}` : ""}`,
  "later-upload": ({ entry }: { entry: number }) =>
    `Records were uploaded after this point. Either that upload has not finished, or entry ${entry} is lost.`,
  "more-partitions-behind": ({ count }: { count: number }) => `${count} more partitions are behind.`,
  "timeline-absent": ({ timeline }: { timeline: string }) =>
    `This point shares objects with timeline ${timeline}, which the archive lacks. Put ${timeline}/ and ${TIMELINES}${timeline} back, or use a copy of the whole prefix.`,
  "later-timeline-retired": ({ timeline }: { timeline: string }) =>
    `Timeline ${timeline} has a later point, but is retired. To use it, set ${TIMELINE_FLAG}.`,
  "later-timeline-unwritten": ({ timeline }: { timeline: string }) =>
    `Timeline ${timeline} has a later point, but its cluster took no writes, so it is not used.`,
  "later-timeline-superseded": ({ timeline }: { timeline: string }) =>
    `Timeline ${timeline} has a later point by its own clock, but had stopped before this point's cluster started. If it is production's, set ${TIMELINE_FLAG}.`,
  "time-between-points": ({ time, next }: { time: string; next: string }) =>
    `The archive has no point between ${time} and ${next}. Unless the cluster was idle or down, the first lacks records from before the requested time, and the second has them.`,
  /** `restored` is the time of the point that `timeline` began with, and `newest` that of the parent's last point. */
  "parent-timeline-unrestored": (reason: { timeline: string; parent: string; restored: string; newest: string }) =>
    `This point's cluster was restored as of ${reason.restored}, so it lacks what timeline ${reason.parent} took until ${reason.newest}. To get that instead, use the time ${reason.newest}.`,
  "parent-timeline-replaced": ({
    timeline,
    parent,
    detail
  }: {
    timeline: string
    parent: string | undefined
    detail: string
  }) => `Timeline ${timeline} is used instead of ${parent}, which it continues. ${detail}`,
  "topic-unnamed": ({ topic }: Topic) => `A topic has lost its name and its configs, and is now called ${topic}.`,
  "transaction-outcome-lost": ({
    topic,
    partition,
    firstOffset,
    lastOffset
  }: Partition & { firstOffset: number; lastOffset: number }) =>
    `The outcome of a transaction is lost, so its records among the offsets ${firstOffset} to ${lastOffset} of ${topic}-${partition} are left out.`,
  "search-partial": () =>
    'Only a part of this large archive was searched for missing packs. "archive verify" checks all of it.',
  "copies-unfinished": ({ keys }: { keys: ReadonlyArray<string> }) =>
    `These copies are missing, as after an interrupted write or sweep: ${listText(keys)}. Their other ` +
    "copies are intact, and a running cluster completes or deletes them."
}

export type ArchiveReason = ReasonsOf<typeof SENTENCES>

export const archiveText = (reason: ArchiveReason): string => sentenceOf<ArchiveReason>(SENTENCES, reason)

export type ArchiveFinding = TransferFinding<ArchiveReason>

/** The warnings of a result, as sentences and as findings. */
export interface Warned {
  readonly warnings: ReadonlyArray<string>
  readonly findings: ReadonlyArray<ArchiveFinding>
}

export const warned = (reasons: ReadonlyArray<ArchiveReason>): Warned => {
  const findings = findingsOf("warning", reasons, archiveText)
  return { warnings: textsOf(findings), findings }
}

export const reasonsOf = ({ findings }: Warned): ReadonlyArray<ArchiveReason> => findings.map(({ reason }) => reason)
