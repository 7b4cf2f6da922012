/**
 * The unfinished sweeps of one state machine. Requests are served between their steps.
 *
 * To a client, a sweep still happens at one moment: it applies to each key once, and at the latest just before the next
 * request for it. A deleted topic's sweep therefore never removes an offset of a new topic with the same name.
 *
 * The sweeps that arrive during a pass over the keys share the next pass, so thousands of them cost as much as two.
 */
import type { Moment } from "../model/Moment.ts"
import { type Decision, DecisionBuilder, type Sweep } from "./Decision.ts"

/** The sweeps of one name, numbered from 1. */
class Series<Record, Response> {
  #count = 0
  #latest: Sweep<Record, Response>
  /** The running pass completes the sweeps up to `number`. */
  #pass: { readonly keys: Iterator<string>; readonly number: number } | undefined
  /** The latest unfinished sweep of each subject. */
  readonly #subjects = new Map<string, number>()
  /** The latest sweep that was applied to each key, during this pass and during the one before. */
  #visited = new Map<string, number>()
  #visitedBefore = new Map<string, number>()

  constructor(first: Sweep<Record, Response>) {
    this.#latest = first
    this.add(first)
  }

  add(sweep: Sweep<Record, Response>): void {
    this.#latest = sweep
    this.#count++
    for (const subject of sweep.subjects ?? []) this.#subjects.set(subject, this.#count)
  }

  visit(builder: DecisionBuilder<Record, Response>, key: string): void {
    const applied = this.#visited.get(key) ?? this.#visitedBefore.get(key) ?? 0
    if (applied === this.#count) return
    this.#visited.set(key, this.#count)
    this.#latest.visit(builder, key, (subject) => (this.#subjects.get(subject) ?? 0) > applied)
  }

  /** Visits the next key. Returns false once all sweeps are complete. */
  step(builder: DecisionBuilder<Record, Response>): boolean {
    this.#pass ??= { keys: this.#latest.keys, number: this.#count }
    const { keys, number } = this.#pass
    const next = keys.next()
    if (next.done !== true) {
      this.visit(builder, next.value)
      return true
    }
    for (const [subject, latest] of this.#subjects) if (latest <= number) this.#subjects.delete(subject)
    this.#visitedBefore = this.#visited
    this.#visited = new Map()
    this.#pass = undefined
    return number < this.#count
  }
}

export class Sweeps<Record, Response> {
  readonly #unfinished = new Map<string, Series<Record, Response>>()

  get isEmpty(): boolean {
    return this.#unfinished.size === 0
  }

  add(sweep: Sweep<Record, Response>): void {
    const series = this.#unfinished.get(sweep.name)
    if (series === undefined) this.#unfinished.set(sweep.name, new Series(sweep))
    else series.add(sweep)
  }

  /** Returns the decision that must precede a request for `key`. */
  before(key: string, now: Moment): Decision<Record, Response> {
    const builder = divisible<Record, Response>(now)
    for (const series of this.#unfinished.values()) series.visit(builder, key)
    return builder
  }

  /** Visits the next key for each name, so that steady deletions cannot hold up an expiration check. */
  step(now: Moment): Decision<Record, Response> {
    const builder = divisible<Record, Response>(now)
    for (const [name, series] of this.#unfinished) if (!series.step(builder)) this.#unfinished.delete(name)
    return builder
  }
}

const divisible = <Record, Response>(now: Moment): DecisionBuilder<Record, Response> => {
  const builder = new DecisionBuilder<Record, Response>(now)
  builder.divisible = true
  return builder
}
