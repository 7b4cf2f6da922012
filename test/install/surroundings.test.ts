/** The package in a bundle, beside patched globals and beside a copy of itself. `surroundings.ts` uses the real tools. */
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs"
import { createRequire } from "node:module"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { build } from "rolldown"
import { afterAll, beforeAll, expect, test } from "vitest"
import type * as Kit from "../../packages/testkit/src/index.ts"
import { hasReport } from "../../packages/testkit/src/operations/Reported.ts"
import { matchers } from "../../packages/testkit/src/runners/Matchers.ts"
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
  const warnings: Array<string> = []
  await build({ cwd, input: "main.mjs", platform: "node", onLog: (_, log) => void warnings.push(log.message), output })
  expect(warnings).toEqual([])
  expect(await node(file)).toBe("done\n")
})

test("every library works while sockets and fetch are patched", async () => {
  expect(await node("mocked.mjs", "patches")).toMatch(/^(Cannot connect .* The network is disabled\.\n){3}done\n$/)
})

test("two copies share errors, services, snapshots and locks", async () => {
  expect(await node("copies.mjs", "second")).toBe("done\n")
})

test("the matchers and fixtures of one copy understand the broker of another", async () => {
  expect.extend(matchers)
  const { startBroker }: typeof Kit = createRequire(join(cwd, "package.json"))("second/testing")
  await using broker = await startBroker({ waitTimeout: "1 minute" })
  await broker.produce("orders", { value: "book" })
  await expect(broker.topic("orders")).toContainRecord({ value: "book" })
  const failure = await expect(broker.topic("orders"))
    .toHaveRecordCount(2, { timeout: 0 })
    .catch((error: Error) => error.message)
  expect(failure).toContain("but it has 1")
  expect(hasReport(String(failure))).toBe(true)
})
