/**
 * The node's recent events for operators, and a way to subscribe to new ones.
 *
 * Components add an event when something rare happens, at the cost of one object. Each reader keeps its own position in
 * the log, so a stalled reader costs nothing and blocks nothing. It later learns how many events it missed.
 *
 * The log always keeps its newest events. Among the older ones, a frequent kind or group pushes out only its own.
 */
import type { ClusterEvent, EventKind } from "@chronik-effect/core/admin/EventRpcs.ts"
import { Context } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"

const NEWEST = 1_000
const OLDER_MAX = 500
/** Events are dropped in bulk, because each trim copies the array. */
const TRIMMED = 100

export type EventFacts = Omit<ClusterEvent, "id" | "atMs" | "node" | "kind" | "text">

/** A stored event. The node id and the wall-clock time are added when it is sent. */
export interface LoggedEvent {
  readonly id: number
  readonly atMicros: number
  readonly kind: EventKind
  readonly text: string
  readonly facts: EventFacts
}

/** The events of one kind that the log no longer has. */
export interface DroppedEvents {
  readonly kind: EventKind
  readonly count: number
  readonly lastId: number
  readonly lastMicros: number
}

const sourceOf = ({ facts }: LoggedEvent): string | number | undefined =>
  facts.group ?? facts.fiber ?? facts.topic ?? facts.subject

export class EventLog {
  /** Tells this run of the node from its others. */
  readonly startedMicros: number = monotonicMicros()
  #events: Array<LoggedEvent> = []
  #next = 0
  readonly #dropped = new Map<EventKind, DroppedEvents>()
  readonly #listeners = new Set<() => void>()

  add(kind: EventKind, text: string, facts: EventFacts = {}): void {
    this.#events.push({ id: this.#next++, atMicros: monotonicMicros(), kind, text, facts })
    if (this.#events.length >= NEWEST + OLDER_MAX + TRIMMED) this.#trim()
    for (const listener of [...this.#listeners]) listener()
  }

  /** Drops the oldest event of the most frequent kind's most frequent source, again and again. */
  #trim(): void {
    const byKind = Map.groupBy(this.#events.slice(0, -NEWEST), ({ kind }) => kind)
    const kinds = Array.from(byKind.values(), (events) => ({
      count: events.length,
      sources: [...Map.groupBy(events, sourceOf).values()]
    }))
    const gone = new Set<LoggedEvent>()
    while (gone.size < TRIMMED) {
      const kind = kinds.reduce((best, one) => (one.count > best.count ? one : best))
      kind.count--
      gone.add(kind.sources.reduce((best, one) => (one.length > best.length ? one : best)).shift()!)
    }
    for (const { kind, id, atMicros } of gone) {
      const { count = 0, lastId = id, lastMicros = atMicros } = this.#dropped.get(kind) ?? {}
      const last = { lastId: Math.max(lastId, id), lastMicros: Math.max(lastMicros, atMicros) }
      this.#dropped.set(kind, { kind, count: count + 1, ...last })
    }
    this.#events = this.#events.filter((event) => !gone.has(event))
  }

  /** The id of the next event. */
  get next(): number {
    return this.#next
  }

  /** Returns the last `count` retained events that are wanted, oldest first. */
  last(count: number, isWanted: (event: LoggedEvent) => boolean): ReadonlyArray<LoggedEvent> {
    return count <= 0 ? [] : this.#events.filter(isWanted).slice(-Math.min(count, NEWEST))
  }

  /** Returns the retained events from `id` on, and the number of events that were dropped. */
  from(id: number): { readonly events: ReadonlyArray<LoggedEvent>; readonly missed: number } {
    const events = this.#events.slice(this.#events.findLastIndex((event) => event.id < id) + 1)
    return { events, missed: Math.max(0, this.#next - id - events.length) }
  }

  dropped(): ReadonlyArray<DroppedEvents> {
    return [...this.#dropped.values()]
  }

  /** Calls the listener on each event, until the returned function is called. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }
}

/** The node's event log. */
export class Events extends Context.Service<Events, EventLog>()("chronik/Events") {}
