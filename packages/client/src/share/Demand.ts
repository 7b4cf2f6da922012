/**
 * Divides the number of records that a consumer may acquire among its sessions.
 *
 * A fetch reserves its records before it is sent. Asking every leader for the whole demand would acquire too many, and
 * releasing the surplus would count as a failed delivery. The sessions therefore take turns, and a leader without
 * records reserves only one.
 */
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"

/** The wait of a fetch whose reservation is probably needed elsewhere. */
const PROBE_MS = 5
/** The wait of a fetch that can delay an acknowledgement or another leader's turn. */
export const SHORT_WAIT_MS = 100
const LONG_WAIT_MS = 500

export interface Fetcher {
  /** The number of consecutive fetches that acquired nothing. */
  readonly emptyFetches: number
  readonly fetchedAtMs: number
  readonly holdsRecords: boolean
}

export interface Reservation {
  readonly maxRecords: number
  readonly maxWaitMs: number
}

export class Demand {
  /** The sessions that have partitions to fetch from. */
  readonly fetchers = new Set<Fetcher>()
  /** The sessions that could fetch now, in the order of their turns. */
  readonly #line = new Set<Fetcher>()
  /** No fetch starts while this is positive. */
  pauses = 0
  #free = 0
  #changed = Deferred.makeUnsafe<void>()

  /** Completes at the first `wake` after this property was read. */
  get changed(): Effect.Effect<void> {
    return Deferred.await(this.#changed)
  }

  wake(): void {
    const changed = this.#changed
    this.#changed = Deferred.makeUnsafe()
    Deferred.doneUnsafe(changed, Effect.void)
  }

  add(count: number): void {
    this.#free += count
    this.wake()
  }

  /** Reserves records for a fetch, or puts the session in line. The caller must `add` what it does not acquire. */
  reserve(fetcher: Fetcher, nowMs: number): Reservation | undefined {
    const isIdle = fetcher.emptyFetches > 0
    const hasBacklog = [...this.fetchers].some(({ emptyFetches }) => emptyFetches === 0)
    if (isIdle && hasBacklog && nowMs < fetcher.fetchedAtMs + SHORT_WAIT_MS) return void this.leaveLine(fetcher)
    const [first] = this.#line.add(fetcher)
    if (first !== fetcher || this.#free <= 0 || this.pauses > 0) return undefined
    const isAlone = this.fetchers.size === 1
    const maxRecords = isIdle && !isAlone ? 1 : Math.min(this.#free, 0x7fff_ffff)
    this.#free -= maxRecords
    this.leaveLine(fetcher)
    const idleWaitMs = isAlone && !fetcher.holdsRecords ? LONG_WAIT_MS : SHORT_WAIT_MS
    return { maxRecords, maxWaitMs: hasBacklog ? PROBE_MS : idleWaitMs }
  }

  /**
   * Reserves records for a fetch that also accepts `count` others, unless another session is waiting for its turn. The
   * demand is negative until the consumer's caller has requested their replacements.
   */
  reserveAhead(fetcher: Fetcher, count: number): Reservation | undefined {
    const maxRecords = this.#free + count
    if (maxRecords <= 0 || this.pauses > 0 || this.#line.size > Number(this.#line.has(fetcher))) return undefined
    this.#free -= maxRecords
    this.leaveLine(fetcher)
    return { maxRecords, maxWaitMs: 0 }
  }

  leaveLine(fetcher: Fetcher): void {
    if (this.#line.delete(fetcher)) this.wake()
  }
}
