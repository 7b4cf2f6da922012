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
  /** The total of records that retention or DeleteRecords removed before they were finished. Absent if there are none. */
  readonly deleted?: number
}

/** Returns an object with a value for each count. */
export const byCount = <A>(make: (name: keyof Deliveries) => A): Record<keyof Deliveries, A> => ({
  inFlight: make("inFlight"),
  redelivered: make("redelivered"),
  deadLettered: make("deadLettered"),
  deadLettersPending: make("deadLettersPending"),
  discarded: make("discarded"),
  deleted: make("deleted")
})

/** Adds up the counts of partitions. A count of -1 is unknown, and is left out. */
export const sumDeliveries = (partitions: ReadonlyArray<Deliveries>): Deliveries => {
  const { deleted, ...others } = byCount((name) =>
    partitions.reduce((sum, one) => sum + Math.max(0, one[name] ?? 0), 0)
  )
  return deleted === 0 ? others : { ...others, deleted }
}
