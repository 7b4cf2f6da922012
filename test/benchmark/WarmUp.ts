/**
 * The rule that says when a server is warm. Every benchmark that compares servers repeats the load that it is about to
 * measure until the rule is met.
 */
import { compilerThreadsMs, cpuMs } from "./Host.ts"
import { format, median } from "./Numbers.ts"

/** What one run of a load achieved. */
export interface Progress {
  /** Higher is better, so a load that measures latency gives the reciprocal. */
  readonly speed: number
  /** The number of requests, records or bytes. */
  readonly work: number
}

/** One run of a load during the warm-up. */
export interface Step {
  readonly seconds: number
  readonly speed: number
  /** The server's CPU time per unit of work. */
  readonly cost: number
  /** The share of a core that the compiler threads of the busiest process used. */
  readonly compiling: number
}

export const WARM_UP_SECONDS_MIN = 20
/** How long a warm-up may last beyond its minimum. */
const EXTRA_SECONDS_MAX = 600
/** The median of a third must not depend on one stalled step. */
const STEPS_MIN = 9
const GAIN_MAX = 1.05
/** A JVM's speed can stay level for several steps while its compiler is busy, and then double. */
const COMPILING_MAX = 0.03

const secondsOf = (steps: ReadonlyArray<Step>): number => steps.reduce((sum, { seconds }) => sum + seconds, 0)

export type Verdict = "warm" | "too short" | "getting faster" | "getting cheaper" | "compiling"

/** Compares the last third of the steps with the third before it, so a slow rise is watched over a long time. */
export function verdictOf(steps: ReadonlyArray<Step>, secondsMin: number): Verdict {
  if (steps.length < STEPS_MIN || secondsOf(steps) < secondsMin) return "too short"
  const third = Math.floor(steps.length / 3)
  const earlier = (figure: keyof Step): number => median(steps.slice(-2 * third, -third).map((step) => step[figure]))
  const latest = (figure: keyof Step): number => median(steps.slice(-third).map((step) => step[figure]))
  if (latest("speed") > GAIN_MAX * earlier("speed")) return "getting faster"
  if (earlier("cost") > GAIN_MAX * latest("cost")) return "getting cheaper"
  return latest("compiling") > COMPILING_MAX ? "compiling" : "warm"
}

/** Takes steps until they show a warm server, and returns them. Rejects if that takes too long. */
export async function stepUntilWarm(
  name: string,
  secondsMin: number,
  takeStep: () => Promise<Step>
): Promise<ReadonlyArray<Step>> {
  const steps: Array<Step> = []
  for (;;) {
    const step = await takeStep()
    // A comparison with NaN is false, so the rule would call such a server warm.
    if (![step.speed, step.cost, step.compiling].every(Number.isFinite) || step.speed <= 0) {
      throw new Error(`${name} did no work during its warm-up, or a process exited. Check the server's log.`)
    }
    steps.push(step)
    const verdict = verdictOf(steps, secondsMin)
    if (verdict === "warm") return steps
    if (verdict !== "too short" && secondsOf(steps) > secondsMin + EXTRA_SECONDS_MAX) {
      const advice = "Repeat the run on a quieter or faster host."
      throw new Error(`${name} is still ${verdict} after ${curveOf(steps)}. ${advice}`)
    }
  }
}

/** Describes a warm-up by its length, and by the speeds of up to twelve steps. */
function curveOf(steps: ReadonlyArray<Step>): string {
  const stride = Math.ceil(steps.length / 12)
  const shown = steps.filter((_, i) => (steps.length - 1 - i) % stride === 0)
  return `${secondsOf(steps).toFixed(0)} s, with the speeds ${shown.map(({ speed }) => format(speed)).join("  ")}`
}

interface Server {
  readonly name: string
  readonly pids: ReadonlyArray<number>
}

async function observe({ pids }: Server, load: () => Promise<Progress>): Promise<Step> {
  const read = () => ({
    atMs: performance.now(),
    usedMs: pids.reduce((sum, pid) => sum + (cpuMs(pid) ?? Number.NaN), 0),
    compilerMs: pids.map(compilerThreadsMs)
  })
  const start = read()
  const { speed, work } = await load()
  const end = read()
  const ms = end.atMs - start.atMs
  const compiling = Math.max(...end.compilerMs.map((used, i) => used - start.compilerMs[i]!)) / ms
  return { seconds: ms / 1_000, speed, cost: (end.usedMs - start.usedMs) / work, compiling }
}

/** Repeats `load` until the server is warm. Prints how long that took, and returns it in seconds. */
export async function warmUp(server: Server, secondsMin: number, load: () => Promise<Progress>): Promise<number> {
  const steps = await stepUntilWarm(server.name, secondsMin, () => observe(server, load))
  console.log(`  ${server.name} was warm after ${curveOf(steps)}`)
  return secondsOf(steps)
}
