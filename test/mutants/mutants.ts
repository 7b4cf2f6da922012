/**
 * Measures which share of Stryker's mutants the tests of a target kill, and lists the unexplained survivors. It fails below 90 %.
 *
 *   npm run mutants -- TARGET [--file REGEX] [--tests GLOB] [--survivors] [--sample N] [--budget-ms 500]
 *
 * Each mutant meets the cheapest tests that reach it, up to a budget of CPU time, so the score is a lower bound. While it is
 * too low, the survivors meet more tests, so that the verdict does not depend on the host's speed. `--survivors` trusts the
 * kills of earlier runs, and `--sample` takes a fixed one in N mutants. Mutants in assertions, in the prose of messages and in
 * code that runs only while a module loads are left out.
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

const { parts = {} } = target
const paths = [...globSync(target.sources), ...Object.keys(parts)].filter((path) => new RegExp(values.file).test(path))
const { mutants: all, ...setup } = await instrument(paths.sort())
const mutants = all.filter(({ file, line }) => parts[file]?.test(line) ?? true)
for (const path of paths)
  if (path in parts && !mutants.some(({ file }) => file === path))
    throw new Error(`No line of ${path} that matches ${parts[path]} has a mutant. Update test/mutants/Targets.ts.`)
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

/** Tries the cheapest tests within the budget, and removes them from `untried`. */
const isKilled = async (mutant: Mutant, untried: Array<Measured>, budgetMs: number): Promise<boolean> => {
  let spentMs = 0
  const affordable = untried.filter((test, index) => {
    spentMs += test.cpuMs
    return index === 0 || spentMs <= budgetMs
  })
  const likely =
    untried.find((test) => test.name === killers[mutant.key]) ??
    affordable.find((test) => test.name === lastKiller && test.cpuMs < 30)
  const others = Map.groupBy(
    affordable.filter((test) => test !== likely),
    (test) => test.file
  )
  untried.splice(0, affordable.length)
  delete killers[mutant.key]
  for (const chosen of [...(likely === undefined ? [] : [[likely]]), ...others.values()]) {
    const killer = await killerAmong(mutant, chosen[0]!.file, chosen)
    if (killer === undefined) continue
    killers[mutant.key] = lastKiller = killer
    return true
  }
  return false
}

const reaching = ({ id }: Mutant): Array<Measured> => tests.filter((test) => test.counts[id]! > 0)
const sample = mutants
  .filter(({ key }) => crc32(key) % Number(values.sample) === 0)
  .filter((mutant) => countsAtLoad[mutant.id] === 0 || reaching(mutant).length > 0)
const total = sample.length
/** The tests that each survivor has not met yet. */
const survivors = new Map(
  sample.filter(({ key }) => !(values.survivors && key in killers)).map((mutant) => [mutant, reaching(mutant)])
)
const isEnough = (): boolean => (total - survivors.size) / total >= KILLED_SHARE_MIN
let budgetMs = Number(values["budget-ms"])
do {
  console.log(`Trying ${survivors.size} mutants for up to ${budgetMs} ms each.`)
  for (const [mutant, untried] of survivors) if (await isKilled(mutant, untried, budgetMs)) survivors.delete(mutant)
  budgetMs *= 2
} while (!isEnough() && [...survivors.values()].some((untried) => untried.length > 0))

/** A change to a mutant's line gives it a new label, and so ends its explanation. */
const labelOf = ({ key }: Mutant): string => `#${crc32(key).toString(16).padStart(8, "0")}`
const explainedPath = `test/mutants/explained/${positionals[0]}.txt`
const explanations = existsSync(explainedPath) ? readFileSync(explainedPath, "utf8") : ""
const unexplained = [...survivors.keys()].filter((mutant) => !explanations.includes(labelOf(mutant)))
for (const [file, ofFile] of Map.groupBy(unexplained, (mutant) => mutant.file)) {
  console.log(file)
  for (const one of ofFile)
    console.log(`  ${reaching(one).length === 0 ? "not reached" : "survived"} ${labelOf(one)} ${one.description}`)
}
const killed = total - survivors.size
console.log(`${positionals[0]}: ${killed} of ${total} mutants killed (${((100 * killed) / total).toFixed(1)} %)`)
console.log(`${survivors.size - unexplained.length} of ${survivors.size} survivors are explained in ${explainedPath}.`)
if (!isEnough()) {
  console.error(`The tests must kill ${100 * KILLED_SHARE_MIN} % of the mutants. Add tests for the survivors above.`)
  process.exitCode = 1
}
child.stop()
