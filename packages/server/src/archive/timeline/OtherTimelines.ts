/** Warns of other timelines that keep data, and keeps the cluster's own from expiring (docs/internals/timelines.md). */

import {
  follows,
  hasExpired,
  holdsAll,
  isGivenUp,
  keptForMs,
  lineage,
  mustObject,
  objectionMs,
  parentHeadOf,
  replaces,
  retentionOf,
  stateOf,
  type TimelineFacts
} from "@chronik-effect/core/archive/Expiry.ts"
import { isFork } from "@chronik-effect/core/archive/OpeningPlan.ts"
import { competitorsOf, isAttempt, successionOf, writeFloorMs } from "@chronik-effect/core/archive/Succession.ts"
import { type KeptContents, type OldTimeline, sampleOf } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { readHistories, withoutRetired } from "@chronik-effect/transfer/archive/TimelineChoice.ts"
import { readFacts } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { reviewLosses } from "./LostPoints.ts"

/** An attempt that is not the default for a restore holds nothing that its parent lacks. */
const isNeedless = (all: ReadonlyArray<TimelineFacts>, { document, head, lastWrite }: TimelineFacts): boolean => {
  if (document === undefined) return false
  const parent = all.find(({ id }) => id === document.parent)
  if (head === undefined) return document.parent !== undefined
  if (parent === undefined || isGivenUp(parent) || !isAttempt({ ...document, lastWrite })) return false
  return head.kind === "progress" || !holdsAll(document) || !follows(document, parent)
}

const contentsOf = (all: ReadonlyArray<TimelineFacts>, own: string, old: TimelineFacts): KeptContents => {
  const line = lineage(all, own)
  const child = line.find(({ document }) => document?.parent === old.id)
  if (child?.document === undefined) return isNeedless(all, old) ? "unwritten" : "other"
  if (parentHeadOf(child.document) !== undefined && !follows(child.document, old)) return "continued"
  if (isFork(child.document.origin)) return "other"
  return replaces(child.document, old) && !child.hasSkipped ? "restored" : "unrestored"
}

const describeOld = (
  { timeline, terms }: JournalWriter,
  all: ReadonlyArray<TimelineFacts>,
  old: TimelineFacts
): OldTimeline => {
  const isParent = old.id === timeline.parent
  const named = { id: old.id, ...(isParent && timeline.note !== undefined && { note: timeline.note }) }
  if (stateOf(old) === "retired") return { ...named, state: "retired", keptMs: objectionMs(old.terms ?? terms) }
  const keptMs = keptForMs(all, { timeline: timeline.id, terms }, old)
  if (keptMs !== undefined && Number.isFinite(keptMs)) return { ...named, state: "replaced", keptMs }
  const mayBeOriginal = isParent && isFork(timeline.origin) && timeline.origin !== "recovery"
  return { ...named, state: "kept", mayBeOriginal, contents: contentsOf(all, timeline.id, old) }
}

/** Others go by the terms of the newest entry, so an idle cluster must tell them of longer ones. */
const hasLongerTerms = ({ terms, catalog: { terms: stated = terms } }: JournalWriter): boolean =>
  retentionOf(terms) > retentionOf(stated) || objectionMs(terms) > objectionMs(stated)

export const expiredTimeline = ({ location }: ObjectStore, id: string): ArchiveError =>
  new ArchiveError({ _tag: "own-timeline-expired", location, timeline: id })

/** An operator must learn before a restore that it would ask, or would use another cluster's records. */
const reviewSuccession = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter,
  all: ReadonlyArray<TimelineFacts>,
  children: ReadonlyArray<TimelineFacts>
): Effect.fn.Return<void, JournalError> {
  const { warnings } = journal
  const timeline = journal.timeline.id
  const isSettled = (one: TimelineFacts): boolean =>
    one.id === timeline || isGivenUp(one) || lineage(all, timeline).some(({ document }) => replaces(document, one))
  const histories = all.every(isSettled) ? [] : withoutRetired(yield* readHistories(store))
  const restoredMs = writeFloorMs(histories, journal.timeline)
  journal.followTime(restoredMs)
  // Only a later entry shows that this cluster has run beside a restore of another timeline.
  if (journal.head!.timeMs < restoredMs && restoredMs <= (yield* Clock.currentTimeMillis)) journal.seemsReplaced = true
  const competitors = competitorsOf(histories, timeline)
  const others = all.filter((one) => children.includes(one) || competitors.some(({ id }) => id === one.id))
  const shellLocation = localCommand("", store.location)
  const rivals = sampleOf(others.map(({ id }) => id))
  const unwritten = others
    .slice(0, rivals.first.length)
    .flatMap(({ id, document, lastWrite }) =>
      document?.parent === timeline && isAttempt({ ...document, lastWrite }) ? id : []
    )
  const continued = { _tag: "archive-continued", shellLocation, timeline, rivals, unwritten } as const
  yield* warnings.set("rehearsal", others.length > 0 ? continued : undefined)
  const succession = successionOf(histories)
  const timelines = sampleOf(succession.line.length > 0 ? [] : succession.rivals.map(({ id }) => id))
  const ambiguous = { _tag: "archive-ambiguous", shellLocation, timeline, timelines } as const
  yield* warnings.set("rivals", timelines.first.length > 0 ? ambiguous : undefined)
})

/** Part of each audit. Fails if the cluster's timeline has expired. */
export const reviewTimelines = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter
): Effect.fn.Return<void, JournalError> {
  const { timeline, head, hasSkipped, warnings } = journal
  const all = yield* readFacts(store, { id: timeline.id, document: timeline, head, hasSkipped })
  const [own, others] = [{ ...all[0]!, head: journal.head! }, all.slice(1).filter((one) => !hasExpired(one))]
  if (hasExpired(own)) {
    // The next round then meets the fence.
    journal.seemsReplaced = true
    return yield* expiredTimeline(store, own.id)
  }
  const children = others.filter((one) => one.document?.parent === own.id && !isGivenUp(one))
  // Without a stored start, a restore compares times.
  const seemsOlder = children.some(
    (one) => one.document?.start === undefined && own.head.timeMs <= ((one.root?.name ?? one.head)?.timeMs ?? -1)
  )
  if (seemsOlder || mustObject(all, own) || hasLongerTerms(journal)) journal.seemsReplaced = true
  yield* reviewLosses(store, journal)
  yield* reviewSuccession(store, journal, all, children)
  const shellLocation = localCommand("", store.location)
  const old = others.filter((one) => !children.includes(one)).map((one) => describeOld(journal, all, one))
  const byKind = Object.groupBy(old, ({ state }) => (state === "kept" ? "timelines" : "expiring"))
  for (const kind of ["timelines", "expiring"] as const) {
    const found = byKind[kind]
    yield* warnings.set(kind, found && { _tag: "archive-old-timelines", shellLocation, timelines: sampleOf(found) })
  }
})
