/**
 * Injects faults into real broker processes, while workloads (`workloads/`) check the results.
 *
 * Each round injects one fault, or sometimes two (`cluster/Faults`). Every chosen fault gets a round before any gets
 * another. At the end, a cluster's nodes are killed and `cluster/Disks` compares their disks byte for byte.
 *
 *   npm run kill:cluster -- [--workloads records,queue,schemas | producers,groups] [--minutes 10 | --rounds N]
 *     [--seed N] [--faults kill,sleep] [--stands-ms 40000] [--light] [--partitions 12] [--large-every N]
 *     [--recovery-ms 2000] [--delayed 100000]
 */
import assert from "node:assert/strict"
import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import useBundle from "../support/bundleSetup.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { ask, statusOf, untilHealthy, viewsOf } from "./cluster/Cluster.ts"
import { QUICK_SCRUB } from "./cluster/Damage.ts"
import { FAULTY_NODE, STALL_MS } from "./cluster/DiskFaults.ts"
import { drawFaults, FAULTS, type Fault, isFaultName, killAll } from "./cluster/Faults.ts"
import { NODES, Nodes } from "./cluster/Nodes.ts"
import { heldByAll } from "./cluster/Produced.ts"
import { groups } from "./workloads/Groups.ts"
import { producers } from "./workloads/Producers.ts"
import { queue } from "./workloads/Queue.ts"
import { records } from "./workloads/Records.ts"
import { schemas } from "./workloads/Schemas.ts"
import { type Load, type LoadOptions, type Run, type Totals, WAIT_MS_MAX, type Workload } from "./workloads/Workload.ts"

const WORKLOADS: Readonly<Record<string, Workload>> = { records, queue, schemas, producers, groups }
const ALL_DOWN_MS_MAX = 3_000
const HISTORY_LINES_MAX = 60
const OUTPUT_CHARACTERS_MAX = 6_000

export interface ClusterOptions extends LoadOptions {
  readonly workloads: ReadonlyArray<string>
  readonly seed: number
  /** The run ends after `rounds` faults or after `minutes`. */
  readonly rounds: number
  readonly minutes?: number | undefined
  readonly faults?: ReadonlyArray<string> | undefined
  readonly durationMsMax?: number | undefined
  readonly say?: (line: string) => void
}

const makeNodes = (workloads: ReadonlyArray<Workload>, faults: ReadonlyArray<string>): Promise<Nodes> => {
  const count = workloads[0]!.nodes
  assert(
    workloads.every(({ nodes }) => nodes === count),
    "These workloads need different numbers of nodes."
  )
  const known = new Set([...(count === 1 ? [] : FAULTS), "killAll", ...workloads.flatMap((one) => one.faults)])
  for (const name of faults) assert(known.has(name), `Unknown fault "${name}". Choose from ${[...known].join(", ")}.`)
  const hasNodeFaults = faults.some(isFaultName)
  const settings = [
    `default.replication.factor=${count}`,
    ...workloads.flatMap((one) => one.settings),
    ...(hasNodeFaults ? QUICK_SCRUB : []),
    ...(faults.includes("stalledDisk") ? [`disk.stall.timeout.ms=${STALL_MS}`] : [])
  ]
  return Nodes.make({
    count,
    links: hasNodeFaults,
    registry: workloads.includes(schemas),
    args: settings.flatMap((setting) => ["--set", setting]),
    entry: faults.some((name) => name.endsWith("Disk")) ? FAULTY_NODE : process.env.TEST_LAUNCHER
  })
}

async function injectFaults(run: Run, loads: ReadonlyArray<Load>, options: ClusterOptions): Promise<Totals> {
  const { nodes, random, note } = run
  const { rounds, minutes = Infinity, durationMsMax = 40_000 } = options
  const isCluster = nodes.processes.length === NODES
  const draw = async (name: string): Promise<ReadonlyArray<Fault>> => {
    if (name === "killAll") return [killAll(nodes, isCluster ? random.below(ALL_DOWN_MS_MAX) : 0)]
    // A fork, because the numbers that a fault draws can depend on the files that it finds.
    if (isFaultName(name))
      return drawFaults(name, run.faults.filter(isFaultName), nodes, random.fork(), { durationMsMax })
    return Promise.all(loads.flatMap(({ ownFaults }) => ownFaults?.[name]?.() ?? []))
  }
  const endMs = performance.now() + minutes * 60_000
  const due: Array<string> = []
  let [number, restartMsMax] = [0, 0]
  while (number < rounds && performance.now() < endMs && !run.stopped.aborted) {
    number++
    if (due.length === 0) due.push(...random.shuffle([...run.faults]))
    const name = due.pop()!
    await Promise.all(loads.map((load) => load.beforeFault?.(number)))
    const controller = isCluster ? ` (controller: node ${(await statusOf(nodes.bootstrap)).controller})` : ""
    const faults = await draw(name)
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
    if (isCluster && mustHeal) await untilHealthy(nodes.bootstrap, WAIT_MS_MAX)
  }
  assert(number > 0, "no round was run")
  return { rounds: number, restartMsMax }
}

async function compareNodes({ bootstrap, processes }: Nodes): Promise<Totals> {
  // The import is costly, and a single node does not need it.
  const { compareDisks } = await import("./cluster/Disks.ts")
  const { clusterId, partitions } = await untilHealthy(bootstrap, WAIT_MS_MAX)
  // In sync does not mean up to date: the last writes have only just ended.
  for (const [topic, { length }] of Map.groupBy(partitions, (one) => one.topic)) {
    if (!topic.startsWith("_")) await ask(bootstrap, (client) => heldByAll(client, topic, length), WAIT_MS_MAX)
  }
  // Leaders that move back write epoch start records, so wait for that to finish before comparing the disks.
  await untilHealthy(bootstrap, WAIT_MS_MAX)
  await Promise.all(processes.map((node) => node.end("SIGKILL")))
  const { metadataEntries } = await compareDisks(
    processes.map(({ dataDir }) => dataDir),
    clusterId
  )
  return { metadataEntries }
}

/** Returns the totals of each workload, of the `faults` and of the `disks`. Rejects at the first violation. */
export async function clusterRounds(options: ClusterOptions): Promise<Readonly<Record<string, Totals>>> {
  const workloads = options.workloads.map(
    (name) =>
      WORKLOADS[name] ?? assert.fail(`Unknown workload "${name}". Choose from ${Object.keys(WORKLOADS).join(", ")}.`)
  )
  const faults = options.faults ?? [...new Set(workloads.flatMap((one) => one.faults))]
  const nodes = await makeNodes(workloads, faults)
  const stop = new AbortController()
  const violated = Promise.withResolvers<never>()
  const history: Array<string> = []
  const loads: Array<Load> = []
  const startMs = performance.now()
  const note = (line: string): void => {
    history.push(`${((performance.now() - startMs) / 1_000).toFixed(2).padStart(8)} s  ${line}`)
    options.say?.(history.at(-1)!)
  }
  const watch: Run["watch"] = (work) => {
    work.catch(violated.reject)
    return work
  }
  const run: Run = { ...options, nodes, faults, random: new Prng(options.seed), stopped: stop.signal, note, watch }
  const complete = async (): Promise<Record<string, Totals>> => {
    const isCluster = nodes.processes.length === NODES
    await nodes.start()
    if (isCluster) await untilHealthy(nodes.bootstrap, WAIT_MS_MAX)
    for (const { start } of workloads) loads.push(await start({ ...run, random: run.random.fork() }))
    const report: Record<string, Totals> = { faults: await injectFaults(run, loads, options) }
    stop.abort()
    for (const [i, name] of options.workloads.entries()) {
      note(`checking ${name}`)
      report[name] = await loads[i]!.finish()
    }
    return isCluster ? { ...report, disks: await compareNodes(nodes) } : report
  }
  try {
    return await Promise.race([complete(), violated.promise])
  } catch (cause) {
    await reportStall(String(cause))
    const lines = [`seed ${options.seed}: ${cause}`, ...history.slice(-HISTORY_LINES_MAX)]
    for (const [i, view] of (await viewsOf(nodes)).entries())
      lines.push(`--- node ${i + 1}: ${view}`, nodes.processes[i]!.output.slice(-OUTPUT_CHARACTERS_MAX))
    throw new Error(lines.join("\n"), { cause })
  } finally {
    stop.abort()
    for (const load of loads) load.dispose?.()
    await nodes.dispose()
  }
}

if (import.meta.main) {
  const text = { type: "string" } as const
  const { values } = parseArgs({
    options: {
      workloads: { ...text, default: "records" },
      light: { type: "boolean" },
      ...{ minutes: text, rounds: text, seed: text, faults: text, partitions: text },
      ...{ "stands-ms": text, "large-every": text, "recovery-ms": text, delayed: text }
    }
  })
  const number = (name: keyof typeof values): number | undefined => {
    assert(Number(values[name] ?? 0) >= 0, `--${name} must be a number, 0 or more.`)
    return values[name] === undefined ? undefined : Number(values[name])
  }
  const seed = number("seed") ?? Date.now() % 1_000_000
  console.log(`seed ${seed}`)
  process.on("exit", useBundle())
  const report = await clusterRounds({
    seed,
    workloads: values.workloads.split(","),
    faults: values.faults?.split(","),
    rounds: number("rounds") ?? Infinity,
    minutes: number("minutes") ?? (values.rounds === undefined ? 10 : undefined),
    durationMsMax: number("stands-ms"),
    light: values.light,
    partitions: number("partitions"),
    largeEvery: number("large-every"),
    recoveryMsMax: number("recovery-ms"),
    delayed: number("delayed"),
    say: console.log
  })
  console.log(JSON.stringify(report))
  // A kafkajs consumer that crashes while it disconnects restarts itself and would keep the process running.
  process.exit(0)
}
