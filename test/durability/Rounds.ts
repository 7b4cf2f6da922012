/** Runs workloads on real nodes, and injects faults in rounds. Every fault gets a round before any gets another. */
import assert from "node:assert/strict"
import { setTimeout as pause } from "node:timers/promises"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { NODES, type Nodes } from "../support/cluster/Nodes.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { statusOf, untilHealthy, viewsOf } from "./cluster/Cluster.ts"
import type { Fault } from "./cluster/Faults.ts"
import { type Forget, forgetAll } from "./cluster/Receipts.ts"
import { type Load, type LoadOptions, type Run, type Totals, WAIT_MS_MAX, type Workload } from "./workloads/Workload.ts"

const HISTORY_LINES_MAX = 60
const OUTPUT_CHARACTERS_MAX = 6_000

export interface RoundOptions extends LoadOptions {
  readonly seed: number
  /** The run ends after `rounds` faults or after `minutes`. */
  readonly rounds: number
  readonly minutes?: number | undefined
  readonly say?: (line: string) => void
}

export type Report = Readonly<Record<string, Totals>>

export interface Plan {
  readonly nodes: Nodes
  readonly workloads: Readonly<Record<string, Workload>>
  /** The faults of the first rounds, in order. */
  readonly opening?: ReadonlyArray<string>
  readonly faults: ReadonlyArray<string>
  readonly start: () => Promise<void>
  /** Returns the faults of a round, or undefined if the name belongs to a workload. */
  readonly draw: (name: string, run: Run) => Promise<ReadonlyArray<Fault> | undefined>
  /** Called when all loads have finished. */
  readonly conclude: (run: Run, loads: ReadonlyMap<string, Load>) => Promise<Report>
}

/**
 * Returns a function that audits all loads, after they have forgotten what is older than `rememberMs`. Very slow rounds
 * let retention come first, so a failure states the age of the records.
 */
function auditor(loads: ReadonlyArray<Load>, rememberMs: number): () => Promise<void> {
  const audits: Array<{ readonly atMs: number; readonly forget: Forget }> = []
  let forgottenMs = 0
  return async () => {
    try {
      while (audits.length > 0 && performance.now() - audits[0]!.atMs >= rememberMs) {
        const { atMs, forget } = audits.shift()!
        await forget()
        forgottenMs = atMs
      }
      const forgets = await Promise.all(loads.flatMap((load) => load.audit?.() ?? []))
      audits.push({ atMs: performance.now(), forget: forgetAll(forgets) })
    } catch (cause) {
      const seconds = Math.ceil((performance.now() - forgottenMs) / 1_000)
      throw new Error(`an audit of the records of the last ${seconds} s has failed: ${cause}`, { cause })
    }
  }
}

async function injectFaults(run: Run, loads: ReadonlyArray<Load>, plan: Plan, options: RoundOptions): Promise<Totals> {
  const { nodes, random, note, rememberMs } = run
  const { rounds, minutes = Infinity } = options
  const isCluster = nodes.processes.length === NODES
  const audit = rememberMs === undefined ? undefined : auditor(loads, rememberMs)
  const endMs = performance.now() + minutes * 60_000
  const due = (plan.opening ?? []).toReversed()
  let [number, restartMsMax] = [0, 0]
  await audit?.()
  while (number < rounds && performance.now() < endMs && !run.stopped.aborted) {
    number++
    if (due.length === 0) due.push(...random.shuffle([...run.faults]))
    const name = due.pop()!
    await Promise.all(loads.map((load) => load.beforeFault?.(number)))
    const controller = isCluster ? ` (controller: node ${(await statusOf(nodes.operator)).controller})` : ""
    const faults =
      (await plan.draw(name, run)) ?? (await Promise.all(loads.flatMap(({ ownFaults }) => ownFaults?.[name]?.() ?? [])))
    assert(
      nodes.processes.every(({ running }) => running),
      "a node has exited by itself"
    )
    note(`round ${number}, ${name}: ${faults.map(({ text }) => text).join("; ")}${controller}`)
    await Promise.all(faults.map((fault) => fault.strike()))
    const lasting = faults.map(({ durationMs }) => pause(durationMs))
    await Promise.all([...lasting, ...loads.map((load) => load.duringFault?.({ number, faults }))])
    note("over")
    await Promise.all(faults.map((fault) => fault.end()))
    restartMsMax = Math.max(restartMsMax, ...nodes.processes.map(({ readyMs }) => Math.round(readyMs)))
    await Promise.all(loads.map((load) => load.afterFault({ number, faults })))
    const mustHeal = faults.some(({ wipes, isAlone }) => wipes || isAlone) || random.chance(0.5)
    if (isCluster && mustHeal) await untilHealthy(nodes.operator, WAIT_MS_MAX)
    await audit?.()
  }
  assert(number > 0, "no round was run")
  return { rounds: number, restartMsMax }
}

/** Returns the totals of each workload, of the `faults` and of the conclusion. Rejects at the first violation. */
export async function runRounds(options: RoundOptions, plan: Plan): Promise<Report> {
  const { nodes, faults } = plan
  const stop = new AbortController()
  const violated = Promise.withResolvers<never>()
  const history: Array<string> = []
  const loads = new Map<string, Load>()
  const startMs = performance.now()
  const note = (line: string): void => {
    history.push(`${((performance.now() - startMs) / 1_000).toFixed(2).padStart(8)} s  ${line}`)
    options.say?.(history.at(-1)!)
    if (history.length > HISTORY_LINES_MAX) history.shift()
  }
  const watch: Run["watch"] = (work) => {
    work.catch(violated.reject)
    return work
  }
  const run: Run = { ...options, nodes, faults, random: new Prng(options.seed), stopped: stop.signal, note, watch }
  const complete = async (): Promise<Report> => {
    await plan.start()
    if (nodes.processes.length === NODES) await untilHealthy(nodes.operator, WAIT_MS_MAX)
    for (const [name, { start }] of Object.entries(plan.workloads)) {
      note(`starting ${name}`)
      loads.set(name, await start({ ...run, random: run.random.fork() }))
    }
    const report: Record<string, Totals> = { faults: await injectFaults(run, [...loads.values()], plan, options) }
    stop.abort()
    for (const [name, load] of loads) {
      note(`checking ${name}`)
      report[name] = await load.finish()
    }
    return { ...report, ...(await plan.conclude(run, loads)) }
  }
  try {
    return await Promise.race([complete(), violated.promise])
  } catch (cause) {
    await reportStall(String(cause))
    const lines = [`seed ${options.seed}: ${cause}`, ...history]
    for (const [i, view] of (await viewsOf(nodes)).entries())
      lines.push(`--- node ${i + 1}: ${view}`, nodes.processes[i]!.output.slice(-OUTPUT_CHARACTERS_MAX))
    throw new Error(lines.join("\n"), { cause })
  } finally {
    stop.abort()
    for (const load of loads.values()) load.dispose?.()
    await nodes.dispose()
  }
}
