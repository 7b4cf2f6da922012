/**
 * The state machine that divides the number of records that a consumer may acquire among its sessions and topics.
 *
 * A fetch reserves its records before it is sent. Asking every leader for the whole demand would acquire too many, and
 * releasing the surplus would count as a failed delivery. The sessions therefore take turns, and a leader without
 * records reserves only one. The reservation of a silent leader can be reclaimed. If its records arrive after all, the
 * demand is negative until the caller has worked them off.
 *
 * A leader takes turns by partition, so a side topic with one partition would starve beside a main topic with many. During
 * a backlog, it gets extra turns until it has had as many records as the main topic.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

/** The wait of a fetch whose reservation is probably needed elsewhere. */
const PROBE_MS = 5
/** The wait of a fetch that can delay an acknowledgement or another leader's turn. */
export const SHORT_WAIT_MS = 100
/** The wait at a consumer's only leader. A stop has to wait that long, so it is longer only once the leader is quiet. */
const LONG_WAIT_MS = 500
const QUIET_WAIT_MS = 1_200
/** How long a side topic that has run out of records gets no extra turn. */
const SIDE_REST_MS = 250

export interface Fetcher {
  /** The number of consecutive fetches that acquired nothing. */
  readonly emptyFetches: number
  readonly fetchedAtMs: number
  readonly holdsRecords: boolean
  readonly isQuiet: boolean
  readonly hasSideTopic: boolean
}

export interface Reservation {
  readonly maxRecords: number
  readonly maxWaitMs: number
  /** Whether the fetch must leave out the main topic. */
  readonly isSideTurn?: boolean
}

/** The records of one fetch, by topic. */
export interface Acquired {
  readonly main: number
  readonly side: number
  /** Whether it acquired only offsets without records, such as markers of transactions. Records may follow them. */
  readonly hasOnlyGaps?: boolean
}

export class Demand {
  /** The sessions that have partitions to fetch from. */
  readonly fetchers = new Set<Fetcher>()
  /** No fetch starts while this is true. */
  isPaused = false
  /** The sessions that could fetch now. The one whose last turn is the oldest goes first. */
  readonly #line = new Set<Fetcher>()
  readonly #lastTurns = new Map<Fetcher, number>()
  readonly #wake: () => void
  readonly #reclaimed = new WeakSet<Reservation>()
  #turns = 0
  #free = 0
  /** How many records the side topic is behind. */
  #owed = 0
  #sideRestEndMs = 0

  /** `wake` tells the sessions that they should try again. */
  constructor(wake: () => void) {
    this.#wake = wake
  }

  add(count: number): void {
    this.#free += count
    this.#wake()
  }

  /** Reserves records for a fetch, or puts the session in line. The caller must `settle` its reservation. */
  reserve(fetcher: Fetcher, nowMs: number): Reservation | undefined {
    assert(this.fetchers.has(fetcher), "only a session with partitions can reserve records")
    const isIdle = fetcher.emptyFetches > 0
    const isSideTurn = this.#isOwed(fetcher)
    const hasBacklog = [...this.fetchers].some(({ emptyFetches }) => emptyFetches === 0)
    if (isIdle && hasBacklog && !isSideTurn && nowMs < fetcher.fetchedAtMs + SHORT_WAIT_MS)
      return void this.leaveLine(fetcher)
    this.#line.add(fetcher)
    if (this.#free <= 0 || this.isPaused || this.#first !== fetcher) return undefined
    const all = Math.min(this.#free, 0x7fff_ffff)
    if (isSideTurn) return this.#grant(fetcher, { maxRecords: Math.min(all, this.#owed), maxWaitMs: 0, isSideTurn })
    const isAlone = this.fetchers.size === 1
    const longWaitMs = fetcher.isQuiet ? QUIET_WAIT_MS : LONG_WAIT_MS
    const idleWaitMs = isAlone && !fetcher.holdsRecords ? longWaitMs : SHORT_WAIT_MS
    const isProbe = hasBacklog || this.watches(fetcher)
    return this.#grant(fetcher, {
      maxRecords: isIdle && !isAlone ? 1 : all,
      maxWaitMs: isProbe ? PROBE_MS : idleWaitMs
    })
  }

  /**
   * Reserves records for a fetch that also accepts `count` others, unless another session or topic is waiting for its
   * turn. The demand is negative until the consumer's caller has requested their replacements.
   */
  reserveAhead(fetcher: Fetcher, count: number): Reservation | undefined {
    const maxRecords = this.#free + count
    const isOutOfTurn = this.#line.size > Number(this.#line.has(fetcher)) || this.#isOwed(fetcher)
    return maxRecords <= 0 || this.isPaused || isOutOfTurn
      ? undefined
      : this.#grant(fetcher, { maxRecords, maxWaitMs: 0 })
  }

  /** Gives the records of a fetch in flight to the other sessions. It must still be settled. */
  reclaim(reservation: Reservation): void {
    if (this.#reclaimed.has(reservation)) return
    this.#reclaimed.add(reservation)
    this.add(reservation.maxRecords)
  }

  /** Takes back what a fetch has not acquired. */
  settle(fetcher: Fetcher, reservation: Reservation, { main, side, hasOnlyGaps }: Acquired, nowMs: number): void {
    const unused = reservation.maxRecords - main - side
    if (unused > 0 && side === 0 && !hasOnlyGaps && fetcher.hasSideTopic) {
      this.#owed = 0
      this.#sideRestEndMs = nowMs + SIDE_REST_MS
    } else if (nowMs >= this.#sideRestEndMs && [...this.fetchers].some(({ hasSideTopic }) => hasSideTopic)) {
      // The side topic's own backlog must not count against it later.
      this.#owed = Math.max(this.#owed + main - side, -side)
    }
    this.add(this.#reclaimed.has(reservation) ? -main - side : unused)
  }

  /** Returns whether a session must wait for records without a reservation, which another leader may need meanwhile. */
  watches(fetcher: Fetcher): boolean {
    return fetcher.isQuiet && this.fetchers.size > 1
  }

  leaveLine(fetcher: Fetcher): void {
    if (this.#line.delete(fetcher)) this.#wake()
  }

  #isOwed(fetcher: Fetcher): boolean {
    return this.#owed > 0 && fetcher.hasSideTopic
  }

  get #first(): Fetcher {
    const rankOf = (one: Fetcher): number => (this.#isOwed(one) ? -1 : (this.#lastTurns.get(one) ?? 0))
    return [...this.#line].reduce((first, one) => (rankOf(one) < rankOf(first) ? one : first))
  }

  #grant(fetcher: Fetcher, reservation: Reservation): Reservation {
    assert(reservation.maxRecords > 0 && !this.isPaused, "a fetch needs demand")
    this.#free -= reservation.maxRecords
    if (!reservation.isSideTurn) this.#lastTurns.set(fetcher, ++this.#turns)
    this.leaveLine(fetcher)
    return reservation
  }
}
