/**
 * `npm run bench -- first-test --before CHECKOUT [--rounds N]`: the CPU time of a test with one job, in a
 * fresh Vitest file, beside that of another built checkout. The runs alternate, so that both meet the same noise.
 *
 * A figure is the user and system time of all threads of the file's process, without Vitest's own start.
 */
import { execFileSync } from "node:child_process"
import { cpSync, mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join, resolve } from "node:path"
import { parseArgs } from "node:util"
import { buildBundle } from "./Host.ts"
import { median } from "./Numbers.ts"
import { type Figures, parseFigures } from "./Rows.ts"

const CHECKOUT = resolve(import.meta.dirname, "../..")
const VITEST = join(CHECKOUT, "node_modules/vitest")

const TEST_FILE = `
import { writeFileSync } from "node:fs"
import { afterAll, beforeAll } from "vitest"

const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
const beforeImportsMs = cpuMs()
const { expect, test } = await import("chronik-effect/testing/vitest")
const { connectQueue } = await import("chronik-effect/queue")

let beforeTestMs
beforeAll(() => void (beforeTestMs = cpuMs()))
afterAll(() => writeFileSync("figures", \`testMs=\${cpuMs() - beforeTestMs} fileMs=\${cpuMs() - beforeImportsMs}\`))

test("runs one job", async ({ broker }) => {
  const queue = await connectQueue({ brokers: broker.brokers })
  const values = []
  await queue.work("emails", (job) => values.push(job.value))
  await queue.send("emails", "alice")
  await broker.group("emails").waitUntilCaughtUp()
  await queue.close()
  expect(values).toEqual(["alice"])
})
`

const WITHOUT_JOBS = `
const broker = await (await import("chronik-effect/testing")).startBroker()
await broker.produce("orders", { value: "book" })
await broker.close()
`

const { values: flags } = parseArgs({
  options: { before: { type: "string" }, rounds: { type: "string", default: "9" } }
})
if (flags.before === undefined) throw new Error("Name another built checkout with --before.")
buildBundle()
using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-first-test-"))

function makeProject(name: string, checkout: string): string {
  const project = join(folder.path, name)
  for (const part of ["package.json", "packages/cli/dist"])
    cpSync(join(checkout, part), join(project, "node_modules/chronik-effect", part), { recursive: true })
  symlinkSync(VITEST, join(project, "node_modules/vitest"), "junction")
  writeFileSync(join(project, "job.test.mjs"), TEST_FILE)
  return project
}

const CACHES = ["empty", "from this test", "from a test without jobs"] as const

/** The kit's code cache is in the temporary directory. A run with an empty one fills it for the next run. */
function run(project: string, cache: (typeof CACHES)[number]): Figures {
  const temporary = join(project, "tmp")
  if (cache !== "from this test") rmSync(temporary, { recursive: true, force: true })
  mkdirSync(temporary, { recursive: true })
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined, TMPDIR: temporary, TEMP: temporary }
  const node = (...args: Array<string>) => execFileSync(process.execPath, args, { cwd: project, env, timeout: 120_000 })
  if (cache === "from a test without jobs") node("--input-type=module", "-e", WITHOUT_JOBS)
  node(join(VITEST, "vitest.mjs"), "run")
  return parseFigures(readFileSync(join(project, "figures"), "utf8"))
}

const projects = [makeProject("now", CHECKOUT), makeProject("before", resolve(flags.before))]
const rounds = Array.from({ length: Number(flags.rounds) }, () =>
  CACHES.map((cache) => projects.map((project) => run(project, cache)))
)
for (const [at, cache] of CACHES.entries())
  for (const [title, name] of [
    ["The test", "testMs"],
    ["With its imports", "fileMs"]
  ] as const) {
    const [now, before] = [0, 1].map((side) => median(rounds.map((round) => round[at]![side]![name]!)))
    const figures = `${now!.toFixed(0).padStart(5)} ms  (before ${before!.toFixed(0)}, ratio ${(now! / before!).toFixed(2)})`
    console.log(`${title.padEnd(18)}code cache: ${cache.padEnd(25)}${figures}`)
  }
