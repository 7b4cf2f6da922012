/**
 * The unfinished sweeps of one state machine, oldest first. Requests are served between their steps.
 *
 * To a client, a sweep still happens at one moment: each key is visited once, and at the latest just before the next
 * request for it. A deleted topic's sweep therefore never removes an offset of a new topic with the same name.
 */
import { type Decision, DecisionBuilder, type Sweep } from "./Decision.ts"

interface Unfinished<Record, Response> extends Sweep<Record, Response> {
  readonly name: string
  readonly visited: Set<string>
}

export class Sweeps<Record, Response> {
  #unfinished: Array<Unfinished<Record, Response>> = []

  get isEmpty(): boolean {
    return this.#unfinished.length === 0
  }

  /** Replaces a waiting sweep of the same name. The oldest continues, so that a short interval cannot starve its last keys. */
  add(name: string, sweep: Sweep<Record, Response>): void {
    this.#unfinished = this.#unfinished.filter((other, index) => index === 0 || other.name !== name)
    this.#unfinished.push({ ...sweep, name, visited: new Set() })
  }

  /** Returns the decision that must precede a request for `key`. */
  before(key: string, now: number): Decision<Record, Response> {
    const builder = divisible<Record, Response>(now)
    for (const sweep of this.#unfinished) visitOnce(sweep, builder, key)
    return builder
  }

  /** Visits the next key. */
  step(now: number): Decision<Record, Response> {
    const builder = divisible<Record, Response>(now)
    const oldest = this.#unfinished[0]!
    const next = oldest.keys.next()
    if (next.done === true) this.#unfinished.shift()
    else visitOnce(oldest, builder, next.value)
    return builder
  }
}

const divisible = <Record, Response>(now: number): DecisionBuilder<Record, Response> => {
  const builder = new DecisionBuilder<Record, Response>(now)
  builder.divisible = true
  return builder
}

const visitOnce = <Record, Response>(
  { visited, visit }: Unfinished<Record, Response>,
  builder: DecisionBuilder<Record, Response>,
  key: string
): void => {
  if (visited.has(key)) return
  visited.add(key)
  visit(builder, key)
}
