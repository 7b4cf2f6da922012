/** Builds a release from git history, and keeps the result in `.cache/releases`. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs"
import { dirname, join } from "node:path"
import { REPOSITORY, run } from "../install/InstallEnvironment.ts"

const CACHE = join(REPOSITORY, ".cache/releases")

/** Returns the bundled command line. */
export const programOf = (checkout: string): string => join(checkout, "packages/cli/dist/main.cjs")

async function requireCommit(commit: string): Promise<void> {
  try {
    await run("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: REPOSITORY })
  } catch (cause) {
    throw new Error(
      `Cannot build release ${commit}, because git does not find that commit. In a shallow clone, run ` +
        '"git fetch --unshallow". With actions/checkout, set "fetch-depth: 0".',
      { cause }
    )
  }
}

/** Returns the folder of a built release. It gets its name last, so an interrupted build is never used. */
export async function checkoutOf(commit: string): Promise<string> {
  const checkout = join(CACHE, commit)
  if (existsSync(checkout)) return checkout
  await requireCommit(commit)
  mkdirSync(CACHE, { recursive: true })
  const draft = mkdtempSync(`${checkout}.draft-`)
  try {
    const archive = join(draft, "release.tar")
    const place = { cwd: draft, node: dirname(process.execPath) }
    await run("git", ["archive", "--output", archive, commit], { cwd: REPOSITORY })
    await run("tar", ["-xf", archive], place)
    rmSync(archive)
    await run("npm", ["ci", "--ignore-scripts"], place)
    await run("npm", ["run", "build"], place)
    // Another run may have built the same release meanwhile.
    if (!existsSync(checkout)) renameSync(draft, checkout)
    return checkout
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}
