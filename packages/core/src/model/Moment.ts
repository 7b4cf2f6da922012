/**
 * One reading of a node's clocks, with one field for each use of time. The fields are not interchangeable: the wall
 * clock can step in either direction, and the monotonic clock means nothing to another process.
 */
import type { ExpiryTime } from "./Expiry.ts"

export interface Moment {
  /** The monotonic clock, for deadlines. It is never stored, and never compared with a stored time. */
  readonly timerMs: number
  /** The time to store, in milliseconds since the Unix epoch. */
  readonly stampMs: number
  /** The time by which stored data expires. */
  readonly expiry: ExpiryTime
}
