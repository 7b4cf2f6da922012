/**
 * Runs the model of a hurried operator (docs/internals/simulation.md).
 *
 *   npm run simulate:recovery -- --runs N [--from S]     the regressions, and seeds S … S+N-1
 *   npm run simulate:recovery -- --minutes M [--from S]  runs for M minutes; without --from, on new seeds
 *   npm run simulate:recovery -- --steps STEPS           one run, with its transcript
 *
 *   --keep-going   does not stop at the first failure, and does not shrink it
 */
import "../../support/assertionSetup.ts"
import "./redirect.ts"
import { parseArgs } from "node:util"
import type { Outcome } from "./RecoveryRun.ts"
import { drawSteps, formatSteps, parseSteps, REGRESSIONS } from "./Steps.ts"

const { values } = parseArgs({
  options: {
    runs: { type: "string" },
    minutes: { type: "string" },
    from: { type: "string" },
    steps: { type: "string" },
    "keep-going": { type: "boolean", default: false }
  }
})
// The commands must ask no question.
process.env.CI = "true"
const { play, shrink } = await import("./RecoveryRun.ts")

function report({ steps, transcript, violation }: Outcome, withTranscript: boolean): void {
  if (withTranscript) console.log(transcript.join("\n"))
  if (violation === undefined) return
  console.log(`${violation.rule}: ${violation.message}`)
  console.log(`To repeat it: npm run simulate:recovery -- --steps ${formatSteps(steps)}`)
  process.exitCode = 1
}

if (values.steps !== undefined) report(await play(parseSteps(values.steps)), true)
else {
  for (const steps of REGRESSIONS) report(await play(parseSteps(steps)), false)
  const from = Number(values.from ?? (values.minutes === undefined ? 1 : Date.now() % 1e9))
  const runsMax = Number(values.runs ?? (values.minutes === undefined ? 1 : Number.POSITIVE_INFINITY))
  const endMs = performance.now() + 60_000 * Number(values.minutes ?? Number.POSITIVE_INFINITY)
  let runs = 0
  let failures = 0
  while (runs < runsMax && performance.now() < endMs && (failures === 0 || values["keep-going"])) {
    const seed = from + runs++
    const outcome = await play(drawSteps(seed))
    if (outcome.violation === undefined) continue
    failures++
    console.log(`Seed ${seed} fails.`)
    report(values["keep-going"] ? outcome : await shrink(outcome), !values["keep-going"])
  }
  console.log(`${runs} runs from seed ${from}, ${failures} failed.`)
}
