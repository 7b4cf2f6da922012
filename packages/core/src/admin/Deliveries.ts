/** The counts that show a share group's work. The admin API, the metrics and the test kit report the same ones. */

/** The totals count from the group's creation, or from the last reset of its offsets. */
export interface Deliveries {
  /** Records that a member holds now. */
  readonly inFlight: number
  /** The total of deliveries after a record's first. */
  readonly redelivered: number
  /** The total of records that were written to the dead-letter topic. */
  readonly deadLettered: number
  /** Records that are waiting to be written to the dead-letter topic. */
  readonly deadLettersPending: number
  /** The total of records that were rejected or reached the delivery limit while the group had no dead-letter topic. */
  readonly discarded: number
}

/** Returns an object with a value for each count. */
export const byCount = <A>(make: (name: keyof Deliveries) => A): Record<keyof Deliveries, A> => ({
  inFlight: make("inFlight"),
  redelivered: make("redelivered"),
  deadLettered: make("deadLettered"),
  deadLettersPending: make("deadLettersPending"),
  discarded: make("discarded")
})

/** Adds up the counts of partitions. A count of -1 is unknown, and is left out. */
export const sumDeliveries = (partitions: ReadonlyArray<Deliveries>): Deliveries =>
  byCount((name) => partitions.reduce((sum, partition) => sum + Math.max(0, partition[name]), 0))
