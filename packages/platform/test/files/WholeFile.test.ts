import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { Readable } from "node:stream"
import { expect, it, onTestFinished } from "vitest"
import { readWholeFile, readWholeStream } from "../../src/files/WholeFile.ts"

const BYTES = Buffer.from(Array.from({ length: 200_000 }, (_, i) => i % 251))

it("reads a file of up to the limit", () => {
  const folder = mkdtempSync(join(tmpdir(), "chronik-whole-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const path = join(folder, "file")
  writeFileSync(path, BYTES)
  expect(readWholeFile(path, BYTES.length).equals(BYTES)).toBe(true)
  expect(() => readWholeFile(path, BYTES.length - 1)).toThrow("larger than the limit")
})

it.skipIf(process.platform === "win32")("stops in a device without an end", () => {
  expect(() => readWholeFile("/dev/zero")).toThrow("larger than the limit of 16MiB")
})

it("reads a stream of up to the limit", async () => {
  const read = (bytesMax: number) => readWholeStream(Readable.from([BYTES, BYTES]), bytesMax)
  expect(await read(2 * BYTES.length)).toHaveLength(2 * BYTES.length)
  await expect(read(2 * BYTES.length - 1)).rejects.toThrow("larger than the limit")
})
