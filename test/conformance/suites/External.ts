/**
 * Reads the results of test cases that an external program runs. The program prints one line per case: `ok NAME`, `not
 * ok NAME: reason` or `skip NAME: reason`, followed by a tab and the duration in seconds.
 */
import { buildGappedTopic, GAPPED_CASE, PROMPT_CLEANER } from "../../support/GappedTopic.ts"
import { describeFailure, type Finished } from "./Programs.ts"
import type { BrokerAddress, BrokerOptions, Case, Cases, Context, Outcome } from "./Suite.ts"

/**
 * Returns the program's environment. If CASES is not empty, the program runs only the cases whose name contains one of
 * its lines.
 */
export const caseFilter = ({ only }: Pick<Context, "only">): Readonly<Record<string, string>> => ({
  CASES: only.join("\n")
})

export const CLIENT_BROKER: BrokerOptions = {
  partitions: 4,
  config: { "group.initial.rebalance.delay.ms": "0", ...PROMPT_CLEANER }
}

/** Returns the environment of a client's program, which has the case of `GappedTopic.ts` if that topic was built. */
export const clientEnvironment = async (
  cases: Cases,
  { bootstrap }: BrokerAddress
): Promise<Readonly<Record<string, string>>> => {
  const environment = { ...caseFilter(cases) }
  await cases.add(`setup for: ${GAPPED_CASE}`, async () => {
    const { topic, values } = await buildGappedTopic(bootstrap)
    Object.assign(environment, { GAPPED_CASE, GAPPED_TOPIC: topic, GAPPED_VALUES: values.join("\n") })
  })
  return environment
}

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
