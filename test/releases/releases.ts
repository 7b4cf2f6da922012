/**
 * Tests this checkout against an earlier release, which it builds from git history.
 *
 *   node test/releases/releases.ts [COMMIT] [--only PART]…   Default: the newest release, and all parts
 *   node test/releases/releases.ts [COMMIT] --except PART…   All other parts
 *   node test/releases/releases.ts --record                  Generates names.txt from all releases
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { VERSION } from "@chronik-effect/server/config/Version.ts"
import { hasRunnableGuides } from "./Blocks.ts"
import { checkoutOf, hasClusters, packageOf } from "./Checkout.ts"
import { RELEASES } from "./Commits.ts"
import { checkHold } from "./Hold.ts"
import { checkManual } from "./Manual.ts"
import { missingNames, RECORD_COMMAND, readList, writeList } from "./NameList.ts"
import { checkProgram } from "./Programs.ts"
import { installProject } from "./Project.ts"
import { type Group, publicNames } from "./PublicNames.ts"
import { checkScripts } from "./Scripts.ts"
import { checkTypes } from "./Types.ts"

async function runScript(path: string, ...args: ReadonlyArray<string>): Promise<void> {
  const child = spawn(process.execPath, [join(import.meta.dirname, path), ...args], { stdio: "inherit" })
  const [code, signal] = await once(child, "exit")
  if (code !== 0) throw new Error(`${path} exited with ${code ?? signal}.`)
}

async function checkNames(checkout: string): Promise<void> {
  const groups = await publicNames(checkout)
  const missing = missingNames(groups, readList().groups)
  if (missing.length > 0)
    throw new Error(`names.txt lacks these names. Run "${RECORD_COMMAND}".\n${missing.join("\n")}`)
  console.log(`names.txt has all names of the release, in ${new Map(groups).size} groups.`)
}

/** Otherwise operators could not tell the two builds apart, and npm would keep an older tarball of the same name. */
async function checkVersion(checkout: string): Promise<void> {
  const released: string = JSON.parse(readFileSync(join(packageOf(checkout), "package.json"), "utf8")).version
  if (VERSION === released)
    throw new Error(`A release already has the version ${VERSION}. Raise it, as CONTRIBUTING.md describes.`)
  console.log(`The release has the version ${released}, and this build has ${VERSION}.`)
}

/** `project` installs the packed package on its first call. */
type Part = (checkout: string, project: () => Promise<string>, commit: string) => Promise<void>

const withClusters =
  (part: Part): Part =>
  async (checkout, project, commit) =>
    hasClusters(checkout) ? part(checkout, project, commit) : console.log("This release has no clusters.")

const PARTS: Readonly<Record<string, Part>> = {
  version: checkVersion,
  names: checkNames,
  types: async (checkout, project) => checkTypes(checkout, await project()),
  program: async (checkout, project, commit) => checkProgram(commit, checkout, await project()),
  manual: async (checkout, project) => checkManual(checkout, await project()),
  guides: async (checkout) =>
    hasRunnableGuides(checkout)
      ? runScript("../manual/manual.ts", "--release", checkout)
      : console.log("This release has no runnable guides."),
  examples: async (checkout) =>
    existsSync(join(checkout, "examples"))
      ? runScript("../install/examples.ts", "--from", join(checkout, "examples"))
      : console.log("This release has no examples."),
  scripts: checkScripts,
  upgrade: withClusters((checkout) => runScript("rollingUpgrade.ts", checkout)),
  hold: withClusters(checkHold),
  queue: (checkout) => runScript("queueDeploy.ts", checkout)
}

async function check(commit: string, parts: ReadonlyArray<string>): Promise<void> {
  const checkout = await checkoutOf(commit)
  const folder = mkdtempSync(join(tmpdir(), "chronik-release-"))
  let project: Promise<string> | undefined
  const results: Array<string> = []
  for (const part of parts) {
    console.log(`--- ${commit} ${part}`)
    const beganMs = performance.now()
    let result = "passed"
    try {
      await PARTS[part]!(checkout, () => (project ??= installProject(folder)), commit)
    } catch (error) {
      console.error(error)
      result = "FAILED"
      process.exitCode = 1
    }
    results.push(`${commit} ${part}: ${result} in ${Math.round((performance.now() - beganMs) / 1_000)} s`)
  }
  console.log(results.join("\n"))
  if (process.exitCode === 1 && project !== undefined) console.log(`The generated programs are in ${folder}.`)
  else rmSync(folder, { recursive: true })
}

async function record(): Promise<void> {
  const groups: Array<Group> = []
  for (const commit of RELEASES) groups.push(...(await publicNames(await checkoutOf(commit))))
  writeList(RELEASES, groups)
}

const list = { type: "string", multiple: true } as const
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: list, except: list, record: { type: "boolean" } }
})
const [commit = RELEASES.at(-1)!, ...surplus] = positionals
const parts = values.only ?? Object.keys(PARTS).filter((part) => !values.except?.includes(part))
const isKnown =
  RELEASES.includes(commit) &&
  surplus.length === 0 &&
  [...parts, values.except ?? []].flat().every((part) => Object.hasOwn(PARTS, part))
if (!isKnown || (values.record && process.argv.length > 3)) {
  console.error(
    `Usage: releases.ts [${RELEASES.join("|")}] [--only|--except ${Object.keys(PARTS).join("|")}], or releases.ts --record`
  )
  process.exitCode = 2
} else await (values.record ? record() : check(commit, parts))
// The wait for a node that has refused to start goes on until its timeout.
process.exit()
