/** Remembers the waits that timed out, so that a failed test does not show their report twice. */

const KEPT_MAX = 64

/** The first line of each recent error. A runner may indent the other lines. */
let headlines: ReadonlyArray<string> = []

export function noteReport(message: string): void {
  headlines = [...headlines, message.split("\n")[0]!].slice(-KEPT_MAX)
}

/** Whether a test's failure quotes such an error. Matchers and runners pass on only its text. */
export const hasReport = (failure: string): boolean => headlines.some((headline) => failure.includes(headline))
