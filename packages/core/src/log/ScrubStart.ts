/**
 * Chooses where the scrub begins after a startup. From a fixed place, a node that restarts before its pass ends would
 * never reach the last files.
 *
 * Nothing is stored. The place follows the wall clock, and moves through the data at half the scrub's speed or less. After a
 * restart, the scrub therefore continues at a place that it had reached, unless the node was down for longer than it had run.
 */

/** A shorter pass begins at the first file. */
const LONG_PASS_MS = 3_600_000

/** Returns the share of the data that lies before the starting place, from 0 to below 1. */
export const scrubStart = (passMs: number, wallMs: number): number => {
  if (passMs <= LONG_PASS_MS) return 0
  // A power of two keeps the period steady while the amount of data changes.
  const periodMs = 2 ** Math.ceil(Math.log2(2 * passMs))
  return (wallMs % periodMs) / periodMs
}
