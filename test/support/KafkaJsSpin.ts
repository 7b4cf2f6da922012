/**
 * A consumer of kafkajs 2.2.4 that is stopped just after the list of brokers has changed makes new fetchers, which nobody stops. They
 * loop over promises that are settled, so no timer or socket of the process has a turn again. The only code of ours that still runs is
 * the logger, at the level DEBUG: an error from there ends them.
 */
const SPINNING = "consumer not running, exiting"
const TIMES_MAX = 1_000

/** One for each consumer, to be called with every message that it logs. */
export const kafkaJsSpinGuard = (): ((message: string) => void) => {
  let times = 0
  return (message) => {
    if (message === SPINNING && ++times === TIMES_MAX) throw new Error("The fetchers of a stopped consumer went on.")
  }
}
