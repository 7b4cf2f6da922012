import { spawnSync } from "node:child_process"
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { expect, it, onTestFinished } from "vitest"

const REPOSITORY = join(import.meta.dirname, "../../../..")

it("npm pack before npm ci says what to do", () => {
  const checkout = mkdtempSync(join(tmpdir(), "chronik-checkout-"))
  onTestFinished(() => rmSync(checkout, { recursive: true, force: true }))
  for (const file of ["package.json", "packages/cli/package.json", "packages/cli/prepare.js", "packages/cli/bin"]) {
    cpSync(join(REPOSITORY, file), join(checkout, file), { recursive: true })
  }
  const env = { ...process.env, NODE_PATH: "" }
  const { status, stderr } = spawnSync("npm", ["pack", "--offline"], { cwd: checkout, env, encoding: "utf8" })
  expect(stderr).toContain('Run "npm ci" first.')
  expect(status).toBe(1)
}, 60_000)

it("the published manifest has no install script for npm to warn about", () => {
  const { scripts } = JSON.parse(readFileSync(join(REPOSITORY, "package.json"), "utf8"))
  expect(Object.keys(scripts).filter((name) => /^(prepare|(pre|post)?install)$/.test(name))).toEqual([])
})
