/**
 * The leader's side of a graceful leadership transfer (rule 14). Under load, the leader is always ahead of its
 * followers, so it pauses appends until the target has every record. The controller then holds the election. Appends
 * resume after `transferMs`, whatever the outcome.
 */
import type { ReplicaContext } from "./ReplicaContext.ts"

export class LeadershipTransfer<D> {
  readonly #context: ReplicaContext<D>
  readonly #epoch: number
  #target: number | undefined
  #ready = false
  deadline = Number.POSITIVE_INFINITY

  constructor(context: ReplicaContext<D>, epoch: number) {
    this.#context = context
    this.#epoch = epoch
  }

  get paused(): boolean {
    return this.#target !== undefined
  }
  /** The node that appends are paused for, or undefined if there is none or it was already reported as ready. */
  get target(): number | undefined {
    return this.#ready ? undefined : this.#target
  }

  start(nowMs: number, target: number): void {
    if (this.#target === target) return
    if (this.#target !== undefined) this.abort()
    this.#target = target
    this.#ready = false
    this.deadline = nowMs + this.#context.options.transferMs
  }

  onTargetCaughtUp(): void {
    this.#ready = true
    this.#report(true)
  }

  abort(): void {
    this.#report(false)
    this.#target = undefined
    this.#ready = false
    this.deadline = Number.POSITIVE_INFINITY
  }

  tick(nowMs: number): void {
    if (nowMs >= this.deadline) this.abort()
  }

  #report(ready: boolean): void {
    if (this.#target !== undefined) {
      this.#context.event({ _tag: "HandOver", epoch: this.#epoch, target: this.#target, ready })
    }
  }
}
