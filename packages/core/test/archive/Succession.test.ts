import { describe, expect, it } from "vitest"
import { type EntryName, formatEntryName } from "../../src/archive/Names.ts"
import {
  competitorsOf,
  hasOutlived,
  isAttemptFrom,
  type Member,
  mayRepeat,
  successionOf,
  writeFloorMs
} from "../../src/archive/Succession.ts"
import { NO_WRITE } from "../../src/archive/Writes.ts"

const pointAt = (sequence: number): EntryName => ({
  sequence,
  timeMs: 10 * sequence,
  kind: "point",
  writer: "a",
  id: "1",
  parent: "0"
})

/** A restore without writes, of a parent whose last write is in entry 5. That parent is no longer in the archive. */
const attempt = (id: string, sequence: number): Member => ({
  id,
  clusterId: id,
  parent: "gone",
  origin: "restore",
  start: { point: formatEntryName(pointAt(sequence)), parentHead: 9, isComplete: sequence >= 5 },
  notices: [],
  first: pointAt(1),
  head: pointAt(1),
  newest: pointAt(1),
  lastWrite: NO_WRITE
})

describe("if only attempts remain,", () => {
  it.each([
    ["the one with the latest point stands in, whenever it was made", [2, 4, 3], "1"],
    ["the newest complete one stands in", [7, 6, 3], "1"]
  ])("%s", (_, sequences, id) => {
    const attempts = sequences.map((sequence, i) => attempt(`${i}`, sequence))
    expect(successionOf(attempts)).toMatchObject({ line: [{ id }], rivals: [] })
  })

  it("one that was complete at its start yields to a later point of the parent", () => {
    const first = { ...attempt("0", 3), start: { point: formatEntryName(pointAt(3)), parentHead: 3, isComplete: true } }
    expect(successionOf([first, attempt("1", 4)])).toMatchObject({ line: [{ id: "1" }], rivals: [] })
  })
})

interface Life {
  /** The times of the first entry, of the last write (0 if there is none), and of the last entry. */
  readonly times: readonly [number, number, number]
  /** The parent, and the time of its point. */
  readonly from?: readonly [string, number]
  readonly origin?: Member["origin"]
  /** How far the cluster's clock is ahead. */
  readonly skewMs?: number
  /** The time of the first entry, if the cluster has found later times in the archive than its own. */
  readonly firstMs?: number
  readonly hasExpired?: true
  /** Replaces facts. Those of an older format are undefined. */
  readonly facts?: { readonly [Fact in keyof Member]?: Member[Fact] | undefined }
}

/** An entry's number is its true time. */
const archiveOf = (lives: Readonly<Record<string, Life>>): ReadonlyArray<Member> =>
  membersOf(lives).map((one) => ({ ...one, ...lives[one.id]!.facts }) as Member)

const membersOf = (lives: Readonly<Record<string, Life>>): ReadonlyArray<Member> =>
  Object.entries(lives).map(([id, { times, from, origin = "restore", skewMs = 0, firstMs, hasExpired }]): Member => {
    const [first, lastWrite, head] = times.map((ms) => ({ ...pointAt(ms), timeMs: ms && ms + skewMs }))
    const entries = {
      first: { ...first!, ...(firstMs && { sequence: 1, timeMs: firstMs }) },
      lastWrite: { ...lastWrite!, timeMs: Math.max(lastWrite!.timeMs, firstMs ?? 0) },
      head: head!,
      newest: head!
    }
    const own = { id, clusterId: id, notices: [], ...(hasExpired ? { first: undefined } : entries) }
    if (from === undefined) return own
    const [parent, pointMs] = from
    const [, writeMs, endMs] = lives[parent]!.times
    const parentHead = Math.min(endMs, times[0])
    const start = {
      point: formatEntryName(pointAt(pointMs)),
      parentHead,
      isComplete: Math.min(writeMs, parentHead) <= pointMs
    }
    return { ...own, parent, origin, start }
  })

const p: Life = { times: [1, 10, 10] }
const early: Life = { times: [20, 21, 22], from: ["p", 5] }
const second: Life = { times: [30, 31, 31], from: ["p", 10] }
const unwritten: Life = { ...second, times: [30, 0, 30] }

type Case = [string, Record<string, Life>, string]

/** Lists production first. The rivals follow an "or". */
const expectOrder = (_: string, lives: Record<string, Life>, expected: string): void => {
  const { line, rivals } = successionOf(archiveOf(lives))
  const [order, choice] = [line, rivals].map((some) => some.map(({ id }) => id).join(""))
  expect(choice === "" ? order : `${order} or ${choice}`.trim()).toBe(expected)
}

describe("the last restore wins:", () => {
  it.each<Case>([
    ["a second attempt", { p, a: early, b: second }, "bap"],
    ["after the old cluster's last entry, which was no write", { p: { times: [1, 10, 19] }, a: early }, "ap"],
    ["with a clock that is behind", { p: { ...p, skewMs: 100 }, a: early }, "ap"],
    ["also over two rivals", { p: { times: [1, 25, 25] }, a: early, b: { ...second, from: ["a", 22] } }, "b or pa"],
    [
      "after a move",
      { p, a: early, b: unwritten, m: { times: [40, 41, 41], from: ["b", 30], origin: "copy" } },
      "mabp"
    ],
    [
      "after it has been restored itself, and has expired",
      { p, a: early, b: { ...second, hasExpired: true }, c: { times: [40, 0, 40], from: ["b", 31] } },
      "cap"
    ]
  ])("%s", expectOrder)
})

describe("production is not displaced by", () => {
  const stale = (origin: Life["origin"], from: Life["from"] = ["p", 5]): Life => ({ ...second, from, origin })
  it.each<Case>([
    ["a complete restore without writes", { p, a: early, b: unwritten }, "abp"],
    [
      "such a restore if production has gone on",
      { p: { times: [1, 40, 40] }, b: { ...unwritten, from: ["p", 30] } },
      "p"
    ],
    ["an incomplete one", { p, a: early, b: { ...unwritten, from: ["p", 7] } }, "ap"],
    ["a copy of its parent without writes", { p, a: early, b: { ...unwritten, origin: "copy" } }, "abp"],
    ["a rehearsal beside it, although it has taken no write since", { p: { times: [1, 10, 50] }, a: early }, "or pa"],
    ["a rehearsal of its parent beside it", { p, a: { ...early, times: [20, 21, 50] }, b: second }, "or ab"],
    [
      "a rehearsal of a rehearsal beside it",
      { p: { times: [1, 10, 50] }, a: early, b: { ...second, from: ["a", 22] } },
      "or pb"
    ],
    [
      "a rehearsal beside it, before its own first write",
      { p, b: { ...unwritten, times: [30, 0, 50] }, c: { times: [40, 41, 41], from: ["b", 30] } },
      "or bc"
    ],
    ["a stale copy", { p, b: stale("copy") }, "or pb"],
    ["a stale copy that names the archive differently", { p, b: stale("move") }, "or pb"],
    ["a complete copy beside it", { p: { times: [1, 10, 50] }, b: stale("copy", ["p", 10]) }, "or pb"],
    ["a copy of its parent", { p, a: early, b: stale("copy", ["p", 10]) }, "or ab"],
    ["a recovery of its parent", { p, a: early, b: stale("recovery") }, "or ab"],
    [
      "a stale copy of its expired parent",
      { p: { ...p, hasExpired: true }, a: { times: [20, 0, 20], from: ["p", 10] }, b: stale("copy") },
      "or ab"
    ],
    ["its parent, which returns", { p: { times: [1, 40, 40] }, a: early }, "or pa"],
    [
      "an earlier attempt whose clock was ahead",
      { p, a: { ...early, skewMs: 100 }, b: { ...second, firstMs: 123 } },
      "bap"
    ],
    [
      "that attempt, once the clocks agree on the order",
      { p, a: { ...early, skewMs: 100 }, b: { ...second, times: [30, 130, 130], firstMs: 123 } },
      "bap"
    ]
  ])("%s", expectOrder)
})

const retired = (life: Life): Life => ({
  ...life,
  facts: { notices: [{ kind: "retired", sequence: life.times[2], timeMs: 0, by: "0" }] }
})
const gone = (life: Life): Life => ({ ...life, hasExpired: true })

describe("a write follows the restores that its cluster has seen:", () => {
  const fast: Life = { ...early, skewMs: 100 }
  const moved: Life = { times: [40, 41, 41], from: ["b", 31], origin: "move" }
  it.each<[string, Record<string, Life>, string, number]>([
    ["there is none beside a new cluster", { p, q: { times: [20, 21, 21], skewMs: 100 } }, "p", 0],
    ["nor beside a copy", { p, a: { ...fast, origin: "copy" } }, "p", 0],
    ["its own lineage does not count", { p, a: fast, b: { ...second, from: ["a", 22] } }, "b", 0],
    ["a sibling does", { p, a: fast, b: second }, "b", 120],
    ["so does one that has no writes yet", { p, a: early, b: { ...unwritten, skewMs: 100 } }, "a", 130],
    ["and one that is gone, by the point of its successor", { p, a: early, b: gone(second), m: moved }, "a", 310]
  ])("%s", (_, lives, id, floorMs) => {
    const all = archiveOf(lives)
    expect(writeFloorMs(all, all.find((one) => one.id === id)!)).toBe(floorMs)
  })

  it("so a moved cluster is not superseded by the restore that its parent has superseded", () => {
    const lives = { p, a: { ...early, firstMs: 120 }, b: { ...second, firstMs: 121 } }
    const timeMs = writeFloorMs(archiveOf(lives), { id: "m", clusterId: "b", parent: "b" })
    expectOrder("", { ...lives, m: { ...moved, facts: { lastWrite: { sequence: 41, timeMs } } } }, "mbap")
  })
})

describe("with timelines that are gone or have no point:", () => {
  const conflict: Life = { ...unwritten, origin: "conflict" }
  const pointless = (life: Life): Life => ({ ...life, facts: { newest: undefined, lastWrite: undefined } })
  const ofUnwritten: Life = {
    times: [40, 0, 40],
    from: ["b", 30],
    facts: { start: { point: formatEntryName(pointAt(30)), parentHead: 30, isComplete: true, isParentUnwritten: true } }
  }
  it.each<Case>([
    ["an empty archive has no production", {}, ""],
    ["neither has one whose timelines are all gone", { p: gone(p), a: gone(early) }, ""],
    ["a new cluster without writes is a rival", { p, q: { times: [20, 0, 21] } }, "or pq"],
    [
      "a writer that is gone with all its descendants is none",
      { p: gone(p), a: gone(early), q: { times: [40, 41, 41] } },
      "q"
    ],
    [
      "a restore whose writes are unknown has some",
      { p, a: early, b: { ...unwritten, facts: { lastWrite: undefined } } },
      "bap"
    ],
    [
      "a newer attempt without a point hides no other",
      { p, b: unwritten, c: pointless({ ...unwritten, times: [40, 0, 40] }) },
      "bp"
    ],
    [
      "an expired timeline had writes if one of its restores saw them",
      { p, a: early, b: gone(unwritten), c: ofUnwritten, d: { times: [50, 0, 50], from: ["b", 30] } },
      "dap"
    ],
    [
      "the writes of an expired timeline came before its attempt began",
      { p: gone(p), b: unwritten, q: { times: [40, 41, 41], facts: { origin: "restore" } } },
      "qb"
    ],
    ["a timeline that names itself as its parent", { p: { ...p, facts: { parent: "p" } }, a: early }, "ap"],
    ["a retired timeline is no rival", { p: { times: [1, 40, 40] }, a: retired(early) }, "p"],
    ["an abandoned restore does not stand in", { p, b: pointless(unwritten) }, "p"],
    ["a lost entry may have been a point", { p, a: { ...early, facts: { newest: undefined, missing: 2 } } }, "ap"],
    ["a conflict without writes may be the original", { p: { times: [1, 10, 50] }, b: conflict }, "or pb"],
    ["so may one without a point", { p: { times: [1, 10, 50] }, b: pointless(conflict) }, "or pb"],
    [
      "even beside a later restore",
      { p, b: pointless(conflict), c: { times: [40, 41, 41], from: ["p", 10] } },
      "or bc"
    ],
    ["but not once it is retired", { p: { times: [1, 10, 50] }, b: retired(conflict) }, "p"],
    ["the restore of an expired attempt is an attempt", { p, a: early, b: gone(unwritten), c: ofUnwritten }, "acp"],
    [
      "a first attempt stands in with its own restore",
      { p: retired(p), b: { ...unwritten, facts: { parent: "gone" } }, c: ofUnwritten },
      "cb"
    ],
    [
      "an expired writer lives on in its best attempt",
      { p: gone(p), a: { ...unwritten, times: [20, 0, 20] }, b: { ...unwritten, from: ["p", 5] } },
      "a"
    ],
    [
      "a shared ancestor whose clock was ahead decides nothing between its restores",
      {
        p,
        a: { ...early, skewMs: 100 },
        b: { times: [30, 45, 45], from: ["a", 22] },
        c: { times: [40, 46, 46], from: ["a", 22] }
      },
      "or bc"
    ],
    [
      "all are offered if the only open one has not superseded them all",
      { p: { ...p, skewMs: 100 }, a: early, q: { times: [40, 41, 41], facts: { origin: "restore" } } },
      "or paq"
    ],
    [
      "an attempt whose point is unknown does not stand in",
      {
        p: gone(p),
        a: { ...early, times: [20, 0, 20] },
        b: { ...gone(unwritten), facts: { start: undefined } },
        c: ofUnwritten
      },
      "a"
    ],
    [
      "a restore whose start is unknown is a rival",
      { p, a: early, b: { ...second, facts: { first: undefined } } },
      "or ab"
    ],
    ["a recovery takes over although it is stale", { p, b: { ...early, origin: "recovery" } }, "bp"],
    [
      "a restore that began with a write of its sibling is its rival",
      { p, a: { ...early, times: [20, 30, 30] }, b: second },
      "or ab"
    ],
    [
      "rivals that a third has superseded are not offered",
      { p, a: { ...early, times: [20, 35, 35] }, b: second, c: { times: [33, 34, 34], from: ["b", 31] } },
      "or ac"
    ]
  ])("%s", expectOrder)
})

describe("timelines of older formats:", () => {
  const format3 = (life: Life, succeeds?: number): Life => ({
    ...life,
    facts: {
      start: undefined,
      lastWrite: undefined,
      succeeds,
      base: life.from && formatEntryName(pointAt(life.from[1]))
    }
  })
  const format2 = (life: Life): Life => ({
    ...life,
    facts: { start: undefined, lastWrite: undefined, origin: undefined }
  })
  const copyAt = (pointMs: number, origin: Life["origin"] = "copy"): Life =>
    format3({ ...second, from: ["p", pointMs], origin })
  it.each<Case>([
    ["every point is a write", { p: format3(p), b: format3(unwritten, 10) }, "bp"],
    [
      "also one of the parent after the restore",
      { p: format3({ times: [1, 10, 11] }), a: format3(early, 10) },
      "or pa"
    ],
    ["without entry numbers, times decide", { p: format2({ times: [1, 10, 20] }), a: format2(early) }, "ap"],
    ["also for a parent that has gone on", { p: format2({ times: [1, 10, 21] }), a: format2(early) }, "or pa"],
    [
      "or that has outlived the start of its expired child's restore",
      { p: format2({ times: [1, 10, 40] }), a: format2(gone(early)), b: format2({ ...second, from: ["a", 22] }) },
      "or pb"
    ],
    [
      "a copy does not tell when its expired parent began",
      { p, a: early, b: gone(second), c: format3({ times: [40, 41, 41], from: ["b", 31], origin: "copy" }) },
      "or ac"
    ],
    ["a timeline with a parent is a restore", { p: format2(p), a: format2(early), b: format2(second) }, "bap"],
    ["one without a parent is not", { p: format2(p), q: format2({ times: [20, 21, 21] }) }, "or pq"],
    ["a timeline outlives its expired parent", { p: gone(p), b: format3(second, 10) }, "b"],
    [
      "a copy without a base does not take over",
      { p, b: { ...second, origin: "copy", facts: { start: undefined } } },
      "or pb"
    ],
    ["a copy of the newest point takes over", { p: format3(p), b: copyAt(10) }, "bp"],
    ["a copy of an earlier point does not", { p: format3(p), b: copyAt(9) }, "or pb"],
    ["nor one whose parent's points have expired", { p: gone(p), a: unwritten, b: copyAt(9) }, "or ab"],
    ["neither does a conflict", { p: format3(p), b: copyAt(10, "conflict") }, "or pb"]
  ])("%s", expectOrder)
})

it.each([{}, { start: undefined }])("a parent without entries has not outlived a child with %j", (facts) => {
  const [parent, child] = archiveOf({ p: gone(p), a: { ...early, facts } })
  expect(hasOutlived(parent!, child!)).toBe(false)
})

it("a restore from another archive supersedes what was there, and is an attempt of its source until it is written", () => {
  const restore = { timeline: "elsewhere", ends: 0, isNamed: false }
  const facts = { start: { point: "", parentHead: 0, isComplete: false, restore } }
  expectOrder("", { p, b: { times: [30, 31, 31], facts } }, "bp")
  const all = archiveOf({ p, a: unwritten, b: { times: [30, 31, 31], facts }, c: { times: [40, 0, 40], facts } })
  expect(all.map((one) => isAttemptFrom(one, "elsewhere"))).toEqual([false, false, false, true])
  expect(isAttemptFrom(all[3]!, "p")).toBe(false)
})

it("a timeline's competitors are those of the writer that it stands in for, or else the open ones", () => {
  const ids = (lives: Record<string, Life>, id: string) => competitorsOf(archiveOf(lives), id).map((one) => one.id)
  const q: Life = { times: [2, 3, 3] }
  expect(ids({ p, a: early, b: unwritten, c: { times: [40, 0, 40], from: ["a", 22] } }, "a")).toEqual([])
  expect(ids({ p: { times: [1, 25, 25] }, a: early, c: { times: [40, 0, 40], from: ["a", 22] } }, "c")).toEqual(["p"])
  expect(ids({ p, a: early, b: unwritten }, "p")).toEqual(["a"])
  expect(ids({ q, p, a: early, b: { ...unwritten, from: ["p", 7] } }, "b")).toEqual(["a"])
})

it.each<[string, Record<string, Life>, readonly [string, string]]>([
  ["a parent and its child", { p: { times: [1, 25, 25] }, a: early }, ["p", "a"]],
  ["siblings", { p, a: { ...early, times: [20, 35, 35] }, b: second }, ["a", "b"]],
  ["a clone and its original", { p, a: { ...early, origin: "conflict" } }, ["p", "a"]]
])("%s that take writes at the same time are rivals, and each knows it", (_, lives, [one, other]) => {
  const all = archiveOf(lives)
  expect(successionOf(all)).toMatchObject({ line: [], rivals: [{ id: one }, { id: other }] })
  expect([competitorsOf(all, one), competitorsOf(all, other)]).toMatchObject([[{ id: other }], [{ id: one }]])
})

it.each([7, 10])("a second attempt (point %i) knows that the first one counts until its own first write", (pointMs) => {
  const b: Life = { ...unwritten, from: ["p", pointMs] }
  expect(competitorsOf(archiveOf({ p, a: early, b }), "b")).toMatchObject([{ id: "a" }])
  expect(competitorsOf(archiveOf({ p, b }), "b")).toEqual([])
})

it("a restore repeats an earlier one only if it names the same timeline, or if neither names one", () => {
  const repeats = (isNamed: boolean, timeline: string): boolean => {
    const one = attempt("a", 5)
    const start = { ...one.start!, restore: { timeline: "p", ends: 0, isNamed } }
    return mayRepeat({ ...one, start }, { atMs: undefined, isNamed, timeline, point: start.point! })
  }
  expect([repeats(true, "p"), repeats(true, "q"), repeats(false, "q")]).toEqual([true, false, true])
})

const POINT = formatEntryName(pointAt(5))
const stored = (settings: object) => ({ start: { restore: { timeline: "p", isNamed: false, ...settings } } })

it.each<[string, object, number | undefined, boolean]>([
  ["the same time", stored({ atMs: 7 }), 7, true],
  ["another time", stored({ atMs: 7 }), undefined, false],
  ["a named timeline", stored({ isNamed: true }), undefined, false],
  ["unknown settings, because it is unreadable", { isUnreadable: true }, 7, true],
  ["an older format and the same parent", { parent: "p", base: "other" }, undefined, true],
  ["an older format and another parent", { parent: "q" }, undefined, false],
  ["an older format and the chosen point", { parent: "p", base: POINT }, 7, true],
  ["an older format and another point", { parent: "p", base: "other" }, 7, false],
  ["an older format and an unknown point", { parent: "p" }, 7, true],
  ["a repair as its origin", { parent: "p", origin: "repair" }, undefined, false],
  ["a copy as its origin", { parent: "p", origin: "copy" }, undefined, false]
])("a restore may repeat a timeline with %s", (_, facts, atMs, expected) => {
  const one = { ...archiveOf({ p })[0]!, ...facts }
  expect(mayRepeat(one, { atMs, isNamed: false, timeline: "p", point: POINT })).toBe(expected)
})
