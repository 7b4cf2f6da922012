/**
 * Chooses the group and topic pairs that a limited metric names. The lag of an abandoned group grows for a week, so the
 * largest values alone would hide every group that is in use.
 */
import { Top } from "@chronik-effect/core/base/Top.ts"

export const PAIRS_MAX = 200
/** The places that groups with members leave to recent ones, so that an alert still sees a group whose consumers crashed. */
const RECENT_PAIRS_MIN = 50

/** `recent`: the group has no members, but may still be in use. Consumers that assign their own partitions never join. */
export type Activity = "members" | "recent" | "abandoned"

export interface Pair {
  readonly group: string
  readonly topic: string
  readonly activity: Activity
}

/** Orders pairs by activity, and then by `compare`. It keeps only those that a metric can name. */
export class Ranking<A extends Pair> {
  readonly #tops: Readonly<Record<Activity, Top<A>>>
  /** The number of all pairs, including those that are not named. */
  count = 0

  constructor(compare: (a: A, b: A) => number) {
    const top = (): Top<A> => new Top(PAIRS_MAX, compare)
    this.#tops = { members: top(), recent: top(), abandoned: top() }
  }

  add(pair: A): void {
    this.count++
    this.#tops[pair.activity].add(pair)
  }

  get named(): ReadonlyArray<A> {
    const { members, recent, abandoned } = this.#tops
    return members.items
      .toSpliced(PAIRS_MAX - RECENT_PAIRS_MIN, 0, ...recent.items.slice(0, RECENT_PAIRS_MIN))
      .concat(recent.items.slice(RECENT_PAIRS_MIN), abandoned.items)
      .slice(0, PAIRS_MAX)
  }
}
