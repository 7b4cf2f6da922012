/**
 * `npm run simulate:storage`: runs many seeds, or one seed with its history. `docs/internals/simulation.md` lists the
 * options.
 */
import { parseArgs } from "node:util"
import { parseSteps, showSteps, shrink, simulate, stepsOf } from "./StorageSimulation.ts"

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    seeds: { type: "string" },
    minutes: { type: "string" },
    steps: { type: "string" },
    shrink: { type: "boolean" },
    disk: { type: "boolean" }
  }
})

const print = (line: string): void => void process.stdout.write(`${line}\n`)

const one = async (seed: number): Promise<boolean> => {
  let steps = values.steps === undefined ? stepsOf(seed) : parseSteps(values.steps)
  const first = values.shrink ? await simulate(seed, steps) : undefined
  if (first !== undefined) steps = await shrink(seed, steps, first)
  const failure = await simulate(seed, steps, values.disk ? { step: print, disk: print } : { step: print })
  print(failure === undefined ? `seed ${seed} passed` : `FAILED: --seed ${seed} --steps "${showSteps(steps)}"`)
  return failure === undefined
}

const many = async (from: number, count: number): Promise<boolean> => {
  let failed = 0
  let seed = from
  const endMs = performance.now() + Number(values.minutes ?? Number.POSITIVE_INFINITY) * 60_000
  for (; seed < from + count && performance.now() < endMs; seed++) {
    const failure = await simulate(seed)
    if (failure === undefined) continue
    failed++
    print(`seed ${seed} FAILED: ${failure.split("\n")[0]}`)
  }
  print(`${seed - from - failed} of ${seed - from} seeds passed`)
  return failed === 0
}

const from = Number(values.seed)
const isOne = values.seeds === undefined && values.minutes === undefined
process.exitCode = (await (isOne ? one(from) : many(from, Number(values.seeds ?? Number.POSITIVE_INFINITY)))) ? 0 : 1
