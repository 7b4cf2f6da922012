import { expect, it } from "vitest"
import { drawOptions } from "../../kernel/DrawOptions.ts"
import { runSimulation } from "../ServerSimulation.ts"

it("cloned clusters keep their records while their forks crash", () => {
  const { violation, coverage } = runSimulation(1, { ...drawOptions(1), forks: true }, {})
  expect(violation).toBeUndefined()
  expect(coverage["fork.crash"]).toBeGreaterThan(0)
})
