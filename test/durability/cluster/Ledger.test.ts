import { expect, it } from "vitest"
import { Ledger, sidesOf, VOID } from "./Ledger.ts"
import type { Entry } from "./TransactionalProcessor.ts"

// Both orders go from partition 1 to partition 2.
const [taken, given] = sidesOf(0, 1) as [Entry, Entry]
const [takenLater, givenLater] = sidesOf(0, 7) as [Entry, Entry]

const reading = (entries: ReadonlyArray<Entry>) => () => {
  const books = new Ledger()
  for (const [offset, entry] of entries.entries()) books.read(entry, offset)
}

it("allows one partition to be read ahead of another", () => {
  expect(reading([taken, takenLater, given, givenLater, ...sidesOf(0, 8)])).not.toThrow()
})

it.each([
  ["0:1:+ is missing", [taken, givenLater]],
  ["0:1:- is missing", [takenLater, given]],
  ["booked twice", [taken, given, taken]],
  ["after a later order", [takenLater, taken]],
  ["an uncommitted entry", [{ partition: 0, value: VOID }]]
])("detects immediately: %s", (words, entries) => expect(reading(entries)).toThrow(words))
