import { expect, it } from "vitest"
import { checkHistory, type Event } from "./History.ts"

const at = (offset: number, number = offset) => ({ partition: 0, offset, value: { key: "k", number } })
const LOG = [at(0), at(1)]

/** `a0` is a handled record of consumer a, `a0?` one that has only begun, and `a!` the loss of a. */
const eventsOf = (text: string): Array<Event> =>
  text.split(" ").flatMap(([who, offset, isOpen]): Array<Event> => {
    if (offset === "!") return [{ type: "lost", who: who! }]
    const types = isOpen ? (["began"] as const) : (["began", "handled"] as const)
    return types.map((type) => ({ type, who: who!, ...at(Number(offset)) }))
  })

it.each([
  ["a0 b1", 0],
  ["a0 a1? a! b0 b1", 1],
  ["a0 b0 a1 a! b1", 2]
])("accepts %s", (text, repeats) => {
  expect(checkHistory(eventsOf(text), LOG)).toMatchObject({ repeats })
})

it.each([
  ["a0", "never handled"],
  ["a0? a! b1", "skipped"],
  ["a0 b0 b1", "b began 0@0 after a handled 0@0"],
  ["a0 a1? b1", "b began 0@1 after a began 0@1"],
  ["a0 a! a1 b1", "b began 0@1 after a handled 0@1"]
])("rejects %s", (text, message) => {
  expect(() => checkHistory(eventsOf(text), LOG)).toThrow(message)
})

it.each([
  [[at(0), at(1)], [at(0)], "sent 0@1"],
  [[at(0)], [at(0), at(1, 0)], "twice"],
  [[at(0, 1), at(1, 0)], [at(0, 1), at(1, 0)], "out of order"]
])("rejects a log that differs from the sends (%#)", (sent, log, message) => {
  const events = sent.map((place) => ({ type: "sent" as const, ...place }))
  expect(() => checkHistory(events, log)).toThrow(message)
})
