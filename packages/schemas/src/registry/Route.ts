/** A route turns a call into a plan. It checks the client's permissions and the parameters, and throws `RegistryError`. */
import type { Call } from "./Call.ts"
import type { RegistryState } from "./RegistryState.ts"
import { type Outcome, outcome, type Task } from "./Task.ts"

export type Step<A> = (state: RegistryState) => Task<A>

export type Plan =
  /** Any node serves a read. What an `immutable` read finds never changes, so only a miss needs the latest state. */
  | { readonly kind: "read" | "immutable"; readonly run: Step<Outcome> }
  /** Only the writer runs a write. */
  | {
      readonly kind: "write"
      readonly run: Step<Outcome>
      /** Runs first, on the node that has the client. If it returns an outcome, the write would change nothing. */
      readonly repeated?: Step<Outcome | undefined>
      /** After `repeated`, returns the URL to forward to the writer, if that is not the request's. */
      readonly url?: () => string | undefined
    }

/** Routes by method and path, such as `GET subjects/*`. Each `*` is a placeholder. */
export type Routes = Readonly<Record<string, (call: Call) => Plan>>

/** Returns a step that needs no job. */
export const immediate = <A>(compute: (state: RegistryState) => A): Step<A> =>
  // biome-ignore lint/correctness/useYield: the step is a task, although it has no job
  function* (state) {
    return compute(state)
  }

export const read = (view: (state: RegistryState) => unknown): Plan => ({
  kind: "read",
  run: immediate((state) => outcome(view(state)))
})

export const write = (decide: (state: RegistryState) => Outcome): Plan => ({ kind: "write", run: immediate(decide) })
