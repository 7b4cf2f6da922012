/**
 * Tests this checkout against the previous release, which it builds from git history.
 *
 *   node test/releases/releases.ts [--only PART]…   Default: all parts
 *   node test/releases/releases.ts --except PART…   All other parts
 *   node test/releases/releases.ts --record         Generates names.txt from the release
 */
import { spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, readFileSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { parseArgs } from "node:util"
import { VERSION } from "@chronik-effect/server/config/Version.ts"
import { checkoutOf } from "./Checkout.ts"
import { RELEASE } from "./Commits.ts"
import { checkHold } from "./Hold.ts"
import { checkManual } from "./Manual.ts"
import { missingNames, RECORD_COMMAND, readList, writeList } from "./NameList.ts"
import { checkPrivateCalls } from "./PrivateCalls.ts"
import { checkProgram } from "./Programs.ts"
import { installProject } from "./Project.ts"
import { publicNames } from "./PublicNames.ts"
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
  const released: string = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8")).version
  if (VERSION === released)
    throw new Error(`A release already has the version ${VERSION}. Raise it, as CONTRIBUTING.md describes.`)
  console.log(`The release has the version ${released}, and this build has ${VERSION}.`)
}

/** `project` installs the packed package on its first call. */
type Part = (checkout: string, project: () => Promise<string>) => Promise<void>

const PARTS: Readonly<Record<string, Part>> = {
  version: checkVersion,
  names: checkNames,
  types: async (checkout, project) => checkTypes(checkout, await project()),
  program: async (checkout, project) => checkProgram(checkout, await project()),
  manual: async (checkout, project) => checkManual(checkout, await project()),
  guides: (checkout) => runScript("../manual/manual.ts", "--release", checkout),
  examples: (checkout) => runScript("../install/examples.ts", "--from", join(checkout, "examples")),
  scripts: checkScripts,
  upgrade: (checkout) => runScript("rollingUpgrade.ts", checkout),
  hold: checkHold,
  calls: checkPrivateCalls,
  queue: (checkout) => runScript("queueDeploy.ts", checkout)
}

async function check(parts: ReadonlyArray<string>): Promise<void> {
  const checkout = await checkoutOf(RELEASE)
  const folder = mkdtempSync(join(tmpdir(), "chronik-release-"))
  let project: Promise<string> | undefined
  const results: Array<string> = []
  for (const part of parts) {
    console.log(`--- ${part}`)
    const beganMs = performance.now()
    let result = "passed"
    try {
      await PARTS[part]!(checkout, () => (project ??= installProject(folder)))
    } catch (error) {
      console.error(error)
      result = "FAILED"
      process.exitCode = 1
    }
    results.push(`${part}: ${result} in ${Math.round((performance.now() - beganMs) / 1_000)} s`)
  }
  console.log(results.join("\n"))
  if (process.exitCode === 1 && project !== undefined) console.log(`The generated programs are in ${folder}.`)
  else rmSync(folder, { recursive: true })
}

const record = async (): Promise<void> => writeList(RELEASE, await publicNames(await checkoutOf(RELEASE)))

const list = { type: "string", multiple: true } as const
const { values } = parseArgs({
  options: { only: list, except: list, record: { type: "boolean" } }
})
const parts = values.only ?? Object.keys(PARTS).filter((part) => !values.except?.includes(part))
const isKnown = [...parts, values.except ?? []].flat().every((part) => Object.hasOwn(PARTS, part))
if (!isKnown || (values.record && process.argv.length > 3)) {
  console.error(`Usage: releases.ts [--only|--except ${Object.keys(PARTS).join("|")}], or releases.ts --record`)
  process.exitCode = 2
} else await (values.record ? record() : check(parts))
// The wait for a node that has refused to start goes on until its timeout.
process.exit()
