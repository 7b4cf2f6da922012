/**
 * Measures which share of Stryker's mutants the tests of a target kill, and lists the survivors. It fails below 90 %.
 *
 *   npm run mutants -- TARGET [--file REGEX] [--tests GLOB] [--survivors] [--sample N] [--budget-ms 500]
 *
 * Each mutant meets the cheapest tests that reach it, up to a budget of CPU time, so the score is a lower bound. `--survivors`
 * trusts the kills of earlier runs, and `--sample` takes a fixed one in N mutants. Mutants in assertions, in the prose of messages
 * and in code that runs only while a module loads are left out.
 */
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs"
import { resolve } from "node:path"
import { parseArgs } from "node:util"
import { crc32 } from "node:zlib"
import { CACHE, instrument, type Mutant } from "./Instrument.ts"
import { TARGETS } from "./Targets.ts"
import { TestProcess } from "./TestProcess.ts"
import type { Measured } from "./worker.ts"

const UNMUTATED_MS_MAX = 120_000
const KILLED_SHARE_MIN = 0.9

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    file: { type: "string", default: "" },
    tests: { type: "string", multiple: true },
    survivors: { type: "boolean", default: false },
    sample: { type: "string", default: "1" },
    "budget-ms": { type: "string", default: "500" }
  }
})
const target = TARGETS[positionals[0] ?? ""]
if (target === undefined) throw new Error(`Name one of these targets: ${Object.keys(TARGETS).join(", ")}.`)

const { mutants, ...setup } = await instrument(
  globSync(target.sources)
    .filter((path) => new RegExp(values.file).test(path))
    .sort()
)
const killersPath = resolve(CACHE, `${positionals[0]}.json`)
/** The name of the test that last killed each mutant. */
const killers: Record<string, string> = existsSync(killersPath) ? JSON.parse(readFileSync(killersPath, "utf8")) : {}
const child = new TestProcess(setup)
process.on("exit", () => {
  child.stop()
  writeFileSync(killersPath, JSON.stringify(killers))
})
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1))

const countsAtLoad = await child.start()
const tests: Array<Measured> = []
for (const file of globSync(values.tests ?? target.tests).sort()) {
  const { failure, ...outcome } = await child.run({ file, timeoutMs: UNMUTATED_MS_MAX, measures: true })
  if (failure !== undefined) throw new Error(`${file} fails without a mutant. ${failure.name}: ${failure.message}`)
  tests.push(...outcome.tests)
}
tests.sort((a, b) => a.cpuMs - b.cpuMs)

/** Files with a test that needs the tests before it. */
const ordered = new Set<string>()

/** Returns the name of a test that fails with the mutant, and passes without it. */
const killerAmong = async ({ id }: Mutant, file: string, chosen: Array<Measured>): Promise<string | undefined> => {
  const whole = tests.filter((test) => test.file === file)
  const mutant = { id, hitsMax: 100_000 + 20 * whole.reduce((sum, test) => sum + test.counts[id]!, 0) }
  const attempt = async (some: Array<Measured>) => {
    const timeoutMs = 2_000 + 5 * Math.max(...some.map((test) => test.wallMs))
    return (await child.run({ file, names: some.map((test) => test.name), mutant, timeoutMs })).failure?.name
  }
  const passes = async (names: Array<string>) =>
    (await child.run({ file, names, timeoutMs: 10_000 })).failure === undefined

  const killer = await attempt(ordered.has(file) ? whole : chosen)
  if (killer === undefined) return undefined
  if (await passes(ordered.has(file) ? whole.map((test) => test.name) : [killer])) return killer
  // Either a mutant has damaged the state of the process, or the test cannot run alone.
  child.stop()
  if (!(await passes([killer]))) ordered.add(file)
  const confirmed = await attempt(ordered.has(file) ? whole : chosen)
  child.stop()
  return confirmed
}

let lastKiller: string | undefined

const isKilled = async (mutant: Mutant, reaching: Array<Measured>): Promise<boolean> => {
  let spentMs = 0
  const affordable = reaching.filter((test, index) => {
    spentMs += test.cpuMs
    return index === 0 || spentMs <= Number(values["budget-ms"])
  })
  const likely =
    reaching.find((test) => test.name === killers[mutant.key]) ??
    affordable.find((test) => test.name === lastKiller && test.cpuMs < 30)
  const others = Map.groupBy(
    affordable.filter((test) => test !== likely),
    (test) => test.file
  )
  delete killers[mutant.key]
  for (const chosen of [...(likely === undefined ? [] : [[likely]]), ...others.values()]) {
    const killer = await killerAmong(mutant, chosen[0]!.file, chosen)
    if (killer === undefined) continue
    killers[mutant.key] = lastKiller = killer
    return true
  }
  return false
}

let total = 0
let killed = 0
const sample = mutants.filter(({ key }) => crc32(key) % Number(values.sample) === 0)
for (const [file, ofFile] of Map.groupBy(sample, (mutant) => mutant.file)) {
  console.log(file)
  for (const mutant of ofFile) {
    const reaching = tests.filter((test) => test.counts[mutant.id]! > 0)
    if (reaching.length === 0 && countsAtLoad[mutant.id]! > 0) continue
    total++
    if ((values.survivors && mutant.key in killers) || (await isKilled(mutant, reaching))) killed++
    else console.log(`  ${reaching.length === 0 ? "not reached" : "survived"} ${mutant.description}`)
  }
}
console.log(`${positionals[0]}: ${killed} of ${total} mutants killed (${((100 * killed) / total).toFixed(1)} %)`)
if (!(killed / total >= KILLED_SHARE_MIN)) {
  console.error(`The tests must kill ${100 * KILLED_SHARE_MIN} % of the mutants. Add tests for the survivors above.`)
  process.exitCode = 1
}
child.stop()
