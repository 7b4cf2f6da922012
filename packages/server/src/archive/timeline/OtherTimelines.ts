/** Warns of other timelines that keep data, and keeps the cluster's own from expiring (docs/internals/timelines.md). */

import {
  hasExpired,
  isGivenUp,
  keptForMs,
  mustObject,
  objectionMs,
  retentionOf,
  stateOf,
  type TimelineFacts
} from "@chronik-effect/core/archive/Expiry.ts"
import { isFork } from "@chronik-effect/core/archive/OpeningPlan.ts"
import { type OldTimeline, sampleOf } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { shellWord } from "@chronik-effect/platform/terminal/ShellWord.ts"
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { readFacts } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { GIVE_UP } from "../journal/TierCoverage.ts"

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
  return { ...named, state: "kept", mayBeOriginal }
}

/** Others go by the terms of the newest entry, so an idle cluster must tell them of longer ones. */
const hasLongerTerms = ({ terms, catalog: { terms: stated = terms } }: JournalWriter): boolean =>
  retentionOf(terms) > retentionOf(stated) || objectionMs(terms) > objectionMs(stated)

export const expiredTimeline = ({ location }: ObjectStore, id: string): ArchiveError => {
  const message =
    `This cluster's timeline ${id} in ${location} has expired, because it was replaced or retired. Nothing is archived, ` +
    `and its tiered records may be gone. Use the cluster that replaced it, or restore that one. ${GIVE_UP}`
  return new ArchiveError({ reason: "rejected", message })
}

/** Part of each audit. Fails if the cluster's timeline has expired. */
export const reviewTimelines = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter
): Effect.fn.Return<void, JournalError> {
  const { timeline, head, warnings } = journal
  const all = yield* readFacts(store, { id: timeline.id, document: timeline, head })
  const [own, others] = [{ ...all[0]!, head: journal.head! }, all.slice(1).filter((one) => !hasExpired(one))]
  if (hasExpired(own)) {
    // The next round then meets the fence.
    journal.seemsReplaced = true
    return yield* expiredTimeline(store, own.id)
  }
  const rivals = others.filter((one) => one.document?.parent === own.id && !isGivenUp(one))
  const seemsOlder = rivals.some((one) => own.head.timeMs <= ((one.root?.name ?? one.head)?.timeMs ?? -1))
  if (seemsOlder || mustObject(all, own) || hasLongerTerms(journal)) journal.seemsReplaced = true
  const shellLocation = shellWord(store.location)
  const ids = sampleOf(rivals.map(({ id }) => id))
  const continued = { _tag: "archive-continued", shellLocation, timeline: own.id, rivals: ids } as const
  yield* warnings.set("rehearsal", rivals.length > 0 ? continued : undefined)
  const old = others.filter((one) => !rivals.includes(one)).map((one) => describeOld(journal, all, one))
  const byKind = Object.groupBy(old, ({ state }) => (state === "kept" ? "timelines" : "expiring"))
  for (const kind of ["timelines", "expiring"] as const) {
    const found = byKind[kind]
    yield* warnings.set(kind, found && { _tag: "archive-old-timelines", shellLocation, timelines: sampleOf(found) })
  }
})
