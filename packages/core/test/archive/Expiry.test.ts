import { describe, expect, it } from "vitest"
import {
  holdsAll,
  isGivenUp,
  keptForMs,
  lineage,
  mustObject,
  nextNotice,
  type Observer,
  objectionMs,
  oldestNeeded,
  stateAmong,
  stateOf,
  type TimelineFacts
} from "../../src/archive/Expiry.ts"
import type { Timeline } from "../../src/archive/Format.ts"
import { type EntryKind, formatEntryName, NO_PARENT, parseEntryName } from "../../src/archive/Names.ts"
import type { Notice } from "../../src/archive/Notices.ts"
import { NO_WRITE } from "../../src/archive/Writes.ts"
import { JUMP_MS_MIN } from "../../src/log/ClockJumps.ts"
import { plainTime } from "../../src/model/Expiry.ts"

const ID = "0123456789abcdef"
const base = formatEntryName({ sequence: 5, timeMs: 1_000, kind: "point", writer: ID, id: ID, parent: NO_PARENT })
const terms = { retentionMs: 60_000, lagMaxMs: 1_000 }

/** A complete restore that began under format 3, so its document has no `start`. */
const timelineOf = (id: string, parent: string, facts: Partial<TimelineFacts> = {}): TimelineFacts => {
  const document = { id, clusterId: id, parent, origin: "restore", base, succeeds: 5 } as const
  return { id, document, notices: [], head: parseEntryName(base), terms, ...facts }
}

it("a parent expires only if its release can read the successor, or has already let a notice stand", () => {
  const keptFor = (parent: Partial<TimelineFacts>, child: Partial<TimelineFacts>) => {
    const old = timelineOf("old", "gone", parent)
    return keptForMs([old, timelineOf("new", "old", child)], { timeline: "new", terms }, old)
  }
  const format4 = { lastWrite: NO_WRITE }
  expect(keptFor({}, {})).toBe(60_000)
  expect(keptFor(format4, format4)).toBe(60_000)
  expect(keptFor({}, format4)).toBeUndefined()
  expect(keptFor({ notices: [{ kind: "replaced", sequence: 5, timeMs: 2_000, by: ID }] }, format4)).toBe(60_000)
})

it("a later cluster does not replace an ancestor whose successor's entries cannot show skipped damage", () => {
  const all = [timelineOf("first", "gone"), timelineOf("second", "first"), timelineOf("third", "second")]
  const keptMs = all.slice(0, 2).map((old) => keptForMs(all, { timeline: "third", terms }, old))
  expect(keptMs).toEqual([undefined, 60_000])
  expect(lineage(all, "third")).toEqual(all.toReversed())
})

const head = parseEntryName(base)!
const later = { ...head, sequence: 6 }
const notice = (kind: Notice["kind"], more: Partial<Notice> = {}): Notice => ({
  kind,
  sequence: 5,
  timeMs: 0,
  by: "new",
  ...more
})
/** Returns the facts with these changes to the document of `new`. */
const having = (fields: object): Partial<TimelineFacts> => ({
  document: { ...timelineOf("new", "old").document!, ...fields }
})
const INCOMPLETE = { start: { point: base, parentHead: 5, isComplete: false } }

it.each<[Notice["kind"], number, string]>([
  ["replaced", 5, "replaced"],
  ["replaced", 4, "kept"],
  ["replaced", 6, "replaced"],
  ["retired", 5, "retired"],
  ["retired", 4, "kept"],
  ["retired", 6, "kept"],
  ["expired", 4, "expired"]
])("a notice %s for entry %i makes a timeline with five entries %s", (kind, sequence, state) => {
  const facts = { head, notices: [notice(kind, { sequence })] }
  expect([stateOf(facts), isGivenUp(facts)]).toEqual([state, state === "retired" || state === "expired"])
})

it.each<[Partial<Timeline>, boolean]>([
  [{ base, succeeds: 5 }, true],
  [{ base, succeeds: 6 }, false],
  [{ base }, false],
  [{ succeeds: 0 }, false],
  [{ origin: "repair" }, true],
  [{ base, succeeds: 5, ...INCOMPLETE }, false]
])("a timeline with %j holds all of its parent: %s", (fields, expected) => {
  expect(holdsAll({ id: "new", clusterId: "c", ...fields })).toBe(expected)
})

it("a timeline is shown as replaced only while a successor can expire it", () => {
  const state = (kind: Notice["kind"], child: Partial<TimelineFacts>) =>
    stateAmong(
      [undefined, timelineOf("new", "old", child).document],
      timelineOf("old", "", { notices: [notice(kind)] })
    )
  expect([state("replaced", {}), state("replaced", having(INCOMPLETE))]).toEqual(["replaced", "kept"])
  expect(state("retired", having(INCOMPLETE))).toBe("retired")
})

it("a running cluster objects to a notice or a successor, until it has written another entry", () => {
  const objects = (own: Partial<TimelineFacts>, parent = "other") => {
    const old = timelineOf("old", "gone", own)
    return mustObject([old, timelineOf("new", parent), timelineOf("lost", "", { document: undefined })], old)
  }
  const notices = [notice("retired")]
  expect([objects({ notices }), objects({}, "old")]).toEqual([true, true])
  expect([objects({}), objects({ notices, head: later }, "old")]).toEqual([false, false])
  const unsure = timelineOf("new", "old", having({ succeeds: undefined }))
  expect(mustObject([unsure], timelineOf("old", "gone", { head: undefined }))).toBe(false)
})

it.each([
  [60_000, 17_000],
  [0, 2_000],
  [-1, 7_202_000]
])("a cluster with archive.retention.ms=%i has %i ms to object", (retentionMs, expected) => {
  expect(objectionMs({ ...terms, retentionMs })).toBe(expected)
})

it.each<[string, ReadonlyArray<number | `${EntryKind} ${number}`>, number | undefined]>([
  ["the newest one that has reached the retention", [10, 900, 901], 2],
  ["the newest one if all are old", [10, 20], 2],
  ["none if all are young", [950, 20], undefined],
  ["no partial point", [10, "partial 20", "progress 30", 950], 1],
  ["none that follows a young one, because the clock was behind", [10, 950, 20], 1],
  ["one that follows a time far in the future", [10, 1_000 + JUMP_MS_MIN, 20], 3],
  ["none that follows a time in the near future", [10, 999 + JUMP_MS_MIN, 20], 1]
])("the oldest checkpoint that stays is %s", (_, entries, sequence) => {
  const checkpoints = entries.map((entry, i) => {
    const [kind, timeMs] = typeof entry === "number" ? ["point", entry] : entry.split(" ")
    return { ...head, sequence: i + 1, kind: kind as EntryKind, timeMs: Number(timeMs) }
  })
  expect(oldestNeeded(checkpoints, 100, plainTime(1_000))?.sequence).toBe(sequence)
})

describe("the successor's cluster", () => {
  interface Situation {
    readonly old?: Partial<TimelineFacts>
    readonly successor?: Partial<TimelineFacts>
    readonly observer?: Partial<Observer>
    /** Whether the observer is a restore of the successor. */
    readonly isLater?: true
  }

  /** By default, `old` got its notice exactly one retention time ago, and has had exactly the time to object. */
  const noticeIn = ({ old, successor, observer, isLater }: Situation) => {
    const lastWrite = NO_WRITE
    const all = [
      timelineOf("lost", "", { document: undefined }),
      timelineOf("new", "old", { lastWrite, ...successor }),
      timelineOf("old", "lost", { lastWrite, notices: [notice("replaced")], ...old }),
      ...(isLater ? [timelineOf("later", "new", { lastWrite })] : [])
    ]
    const defaults = { terms, hasPoint: true, time: plainTime(60_000), watchedMs: () => 17_000 }
    return nextNotice(all, { timeline: isLater ? "later" : "new", ...defaults, ...observer }, all[2]!)
  }
  const longer = { terms: { ...terms, retentionMs: 60_001 } }
  const retired = { notices: [notice("retired", { by: "0" })] }
  const unnoticed = { notices: [] }

  it.each<[string, Situation]>([
    ["after its retention", {}],
    ["if it is a later restore", { isLater: true }],
    [
      "that names its own successor as its parent",
      { old: { document: timelineOf("old", "new").document }, successor: { head: later } }
    ],
    [
      "if one of its notices is old enough",
      { old: { notices: [notice("replaced", { timeMs: 9 }), notice("replaced")] } }
    ],
    ["that an operator has retired", { old: { ...retired, terms: undefined }, successor: having(INCOMPLETE) }],
    ["whose notice stands, although the successor is unreadable", { isLater: true, successor: { terms: undefined } }]
  ])("expires a timeline %s", (_, situation) => expect(noticeIn(situation)).toBe("expired"))

  it.each<[string, Situation]>([
    ["there is none", { old: unnoticed }],
    ["it is a later restore, and there is none", { old: unnoticed, isLater: true }],
    ["only a rehearsal has given one", { old: { notices: [notice("replaced", { by: "rehearsal" })] } }],
    ["its own is far in the future", { old: { notices: [notice("replaced", { timeMs: 60_001 + JUMP_MS_MIN })] } }],
    ["its own is from before a jump", { observer: { time: { nowMs: 0, doubtedMs: () => JUMP_MS_MIN + 1 } } }],
    [
      "there is only a fresh retirement",
      { old: { notices: [notice("retired")] }, observer: { watchedMs: () => 16_999 } }
    ]
  ])("gives notice if %s", (_, situation) => expect(noticeIn(situation)).toBe("replaced"))

  it.each<[string, Situation]>([
    ["its retention has not passed", { observer: { time: plainTime(59_999) } }],
    ["some of that time is in doubt", { observer: { time: { nowMs: 60_000, doubtedMs: () => 1 } } }],
    ["the notice is in the near future", { old: { notices: [notice("replaced", { timeMs: 60_000 + JUMP_MS_MIN })] } }],
    ["the old cluster may still object", { observer: { watchedMs: () => 16_999 } }],
    ["the old cluster takes longer to object", { old: { terms: { ...terms, lagMaxMs: 1_001 } } }],
    ["the old cluster keeps points longer", { old: longer, observer: { watchedMs: () => 99_000 } }],
    ["the successor keeps points longer", { successor: longer, isLater: true }],
    ["the observer keeps points longer", { observer: longer }],
    ["the old cluster has no terms", { old: { terms: undefined } }],
    ["the old cluster has written since", { old: { head: later } }],
    ["it has expired already", { old: { notices: [notice("retired"), notice("expired")] } }],
    ["the restore was incomplete", { successor: having(INCOMPLETE) }],
    ["the restore has skipped damage", { successor: { hasSkipped: true } }],
    [
      "the successor is a fork",
      { successor: having({ succeeds: undefined, start: { ...INCOMPLETE.start, isComplete: true } }) }
    ],
    ["the successor is unreadable", { old: unnoticed, successor: { terms: undefined }, isLater: true }],
    ["the observer has no point", { observer: { hasPoint: false }, old: retired }],
    ["the observer must object to a notice itself", { successor: retired, old: retired }],
    ["a document of format 4 may stop the old release", { old: { ...unnoticed, lastWrite: undefined } }]
  ])("does nothing if %s", (_, situation) => expect(noticeIn(situation)).toBeUndefined())
})
