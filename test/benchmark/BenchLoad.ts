/**
 * The rows whose load comes from `chronik-effect bench`. Every node leads some of the topic's partitions, as it does by default.
 * This checkout's build loads Kafka.
 */
import { execFile } from "node:child_process"
import { once } from "node:events"
import { setTimeout as pause } from "node:timers/promises"
import { promisify } from "node:util"
import { BEFORE, type Candidate, createTopics } from "./Candidates.ts"
import { brokerStarts, type Comparison, runWarm } from "./Comparison.ts"
import { cpuMs, PATHS } from "./Host.ts"
import type { Line } from "./Report.ts"
import type { Figures } from "./Rows.ts"

export interface BenchRow {
  readonly kind: "bench"
  readonly title: string
  /**
   * Without a shared producer, each build loads its own broker, so the ratio to another checkout includes changes to the
   * command. With one, this build loads all brokers, because older builds lack the flag.
   */
  readonly shared: boolean
}

export const BENCH_ROWS: ReadonlyArray<BenchRow> = [
  { kind: "bench", title: "bench -n 64, 1 KiB", shared: false },
  { kind: "bench", title: "bench -n 64 --shared-producer, 1 KiB", shared: true }
]

const LINES: ReadonlyArray<Line> = [
  { name: "rate", label: "records/s", ratio: true },
  { name: "p99Ms", label: "p99, ms", ratio: true },
  { name: "perRequest", label: "records per request" },
  { name: "brokerCpu", label: "CPU, µs per record", ratio: true },
  { name: "clientCpu", label: "CPU of bench, µs per record", ratio: true }
]
/** All runs share one topic, so that the warm-up does not also wait for the code that creates and deletes topics. */
const TOPIC = "senders"
const PARTITIONS = 16
/** Each run starts a new process, whose own code must be compiled too. So a run lasts this many times `--seconds`. */
const LENGTH_FACTOR = 2
const RAMP_UP_SECONDS = 1

const usedMs = (pids: ReadonlyArray<number>): number => pids.reduce((sum, pid) => sum + (cpuMs(pid) ?? Number.NaN), 0)

/** Rejects if a request fails or a record is not read back. The CPU times leave out the start and the reading. */
async function measure(bundle: string, shared: boolean, { port, pids }: Candidate, seconds: number): Promise<Figures> {
  const flags = `-b 127.0.0.1:${port} -n 64 --topic ${TOPIC} --warm-up ${RAMP_UP_SECONDS} --duration ${seconds}`
  const run = promisify(execFile)(process.execPath, [
    bundle,
    "bench",
    "--json",
    "-",
    ...flags.split(" "),
    ...(shared ? ["--shared-producer"] : [])
  ])
  const cpuTimes = async (): Promise<readonly [broker: number, client: number]> => {
    // The command prints its first line when it has found its topic.
    await once(run.child.stderr!, "data")
    await pause(1_000 * RAMP_UP_SECONDS)
    const [broker, client] = [usedMs(pids), usedMs([run.child.pid!])]
    await pause(1_000 * seconds)
    return [usedMs(pids) - broker, usedMs([run.child.pid!]) - client]
  }
  const [{ stdout }, [brokerMs, clientMs]] = await Promise.all([run, cpuTimes()])
  const [{ recordsPerSecond, records, requests, latency }] = JSON.parse(stdout).runs
  return {
    rate: recordsPerSecond,
    records,
    p99Ms: latency.p99Ms,
    perRequest: records / requests,
    brokerCpu: (1_000 * brokerMs) / records,
    clientCpu: (1_000 * clientMs) / records
  }
}

export async function runBenchLoad({ title, shared }: BenchRow, comparison: Comparison): Promise<void> {
  const { options, report } = comparison
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start())
  for (const broker of brokers) await createTopics(broker, [[TOPIC, PARTITIONS]], "spread")
  const bundleFor = ({ name }: Candidate): string => (name === BEFORE && !shared ? options.before! : PATHS.bundle)
  const rounds = await runWarm(brokers, comparison, {
    run: (broker) => measure(bundleFor(broker), shared, broker, LENGTH_FACTOR * options.seconds),
    progressOf: ({ rate, records }) => ({ speed: rate!, work: records! })
  })
  report(title, LINES, rounds)
  for (const broker of brokers) await broker.stop()
}
