import { expect, it } from "vitest"
import { type Groups, holdsOf } from "../../../src/group/share/UnfinishedWork.ts"
import { keyOf } from "../../../src/share/ShareRequest.ts"

type Offsets = Record<string, number | "unknown" | "elsewhere">

const KEEP = { "retention.unfinished": "keep" }
const LETTERS = { ...KEEP, "errors.deadletterqueue.group.enable": "true" }
const MARKS = "queue.letters.t"

const groupsOf = (offsets: Offsets, skips: Record<string, number> = {}): Groups =>
  new Map(
    Object.entries(offsets).map(([group, at]) => {
      const key = keyOf({ topicId: at === "elsewhere" ? "other" : "id", partition: 0 })
      if (at === "unknown") return [group, undefined]
      return [group, new Map([[key, { offset: at === "elsewhere" ? 0 : at, skippedTo: skips[group] ?? 0 }]])]
    })
  )

const holdOf = (configs: Record<string, string>, all: Offsets | undefined, byDefault: Offsets = {}) =>
  holdsOf({
    all: all && groupsOf(all),
    byDefault: groupsOf(byDefault),
    letterOwners: new Map([["t", ["one", "two"]]])
  })({ name: "t", topicId: "id", configs: new Map(Object.entries(configs)) }, 0, 0)

it.each<[string, Record<string, string>, Offsets, number, string, string]>([
  ["everything before the first group", KEEP, { a: "elsewhere" }, 0, "", "first-group"],
  ["what the slowest group needs", KEEP, { a: 7, b: 3, c: "elsewhere" }, 3, "b", "group"],
  ["jobs beside a retention time", { ...KEEP, "retention.ms": "1" }, { a: 7 }, 7, "a", "group"],
  ["all letters before the first redrive", LETTERS, {}, 0, "", "redrive"],
  ["letters that a group has only read", LETTERS, { alerts: 9 }, 0, "", "redrive"],
  ["letters from the first unmarked one", LETTERS, { alerts: 9, [MARKS]: 4 }, 4, "", "redrive"],
  ["marked letters that a group has not read", LETTERS, { alerts: 2, [MARKS]: 4 }, 2, "alerts", "group"]
])("with keep, holds %s", (_, configs, groups, offset, group, waitsFor) => {
  expect(holdOf(configs, groups)).toEqual({ offset, group, areOffsetsKnown: true, waitsFor })
})

it.each<[string, string, Record<string, number>, number, object]>([
  ["what every group has skipped", "t", { a: 5, b: 4 }, 3, { offset: 0, group: "b", waitsFor: "first-group" }],
  ["nothing that one has skipped and another has finished", "t", { a: 5 }, 0, { offset: 7, waitsFor: "group" }],
  ["nothing for skipped records that are gone", "t", { a: 5, b: 4 }, 4, { offset: 7, waitsFor: "group" }],
  ["no probe of a retry topic", "queue.retry.a.t-0", { a: 1, b: 1 }, 0, { offset: 7, waitsFor: "group" }]
])("with keep, holds %s", (_, name, skips, startOffset, hold) => {
  const readers = { all: groupsOf({ a: 7, b: 8 }, skips), byDefault: new Map(), letterOwners: new Map() }
  const topic = { name, topicId: "id", configs: new Map(Object.entries(KEEP)) }
  expect(holdsOf(readers)(topic, 0, startOffset)).toMatchObject(hold)
})

it.each([KEEP, LETTERS])("with %o, holds everything while a group or its offsets are unknown", (configs) => {
  const unknown = { offset: 0, areOffsetsKnown: false, waitsFor: "group" }
  expect(holdOf(configs, undefined)).toEqual({ ...unknown, group: "" })
  expect(holdOf(configs, { [MARKS]: 9, b: "unknown" })).toEqual({ ...unknown, group: "b" })
})

it("with expire, holds nothing", () => {
  expect(holdOf({ "retention.unfinished": "expire" }, undefined, { a: 0, b: "unknown" })).toBeUndefined()
})

it.each([{}, { "retention.unfinished": "auto" }])("with %o, holds only for the groups of the default", (configs) => {
  expect(holdOf(configs, undefined)).toBeUndefined()
  expect(holdOf(configs, { a: 1, b: 5 }, { b: 5 })).toEqual({ offset: 5, group: "b", areOffsetsKnown: true })
  expect(holdOf(configs, {}, { b: "unknown" })).toEqual({ offset: 0, group: "b", areOffsetsKnown: false })
  expect(holdOf({ ...configs, "retention.ms": "1" }, { b: 5 }, { b: 5 })).toBeUndefined()
})
