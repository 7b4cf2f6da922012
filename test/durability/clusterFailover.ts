/**
 * Measures how long partitions are unavailable when a node crashes, shuts down gracefully or is paused.
 *
 * Three real nodes connect directly, and each partition has a writer that adds no delay of its own (`cluster/Writer`).
 * The benchmark repeatedly signals one node (the controller every other time), brings it back, and waits until the
 * cluster is healthy. The row "nothing" measures the same time without a fault, which shows the host's own noise.
 *
 *   npm run bench -- failover [--signal SIGKILL,SIGTERM,SIGSTOP] [--times 20] [--partitions 12] [--pace-ms 5]
 */

import { setTimeout as pause } from "node:timers/promises"
import { parseArgs } from "node:util"
import { NODES, Nodes } from "../support/cluster/Nodes.ts"
import { reportStall } from "../support/stalls/Stalls.ts"
import { balanced, makeTopic, makeWriters, statusOf } from "./cluster/Cluster.ts"
import { Outages, quantile } from "./cluster/Outages.ts"
import { verify } from "./cluster/Verify.ts"
import type { Writer } from "./cluster/Writer.ts"

const TOPIC = "measured"
const CALM_MS = 300
const WHOLE_MS_MAX = 60_000
const FLOWS_MS_MAX = 30_000

const SIGNALS = ["SIGKILL", "SIGTERM", "SIGSTOP"] as const
type Signal = (typeof SIGNALS)[number]
const isSignal = (name: string): name is Signal => (SIGNALS as ReadonlyArray<string>).includes(name)

export interface FailoverOptions {
  readonly signals: ReadonlyArray<Signal>
  /** The number of faults of each kind. */
  readonly times: number
  readonly partitions: number
  readonly paceMs: number
  readonly say?: (line: string) => void
}

export interface FailoverReport {
  readonly silences: Outages
  /** The times from SIGTERM to process exit. */
  readonly stopMs: ReadonlyArray<number>
  /** The number of leader changes without a fault. */
  readonly leaderChangesInCalm: number
}

/** Waits until each partition has acknowledged another record. */
const flows = async (writers: ReadonlyArray<Writer>): Promise<void> => {
  const since = performance.now()
  while (writers.some(({ lastMs }) => lastMs <= since)) {
    if (performance.now() - since > FLOWS_MS_MAX)
      throw new Error(`some partitions have been unavailable for ${FLOWS_MS_MAX} ms`)
    await pause(1)
  }
}

class Measure {
  readonly silences = new Outages()
  readonly stopMs: Array<number> = []
  leaderChangesInCalm = 0
  readonly #nodes: Nodes
  readonly #writers: ReadonlyArray<Writer>

  constructor(nodes: Nodes, writers: ReadonlyArray<Writer>) {
    this.#nodes = nodes
    this.#writers = writers
  }

  async calm(): Promise<void> {
    const before = this.#changes()
    for (const writer of this.#writers) writer.mark()
    await pause(CALM_MS)
    for (const { silentMs } of this.#writers) this.silences.add("nothing", false, silentMs)
    this.leaderChangesInCalm += this.#changes() - before
  }

  async hit(signal: Signal, node: number, isController: boolean): Promise<void> {
    const broker = this.#nodes.processes[node]!
    const led = this.#writers.map(({ leader }) => leader === node)
    for (const writer of this.#writers) writer.mark()
    const since = performance.now()
    if (signal === "SIGSTOP") this.#nodes.pause(node)
    else await broker.end(signal)
    if (signal === "SIGTERM") this.stopMs.push(performance.now() - since)
    await flows(this.#writers)
    const kind = isController ? `${signal}, the controller` : signal
    for (const [i, { silentMs }] of this.#writers.entries()) this.silences.add(kind, led[i]!, silentMs)
    if (signal === "SIGSTOP") this.#nodes.resume(node)
    else await broker.start()
  }

  #changes(): number {
    return this.#writers.reduce((sum, { leaderChanges }) => sum + leaderChanges, 0)
  }
}

export const clusterFailover = async (options: FailoverOptions): Promise<FailoverReport> => {
  const nodes = await Nodes.make({ links: false })
  const stopped = new AbortController()
  let running: Promise<unknown> = Promise.resolve()
  try {
    await nodes.start()
    await makeTopic(nodes, TOPIC, options.partitions)
    const writers = await makeWriters(nodes, TOPIC, options.partitions, options.paceMs)
    running = Promise.all(writers.map((writer) => writer.run(stopped.signal)))
    running.catch(() => undefined)
    await flows(writers)
    const measure = new Measure(nodes, writers)
    for (let i = 0; i < options.times * options.signals.length; i++) {
      // Every node must lead some partitions, so that every fault forces elections.
      await balanced(nodes.bootstrap, WHOLE_MS_MAX)
      await flows(writers)
      await measure.calm()
      const { controller } = await statusOf(nodes.bootstrap)
      const isController = i % 2 === 0
      const node = (controller - 1 + (isController ? 0 : 1 + ((i >> 1) % (NODES - 1)))) % NODES
      await measure.hit(options.signals[(i >> 1) % options.signals.length]!, node, isController)
      options.say?.(`${i + 1}: ${Math.max(...measure.silences.of(true).slice(-options.partitions)).toFixed(0)} ms`)
    }
    stopped.abort()
    await running
    for (const writer of writers) await verify(nodes.bootstrap, writer)
    return measure
  } catch (error) {
    await reportStall(String(error))
    throw error
  } finally {
    stopped.abort()
    await nodes.dispose()
    await running.catch(() => undefined)
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      signal: { type: "string", default: SIGNALS.join(",") },
      times: { type: "string", default: "20" },
      partitions: { type: "string", default: "12" },
      "pace-ms": { type: "string", default: "5" }
    }
  })
  const { silences, stopMs, leaderChangesInCalm } = await clusterFailover({
    signals: values.signal.split(",").filter(isSignal),
    times: Number(values.times),
    partitions: Number(values.partitions),
    paceMs: Number(values["pace-ms"]),
    say: (line) => void process.stderr.write(`${line}\n`)
  })
  const stops = [0.5, 1].map((part) => quantile(stopMs, part).toFixed(0))
  process.stdout.write(`${silences.table()}\n`)
  if (stopMs.length > 0) process.stdout.write(`graceful shutdown: p50 ${stops[0]} ms, max ${stops[1]} ms\n`)
  process.stdout.write(`leader changes without a fault: ${leaderChangesInCalm}\n`)
  process.exit(0)
}
