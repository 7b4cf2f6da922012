/**
 * Builds the package if a source has changed, and gives the tests a copy in its published layout. A process starts from the bundle in a
 * third of the CPU time, and the tests run the code that users get.
 */
import { execFileSync } from "node:child_process"
import { cpSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"

const REPOSITORY = resolve(import.meta.dirname, "../..")

export default function setup(): () => void {
  execFileSync(process.execPath, [join(REPOSITORY, "packages/cli/build.ts"), "--if-changed"], {
    stdio: ["ignore", "ignore", "inherit"]
  })
  const copy = mkdtempSync(join(tmpdir(), "chronik-bundle-"))
  for (const path of ["package.json", "packages/cli/bin", "packages/cli/dist"])
    cpSync(join(REPOSITORY, path), join(copy, path), { recursive: true })
  process.env.TEST_LAUNCHER = join(copy, "packages/cli/bin/chronik-effect.js")
  return () => rmSync(copy, { recursive: true })
}
