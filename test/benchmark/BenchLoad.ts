/**
 * The row whose load comes from `chronik-effect bench` with its defaults. Each build loads its own broker, so the ratio to
 * another checkout includes changes to the command. This checkout's build loads Kafka.
 */
import { execFile } from "node:child_process"
import { once } from "node:events"
import { setTimeout as pause } from "node:timers/promises"
import { promisify } from "node:util"
import { BEFORE, type Candidate } from "./Candidates.ts"
import { brokerStarts, type Comparison, runRounds, warmUp } from "./Comparison.ts"
import { cpuMs, PATHS } from "./Host.ts"
import type { Line } from "./Report.ts"
import type { Figures } from "./Rows.ts"

export const BENCH_ROW = { kind: "bench", title: "bench -n 64, 1 KiB" }

const LINES: ReadonlyArray<Line> = [
  { name: "rate", label: "records/s", ratio: true },
  { name: "brokerCpu", label: "CPU, µs per request", ratio: true },
  { name: "clientCpu", label: "CPU of bench, µs per request", ratio: true }
]
const RAMP_UP_SECONDS = 1

const usedMs = (pids: ReadonlyArray<number>): number => pids.reduce((sum, pid) => sum + (cpuMs(pid) ?? Number.NaN), 0)

/** Rejects if a request fails or a record is not read back. The CPU times leave out the start and the reading. */
async function measure(bundle: string, { port, pids }: Candidate, seconds: number): Promise<Figures> {
  const flags = `-b 127.0.0.1:${port} -n 64 --replication-factor ${pids.length} --warm-up ${RAMP_UP_SECONDS} --duration ${seconds}`
  const run = promisify(execFile)(process.execPath, [bundle, "bench", "--json", "-", ...flags.split(" ")])
  const cpuTimes = async (): Promise<readonly [broker: number, client: number]> => {
    // The command prints its first line when it has created its topic.
    await once(run.child.stderr!, "data")
    await pause(1_000 * RAMP_UP_SECONDS)
    const [broker, client] = [usedMs(pids), usedMs([run.child.pid!])]
    await pause(1_000 * seconds)
    return [usedMs(pids) - broker, usedMs([run.child.pid!]) - client]
  }
  const [{ stdout }, [brokerMs, clientMs]] = await Promise.all([run, cpuTimes()])
  const [{ recordsPerSecond, requests }] = JSON.parse(stdout).runs
  return { rate: recordsPerSecond, brokerCpu: (1_000 * brokerMs) / requests, clientCpu: (1_000 * clientMs) / requests }
}

export async function runBenchLoad(comparison: Comparison): Promise<void> {
  const { options, report } = comparison
  const brokers: Array<Candidate> = []
  for (const start of brokerStarts(comparison)) brokers.push(await start())
  const load = (broker: Candidate, seconds: number): Promise<Figures> =>
    measure(broker.name === BEFORE ? options.before! : PATHS.bundle, broker, seconds)
  await warmUp(brokers, options, load)
  const round = (broker: Candidate): Promise<Figures> => load(broker, options.seconds)
  report(BENCH_ROW.title, LINES, await runRounds(brokers, comparison, round, () => 1))
  for (const broker of brokers) await broker.stop()
}
