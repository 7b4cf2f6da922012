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
import { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { readFacts, retireAdvice } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Duration, Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { GIVE_UP } from "../journal/TierCoverage.ts"

const NAMED_MAX = 5

const durationText = (ms: number): string => Duration.format(Duration.seconds(Math.ceil(ms / 1_000)))

const joined = (messages: ReadonlyArray<string>): string | undefined => {
  const rest = messages.length > NAMED_MAX ? ['"archive status LOCATION" lists further timelines.'] : []
  return [...messages.slice(0, NAMED_MAX), ...rest].join(" ") || undefined
}

const describeOld = (
  store: ObjectStore,
  { timeline, terms }: JournalWriter,
  all: ReadonlyArray<TimelineFacts>,
  old: TimelineFacts
): readonly [kind: "timelines" | "expiring", message: string] => {
  const note = old.id === timeline.parent && timeline.note !== undefined ? `${timeline.note} ` : ""
  const keeps = `${note}Timeline ${old.id} keeps its records in the archive, even those that are deleted here.`
  if (stateOf(old) === "retired") {
    const wait = durationText(objectionMs(old.terms ?? terms))
    return ["expiring", `${keeps} It is retired, and expires unless its cluster writes within ${wait}.`]
  }
  const keptMs = keptForMs(all, { timeline: timeline.id, terms }, old)
  if (keptMs !== undefined && Number.isFinite(keptMs))
    return ["expiring", `${keeps} It expires ${durationText(keptMs)} after it was replaced.`]
  const mayBeOriginal = old.id === timeline.parent && isFork(timeline.origin) && timeline.origin !== "recovery"
  const caution = mayBeOriginal ? "If this cluster is a copy, the original needs that timeline, so keep it. " : ""
  return ["timelines", `${keeps} It does not expire on its own. ${caution}${retireAdvice(store, old.id)}`]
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
  const describeRival = ({ id }: TimelineFacts): string =>
    `Another cluster has continued the archive as timeline ${id}, so a restore of this one needs --restore-timeline ` +
    `${own.id}. If that was a rehearsal, stop it. ${retireAdvice(store, id)}`
  yield* warnings.set("rehearsal", joined(rivals.map(describeRival)))
  const old = others.filter((one) => !rivals.includes(one)).map((one) => describeOld(store, journal, all, one))
  for (const kind of ["timelines", "expiring"] as const)
    yield* warnings.set(kind, joined(old.flatMap(([of, message]) => (of === kind ? [message] : []))))
})
