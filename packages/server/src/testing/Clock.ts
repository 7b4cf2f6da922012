/** The state of a test clock, which all nodes of a harness share. `ClockAdvance.ts` moves it. */
import { type Leaps, logKey, NO_LEAPS, skippedBeforeMs, skippedSinceMs } from "@chronik-effect/core/testing/Leaps.ts"
import type { Skipped } from "../actor/SkippedTime.ts"
import type { Connection, Request } from "../network/RequestHandler.ts"

/** Immutable, so that snapshots can share it. */
export interface ClockState {
  readonly leaps: Leaps
  /** The skipped time that each node's logs have reached, by node id. A node that was down is behind. */
  readonly reachedMs: ReadonlyMap<number, number>
}

export const NEW_CLOCK: ClockState = { leaps: NO_LEAPS, reachedMs: new Map() }

/** Produce, InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn. */
const PRODUCER_APIS: ReadonlySet<number> = new Set([0, 22, 24, 25, 26])

export class Clock {
  state: ClockState = NEW_CLOCK
  readonly #producers = new Set<Connection>()
  #queue: Promise<unknown> = Promise.resolve()

  get elapsedMs(): number {
    return this.state.leaps.totalMs
  }

  /** Whether a client that has acted as a producer is still connected. */
  get hasProducers(): boolean {
    this.#forgetClosed()
    return this.#producers.size > 0
  }

  received({ apiKey, connection }: Request): void {
    if (!PRODUCER_APIS.has(apiKey) || this.#producers.has(connection)) return
    this.#forgetClosed()
    this.#producers.add(connection)
  }

  #forgetClosed(): void {
    for (const connection of this.#producers) if (!connection.isOpen) this.#producers.delete(connection)
  }

  reachedMs(nodeId: number): number {
    return this.state.reachedMs.get(nodeId) ?? 0
  }

  reach(nodeId: number, ms: number): void {
    this.state = { ...this.state, reachedMs: new Map(this.state.reachedMs).set(nodeId, ms) }
  }

  /** Returns the clock as one node sees it. */
  skippedFor(nodeId: number): Skipped {
    return {
      totalMs: () => this.reachedMs(nodeId),
      beforeMs: (log, offset) => (this.elapsedMs === 0 ? 0 : skippedBeforeMs(this.state.leaps, logKey(log), offset)),
      sinceMs: (timestamp, kind) => skippedSinceMs(this.state.leaps, timestamp, kind)
    }
  }

  /** Runs a task after all earlier ones have ended. */
  inTurn<A>(task: () => Promise<A>): Promise<A> {
    const result = this.#queue.then(task)
    this.#queue = Promise.allSettled([result])
    return result
  }
}
