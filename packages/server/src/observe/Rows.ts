/**
 * The flight recorder's storage: rows of numbers in preallocated ring buffers, and the few rows that are kept for an
 * hour.
 *
 * Writing a row allocates nothing. The slowest rows and the first failed rows of each minute are also kept in that
 * minute's slots. For most rows, that check costs one comparison. A minute's slots are reused an hour later.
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
  /** The end of a wait that followed the response: the client was throttled, or did not read the response at once. */
  released: 11,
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

/** Returns the earliest time at which the request may have arrived. */
export const startOf = (row: Float64Array): number => row[At.received]! - row[At.stalled]!

export const endOf = (row: Float64Array): number => Math.max(row[At.responded]!, row[At.released]!)

const FETCH_KEY = 1

/** Returns the duration of a request without the long poll of a fetch, which the client asked for. */
export const latencyMicros = (row: Float64Array): number =>
  endOf(row) - startOf(row) - (row[At.apiKey] === FETCH_KEY ? row[At.second]! - row[At.first]! : 0)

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

class Minute<A> {
  readonly number: number
  readonly slow: Array<A> = []
  readonly failed: Array<A> = []
  readonly #micros = new Float64Array(KEPT_MAX)
  #fastest = 0

  constructor(number: number) {
    this.number = number
  }

  /** The latency that a row must exceed to be kept. */
  get slowThreshold(): number {
    return this.slow.length < KEPT_MAX ? -1 : this.#micros[this.#fastest]!
  }

  /** Keeps a row that took `micros`. If all slots are taken, it replaces the fastest row. */
  keepSlow(micros: number, row: A): void {
    const place = this.slow.length < KEPT_MAX ? this.slow.length : this.#fastest
    this.slow[place] = row
    this.#micros[place] = micros
    let fastest = 0
    for (let i = 1; i < this.slow.length; i++) if (this.#micros[i]! < this.#micros[fastest]!) fastest = i
    this.#fastest = fastest
  }
}

/** The slowest and the failed rows of each minute of the last hour. */
export class Hour<A> {
  readonly #minutes: Array<Minute<A> | undefined> = []
  readonly #read: (sequence: number) => A
  #current: Minute<A> | undefined
  #until = 0

  /** `read` returns the lasting form of a row. It is called only for rows that are kept. */
  constructor(read: (sequence: number) => A) {
    this.#read = read
  }

  /** Offers a row to be kept. `micros` is its latency without intentional waits. */
  offer(sequence: number, micros: number, failed: boolean, nowMicros: number): void {
    const minute = this.#current !== undefined && nowMicros < this.#until ? this.#current : this.#next(nowMicros)
    if (micros > minute.slowThreshold) minute.keepSlow(micros, this.#read(sequence))
    if (failed && minute.failed.length < KEPT_MAX) minute.failed.push(this.#read(sequence))
  }

  /** The latency that a row must exceed to be kept as slow in the current minute. */
  get slowThreshold(): number {
    return this.#current?.slowThreshold ?? -1
  }

  #next(nowMicros: number): Minute<A> {
    const minute = new Minute<A>(Math.floor(nowMicros / MINUTE_MICROS))
    this.#minutes[minute.number % MINUTES] = minute
    this.#current = minute
    this.#until = minuteEndOf(nowMicros)
    return minute
  }

  kept(which: "slow" | "failed", nowMicros: number): ReadonlyArray<A> {
    const oldest = Math.floor(nowMicros / MINUTE_MICROS) - MINUTES
    return this.#minutes.flatMap((minute) => (minute === undefined || minute.number <= oldest ? [] : minute[which]))
  }
}
