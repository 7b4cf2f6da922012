import { expect, it } from "vitest"
import { keptForMs, type TimelineFacts } from "../../src/archive/Expiry.ts"
import { formatEntryName, NO_PARENT, parseEntryName } from "../../src/archive/Names.ts"
import { NO_WRITE } from "../../src/archive/Writes.ts"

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
})
