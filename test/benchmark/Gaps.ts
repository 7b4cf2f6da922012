/**
 * Finds the gaps between acknowledgments in the output of a failover producer.
 */

/** Returns the times at which a partition's records were acknowledged. Other lines and an unfinished line are ignored. */
export const acknowledgments = (output: string, partition: number): ReadonlyArray<number> =>
  Array.from(output.matchAll(new RegExp(`^ack ${partition} (\\d+)\\n`, "gm")), ([, timeMs]) => Number(timeMs))

/** Returns the longest time without an acknowledgment between `sinceMs` and the last one. */
export const longestGapMs = (timesMs: ReadonlyArray<number>, sinceMs: number): number =>
  timesMs
    .filter((timeMs) => timeMs > sinceMs)
    .reduce((longest, timeMs, i, later) => Math.max(longest, timeMs - (later[i - 1] ?? sinceMs)), 0)
