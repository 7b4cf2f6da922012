/** Reports that the `Tracer` or `Logger` of the embedding program has thrown an exception. */

/** Returns a function that reports the first failure as a process warning, because the logger may be what failed. */
export const makeFailureReport = (broker: string, part: "Tracer" | "Logger"): ((error: unknown) => void) => {
  let isReported = false
  return (error) => {
    if (isReported) return
    isReported = true
    const reason = error instanceof Error ? error.message : "the thrown value is not an Error"
    process.emitWarning(
      `The program's ${part} failed on data from the broker "${broker}": ${reason}. The broker keeps running, drops ` +
        `the data on which the ${part} fails, and does not report this again.`
    )
  }
}
