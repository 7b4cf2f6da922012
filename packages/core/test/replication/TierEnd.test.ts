import { expect, it } from "vitest"
import { EPOCHS_MAX, LeaderEpochs } from "../../src/log/LeaderEpochs.ts"
import { lacksTierEnd } from "../../src/replication/TierEnd.ts"

const EVICTED = Array.from({ length: EPOCHS_MAX }, (_, i) => [2 + i, i === 0 ? 0 : 5]).flat()

it.each([
  ["ends below the tier", 0, 4, [1, 0], 1, true],
  ["has another epoch there", 0, 9, [0, 0], 1, true],
  ["starts the next epoch there", 0, 5, [1, 0, 2, 5], 1, false],
  ["starts there", 5, 9, [2, 5], 1, false],
  ["has an empty tier", 0, 9, [0, 0], -1, false],
  ["is old, and has another recent epoch there", 0, 9, EVICTED.map((one, i) => (i % 2 === 0 ? one : 0)), 1_030, true],
  ["has evicted the tier's epoch", 0, 9, EVICTED, 1, false]
])("rule 42 decides on a log that %s", (_, logStartOffset, logEndOffset, pairs, epoch, expected) => {
  const epochs = LeaderEpochs.fromPairs(pairs)
  expect(lacksTierEnd({ logStartOffset, logEndOffset }, epochs, { epoch, offset: 5 }, true)).toBe(expected)
})

it("rule 42 trusts only the latest epoch after a clean election", () => {
  const lacks = (pairs: ReadonlyArray<number>) =>
    lacksTierEnd({ logStartOffset: 0, logEndOffset: 9 }, LeaderEpochs.fromPairs(pairs), { epoch: 2, offset: 5 }, false)
  expect(
    [
      [0, 0, 1, 7],
      [3, 0],
      [0, 0, 3, 7],
      [3, 7]
    ].map(lacks)
  ).toEqual([true, true, false, false])
})
