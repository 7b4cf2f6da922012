import { expect, it } from "vitest"
import { spaceFrom } from "../../../src/io/disk/DiskNode.ts"

it.each([
  ["virtiofs", 1 << 20, 4096],
  ["a system that reports no fragment size", 4096, 0]
])("counts the space of %s in its own unit", (_, bsize, frsize) => {
  expect(spaceFrom({ bsize, frsize, blocks: 10, bavail: 3 })).toEqual({ totalBytes: 40_960, usableBytes: 12_288 })
})
