/**
 * Remembers the latest plans that a node has begun to apply. It is pure.
 *
 * The basis alone does not prevent a second change: after a rewind, a group can read up to its old offsets again.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

export const ATTEMPTS_MAX = 1_000
/** A load balancer can send a plan to another node than the one that has just made it. */
const OTHER_NODE_MS_MAX = 300_000

/** An attempt that never finishes has failed, or has an unknown outcome. */
export type Attempt = { readonly _tag: "Begun" } | { readonly _tag: "Finished"; readonly result: unknown }

export class Attempts {
  readonly #attempts = new Map<string, Attempt>()
  readonly #node: string
  readonly #run: string
  #plans = 0

  /** `run` must differ after each start of the node. */
  constructor(node: number, run: string) {
    this.#node = String(node)
    this.#run = run
  }

  nextId(nowMs: number): string {
    return [this.#node, this.#run, nowMs, this.#plans++].join(":")
  }

  /** Whether a plan is from an earlier run of this node, or an old one of another node. */
  mayHaveMissed(id: string, nowMs: number): boolean {
    const [node, run, madeMs] = id.split(":")
    return node === this.#node ? run !== this.#run : nowMs - Number(madeMs) > OTHER_NODE_MS_MAX
  }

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
