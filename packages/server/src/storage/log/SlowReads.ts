/**
 * Detects slow reads. Recent data is read on the event loop, because it is probably in the page cache. If it turns out
 * not to be, all reads use the thread pool for a while.
 */
import type { StoreContext } from "./SegmentsContext.ts"

/** A read that takes longer than this went to the disk, or the process got no CPU time meanwhile. */
const SLOW_MICROS = 4_000
/**
 * After a slow read, reads use the pool for this multiple of its duration. That limits the share of event-loop time
 * spent finding out that reads are still slow.
 */
const POOL_DURATION_FACTOR = 20
const POOL_AFTER_ERROR_MICROS = 10_000_000

export const recordReadTime = (context: StoreContext, startedMicros: number): void => {
  const now = context.disk.nowMicros()
  if (now - startedMicros > SLOW_MICROS) context.poolUntilMicros = now + POOL_DURATION_FACTOR * (now - startedMicros)
}

/**
 * Handles a read error that occurred after the response had started, too late to be reported in it. For a while, data
 * is then read before the response starts, so that the client's retry can get the error.
 */
export const recordLateReadError = (context: StoreContext): void => {
  context.poolUntilMicros = context.disk.nowMicros() + POOL_AFTER_ERROR_MICROS
}
