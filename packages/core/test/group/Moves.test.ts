import { expect, it } from "vitest"
import { type MoveLog, movedTo } from "../../src/group/state/Moves.ts"

it.each([
  ["one move has no rate", [1_000], undefined],
  ["a second move measures from the first", [1_000, 1_001], 1_000],
  ["the first sample serves for two windows", [1_000, 1_029, 1_030, 1_059], 1_000],
  ["a later sample then replaces it", [1_000, 1_029, 1_030, 1_059, 1_060], 1_030],
  ["a pause of five minutes is part of the rate", [1_000, 1_001, 1_301], 1_000],
  ["but not a pause after the first position", [1_000, 1_031], undefined],
  ["a longer rest starts over", [1_000, 1_001, 1_302], undefined]
])("%s", (_, seconds, earlier) => {
  const log = seconds.reduce<MoveLog<number> | undefined>((before, at) => movedTo(before, at, 1_000 * at), undefined)!
  expect([log.lastMs, log.secondMs, log.thirdMs]).toEqual(
    [-1, -2, -3].map((at) => seconds.at(at) && 1_000 * seconds.at(at)!)
  )
  expect(log.earlier).toEqual(earlier && { position: earlier, atMs: 1_000 * earlier })
})
