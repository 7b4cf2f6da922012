/** The pause between the records of a writer that runs in the background of a cluster test. */
export const WRITER_PACE_MS: number = 2

/** The records that such a writer adds between two steps of a test. */
export const WRITES_PER_STEP: number = 50
