/**
 * Reads the results of test cases that an external program runs. The program prints one line per case: `ok NAME`, `not
 * ok NAME: reason` or `skip NAME: reason`, followed by a tab and the duration in seconds.
 */
import { describeFailure, type Finished } from "./Programs.ts"
import type { Case, Cases, Context, Outcome } from "./Suite.ts"

/**
 * Returns the program's environment. If CASES is not empty, the program runs only the cases whose name contains one of
 * its lines.
 */
export const caseFilter = ({ only }: Pick<Context, "only">): Readonly<Record<string, string>> => ({
  CASES: only.join("\n")
})

const LINE = /^(ok|not ok|skip) ([^:\t]+)(?:: (.*?))?\t([\d.]+)$/
const OUTCOMES: Readonly<Record<string, Outcome>> = { ok: "passed", "not ok": "failed", skip: "skipped" }

const parse = (line: string): Case | undefined => {
  const found = LINE.exec(line)
  if (found === null) return undefined
  const [, word, name, reason, seconds] = found
  return { name: name!, outcome: OUTCOMES[word!]!, reason: reason ?? "", seconds: Number(seconds) }
}

/**
 * Adds the cases that the program reported. If it failed or reported none, adds a failed case for the program itself.
 */
export const addReported = (cases: Cases, finished: Finished): void => {
  const told = finished.stdout.split("\n").flatMap((line) => parse(line) ?? [])
  for (const one of told) cases.push(one)
  if (finished.code === 0 && !finished.timedOut && told.length > 0) return
  const reason = told.length === 0 ? `reported no cases; ${describeFailure(finished)}` : describeFailure(finished)
  cases.push({ name: "the whole program", outcome: "failed", reason, seconds: 0 })
}
