/** Records the calls of a decision in a clean run, and then fails each of them in each way, one at a time. */
import { Violation } from "../../check/Checker.ts"
import { type Channel, type Fault, labelOf, Run } from "./Calls.ts"
import { Deployment } from "./Deployment.ts"

/** `unknown` means that the caller was told of a failure. Any other text says what is unsafe. */
export type Verdict = "safe" | "unknown" | (string & {})

export interface Decision<Outcome = unknown> {
  readonly name: string
  /** Builds the situation. All runs share it. */
  readonly situation: (world: Deployment) => unknown
  /** Renews what a run uses up. */
  readonly arrange?: (world: Deployment) => unknown
  /** The only step whose calls fail. */
  decide(world: Deployment): Outcome | Promise<Outcome>
  judge(outcome: Outcome, world: Deployment, clean: Outcome): Verdict | Promise<Verdict>
  /** Changes the situation so that the decision must go the other way. That shows that `judge` can object. */
  readonly opposite?: (world: Deployment) => unknown
  /** Default: all but the disks. */
  readonly channels?: ReadonlyArray<Channel>
  /** Whether the node that a client asks makes no difference. */
  readonly hasNoEntrance?: boolean
  /** If runs are costly: the labels of the faults that every commit gets. */
  readonly quick?: RegExp
}

export interface Scope {
  readonly entrances: ReadonlyArray<Deployment["entrance"]>
  readonly includes: (fault: Fault, decision: Decision) => boolean
  /** Whether to print the transcript of each run. */
  readonly isVerbose: boolean
}

export interface Tally {
  calls: number
  runs: number
  /** The runs that did not make the call that should have failed. */
  missed: number
  unknown: number
  readonly failures: Array<string>
}

const CHANNELS: ReadonlyArray<Channel> = ["kafka", "peer", "store"]

async function play(decision: Decision, world: Deployment, clean?: { readonly outcome: unknown }, fault?: Fault) {
  const run = new Run(decision.channels ?? CHANNELS, fault)
  await decision.arrange?.(world)
  world.shell.transcript.length = 0
  const outcome = await run.during(() => decision.decide(world))
  world.recover()
  return { run, outcome, verdict: await decision.judge(outcome, world, (clean ?? { outcome }).outcome) }
}

async function sweepAt(
  decision: Decision,
  entrance: Deployment["entrance"],
  scope: Scope,
  tally: Tally
): Promise<void> {
  const build = async () => {
    const world = new Deployment(entrance)
    await decision.situation(world)
    // The first run also opens connections and creates topics.
    await play(decision, world)
    const clean = await play(decision, world)
    if (scope.isVerbose) console.log(world.shell.transcript.join("\n"))
    if (clean.verdict === "safe") return { world, clean }
    throw new Violation("without a fault", `${clean.verdict}\n${world.shell.transcript.join("\n")}`)
  }
  let { world, clean } = await build()
  const { calls } = clean.run
  if (calls.length === 0) throw new Violation("without a fault", "The decision makes no call.")
  tally.calls += calls.length
  const faults = calls.flatMap(({ ways, ...call }) => ways.map((way) => ({ ...call, way })))
  for (const fault of faults.filter((one) => scope.includes(one, decision))) {
    const label = labelOf(fault)
    const { run, verdict } = await play(decision, world, clean, fault).catch((error: unknown) => ({
      run: undefined,
      verdict: String(error)
    }))
    if (scope.isVerbose) console.log([`--- ${label}: ${verdict}`, ...world.shell.transcript].join("\n"))
    tally.runs++
    if (run !== undefined && run.struckMs === undefined) tally.missed++
    if (verdict === "unknown") tally.unknown++
    if (verdict === "safe" || verdict === "unknown") continue
    tally.failures.push(`via ${entrance}, ${label}: ${verdict.split("\n")[0]}`)
    // An unsafe decision may have changed the situation.
    ;({ world, clean } = await build())
  }
  if (decision.opposite === undefined) return
  await decision.opposite(world)
  const { verdict } = await play(decision, world, clean)
  if (scope.isVerbose) console.log([`--- the opposite situation: ${verdict}`, ...world.shell.transcript].join("\n"))
  if (verdict === "safe" || verdict === "unknown") tally.failures.push(`The opposite situation is ${verdict} too.`)
}

export async function sweep(decision: Decision, scope: Scope): Promise<Tally> {
  const tally: Tally = { calls: 0, runs: 0, missed: 0, unknown: 0, failures: [] }
  for (const entrance of scope.entrances.slice(0, decision.hasNoEntrance ? 1 : undefined))
    await sweepAt(decision, entrance, scope, tally).catch((error: Error) => void tally.failures.push(`${error.stack}`))
  if (tally.missed > tally.runs / 2) tally.failures.push("Most faults miss their calls, whose names must not vary.")
  return tally
}
