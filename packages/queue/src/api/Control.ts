/** The private option through which the Effect API controls a worker. The two APIs are bundled apart. */
import type { Failure, Rendered } from "./Failures.ts"
import type { Job } from "./Types.ts"

export const CONTROL: unique symbol = Symbol.for("chronik-effect/queue/control")

/** The result of a handler whose time is over on a `TestClock`. */
export const TIMED_OUT: unique symbol = Symbol.for("chronik-effect/queue/timed-out")

/** How long hooks can delay a stop. */
export const HOOK_MS_MAX = 30_000

/** Tells a test kit that the handler or a hook has failed. `render` runs only if a kit listens. */
export type Witness = (source: string, job: Job | undefined, render: () => Rendered) => void

export interface Control {
  /** Stops the worker, also while it starts. */
  readonly signal?: AbortSignal
  /** If set, the worker acquires one job per call of `pull`, instead of filling its slots. */
  readonly onPull?: ((pull: () => void) => void) | undefined
  /** Replaces the option `parse`, and gets the job's signal too. */
  readonly parse?: (payload: unknown, signal: AbortSignal) => Promise<unknown>
  /** Returns all errors of the attempt that has this signal. A promise rejects with only one. */
  readonly failuresOf?: (signal: AbortSignal) => ReadonlyArray<Failure>
  /** Replaces stderr in the default of `onDead`. */
  readonly logDeath?: (message: string, job: Job) => void
  /** Gets the worker's witness, for the hooks that fail outside the engine. */
  readonly onWitness?: (witness: Witness) => void
  /** Whether a handler ends when its job is aborted. The job then keeps its lock and its slot until it has ended. */
  readonly isInterruptible?: boolean
}
