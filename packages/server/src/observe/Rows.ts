/** The flight recorder's storage: rows of numbers in preallocated ring buffers. Writing a row allocates nothing. */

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
  stalled: 16,
  /** The microseconds of the intended wait: a long poll, or the wait for the other members of a group. */
  waited: 17,
  /** For Produce, the milliseconds from the timestamp of a batch's first record until its arrival. Otherwise NaN. */
  recordAge: 18,
  /** An error code that is the answer to the client's question, and no failure. `errorCode` is then 0. */
  answerCode: 19
} as const

export const COLUMNS = 20

/** Returns the earliest time at which the request may have arrived. */
export const startOf = (row: Float64Array): number => row[At.received]! - row[At.stalled]!

export const endOf = (row: Float64Array): number => Math.max(row[At.responded]!, row[At.released]!)

/** Returns the duration of a request without its intended wait. */
export const latencyMicros = (row: Float64Array): number => endOf(row) - startOf(row) - row[At.waited]!

/** The number of minutes that the recorder looks back. */
export const MINUTES = 60
export const MINUTE_MICROS = 60_000_000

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
