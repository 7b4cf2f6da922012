import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { CodeCache } from "../../src/process/CodeCache.ts"

const program = () => {
  const folder = mkdtempSync(join(tmpdir(), "chronik-test-"))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const source = join(folder, "one.cjs")
  writeFileSync(source, "module.exports = 1")
  const start = (directory = folder) => {
    const [cache, module] = [new CodeCache(directory), { exports: {} }]
    const isFound = cache.load(module, source)
    cache.save()
    return [module.exports, isFound]
  }
  expect(start()).toEqual([1, false])
  return { source, code: join(folder, "chronik-effect-one.cjs.code"), start }
}

test("the next start uses the cached code, unless the source has changed at the same length", () => {
  const { source, start } = program()
  expect(start()).toEqual([1, true])
  writeFileSync(source, "module.exports = 2")
  expect(start()).toEqual([2, false])
})

test.each([
  ["is empty", (path: string) => writeFileSync(path, "")],
  ["is damaged", (path: string) => writeFileSync(path, readFileSync(path).fill(7, 80))],
  ["is writable by other users", (path: string) => chmodSync(path, 0o666)]
])("cached code that %s is recompiled", (_, spoil) => {
  const { code, start } = program()
  spoil(code)
  expect(start()).toEqual([1, false])
  expect(start()).toEqual([1, true])
})

test("an unwritable folder is not an error", () => {
  const { source, start } = program()
  expect(start(join(source, "below"))).toEqual([1, false])
})
