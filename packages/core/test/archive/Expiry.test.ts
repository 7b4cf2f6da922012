import { expect, it } from "vitest"
import { keptForMs } from "../../src/archive/Expiry.ts"
import { formatEntryName, NO_PARENT, parseEntryName } from "../../src/archive/Names.ts"
import { NO_WRITE } from "../../src/archive/Writes.ts"

const ID = "0123456789abcdef"
const base = formatEntryName({ sequence: 5, timeMs: 1_000, kind: "point", writer: ID, id: ID, parent: NO_PARENT })
const terms = { retentionMs: 60_000, lagMaxMs: 1_000 }
const REPLACED = [{ kind: "replaced", sequence: 5, timeMs: 2_000 }]

/** The restore began under format 3, so the child's document has no `start`. */
const keptFor = (parent, child) => {
  const old = { id: "old", document: { id: "old" }, notices: [], head: parseEntryName(base), terms, ...parent }
  const document = { id: "new", parent: "old", origin: "restore", base, succeeds: 5 }
  return keptForMs([old, { id: "new", document, notices: [], terms, ...child }], { timeline: "new", terms }, old)
}

it("a parent expires only if its release can read the successor, or has already let a notice stand", () => {
  const format4 = { lastWrite: NO_WRITE }
  expect(keptFor({}, {})).toBe(60_000)
  expect(keptFor(format4, format4)).toBe(60_000)
  expect(keptFor({}, format4)).toBeUndefined()
  expect(keptFor({ notices: REPLACED }, format4)).toBe(60_000)
})
