/** Prints the findings of a command whose JSON result is a list or a stream, and so has no field for them. */
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"

/** With `isJson`, a line of JSON follows the warnings on stderr. `advice` follows the last warning. */
export function warnBesideResult(findings: ReadonlyArray<Finding>, isJson: boolean, advice?: string): void {
  for (const [at, { message }] of findings.entries())
    warn(advice !== undefined && at === findings.length - 1 ? `${message} ${advice}` : message)
  if (isJson && findings.length > 0) stderr.print(JSON.stringify({ findings }))
}
