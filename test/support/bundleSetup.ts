/**
 * Builds the package if a source has changed, and gives the tests a copy in its published layout. A process starts from the bundle in a
 * third of the CPU time, and the tests run the code that users get.
 */
import { execFileSync } from "node:child_process"
import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"

const CLI = resolve(import.meta.dirname, "../../packages/cli")

export default function setup(): () => void {
  execFileSync(process.execPath, [join(CLI, "build.ts"), "--if-changed"], { stdio: ["ignore", "ignore", "inherit"] })
  const copy = mkdtempSync(join(tmpdir(), "chronik-bundle-"))
  for (const folder of ["bin", "dist"]) cpSync(join(CLI, folder), join(copy, folder), { recursive: true })
  process.env.TEST_LAUNCHER = join(copy, "bin/chronik-effect.js")
  return () => rmSync(copy, { recursive: true })
}
