/** In a checkout, the launcher runs the bundle while it is current, and otherwise the sources. */
import { execFileSync } from "node:child_process"
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { beforeEach, expect, it } from "vitest"
import manifest from "../../../../package.json" with { type: "json" }

const SOURCE = "packages/core/src/log/Log.ts"
const DEPENDENCY = "node_modules/effect/package.json"
const STAMP = "packages/cli/dist/stamp.json"

let root: string
const at = (path: string) => join(root, path)
/** Gives every file the same old modification time, as an unpacked archive does. */
const write = (path: string, text: string) => {
  mkdirSync(dirname(at(path)), { recursive: true })
  writeFileSync(at(path), text)
  utimesSync(at(path), 1, 1)
}
const beginBuild = () => createRequire(import.meta.url)(at("packages/cli/buildStamp.cjs")).beginBuild()
const launched = () =>
  execFileSync(process.execPath, [at("packages/cli/bin/chronik-effect.js")], { encoding: "utf8" }).trim()

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "chronik-stamp-"))
  for (const name of ["bin", "buildStamp.cjs"])
    cpSync(join(import.meta.dirname, "../..", name), at(`packages/cli/${name}`), { recursive: true })
  for (const path of ["package-lock.json", "tsconfig.json", DEPENDENCY, SOURCE]) write(path, "{}")
  write("package.json", JSON.stringify({ engines: manifest.engines }))
  write("packages/cli/src/Main.ts", 'console.log("sources")')
  write("packages/cli/dist/main.cjs", 'console.log("bundle")')
  beginBuild()([DEPENDENCY])
  expect(launched()).toBe("bundle")
  return () => rmSync(root, { recursive: true })
})

it.each<[string, () => void]>([
  ["a source changes, but keeps its size and time", () => write(SOURCE, "[]")],
  ["a source is added", () => write("packages/queue/src/test/New.ts", "")],
  ["a source is deleted", () => rmSync(at(SOURCE))],
  ["a source is renamed", () => renameSync(at(SOURCE), at(`${SOURCE}x`))],
  ["the lockfile changes", () => write("package-lock.json", "[]")],
  ["another version of a dependency is installed", () => write(DEPENDENCY, "[]")],
  ["a build is interrupted", () => rmSync(at(STAMP))],
  ["the stamp is cut short", () => write(STAMP, "{")],
  ["the bundle is deleted", () => rmSync(at("packages/cli/dist/main.cjs"))]
])("runs the sources after %s", (_, change) => {
  change()
  expect(launched()).toBe("sources")
})

it("runs the sources if one was different for a part of the build", () => {
  rmSync(at(STAMP))
  const endBuild = beginBuild()
  write(SOURCE, "[]")
  write(SOURCE, "{}")
  endBuild([DEPENDENCY])
  expect(launched()).toBe("sources")
})

it("keeps the bundle if files are only written again, or are no sources", () => {
  for (const path of [SOURCE, DEPENDENCY, "packages/core/test/Log.test.ts", "packages/core/src/.Log.ts.swp"])
    write(path, "{}")
  expect(launched()).toBe("bundle")
})
