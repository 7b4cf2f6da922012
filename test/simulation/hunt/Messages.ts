/** The messages between a fuzz run and its child processes. */
import type { RunResult } from "../kernel/RunResult.ts"
import type { Job } from "./Jobs.ts"

/** Jobs to run in order, each followed by a `Finished` message. Optionally stops at the first failure. */
export interface ToWorker {
  readonly jobs: ReadonlyArray<Job>
  readonly stopAtFailure: boolean
}

export interface Finished {
  readonly _tag: "Finished"
  readonly result: RunResult
  /** Real time. */
  readonly tookMs: number
}

export type FromWorker =
  /** The simulation is loaded. `planted` is whether its mutation was applied. */
  { readonly _tag: "Ready"; readonly planted: boolean } | Finished
