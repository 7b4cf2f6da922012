/**
 * Runs the examples of the guides, and compares their outputs with those shown. See CONTRIBUTING.md.
 *
 *   node test/manual/manual.ts [--verbose] [--jobs N] [PAGE]…   Default: every guide, one at a time
 *   node test/manual/manual.ts --release FOLDER                 The guides in the checkout of an earlier release
 */
import { globSync, readFileSync } from "node:fs"
import { join, relative } from "node:path"
import { parseArgs } from "node:util"
import { addProgramsToPath } from "../ci/Programs.ts"
import { REPOSITORY, run } from "../install/InstallEnvironment.ts"
import { checkoutOf } from "../releases/Checkout.ts"
import { isolateFromAws } from "../support/AwsIsolation.ts"
import { isGuide } from "./Page.ts"
import { type Counts, runPage } from "./PageRun.ts"

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    release: { type: "string" },
    verbose: { type: "boolean", default: false },
    jobs: { type: "string", default: "1" }
  }
})
if (!/^[1-9]$/.test(values.jobs)) throw new Error(`--jobs must be from 1 to 9, but is "${values.jobs}".`)
const root = values.release ?? REPOSITORY
// A release's upgrade guide starts from the build before it. Today's guide starts from that release.
const exclude = values.release === undefined ? [] : ["docs/upgrades.md"]
const guides = globSync("docs/**/*.md", { cwd: root, exclude }).filter(isGuide)
const pages = positionals.length > 0 ? positionals : guides.sort().map((page) => relative("", join(root, page)))
if (pages.length === 0) throw new Error(`Found no guides in ${root}.`)

addProgramsToPath()
isolateFromAws()
const source = process.env.MANUAL_PACKAGE ?? REPOSITORY
if (source === REPOSITORY) await run(process.execPath, ["packages/cli/prepare.js", "--if-changed"], { cwd: source })
// A page's setup may use an earlier release, whose first build takes longer than a block may.
for (const page of pages) {
  for (const [, commit] of readFileSync(page, "utf8").matchAll(/checkoutOf\("(\w+)"\)/g)) await checkoutOf(commit!)
}

const interruption = new AbortController()
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interruption.abort(signal))
process.stdout.on("error", (error) => interruption.abort(error))

const options = { source, verbose: values.verbose, released: values.release !== undefined, signal: interruption.signal }
const total: Counts = { run: 0, compared: 0, notRun: 0, failures: 0 }
const summary = (counts: Counts): string =>
  `${counts.run} blocks run, ${counts.compared} outputs compared, ${counts.notRun} blocks not run, ${counts.failures} failures`

async function work(): Promise<void> {
  for (let page = pages.shift(); page !== undefined && !interruption.signal.aborted; page = pages.shift()) {
    const beganMs = performance.now()
    try {
      const counts = await runPage(page, options)
      console.log(`${page}: ${summary(counts)} (${Math.round((performance.now() - beganMs) / 1_000)} s)`)
      for (const key of ["run", "compared", "notRun", "failures"] as const) total[key] += counts[key]
    } catch (error) {
      console.error(`${page}: FAILED.`, error)
      total.failures++
    }
  }
}

await Promise.all(Array.from({ length: Number(values.jobs) }, work))
console.log(`Total: ${summary(total)}`)
if (total.failures > 0 || interruption.signal.aborted) process.exitCode = 1
