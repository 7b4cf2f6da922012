/** The package in a bundle, beside patched globals and beside a copy of itself. `surroundings.ts` uses the real tools. */
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { build } from "rolldown"
import { afterAll, beforeAll, expect, test } from "vitest"
import { LAUNCHER } from "../support/Launcher.ts"
import { REPOSITORY, run } from "./InstallEnvironment.ts"

const folder = mkdtempSync(join(tmpdir(), "chronik-surroundings-"))
const cwd = join(folder, "project")

beforeAll(() => {
  cpSync(join(import.meta.dirname, "surroundings"), cwd, { recursive: true })
  for (const name of ["chronik-effect", "second"]) {
    const installed = join(cwd, "node_modules", name)
    cpSync(join(LAUNCHER, "../../dist"), join(installed, "packages/cli/dist"), { recursive: true })
    cpSync(join(REPOSITORY, "package.json"), join(installed, "package.json"))
  }
  symlinkSync(join(REPOSITORY, "node_modules/effect"), join(cwd, "node_modules/effect"))
})
afterAll(() => rmSync(folder, { recursive: true }))

const node = (...args: ReadonlyArray<string>): Promise<string> => run(process.execPath, args, { cwd })

test("every library works in an ES module bundle that has no require()", async () => {
  const file = join(folder, "bundle.mjs")
  const output = { file, format: "esm", polyfillRequire: false, codeSplitting: false } as const
  await build({ cwd, input: "main.mjs", platform: "node", logLevel: "silent", output })
  expect(await node(file)).toBe("done\n")
})

test("every library works while sockets and fetch are patched", async () => {
  expect(await node("mocked.mjs", "patches")).toMatch(/^(Cannot connect .* The network is disabled\.\n){3}done\n$/)
})

test("two copies share errors, services, snapshots and locks", async () => {
  expect(await node("copies.mjs", "second")).toBe("done\n")
})
