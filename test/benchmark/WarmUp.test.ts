import { expect, it } from "vitest"
import { type Step, stepUntilWarm, verdictOf } from "./WarmUp.ts"

const FLAT: Step = { seconds: 4, speed: 1_000, cost: 20, compiling: 0 }
const stepsOf = (figure: keyof Step, ...values: ReadonlyArray<number>): Array<Step> =>
  values.map((value) => ({ ...FLAT, [figure]: value }))
const thirds = (figure: keyof Step, ...values: ReadonlyArray<number>): Array<Step> =>
  stepsOf(figure, ...values.flatMap((value) => [value, value, value]))

const replay = (steps: ReadonlyArray<Step>) => {
  const left = [...steps]
  return async () => left.shift()!
}

it.each([
  { verdict: "warm", steps: thirds("speed", 1, 100, 104) },
  { verdict: "warm", steps: thirds("speed", 1, 100, 80) },
  { verdict: "too short", steps: thirds("seconds", 9, 9, 9).slice(1) },
  { verdict: "too short", steps: thirds("seconds", 2, 2, 2) },
  { verdict: "getting faster", steps: thirds("speed", 100, 100, 106) },
  { verdict: "getting cheaper", steps: thirds("cost", 106, 106, 100) },
  { verdict: "compiling", steps: thirds("compiling", 0, 0, 0.04) },
  { verdict: "warm", steps: thirds("compiling", 1, 1, 0.02) }
])("finds a server $verdict if only one figure says so (%#)", ({ verdict, steps }) => {
  expect(verdictOf(steps, 20)).toBe(verdict)
})

it("does not take one stalled step for the end of a rise", () => {
  expect(verdictOf(stepsOf("speed", 10, 20, 30, 40, 50, 60, 70, 80, 5), 20)).toBe("getting faster")
})

it("notices a rise that is too slow to show between two steps", () => {
  const speeds = Array.from({ length: 30 }, (_, i) => 100 * 1.01 ** i)
  expect(verdictOf(stepsOf("speed", ...speeds), 20)).toBe("getting faster")
})

it("waits for three Kafka nodes on two cores to reach their speed", async () => {
  // Requests per second, and the percentage of a core that each node's compiler used, in consecutive steps of 4 s.
  const speeds = [
    1072, 2131, 2291, 2437, 3543, 4355, 6090, 6734, 7038, 7561, 8390, 9716, 8234, 7148, 6230, 7702, 7448, 7812
  ]
  const compiling = [36, 34, 33, 31, 28, 23, 10, 10, 12, 6, 2, 2, 2, 2, 1, 1, 1, 1]
  const steps = speeds.map((speed, i) => ({ seconds: 4, speed, cost: 1 / speed, compiling: compiling[i]! / 100 }))
  expect(await stepUntilWarm("kafka", 20, replay(steps))).toHaveLength(17)
})

it("fails if a server never gets warm, and says why", async () => {
  const steps = Array.from({ length: 9 }, (_, i) => ({ ...FLAT, seconds: 100, speed: 2 ** (i + 1) }))
  const warming = stepUntilWarm("kafka", 20, replay(steps))
  await expect(warming).rejects.toThrow(
    "kafka is still getting faster after 900 s, with the speeds 2  4  8  16  32  64  128  256  512."
  )
})

it.each([{ speed: 0 }, { speed: Number.NaN }, { cost: Number.NaN }, { cost: Number.POSITIVE_INFINITY }])(
  "does not call a server warm that has %o",
  async (figure) => {
    await expect(stepUntilWarm("kafka", 20, async () => ({ ...FLAT, ...figure }))).rejects.toThrow("kafka did no work")
  }
)
