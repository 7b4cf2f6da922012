/** Older nodes describe the cause of a trace only in words, such as "Waiting for fsync: 12.0 ms". */

/** Returns the words without the duration. */
export const causeLabelOf = (cause: string): string =>
  cause.replace(/: (up to )?[\d.]+ ms.*$/, "").replace(/offset \d+/, "")
