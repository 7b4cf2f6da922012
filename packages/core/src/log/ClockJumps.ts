/**
 * Keeps a jump of the wall clock from counting toward the age of data. A clock that is set a year ahead would otherwise
 * expire every record and every committed offset at once.
 *
 * A node cannot tell a wrong clock from a long downtime or a suspended host, so it treats them alike: data from before
 * the jump continues to age, but not by the jump. Newer data is unaffected. A restart continues with the recent
 * jumps. In a cluster, a clock that is ahead of all other nodes also counts as having jumped.
 */

/** Smaller steps count as time that has passed. They are usual: a restart, a correction, a wrong time zone. */
export const JUMP_MS_MIN = 86_400_000

/** After this much time without the later jumps, a restart accepts a jump. Each jump delays the expiry of tombstones. */
const REMEMBERED_MS = 30 * JUMP_MS_MIN
const JUMPS_MAX = 64

export interface Jump {
  /** The time that the clock showed after the jump. */
  readonly toMs: number
  readonly byMs: number
}

const sumOf = (jumps: ReadonlyArray<Jump>): number => jumps.reduce((sum, { byMs }) => sum + byMs, 0)

/** Returns the jumps that still count after a run that ended at `lastRunMs`. */
export const recentJumps = (jumps: ReadonlyArray<Jump>, lastRunMs: number): ReadonlyArray<Jump> =>
  jumps.filter(({ toMs }, i) => lastRunMs - toMs - sumOf(jumps.slice(i + 1)) < REMEMBERED_MS)

/** A clock that is set back undoes its newest jumps first. */
const setBack = (jumps: ReadonlyArray<Jump>, backMs: number): ReadonlyArray<Jump> => {
  const [earlier, last] = [jumps.slice(0, -1), jumps.at(-1)]
  if (last === undefined || backMs < JUMP_MS_MIN) return jumps
  const byMs = last.byMs - backMs
  return byMs < JUMP_MS_MIN ? setBack(earlier, -byMs) : [...earlier, { toMs: last.toMs - backMs, byMs }]
}

/** Joins the two oldest jumps if there are too many. */
const bounded = (jumps: ReadonlyArray<Jump>): ReadonlyArray<Jump> =>
  jumps.length <= JUMPS_MAX
    ? jumps
    : [{ toMs: jumps[1]!.toMs + jumps[0]!.byMs / 2, byMs: sumOf(jumps.slice(0, 2)) }, ...jumps.slice(2)]

export class ClockJumps {
  #wallMs: number
  #monotonicMs: number
  #jumps: ReadonlyArray<Jump>
  #aheadOfPeersMs = 0

  /** `wallMs` is the last time that the node trusted. It may come from the node's previous run. */
  constructor(wallMs: number, monotonicMs: number, jumps: ReadonlyArray<Jump> = []) {
    this.#jumps = jumps
    this.#wallMs = wallMs
    this.#monotonicMs = monotonicMs
  }

  /** Oldest first. A change replaces the array. */
  get all(): ReadonlyArray<Jump> {
    return this.#jumps
  }

  /** How far the wall clock is ahead because of jumps. It returns to 0 when the clock is set back. */
  get jumpedMs(): number {
    return Math.max(sumOf(this.#jumps), this.#aheadOfPeersMs)
  }

  get isAheadOfPeers(): boolean {
    return this.#aheadOfPeersMs > 0
  }

  /** `peersMs` is the latest time that the clock of another node shows. */
  observe(wallMs: number, monotonicMs: number, peersMs: number = wallMs): void {
    // Whole minutes keep the value steady.
    const aheadMs = Math.round((wallMs - peersMs) / 60_000) * 60_000
    this.#aheadOfPeersMs = aheadMs < JUMP_MS_MIN ? 0 : aheadMs
    const stepMs = wallMs - this.#wallMs - (monotonicMs - this.#monotonicMs)
    this.#wallMs = wallMs
    this.#monotonicMs = monotonicMs
    if (Math.abs(stepMs) < JUMP_MS_MIN) return
    this.#jumps = stepMs > 0 ? bounded([...this.#jumps, { toMs: wallMs, byMs: stepMs }]) : setBack(this.#jumps, -stepMs)
  }

  /** Returns the part of a timestamp's age that does not count. */
  excludedMs(timestamp: number): number {
    if (timestamp < 0) return 0
    // The boundary is halfway through a jump, because clients have their own clocks.
    const later = this.#jumps.filter(({ toMs, byMs }) => timestamp < toMs - byMs / 2)
    return Math.max(sumOf(later), this.#aheadOfPeersMs)
  }
}
