/**
 * `npm run simulate:storage`: runs many seeds, or one seed with its history. `docs/internals/simulation.md` lists the
 * options.
 */
import "../../support/assertionSetup.ts"
import { setImmediate as nextTurn } from "node:timers/promises"
import { parseArgs } from "node:util"
import { kindOf, parseSteps, showSteps, shrink, simulate, stepsOf } from "./StorageSimulation.ts"

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    minutes: { type: "string" },
    steps: { type: "string" },
    set: { type: "string" },
    shrink: { type: "boolean" },
    disk: { type: "boolean" }
  }
})

if (![undefined, "aged=true", "aged=false"].includes(values.set)) throw new Error("--set takes aged=true or aged=false")
const isAged = values.set === undefined ? undefined : values.set === "aged=true"

/** The number of failed seeds that are printed per kind of failure. */
const EXAMPLES_MAX = 3

const print = (line: string): void => void process.stdout.write(`${line}\n`)

const one = (seed: number): boolean => {
  let steps = values.steps === undefined ? stepsOf(seed, isAged) : parseSteps(values.steps)
  const first = values.shrink ? simulate(seed, steps) : undefined
  if (first !== undefined) steps = shrink(seed, steps, first)
  const failure = simulate(seed, steps, values.disk ? { step: print, disk: print } : { step: print })
  print(failure === undefined ? `seed ${seed} passed` : `FAILED: --seed ${seed} --steps "${showSteps(steps)}"`)
  return failure === undefined
}

const count = (counts: Map<string, number>, what: string): number => {
  counts.set(what, (counts.get(what) ?? 0) + 1)
  return counts.get(what)!
}

const many = async (from: number, seedsMax: number): Promise<boolean> => {
  // Every simulated disk error would otherwise capture a stack.
  Error.stackTraceLimit = 0
  const [seedsThatReach, failures] = [new Map<string, number>(), new Map<string, number>()]
  const endMs = performance.now() + Number(values.minutes ?? Number.POSITIVE_INFINITY) * 60_000
  let [seeds, failed] = [0, 0]
  for (; seeds < seedsMax && performance.now() < endMs; seeds++) {
    const [seed, reached] = [from + seeds, new Set<string>()]
    const failure = simulate(seed, stepsOf(seed, isAged), { reached: (what) => void reached.add(what) })
    for (const what of reached) count(seedsThatReach, what)
    // The targets of weak references are collected only between turns.
    await nextTurn()
    if (failure === undefined) continue
    failed++
    if (count(failures, kindOf(failure)) <= EXAMPLES_MAX) print(`seed ${seed} FAILED: ${failure.split("\n")[0]}`)
  }
  print("Seeds that reached each case:")
  for (const what of [...seedsThatReach.keys()].sort())
    print(`${String(seedsThatReach.get(what)).padStart(8)}  ${what}`)
  for (const [kind, times] of failures) print(`${String(times).padStart(8)}  FAILED: ${kind}`)
  const { user, system } = process.cpuUsage()
  print(
    `${seeds - failed} of ${seeds} seeds passed, with ${((user + system) / 1000 / seeds).toFixed(1)} ms of CPU time each`
  )
  return failed === 0
}

const from = Number(values.seed)
const isOne = values.seeds === undefined && values.minutes === undefined
process.exitCode = (isOne ? one(from) : await many(from, Number(values.seeds ?? Number.POSITIVE_INFINITY))) ? 0 : 1
