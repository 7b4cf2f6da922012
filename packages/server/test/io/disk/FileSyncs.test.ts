/**
 * A write-back cannot be made to fail here, so this emulates the kernel: each open file description sees the error
 * once.
 */
import * as fs from "node:fs"
import { expect, onTestFinished, test, vi } from "vitest"
import { onPlatform } from "../../../../../test/support/Platform.ts"
import { FileSyncs, hasWeakSync } from "../../../src/io/disk/FileSyncs.ts"

vi.mock("node:fs", { spy: true })

const failing = () => {
  const told = new Set<number>()
  const running: Array<() => void> = []
  vi.mocked(fs.fdatasync).mockImplementation((descriptor, done) => {
    running.push(() => {
      const isNews = !told.has(descriptor)
      told.add(descriptor)
      done(isNews ? new Error("EIO") : null)
    })
  })
  const descriptor = fs.openSync(import.meta.filename, "r")
  onTestFinished(() => fs.closeSync(descriptor))
  const syncs = new FileSyncs(descriptor)
  const heard: Array<string> = []
  return { running, heard, sync: (name: string) => syncs.sync((cause) => heard.push(`${name} ${cause?.message}`)) }
}

test.runIf(process.platform === "linux")("a sync hears of its lost bytes though a later one ends first", () => {
  const { running, heard, sync } = failing()
  sync("first")
  sync("second")
  for (const end of running.toReversed()) end()
  expect(heard).toEqual(["second EIO", "first EIO"])
})

test.runIf(process.platform === "linux")("without a descriptor to spare the later one waits", () => {
  const { running, heard, sync } = failing()
  vi.mocked(fs.openSync).mockImplementationOnce(() => {
    throw new Error("EMFILE")
  })
  sync("first")
  sync("second")
  while (running.length > 0) running.pop()!()
  expect(heard).toEqual(["first EIO", "second undefined"])
})

test("on macOS the later one waits", () => {
  const { running, heard, sync } = failing()
  onPlatform("darwin", () => ["first", "second"].map(sync))
  while (running.length > 0) running.pop()!()
  expect(heard).toEqual(["first EIO", "second undefined"])
})

test("only Bun on macOS has weak syncs", () => {
  expect(onPlatform("darwin", () => hasWeakSync({ bun: "1" }))).toBe(true)
  expect(onPlatform("darwin", () => hasWeakSync())).toBe(false)
  expect(onPlatform("linux", () => hasWeakSync({ bun: "1" }))).toBe(false)
})
