/**
 * Extra election types for ElectLeaders that Kafka does not have. `cluster reset-partition` uses them, so it needs the
 * same permission as an unclean election. On success, the result's message describes the data loss.
 */
export const ResetElection = { PLAN: 100, EXECUTE: 101 } as const

/** The start of the message if the partition's only replica is repaired instead, and keeps its intact records. */
export const REPAIR_PREFIX = "The only replica is damaged."

/** Returns the offset that a reset's message names. There is none if the partition continues from an incomplete copy. */
export function restartOffsetIn(message: string): number | undefined {
  const digits = /restarts at offset (\d+)/.exec(message)?.[1]
  return digits === undefined ? undefined : Number(digits)
}
