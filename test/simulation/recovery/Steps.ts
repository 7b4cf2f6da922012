/** The steps of a run. Each has a seed of its own, so that it does the same if other steps are left out. */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { weighted } from "../kernel/Draw.ts"

const STEPS = 14
const WEIGHTS = [
  ["write", 5],
  ["delete", 2],
  ["undelete", 2],
  ["restore", 2],
  ["restore-at", 3],
  ["restore-same", 1],
  ["abandon", 1],
  ["rehearse", 1],
  ["staging", 1],
  ["move", 1],
  ["doctor", 2],
  ["wait", 2]
] as const

export interface Step {
  readonly kind: (typeof WEIGHTS)[number][0]
  readonly seed: number
}

export function drawSteps(seed: number): ReadonlyArray<Step> {
  const random = new Prng(seed)
  return Array.from({ length: STEPS }, () => ({ kind: weighted(random, WEIGHTS)!, seed: random.below(1_000) }))
}

export const formatSteps = (steps: ReadonlyArray<Step>): string =>
  steps.map(({ kind, seed }) => `${kind}:${seed}`).join(",")

export const parseSteps = (text: string): ReadonlyArray<Step> =>
  text
    .split(",")
    .filter(Boolean)
    .map((word) => {
      const [name, seed = "0"] = word.split(":")
      const [kind] = WEIGHTS.find(([one]) => one === name) ?? []
      if (kind === undefined) throw new Error(`"${name}" is no step. Use ${WEIGHTS.map(([one]) => one).join(", ")}.`)
      return { kind, seed: Number(seed) }
    })
