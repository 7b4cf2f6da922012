import { expect, it } from "vitest"
import { spaceShortage } from "../../src/import/DiskSpace.ts"

it.each([
  [3, [100, 100, 100], undefined],
  [3, [99, 5_000, 5_000], { neededBytes: 300, freeBytes: 299 }],
  [2, [0, 5_000, 5_000], undefined],
  [1, [40, 30, 20], { neededBytes: 100, freeBytes: 90 }],
  [3, [100], undefined]
])("compares %i replicas of 100 bytes with disks that have %j", (replicas, free, expected) => {
  expect(spaceShortage([{ bytes: 100, replicas }], free)).toEqual(expected && { _tag: "disks-too-small", ...expected })
})
