/**
 * Merges the results of `ClusterEvents` into one list, in the order of the nodes' clocks. Every node reports a change
 * of the cluster, and the list has only the earliest report.
 */
import type { ClusterEvent } from "./EventRpcs.ts"

export interface EventPosition {
  readonly node: number
  readonly run: number
  readonly next: number
}

export interface NodeEvents extends EventPosition {
  readonly events: ReadonlyArray<ClusterEvent>
  readonly gaps: ReadonlyArray<{ readonly untilMs: number; readonly text: string }>
}

export interface Merged {
  readonly events: ReadonlyArray<ClusterEvent>
  /** Sentences about the events that the list may lack. */
  readonly gaps: ReadonlyArray<string>
}

export class EventFeed {
  readonly #positions = new Map<number, EventPosition>()
  /** The newest change in the list, and the texts of its events. */
  #change = -1
  readonly #texts = new Set<string>()
  /** The start of the time that the first list covers. */
  #sinceMs: number | undefined

  /** The `after` of the next call. */
  get positions(): ReadonlyArray<EventPosition> {
    return [...this.#positions.values()]
  }

  /** Returns the `last` newest events of the first result. */
  start(nodes: ReadonlyArray<NodeEvents>, last: number): Merged {
    const all = this.#merge(nodes)
    const events = last === 0 ? [] : all.slice(-last)
    this.#sinceMs = all.length < last ? undefined : (events[0] ?? all.at(-1))?.atMs
    return { events, gaps: last === 0 ? [] : nodes.flatMap((one) => this.#gapsOf(one)) }
  }

  /** Returns what is new. A node that responds for the first time adds what it has from the time of the first list on. */
  advance(nodes: ReadonlyArray<NodeEvents>): Merged {
    const known = new Set(this.#positions.keys())
    // If all nodes have restarted, they may have begun a new metadata log.
    if (nodes.every(({ node, run }) => this.#positions.get(node)?.run !== run)) this.#change = -1
    const gaps = nodes.flatMap((one) => (known.has(one.node) ? one.gaps.map(({ text }) => text) : this.#gapsOf(one)))
    const events = this.#merge(nodes).filter(({ node, atMs }) => known.has(node) || this.#covers(atMs))
    return { events, gaps }
  }

  #covers(atMs: number): boolean {
    return this.#sinceMs === undefined || atMs > this.#sinceMs
  }

  #gapsOf({ gaps }: NodeEvents): ReadonlyArray<string> {
    return gaps.filter(({ untilMs }) => this.#covers(untilMs)).map(({ text }) => text)
  }

  #merge(nodes: ReadonlyArray<NodeEvents>): ReadonlyArray<ClusterEvent> {
    for (const { node, run, next } of nodes) this.#positions.set(node, { node, run, next })
    const all = nodes.flatMap(({ events }) => events).sort((a, b) => a.atMs - b.atMs)
    return all.filter((event) => this.#isNews(event))
  }

  /** A node that catches up reports old changes late, so a change that is older than the newest one is no news. */
  #isNews({ change, text }: ClusterEvent): boolean {
    if (change === undefined) return true
    if (change > this.#change) this.#texts.clear()
    else if (change < this.#change || this.#texts.has(text)) return false
    this.#change = change
    this.#texts.add(text)
    return true
  }
}
