import { execFileSync } from "node:child_process"
import { globSync, mkdtempDisposableSync, readFileSync, statSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, it } from "vitest"

const KIT = new URL("../../dist/testing.js", import.meta.url)
const PROGRAM = `
const { startBroker } = await import("${KIT}")
const required = process.getBuiltinModule("node:module").createRequire("${KIT}")("./testing.cjs")
await (await startBroker()).close()
console.log(required.startBroker === startBroker)`

it("the kit saves its compiled code once, replaces damaged code, and obeys NODE_DISABLE_COMPILE_CACHE", () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-kit-cache-"))
  const run = (variables: NodeJS.ProcessEnv = {}): string => {
    const env = { ...process.env, NODE_COMPILE_CACHE: "", TMPDIR: folder.path, ...variables }
    return execFileSync(process.execPath, ["--input-type=module", "-e", PROGRAM], { env, encoding: "utf8" })
  }
  const saved = (): Array<string> => globSync(join(folder.path, "*/chronik-effect-node-*.code"))
  expect([run({ NODE_DISABLE_COMPILE_CACHE: "1" }), saved()]).toEqual(["true\n", []])
  expect([run(), saved().length]).toEqual(["true\n", 1])
  const [file] = saved() as [string]
  const { ino } = statSync(file)
  expect([run(), statSync(file).ino]).toEqual(["true\n", ino])
  writeFileSync(file, readFileSync(file).fill(0, 100, 200))
  expect(run()).toBe("true\n")
  expect(statSync(file).ino).not.toBe(ino)
})
