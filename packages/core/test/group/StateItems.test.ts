/** The kind of an item decides whether a guard must look for a producer in it. */
import { causeIn, mayNameProducer, positionIn } from "@chronik-effect/core/group/StateItems.ts"
import { expect, it } from "vitest"

const position = { topic: "a", partition: 0, state: { _tag: "caught-up" }, lag: 1 }
const cause = { forMs: 1, reason: { _tag: "jobs-discarded" } }

const decode = (item: unknown) => {
  const json = JSON.stringify(item)
  return [positionIn(json), causeIn(json), mayNameProducer(json)]
}

it("decodes a position and a cause", () => {
  expect(decode(position)).toEqual([position, undefined, false])
  expect(decode(cause)).toEqual([undefined, cause, false])
})

it("drops a lag that only repeats its upper bound", () => {
  expect(decode({ ...position, lagMax: 1 })[0]).toEqual({ ...position, lag: undefined, lagMax: 1 })
})

it.each([
  null,
  { ...position, topic: 1 },
  { ...position, partition: "0" },
  { ...position, state: null },
  { ...position, state: {} },
  { ...cause, forMs: "1" },
  { ...cause, reason: {} }
])("%j is of an unknown kind, which may name a producer", (item) => {
  expect(decode(item)).toEqual([undefined, undefined, true])
})
