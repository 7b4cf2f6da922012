/**
 * Works around a kafkajs 2.2.4 bug: a consumer that is stopped just after the broker list has changed starts new fetchers and never
 * stops them. They loop over settled promises, which starves every timer and socket of the process. The only code of ours that still
 * runs is the logger, at level DEBUG, and an error thrown there stops them.
 */
const SPINNING = "consumer not running, exiting"
const TIMES_MAX = 1_000

/** Creates a guard for one consumer. Call it with every message that the consumer logs. */
export const kafkaJsSpinGuard = (): ((message: string) => void) => {
  let times = 0
  return (message) => {
    if (message === SPINNING && ++times === TIMES_MAX)
      throw new Error("The fetchers of a stopped consumer kept running.")
  }
}
