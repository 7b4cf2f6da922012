/**
 * Remembers the latest plans that a node has begun to apply. It is pure.
 *
 * The basis alone does not prevent a second change: after a rewind, a group can read up to its old offsets again.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

export const ATTEMPTS_MAX = 1_000

/** An attempt that never finishes has failed, or has an unknown outcome. */
export type Attempt = { readonly _tag: "Begun" } | { readonly _tag: "Finished"; readonly result: unknown }

export class Attempts {
  readonly #attempts = new Map<string, Attempt>()

  find(key: string): Attempt | undefined {
    return this.#attempts.get(key)
  }

  begin(key: string): void {
    assert(!this.#attempts.has(key), "a plan is attempted once")
    if (this.#attempts.size >= ATTEMPTS_MAX) this.#attempts.delete(this.#attempts.keys().next().value!)
    this.#attempts.set(key, { _tag: "Begun" })
  }

  finish(key: string, result: unknown): void {
    if (this.#attempts.has(key)) this.#attempts.set(key, { _tag: "Finished", result })
  }
}
