import { expect, it } from "vitest"
import { Tenures } from "../../src/group/state/Tenures.ts"
import { UNLIMITED_ROOM } from "../../src/memory/MemoryAccount.ts"

const assigned = (count: number, memberId = "m") =>
  new Map(count === 0 ? [] : [["t", new Map(Array.from({ length: count }, (_, at) => [at, memberId]))]])

it.each([
  [60_000, 0],
  [3_600_000, 3_600_010]
])("after a gap of %i ms, a tenure has begun at %i", (gapMs, assignedMs) => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  tenures.observe("g", assigned(1), 0)
  tenures.observe("g", assigned(0), 10)
  tenures.observe("g", assigned(1), 10 + gapMs)
  expect(tenures.of("g")?.get("t")?.get(0)).toMatchObject({ assignedMs, leftMs: undefined })
  expect([...tenures.departedIds()]).toEqual([])
})

it("forgets the groups that left first", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (const group of "abc") for (const count of [2_500, 0]) tenures.observe(group, assigned(count), 0)
  expect([[...tenures.departedIds()], tenures.of("a")]).toEqual([["b", "c"], undefined])
})

it("keeps fewer departed groups if their ids are long", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (let i = 0; i < 100; i++) for (const count of [1, 0]) tenures.observe(`${i}`.padEnd(32_000), assigned(count), 0)
  expect([...tenures.departedIds()]).toHaveLength(19)
})

const T0 = 1e9
const HOUR_MS = 3_600_000
const tenureOf = (tenures: Tenures, partition = 0) => tenures.of("g")?.get("t")?.get(partition)

it("ends only the tenures that an assignment lacks, and keeps the time and the cause of their end", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  tenures.observe("g", assigned(3), T0)
  tenures.noteTimeout("g")
  tenures.observe("g", assigned(2), T0 + 1)
  tenures.observe("g", assigned(1), T0 + 2)
  expect([0, 1, 2].map((partition) => tenureOf(tenures, partition))).toMatchObject([
    { assignedMs: T0, isInherited: false, leftMs: undefined },
    { assignedMs: T0, isInherited: false, leftMs: T0 + 2, hasTimedOut: false },
    { assignedMs: T0, isInherited: false, leftMs: T0 + 1, hasTimedOut: true }
  ])
})

it.each([
  [899_999, T0],
  [900_000, T0 + 900_000]
])("a crash loop with a gap of %i ms continues a tenure or not", (gapMs, assignedMs) => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (const count of [1, 0]) tenures.observe("g", assigned(count), T0)
  tenures.observe("g", assigned(1), T0 + gapMs)
  expect(tenureOf(tenures)?.assignedMs).toBe(assignedMs)
})

it.each([
  [26 * HOUR_MS, true],
  [26 * HOUR_MS + 1, false]
])("%i ms after a departure, a group and a topic are kept or not", (afterMs, isKept) => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (const group of ["g", "gone"]) tenures.observe(group, assigned(1), T0)
  const other = new Map([["u", new Map([[0, "m"]])]])
  tenures.observe("g", other, T0)
  tenures.observe("gone", assigned(0), T0)
  // A repeated empty assignment does not make the departure younger.
  tenures.observe("gone", assigned(0), T0 + HOUR_MS)
  tenures.observe("g", assigned(0), T0 + afterMs)
  expect([tenures.of("g")!.has("t"), tenures.of("gone") !== undefined]).toEqual([isKept, isKept])
})

it("remembers nothing of a group that never had a partition", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  tenures.noteTimeout("g")
  tenures.observe("g", assigned(0), T0)
  expect([tenures.of("g"), [...tenures.departedIds()]]).toEqual([undefined, []])
})

it("a timeout of a member without partitions does not count for a later tenure", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (const count of [1, 0]) tenures.observe("g", assigned(count), T0)
  tenures.noteTimeout("g")
  for (const count of [0, 1, 0]) tenures.observe("g", assigned(count), T0 + 1)
  expect(tenureOf(tenures)).toMatchObject({ leftMs: T0 + 1, hasTimedOut: false })
})

it("forgets a partition only once its member has left", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (const count of [2, 1]) tenures.observe("g", assigned(count), T0)
  for (const group of ["g", "other"])
    for (const topic of "tu") for (const partition of [0, 1, 2]) tenures.forgetPartition(group, topic, partition)
  expect([...tenures.of("g")!.get("t")!.keys()]).toEqual([0])
})

it("notes the last 50 times at which a partition got a new member, or its old one back", () => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  tenures.observe("g", assigned(2), T0, true)
  tenures.observe("g", assigned(2), T0 + 1)
  tenures.observe("g", assigned(2, "other"), T0 + 2)
  tenures.observe("g", assigned(0), T0 + 3)
  tenures.observe("g", assigned(2, "other"), T0 + HOUR_MS)
  expect(tenureOf(tenures)?.joinedMs).toEqual([T0 + 2, T0 + HOUR_MS])
  expect(tenureOf(tenures, 1)?.joinedMs).toBe(tenureOf(tenures)?.joinedMs)
  for (let life = 0; life < 60; life++) tenures.observe("g", assigned(1, `m${life}`), T0 + HOUR_MS)
  expect(tenureOf(tenures)?.joinedMs).toEqual(Array(50).fill(T0 + HOUR_MS))
})

it.each([
  [60_000, T0],
  [HOUR_MS, undefined]
])("after a gap of %i ms, the first unread record is from %s", (gapMs, unreadMs) => {
  const tenures = new Tenures(UNLIMITED_ROOM)
  for (const count of [1, 0]) tenures.observe("g", assigned(count), T0)
  tenureOf(tenures)!.unreadMs = T0
  tenures.observe("g", assigned(1), T0 + gapMs)
  expect(tenureOf(tenures)!.unreadMs).toBe(unreadMs)
})
