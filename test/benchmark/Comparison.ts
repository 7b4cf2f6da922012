/**
 * The method that all rows of `npm run bench -- peers` share: which brokers run, how they warm up, and how rounds take turns.
 */
import { mkdtempSync } from "node:fs"
import { join } from "node:path"
import {
  type BrokerOptions,
  buildsOf,
  type Candidate,
  KAFKA,
  KAFKA_FSYNC,
  startKafka,
  startOurs
} from "./Candidates.ts"
import { type Generators, mainThreadMs, preciseCpuMs, untilIdle } from "./Host.ts"
import type { Options } from "./PeerOptions.ts"
import type { Line, Rounds } from "./Report.ts"
import type { Figures } from "./Rows.ts"

/** One comparison, at one cluster size. */
export interface Comparison {
  readonly nodes: number
  readonly folder: string
  readonly options: Options
  readonly generators: Generators
  /** Records and prints a finished row. */
  readonly report: (title: string, lines: ReadonlyArray<Line>, rounds: Rounds) => void
}

/** V8 compiles the hot paths within seconds, so chronik-effect gets a shorter warm-up than the JVM. */
const OWN_WARM_UP_SECONDS_MAX = 10

export const inOrderOf = <A>(round: number, items: ReadonlyArray<A>): ReadonlyArray<A> =>
  round % 2 === 0 ? items : items.toReversed()

/** Returns a function for each broker that starts it on an empty directory. */
export function brokerStarts(comparison: Comparison): ReadonlyArray<(setup?: BrokerOptions) => Promise<Candidate>> {
  const { nodes, folder, options } = comparison
  const fresh = (): string => mkdtempSync(join(folder, "broker-"))
  return [
    ...(options.without.has(KAFKA) ? [] : [(setup?: BrokerOptions) => startKafka(fresh(), nodes, setup)]),
    ...buildsOf(options.before).map((build) => (setup?: BrokerOptions) => startOurs(fresh(), nodes, setup, build))
  ]
}

/** Groups the candidates that are loaded at the same time. */
const turnsOf = <A>(candidates: ReadonlyArray<A>, { together }: Options): ReadonlyArray<ReadonlyArray<A>> =>
  together ? [candidates] : candidates.map((one) => [one])

const pidsOf = (candidates: ReadonlyArray<Candidate>): ReadonlyArray<number> => candidates.flatMap(({ pids }) => pids)

/** Runs an unmeasured load on every broker, and waits for the work that the brokers deferred. */
export async function warmUp<A extends Candidate>(
  brokers: ReadonlyArray<A>,
  options: Options,
  load: (broker: A, seconds: number) => Promise<unknown>
): Promise<void> {
  const secondsOf = ({ name }: A): number =>
    name === KAFKA ? options.warmUp : Math.min(options.warmUp, OWN_WARM_UP_SECONDS_MAX)
  for (const turn of turnsOf(brokers, options)) {
    await Promise.all(turn.map((broker) => load(broker, secondsOf(broker))))
    await untilIdle(pidsOf(brokers))
  }
}

/**
 * Runs the rounds of a row, and adds the server's CPU time to the figures of each load: `cpu` for all threads, and `main`
 * for the leader's main thread. `scale` returns the factor that converts milliseconds to the row's unit.
 */
export async function runRounds<A extends Candidate>(
  candidates: ReadonlyArray<A>,
  { options, generators }: Comparison,
  load: (candidate: A, round: number) => Promise<Figures>,
  scale: (figures: Figures) => number
): Promise<Rounds> {
  const clocksOf = ({ name, pids }: A): { readonly cpu: number; readonly main: number } => ({
    cpu: preciseCpuMs(generators, pids),
    // The main thread of a JVM serves no requests.
    main: name === KAFKA || name === KAFKA_FSYNC ? Number.NaN : mainThreadMs(pids[0]!)
  })
  const rounds: Rounds = Object.fromEntries(candidates.map(({ name }) => [name, []]))
  await untilIdle(pidsOf(candidates))
  for (let round = 0; round < options.rounds; round++) {
    for (const turn of turnsOf(inOrderOf(round, candidates), options)) {
      const before = turn.map(clocksOf)
      const figures = await Promise.all(turn.map((candidate) => load(candidate, round)))
      // The CPU time includes work that a server defers until after its responses, such as flushing the WAL.
      await untilIdle(pidsOf(turn))
      for (const [i, candidate] of turn.entries()) {
        const [start, end, factor] = [before[i]!, clocksOf(candidate), scale(figures[i]!)]
        const costs = { cpu: (end.cpu - start.cpu) * factor, main: (end.main - start.main) * factor }
        rounds[candidate.name]!.push({ ...figures[i], ...costs })
      }
    }
  }
  return rounds
}
