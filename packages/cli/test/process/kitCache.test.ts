import { execFileSync } from "node:child_process"
import {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, it } from "vitest"

const KIT = new URL("../../dist/testing.js", import.meta.url)
const CACHE = `chronik-effect-testing-${process.geteuid?.() ?? "user"}`
const PROGRAM = `
const { startBroker } = await import("${KIT}")
const required = process.getBuiltinModule("node:module").createRequire("${KIT}")("./testing.cjs")
await (await startBroker()).close()
console.log(required.startBroker === startBroker)`

/** Runs a test with its temporary directory in `folder`, and returns the saved files of the largest chunk. */
function savedAfterRun(folder: string, variables: NodeJS.ProcessEnv = {}): ReadonlyArray<string> {
  const env = { ...process.env, NODE_COMPILE_CACHE: "", TMPDIR: folder, TEMP: folder, ...variables }
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", PROGRAM], { env, encoding: "utf8" })
  expect(output).toBe("true\n")
  return globSync(join(folder, "*/chronik-effect-node-*.code"))
}

it("the kit saves its compiled code once, replaces damaged code, and deletes old code", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-kit-cache-"))
  const [file] = savedAfterRun(folder.path) as [string]
  const { ino } = statSync(file)
  expect([savedAfterRun(folder.path), statSync(file).ino]).toEqual([[file], ino])

  const others = ["chronik-effect-old.cjs.code", "notes.txt", "chronik-effect-recent.cjs.code"].map((name) =>
    join(folder.path, CACHE, name)
  )
  for (const path of others) writeFileSync(path, "")
  for (const path of others.slice(0, 2)) utimesSync(path, 0, 0)
  writeFileSync(file, readFileSync(file).fill(0, 100, 200))
  expect(savedAfterRun(folder.path)).toEqual([file])
  expect(statSync(file).ino).not.toBe(ino)
  expect(others.map((path) => existsSync(path))).toEqual([false, true, true])
})

it("the kit obeys NODE_DISABLE_COMPILE_CACHE", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-kit-cache-"))
  expect(savedAfterRun(folder.path, { NODE_DISABLE_COMPILE_CACHE: "1" })).toEqual([])
})

it.skipIf(process.platform === "win32").each<[string, (path: string) => void]>([
  ["is a file", (path) => writeFileSync(path, "")],
  [
    "is open to other users",
    (path) => {
      mkdirSync(path)
      chmodSync(path, 0o777)
    }
  ],
  [
    "is a link",
    (path) => {
      mkdirSync(`${path}-target`, { mode: 0o700 })
      symlinkSync(`${path}-target`, path)
    }
  ]
])("the kit runs without a cache if its folder %s", (_, spoil) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-kit-cache-"))
  spoil(join(folder.path, CACHE))
  expect(savedAfterRun(folder.path)).toEqual([])
})
