/** `.ci/run` sets this unless it has `--full`. CONTRIBUTING.md lists what a short run leaves out. */
export const isShortRun: boolean = process.env.SHORT_RUN === "1"

/** The pause between the records of a writer that runs in the background of a cluster test. */
export const WRITER_PACE_MS: number = isShortRun ? 100 : 2

/** The records that such a writer adds between two steps of a test. */
export const WRITES_PER_STEP: number = isShortRun ? 5 : 50
