/** Tells the user of `consume` that open transactions hide records. */
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { warnBesideResult } from "../../render/findings.ts"

/** `howToSee` completes the sentence "To see them, ...". */
export function warnOfHidden(findings: ReadonlyArray<Finding>, isJson: boolean, howToSee: string): void {
  warnBesideResult(findings, isJson, `To see them, ${howToSee}. To find the transaction, run "transaction list".`)
}
