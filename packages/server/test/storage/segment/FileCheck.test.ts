import { BLANK_LOG, LogManifest } from "@chronik-effect/core/log/LogManifest.ts"
import { gapProblem, sizeOnDisk } from "@chronik-effect/server/storage/segment/FileCheck.ts"
import { expect, it, vi } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"

const FILE = { id: 0, size: 1, firstTimestamp: -1, maxTimestamp: -1, maxTimestampOffset: 0, isClosed: true }

it.each([
  [0, 30, [0, 10, 20], undefined],
  [25, 30, [0, 20], undefined],
  [30, 30, [0], undefined],
  [0, 30, [], "0 to 29"],
  [9, 30, [10, 20], "9 to 9"],
  [0, 50, [0, 20, 40], "10 to 19"],
  [0, 31, [0, 10, 20], "30 to 30"]
])("a log from %i to %i with files of ten offsets at %j lacks %s", (startOffset, endOffset, bases, missing) => {
  const files = bases.map((baseOffset) => ({ ...FILE, baseOffset, endOffset: baseOffset + 10 }))
  const problem = gapProblem(new LogManifest({ ...BLANK_LOG, startOffset, endOffset, files }), "/log")
  expect(problem).toBe(missing && `Offsets ${missing} are missing from the files in /log.`)
})

it("measuring a file needs no write permission, and leaks no descriptor", () => {
  const disk = DiskMemory.make()
  disk.makeDirectory("/data")
  const file = disk.open("/data/file", "create")
  file.allocate(0, 7)
  const [open, close] = [vi.fn(() => file), vi.spyOn(file, "close")]
  expect(sizeOnDisk({ ...disk, open }, file.path)).toBe(7)
  expect(open).toHaveBeenCalledExactlyOnceWith(file.path, "read")
  expect(close).toHaveBeenCalledOnce()
})
