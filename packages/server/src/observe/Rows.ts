/**
 * The flight recorder's storage: rows of numbers in preallocated ring buffers, and the few rows that are kept for an
 * hour.
 *
 * Writing a row allocates nothing. The slowest rows and the first failed rows of each minute are also copied to that
 * minute's slots. For most rows, that check costs one comparison. A minute's memory is allocated with its first row,
 * and reused an hour later.
 */

/** The columns of a row. Times are from `monotonicMicros`, or 0 if the stage did not occur. */
export const At = {
  sequence: 0,
  apiKey: 1,
  connection: 2,
  correlationId: 3,
  bytes: 4,
  received: 5,
  /** The meaning of these four columns depends on the API; see `Recorder`. */
  first: 6,
  second: 7,
  third: 8,
  fourth: 9,
  responded: 10,
  /** When the client finished reading the response. Set only if the client did not read the response at once. */
  sent: 11,
  errorCode: 12,
  /** The partition's log id in the WAL, or -1. */
  logId: 13,
  endOffset: 14,
  /** The WAL address of the append, or -1. */
  address: 15,
  /** The microseconds that the request may have waited in the socket buffer before it was read. */
  stalled: 16
} as const

export const COLUMNS = 17

/** The number of slow rows, and of failed rows, that are kept per minute. */
const KEPT_MAX = 8
const MINUTES = 60
const MINUTE_MICROS = 60_000_000

export const minuteEndOf = (micros: number): number => (Math.floor(micros / MINUTE_MICROS) + 1) * MINUTE_MICROS

export class Ring {
  readonly rows: Float64Array
  readonly capacity: number
  count = 0

  constructor(capacity: number, columns = COLUMNS) {
    this.capacity = capacity
    this.rows = new Float64Array(capacity * columns)
  }

  /** The sequence number of the oldest retained row. */
  get oldest(): number {
    return Math.max(0, this.count - this.capacity)
  }
}

/**
 * A row that is kept for an hour. `extra` is a copy of related data, which the ring buffers will have overwritten by
 * the time the row is read.
 */
export interface Kept<Extra> {
  readonly row: Float64Array
  extra: Extra | undefined
}

class Minute<Extra> {
  number = -1
  readonly slow: Array<Kept<Extra>> = []
  readonly failed: Array<Kept<Extra>> = []
  slowCount = 0
  failedCount = 0
  readonly #micros = new Float64Array(KEPT_MAX)
  #fastest = 0

  begin(number: number): void {
    this.number = number
    this.slowCount = 0
    this.failedCount = 0
  }

  /** The latency that a row must exceed to be kept. */
  get slowThreshold(): number {
    return this.slowCount < KEPT_MAX ? -1 : this.#micros[this.#fastest]!
  }

  /** Returns the slot for a row that took `micros`, or undefined if all slots hold slower rows. */
  place(micros: number): Kept<Extra> | undefined {
    let place = this.#fastest
    if (this.slowCount < KEPT_MAX) place = this.slowCount++
    else if (micros <= this.#micros[place]!) return undefined
    this.#micros[place] = micros
    let fastest = 0
    for (let i = 1; i < this.slowCount; i++) if (this.#micros[i]! < this.#micros[fastest]!) fastest = i
    this.#fastest = fastest
    return keptAt(this.slow, place)
  }

  failedSlot(): Kept<Extra> | undefined {
    return this.failedCount === KEPT_MAX ? undefined : keptAt(this.failed, this.failedCount++)
  }
}

const keptAt = <Extra>(kept: Array<Kept<Extra>>, place: number): Kept<Extra> => {
  kept[place] ??= { row: new Float64Array(COLUMNS), extra: undefined }
  return kept[place]
}

/** The slowest and the failed rows of each minute of the last hour. */
export class Hour<Extra> {
  readonly #minutes: Array<Minute<Extra> | undefined> = []
  #current: Minute<Extra> | undefined
  #until = 0

  /**
   * Offers a row to be kept. `micros` is its latency without intentional waits. `keep` fills the slot that the row
   * gets.
   */
  offer(micros: number, failed: boolean, nowMicros: number, keep: (kept: Kept<Extra>) => void): void {
    const minute = this.#current !== undefined && nowMicros < this.#until ? this.#current : this.#next(nowMicros)
    const slow = minute.place(micros)
    if (slow !== undefined) keep(slow)
    const place = failed ? minute.failedSlot() : undefined
    if (place !== undefined) keep(place)
  }

  /** The latency that a row must exceed to be kept as slow in the current minute. */
  get slowThreshold(): number {
    return this.#current?.slowThreshold ?? -1
  }

  #next(nowMicros: number): Minute<Extra> {
    const number = Math.floor(nowMicros / MINUTE_MICROS)
    this.#minutes[number % MINUTES] ??= new Minute()
    const minute = this.#minutes[number % MINUTES]!
    if (minute.number !== number) minute.begin(number)
    this.#current = minute
    this.#until = minuteEndOf(nowMicros)
    return minute
  }

  kept(which: "slow" | "failed", nowMicros: number): ReadonlyArray<Kept<Extra>> {
    const oldest = Math.floor(nowMicros / MINUTE_MICROS) - MINUTES
    return this.#minutes.flatMap((minute) => {
      if (minute === undefined || minute.number <= oldest) return []
      return which === "slow" ? minute.slow.slice(0, minute.slowCount) : minute.failed.slice(0, minute.failedCount)
    })
  }
}
