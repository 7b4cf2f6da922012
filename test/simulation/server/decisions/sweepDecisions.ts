/**
 * Fails every call that a decision depends on (docs/internals/simulation.md). It is a program, because `redirect.ts` and
 * the taps change modules for the whole process.
 *
 *   node test/simulation/server/decisions/sweepDecisions.ts [NAME…]   the decisions whose names contain a NAME, or all
 *
 *   --full         every fault, and again with the controller as the first node to ask
 *   --only TEXT    only the faults whose labels contain TEXT, with their transcripts
 */
import "../../../support/assertionSetup.ts"
import "../../recovery/redirect.ts"
import "./eagerImports.ts"
import { parseArgs } from "node:util"
import type { Fault } from "./Calls.ts"
import type { Decision, Scope } from "./Sweep.ts"

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { full: { type: "boolean", default: false }, only: { type: "string" } }
})
// The commands must ask no question.
process.env.CI = "true"
const { installRuntime } = await import("@chronik-effect/platform/runtime/Runtime.ts")
const { loopWatch } = await import("@chronik-effect/server/observe/LoopWatch.ts")
const { simulatedRuntime } = await import("../SimProcess.ts")
const { labelOf } = await import("./Calls.ts")
const { tapKafka } = await import("./KafkaTap.ts")
const { tapDisks, tapPeers } = await import("./NodeTaps.ts")
const { sweep } = await import("./Sweep.ts")
const { DECISIONS } = await import("./Decisions.ts")

installRuntime(simulatedRuntime)
// Its timer is a real one. It stays off after the last node has released it.
loopWatch.retain()
loopWatch.release()
tapKafka()
tapPeers()
tapDisks()
/** The faults that last are costly, because their callers wait and retry. */
const isQuick = (fault: Fault, { quick }: Decision): boolean =>
  !/ApiVersions|Sasl/.test(fault.name) && (quick?.test(labelOf(fault)) ?? (fault.way === "error" || fault.repeat === 0))
const { full, only } = values
const scope: Scope = {
  entrances: full ? ["another node", "the controller"] : ["another node"],
  includes: (fault, decision) =>
    only === undefined ? full || isQuick(fault, decision) : labelOf(fault).includes(only),
  isVerbose: only !== undefined
}
const chosen = DECISIONS.filter(({ name }) => positionals.length === 0 || positionals.some((one) => name.includes(one)))
const total = { calls: 0, runs: 0, failures: 0 }
const cpuSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6
for (const decision of chosen) {
  const before = cpuSeconds()
  const { calls, runs, unknown, missed, failures } = await sweep(decision, scope)
  const counts = `${calls} calls, ${runs} runs, ${unknown} unknown, ${missed} missed, ${(cpuSeconds() - before).toFixed(1)} s`
  console.log([`${failures.length === 0 ? "ok    " : "FAILED"} ${decision.name}: ${counts}`, ...failures].join("\n  "))
  total.calls += calls
  total.runs += runs
  total.failures += failures.length
}
console.log(
  `${chosen.length} decisions, ${total.calls} calls, ${total.runs} runs, ${total.failures} failures, ${cpuSeconds().toFixed(0)} s of CPU time.`
)
process.exitCode = total.failures > 0 || chosen.length === 0 ? 1 : 0
