/**
 * The timers of a node's replica state machines.
 *
 * The cost is proportional to the number of replicas with an input since the last check, so idle replicas cost nothing.
 * A deadline that moves later is not updated in the heap. The replica is then ticked too early once, which is cheaper
 * than an update on every input.
 */
import { DeadlineHeap } from "../base/DeadlineHeap.ts"
import { clearList } from "../base/Lists.ts"
import type { ReplicaOptions } from "../replication/Assignment.ts"
import { READ_DELAY_MS_MAX, STALE_METADATA_MS } from "../replication/FollowerProgress.ts"
import type { HostedReplica, ReplicaShell } from "./HostedReplica.ts"

export class ReplicaTimers<D, S extends ReplicaShell<D>> {
  readonly #deadlines = new DeadlineHeap<HostedReplica<D, S>>()
  /** The shortest timeout that a state machine can set. */
  readonly #soonestMs: number
  /** The replicas that have had an input since their deadline was last checked. */
  readonly #touched: Array<HostedReplica<D, S>> = []
  #electedMs = Number.NEGATIVE_INFINITY

  constructor(options: ReplicaOptions) {
    const { lagTimeMaxMs, metadataWaitMs, transferMs, retryMs, highWatermarkDelayMs } = options
    this.#soonestMs = Math.min(lagTimeMaxMs, metadataWaitMs, transferMs, retryMs, highWatermarkDelayMs)
  }

  /** Notes that a replica has become the leader by an election, after which it sets shorter timeouts for a while. */
  elected(nowMs: number): void {
    this.#electedMs = nowMs
  }

  touched(hosted: HostedReplica<D, S>): void {
    if (hosted.isTouched) return
    hosted.isTouched = true
    this.#touched.push(hosted)
  }

  /** Calls `onDue` for each replica whose deadline has passed. */
  tick(nowMs: number, onDue: (hosted: HostedReplica<D, S>) => void): void {
    this.#updateDeadlines(nowMs)
    for (let due = this.#deadlines.popExpired(nowMs); due !== undefined; due = this.#deadlines.popExpired(nowMs)) {
      due.deadline = undefined
      onDue(due)
    }
  }

  next(nowMs: number): number {
    this.#updateDeadlines(nowMs)
    return this.#deadlines.nextDeadline()
  }

  #updateDeadlines(nowMs: number): void {
    const isRecent = nowMs - this.#electedMs < STALE_METADATA_MS
    const soonMs = nowMs + (isRecent ? Math.min(this.#soonestMs, READ_DELAY_MS_MAX) : this.#soonestMs)
    for (const hosted of this.#touched) {
      hosted.isTouched = false
      const handle = hosted.deadline
      if (hosted.dropped) {
        if (handle !== undefined) this.#deadlines.remove(handle)
        hosted.deadline = undefined
        continue
      }
      // Keep the current deadline if it is earlier than any timeout that the input could have set.
      if (handle !== undefined && handle.deadline <= soonMs) continue
      const due = hosted.replica.nextDeadline()
      if (handle === undefined) {
        if (due < Number.POSITIVE_INFINITY) hosted.deadline = this.#deadlines.add(due, hosted)
      } else if (due < handle.deadline) this.#deadlines.move(handle, due)
    }
    clearList(this.#touched)
  }
}
