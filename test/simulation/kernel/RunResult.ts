/**
 * The result of one simulated run, and the type of the function that runs one. The result is plain data, because it is
 * sent between processes.
 */
import type { CoverageCounts } from "./Coverage.ts"
import type { Options } from "./Options.ts"
import type { Trace } from "./Trace.ts"

export interface Violation {
  /** The name of the rule, which shrinking preserves and mutation results show. It contains no run-specific numbers. */
  readonly rule: string
  readonly message: string
  readonly atMs: number
}

export interface RunResult {
  readonly seed: number
  readonly ok: boolean
  readonly violation?: Violation | undefined
  readonly events: number
  readonly virtualMs: number
  readonly coverage: CoverageCounts
  /** A hash of everything that happened, equal for equal seeds and options. */
  readonly hash: number
}

export type RunSimulation = (seed: number, options: Options, hooks: { readonly trace?: Trace | undefined }) => RunResult
