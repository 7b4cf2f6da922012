import * as fs from "node:fs"
import * as os from "node:os"
import * as path from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { readImage, writeImage } from "../../../src/io/disk/DirectoryImage.ts"
import { MemoryPages, PAGE_BYTES } from "../../../src/io/disk/DiskMemory.ts"

const contentOf = (pages: MemoryPages): Buffer => {
  const bytes = Buffer.alloc(pages.size)
  pages.read(bytes, 0, bytes.length, 0)
  return bytes
}

test("a copy of a file shares no change with its original, in either direction", () => {
  const ones = Buffer.alloc(2 * PAGE_BYTES + 10, 1)
  const changes = [
    (pages: MemoryPages) => pages.write(Buffer.from([2, 2]), 0, 2, PAGE_BYTES - 1),
    (pages: MemoryPages) => pages.clear(5, 2 * PAGE_BYTES),
    (pages: MemoryPages) => pages.truncate(7)
  ]
  for (const change of changes) {
    const original = new MemoryPages()
    original.write(ones, 0, ones.length, 0)
    const [changed, kept] = [original.copy(), original.copy()]
    change(changed)
    change(original)
    expect(contentOf(kept).equals(ones)).toBe(true)
    expect(contentOf(changed).equals(ones)).toBe(false)
    expect(contentOf(changed).equals(contentOf(original))).toBe(true)
  }
})

test("a directory survives the way through memory, and only its data counts toward the limit", () => {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), "chronik-image-"))
  onTestFinished(() => fs.rmSync(root, { recursive: true }))
  const [from, to] = [path.join(root, "from"), path.join(root, "to")]
  const content = Buffer.concat([Buffer.from("start"), Buffer.alloc(10 * PAGE_BYTES)])
  fs.mkdirSync(path.join(from, "empty"), { recursive: true })
  fs.writeFileSync(path.join(from, "data"), content)
  fs.writeFileSync(path.join(from, "skipped"), content)
  const read = (bytesMax: number) => readImage(from, { root: "/image", skips: (name) => name === "skipped", bytesMax })

  expect(read(PAGE_BYTES)).toBeUndefined()
  writeImage(read(2 * PAGE_BYTES)!, "/image", to)
  expect(fs.readdirSync(to).sort()).toEqual(["data", "empty"])
  expect(fs.readFileSync(path.join(to, "data")).equals(content)).toBe(true)
})
