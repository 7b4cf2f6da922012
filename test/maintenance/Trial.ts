/** Runs procedures on one cluster in one state, and collects how each of them has ended. */
import { isDeepStrictEqual } from "node:util"
import { vi } from "vitest"
import { Cluster, PATIENCE } from "./Cluster.ts"
import { type Outcome, outcomeOf, readersOf, untilOffsetsChecked } from "./Outcome.ts"
import { type Procedure, RECORDS, type Steps } from "./Procedures.ts"
import type { State } from "./States.ts"

export interface Ending {
  /** Why the procedure has failed in the state, if it has. It was then repeated after the state. */
  error?: unknown
  /** Why the repetition or the wait for its effects has failed. */
  laterError?: unknown
  outcome?: Outcome
  /** The outcome after all nodes have restarted. */
  restarted?: Outcome
}

export type Endings = ReadonlyMap<Procedure, Ending>

interface Run {
  readonly procedure: Procedure
  readonly steps: Steps
  readonly ending: Ending
  result?: unknown
}

/** Runs a procedure after a commit and a write in the state, which must both outlast it. */
async function runInState(cluster: Cluster, run: Run): Promise<void> {
  const { topic } = run.procedure
  await cluster.run(`group reset ${readersOf(topic)} --topic ${topic} --to-offset 1 --execute`)
  await cluster.admin.produce({ topic, records: [{ partition: 0, value: RECORDS.at(-1)! }] })
  try {
    run.result = await run.steps.run()
  } catch (error) {
    run.ending.error = error
  }
}

async function finish(run: Run): Promise<void> {
  try {
    if ("error" in run.ending) run.result = await run.steps.run()
    await run.steps.finish?.()
  } catch (error) {
    run.ending.laterError = error
  }
}

/** Reads an outcome until it is the calm one or the patience ends, because a client may catch up after the state. */
async function settle(cluster: Cluster, { procedure, ending, result }: Run, calm: Outcome | undefined): Promise<void> {
  const endMs = performance.now() + PATIENCE.timeout
  const isFinal = async (): Promise<boolean> => {
    ending.outcome = await outcomeOf(cluster, procedure.topic, result)
    return calm === undefined || isDeepStrictEqual(ending.outcome, calm) || performance.now() > endMs
  }
  await vi.waitUntil(isFinal, { ...PATIENCE, timeout: 2 * PATIENCE.timeout })
}

/** `calm` has the endings on a calm cluster, unless this trial is to find them. */
export async function trial(state: State, procedures: ReadonlyArray<Procedure>, calm?: Endings): Promise<Endings> {
  await using cluster = new Cluster()
  for (const { configure } of procedures) await configure?.(cluster)
  state.configure?.(cluster)
  await cluster.form()
  const topics = procedures.map(({ topic }) => topic)
  const runs: Array<Run> = []
  for (const procedure of procedures) {
    await cluster.admin.createTopic({ topic: procedure.topic, partitions: 2 })
    runs.push({ procedure, steps: await procedure.prepare(cluster, procedure.topic), ending: {} })
  }
  // The coordinator must be older than the state.
  await untilOffsetsChecked(cluster, topics[0]!)

  const lasting = await state.begin(cluster, topics)
  for (const run of runs) await runInState(cluster, run)
  await cluster.checkRetention()
  await lasting.check?.()
  await lasting.end?.()
  if (runs.some(({ ending }) => "error" in ending)) await cluster.untilCalm()
  for (const run of runs) await finish(run)
  await cluster.untilCalm()
  await cluster.checkRetention()
  await Promise.all(runs.map((run) => settle(cluster, run, calm?.get(run.procedure)?.outcome)))

  await cluster.clients.disposeAsync()
  const nodes = cluster.running
  await Promise.all(nodes.map((node) => cluster.site.stop(node)))
  await Promise.all(nodes.map((node) => cluster.start(node)))
  await cluster.untilCalm()
  await untilOffsetsChecked(cluster, topics[0]!)
  await cluster.checkRetention()
  const restarted = await Promise.all(runs.map(({ procedure, result }) => outcomeOf(cluster, procedure.topic, result)))
  return new Map(runs.map(({ procedure, ending }, i) => [procedure, { ...ending, restarted: restarted[i]! }]))
}
