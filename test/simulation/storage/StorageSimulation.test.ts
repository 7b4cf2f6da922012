import { expect, it } from "vitest"
import { parseSteps, showSteps, simulate, stepsOf } from "./StorageSimulation.ts"

it.each(Array.from({ length: 20 }, (_, i) => i + 1))(
  "the log is that of the model in all lives of seed %i",
  async (seed) => {
    expect(await simulate(seed), `npm run simulate:storage -- --seed ${seed} --shrink`).toBeUndefined()
  }
)

it("a history that is written down is the same again, to the last operation of the disk", async () => {
  const told = async (steps = stepsOf(3)) => {
    const lines: Array<string> = []
    const note = (line: string) => void lines.push(line)
    await simulate(3, steps, { step: note, disk: note })
    return lines
  }
  const first = await told()
  expect(first.length).toBeGreaterThan(200)
  expect(await told(parseSteps(showSteps(stepsOf(3))))).toEqual(first)
})
