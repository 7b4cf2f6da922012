/**
 * A history of one node's storage, drawn from a seed: steps of `StorageRun`, with stops, crashes and damage between
 * them. Each step has its own seed, so that a failing history can be shrunk by dropping steps.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { History, type Watch } from "./History.ts"
import { ProcessLife, type Step, type StepName } from "./ProcessLife.ts"

const STEPS = 64
type Weights = Partial<Record<StepName, number>>

const ALWAYS: Weights = { small: 12, commit: 8, flush: 2, wait: 2, look: 1, crash: 4 }
/** Each history uses only some of these steps, so that they interact more often than if all were used. */
const OFTEN: Weights = { large: 8, truncateTail: 4, start: 4, others: 4, flushPartition: 6, compact: 6 }
const SOMETIMES: Weights = {
  epoch: 2,
  promise: 1,
  truncateDeep: 2,
  reset: 2,
  move: 2,
  deleteTopic: 1,
  checkpoint: 2,
  sleep: 2,
  age: 3,
  settle: 1,
  stop: 2,
  trouble: 3,
  damage: 1
}
const NAMES = [...Object.keys({ ...ALWAYS, ...OFTEN, ...SOMETIMES }), "heal", "repair", "plant", "leap", "elections"]
/** The first steps of an aged history. */
const PAST: ReadonlyArray<StepName> = ["small", "leap", "epoch", "small", "leap", "elections", "small", "commit"]

/** Every tenth seed is aged by default. */
export const stepsOf = (seed: number, isAged = seed % 10 === 0): ReadonlyArray<Step> => {
  const random = new Prng(seed).fork()
  const drawn = (weights: Weights, share: number) => Object.entries(weights).filter(() => random.chance(share))
  const weights = new Map([...drawn(ALWAYS, 1), ...drawn(OFTEN, 0.7), ...drawn(SOMETIMES, 0.4)])
  if (weights.has("trouble")) weights.set("heal", random.pick([1, 4]))
  if (weights.has("damage")) weights.set("repair", 1)
  if (isAged) weights.set("leap", 3)
  const names = [...weights].flatMap(([name, weight]) => Array<StepName>(weight).fill(name as StepName))
  const steps = Array.from({ length: STEPS }, (): Step => [random.pick(names), random.below(1000)])
  if (random.chance(0.3))
    for (let i = 0; i < 2; i++) steps.splice(random.below(STEPS), 0, ["plant", random.below(1000)])
  return isAged ? [...PAST.map((name): Step => [name, random.below(1000)]), ...steps] : steps
}

export const showSteps = (steps: ReadonlyArray<Step>): string => steps.map((step) => step.join(":")).join(" ")

export const parseSteps = (text: string): ReadonlyArray<Step> =>
  text.split(" ").map((word) => {
    const [name = "", seed] = word.split(":")
    if (!NAMES.includes(name)) throw new Error(`there is no step "${name}"`)
    return [name as StepName, Number(seed)]
  })

/** Runs a history. Returns the failure, or undefined. */
export const simulate = (seed: number, steps = stepsOf(seed), watch: Watch = {}): string | undefined => {
  const history = new History(new Prng(seed), watch)
  const left = [...steps]
  try {
    let disk: SimulatedDisk | undefined = new SimulatedDisk(seed)
    while (disk !== undefined) disk = new ProcessLife(history, disk, watch).run(left)
    return undefined
  } catch (error) {
    history.say(error instanceof Error ? `${error.stack}` : String(error))
    return error instanceof Error ? error.message : String(error)
  }
}

/** The kind of a failure: its first words without their numbers. */
export const kindOf = (failure: string): string => failure.replace(/-?\d+/g, "N").slice(0, 28)

/** Drops steps as long as the history still fails in the same way. */
export const shrink = (seed: number, steps: ReadonlyArray<Step>, failure: string) => {
  let shortest = steps
  for (const length of [32, 16, 8, 4, 2, 1, 2, 1, 1]) {
    for (let at = shortest.length - length; at >= 0; at -= length) {
      const fewer = shortest.toSpliced(at, length)
      if (kindOf(simulate(seed, fewer) ?? "") === kindOf(failure)) shortest = fewer
    }
  }
  return shortest
}
