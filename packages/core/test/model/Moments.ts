import { plainTime } from "../../src/model/Expiry.ts"
import type { Moment } from "../../src/model/Moment.ts"

/** Returns a reading without any doubt. */
export const momentAt = (timerMs: number, wallMs: number = timerMs): Moment => ({
  timerMs,
  stampMs: wallMs,
  expiry: plainTime(wallMs)
})
