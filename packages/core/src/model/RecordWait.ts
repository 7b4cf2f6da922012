/** The group config that says how long records may wait without a commit. */
export const RECORD_WAIT = "max.record.wait.ms"
export const RECORD_WAIT_MS = 900_000
