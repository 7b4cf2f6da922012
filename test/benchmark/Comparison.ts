/**
 * The method that the comparisons of brokers share: which brokers run, and how their warm-ups and rounds take turns.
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
import { errorsOf, type Line, type Rounds } from "./Report.ts"
import type { Figures } from "./Rows.ts"
import { type Progress, warmUp } from "./WarmUp.ts"

/** One comparison, at one cluster size. */
export interface Comparison {
  readonly nodes: number
  readonly folder: string
  readonly options: Options
  readonly generators: Generators
  /** Records and prints a finished row. */
  readonly report: (title: string, lines: ReadonlyArray<Line>, rounds: Rounds) => void
}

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

/** A row's load. */
export interface Load<A> {
  /** Runs before each `run`, and is not measured. */
  readonly prepare?: (candidate: A) => Promise<unknown>
  readonly run: (candidate: A) => Promise<Figures>
  /** The unit of `work` is also that of the row's CPU times, which are in ms per unit. */
  readonly progressOf: (figures: Figures) => Progress
}

export interface Method {
  readonly options: Pick<Options, "rounds" | "warmUp" | "together">
  readonly generators: Generators
}

const pidsOf = (candidates: ReadonlyArray<Candidate>): ReadonlyArray<number> => candidates.flatMap(({ pids }) => pids)

/** Warms up one candidate after another under the load, and then runs the rounds. Each round has the figure `warmUp`. */
export async function runWarm<A extends Candidate>(
  candidates: ReadonlyArray<A>,
  method: Method,
  load: Load<A>
): Promise<Rounds> {
  const seconds = new Map<string, number>()
  for (const candidate of candidates) {
    await untilIdle(pidsOf(candidates))
    const step = async (): Promise<Progress> => {
      await load.prepare?.(candidate)
      const figures = await load.run(candidate)
      if (errorsOf([figures]) > 0) throw new Error(`Requests to ${candidate.name} failed during its warm-up.`)
      return load.progressOf(figures)
    }
    seconds.set(candidate.name, await warmUp(candidate, method.options.warmUp, step))
  }
  const rounds = Object.entries(await runRounds(candidates, method, load))
  return Object.fromEntries(
    rounds.map(([name, all]) => [name, all.map((one) => ({ ...one, warmUp: seconds.get(name)! }))])
  )
}

/**
 * Runs the rounds of a row without a warm-up, and adds the server's CPU time to the figures of each load: `cpu` for all
 * threads, and `main` for the leader's main thread.
 */
export async function runRounds<A extends Candidate>(
  candidates: ReadonlyArray<A>,
  { options, generators }: Method,
  { prepare, run, progressOf }: Load<A>
): Promise<Rounds> {
  const clocksOf = ({ name, pids }: A): { readonly cpu: number; readonly main: number } => ({
    cpu: preciseCpuMs(generators, pids),
    // The main thread of a JVM serves no requests.
    main: name === KAFKA || name === KAFKA_FSYNC ? Number.NaN : mainThreadMs(pids[0]!)
  })
  const rounds: Rounds = Object.fromEntries(candidates.map(({ name }) => [name, []]))
  await untilIdle(pidsOf(candidates))
  for (let round = 0; round < options.rounds; round++) {
    const ordered = inOrderOf(round, candidates)
    for (const turn of options.together ? [ordered] : ordered.map((one) => [one])) {
      if (prepare !== undefined) {
        for (const candidate of turn) await prepare(candidate)
        await untilIdle(pidsOf(turn))
      }
      const before = turn.map(clocksOf)
      const figures = await Promise.all(turn.map(run))
      // The CPU time includes work that a server defers until after its responses, such as flushing the WAL.
      await untilIdle(pidsOf(turn))
      for (const [i, candidate] of turn.entries()) {
        const [start, end, { work }] = [before[i]!, clocksOf(candidate), progressOf(figures[i]!)]
        const costs = { cpu: (end.cpu - start.cpu) / work, main: (end.main - start.main) / work }
        rounds[candidate.name]!.push({ ...figures[i], ...costs })
      }
    }
  }
  return rounds
}
