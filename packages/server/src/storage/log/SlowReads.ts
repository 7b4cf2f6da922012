/** Recent data is read on the event loop, since it is probably in the page cache. Where it was not, all reads go to the pool for a while. */
import type { StoreContext } from "./SegmentsContext.ts"

/** A read that takes longer went to the disk, or the process had no processor meanwhile. */
const SLOW_MICROS = 4_000
/** The loop spends at most one part in so many on finding out that reads are still slow. */
const POOL_TIMES = 20
const POOL_AFTER_ERROR_MICROS = 10_000_000

export const readTook = (context: StoreContext, startedMicros: number): void => {
  const now = context.disk.nowMicros()
  if (now - startedMicros > SLOW_MICROS) context.poolUntilMicros = now + POOL_TIMES * (now - startedMicros)
}

/** Too late for an error in the answer: who asks again is read for before he is answered. */
export const readWentWrong = (context: StoreContext): void => {
  context.poolUntilMicros = context.disk.nowMicros() + POOL_AFTER_ERROR_MICROS
}
