/** Tells the user of `consume` that open transactions hide records. */
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"

/** `howToSee` completes the sentence "To see them, ...". */
export function warnOfHidden(findings: ReadonlyArray<Finding>, howToSee: string): void {
  const advice = `To see them, ${howToSee}. To find the transaction, run "transaction list".`
  for (const [at, { message }] of findings.entries())
    warn(at === findings.length - 1 ? `${message} ${advice}` : message)
}
