/**
 * The node's recent events for operators, and a way to subscribe to new ones.
 *
 * Components add an event when something rare happens, at the cost of one object. Each reader keeps its own position in
 * the log, so a stalled reader costs nothing and blocks nothing. It later learns how many events it missed.
 */
import type { ClusterEvent, EventKind } from "@chronik-effect/core/admin/EventRpcs.ts"
import { Context } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"

const KEPT_MAX = 1_000

export type EventFacts = Omit<ClusterEvent, "id" | "atMs" | "node" | "kind" | "text">

/** A stored event. The node id and the wall-clock time are added when it is sent. */
export interface LoggedEvent {
  readonly id: number
  readonly atMicros: number
  readonly kind: EventKind
  readonly text: string
  readonly facts: EventFacts
}

export class EventLog {
  #events: Array<LoggedEvent> = []
  #next = 0
  readonly #listeners = new Set<() => void>()

  add(kind: EventKind, text: string, facts: EventFacts = {}): void {
    this.#events.push({ id: this.#next++, atMicros: monotonicMicros(), kind, text, facts })
    // Trim in bulk, because each trim copies the array, however many events it drops.
    if (this.#events.length >= 2 * KEPT_MAX) this.#events = this.#events.slice(-KEPT_MAX)
    for (const listener of [...this.#listeners]) listener()
  }

  /** The id of the next event. */
  get next(): number {
    return this.#next
  }

  /** Returns the id at which the last `count` retained events start. */
  idOfLast(count: number): number {
    return this.#next - Math.max(0, Math.min(count, this.#events.length, KEPT_MAX))
  }

  /** Returns the retained events from `id` on, and the number of events that were dropped. */
  from(id: number): { readonly events: ReadonlyArray<LoggedEvent>; readonly missed: number } {
    const kept = this.#events.slice(-KEPT_MAX)
    const first = kept[0]?.id ?? this.#next
    return { events: kept.slice(Math.max(0, id - first)), missed: Math.max(0, first - id) }
  }

  /** Calls the listener on each event, until the returned function is called. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }
}

/** The node's event log. */
export class Events extends Context.Service<Events, EventLog>()("chronik/Events") {}
