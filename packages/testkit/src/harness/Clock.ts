/** The state of a test clock, which all nodes of a harness share. `ClockAdvance.ts` moves it. */

import type { Skipped } from "@chronik-effect/server/actor/SkippedTime.ts"
import type { Connection, Request } from "@chronik-effect/server/network/RequestHandler.ts"
import { type Leaps, logKey, NO_LEAPS, skippedBeforeMs, skippedSinceMs } from "../rules/Leaps.ts"

/** Immutable, so that snapshots can share it. */
export interface ClockState {
  readonly leaps: Leaps
  /** The skipped time that each node's logs have reached, by node id. A node that was down is behind. */
  readonly reachedMs: ReadonlyMap<number, number>
}

const NEW_CLOCK: ClockState = { leaps: NO_LEAPS, reachedMs: new Map() }

/** Produce, InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn and EndTxn. */
const PRODUCER_APIS: ReadonlySet<number> = new Set([0, 22, 24, 25, 26])

export class Clock {
  state: ClockState = NEW_CLOCK
  /** Runs at the start of each advance. A cluster waits here until it has reacted to a failure. */
  prepare: (timeoutMs: number | undefined) => Promise<void> = async () => {}
  #initial: ClockState = NEW_CLOCK
  readonly #producers = new Set<Connection>()

  get elapsedMs(): number {
    return this.state.leaps.totalMs
  }

  /** Whether a client that has acted as a producer is still connected. */
  get hasProducers(): boolean {
    this.#forgetClosed()
    return this.#producers.size > 0
  }

  /** Sets the state for the first start and for each reset. */
  startFrom(state: ClockState = NEW_CLOCK): void {
    this.#initial = state
    this.reset()
  }

  reset(): void {
    this.state = this.#initial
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
}
