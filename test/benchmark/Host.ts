/**
 * The host that a benchmark runs on: its description, the programs that it needs, and its CPU, memory and disk counters.
 */
import { execFileSync, spawnSync } from "node:child_process"
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs"
import * as os from "node:os"
import { join } from "node:path"
import { setTimeout as pause } from "node:timers/promises"

const REPOSITORY = join(import.meta.dirname, "../..")

export const PATHS = {
  bundle: join(REPOSITORY, "packages/cli/dist/main.cjs"),
  results: join(REPOSITORY, ".cache/bench")
}

/** The paths of the compiled load generators, and of the program that reads CPU clocks. */
export interface Generators {
  readonly produce: string
  readonly fetch: string
  readonly cpuTime: string
}

/** Returns why the load generators cannot be built here, or undefined if they can. */
export function missingForGenerators(): string | undefined {
  if (process.platform !== "linux") return `The load generators need Linux, but this is ${process.platform}.`
  if (succeeds("cc", "--version")) return undefined
  return "A C compiler (cc) is not installed. Install one (Debian package gcc) to build the load generators."
}

/** Returns whether a program is installed and exits with 0. */
export const succeeds = (command: string, ...args: ReadonlyArray<string>): boolean =>
  spawnSync(command, args, { stdio: "ignore" }).status === 0

/** Builds the bundle if its sources have changed, so that a benchmark never measures old code. */
export function buildBundle(): void {
  execFileSync(process.execPath, ["packages/cli/build.ts", "--if-changed"], { cwd: REPOSITORY, stdio: "inherit" })
}

export const missingForLibrdkafka = (): string | undefined =>
  succeeds("python3", "-c", "import confluent_kafka")
    ? undefined
    : "python3 cannot import confluent_kafka. Install Python 3, and run `pip install confluent-kafka`."

export function describeHost(): Readonly<Record<string, string | number>> {
  const [cpu] = os.cpus()
  return {
    cpu: cpu?.model ?? "unknown",
    cores: os.cpus().length,
    memoryGiB: Math.round(os.totalmem() / 2 ** 30),
    kernel: `${os.type()} ${os.release()}`,
    node: process.version,
    loadAverage: os.loadavg()[0]!,
    commit: commit()
  }
}

function commit(): string {
  try {
    return execFileSync("git", ["rev-parse", "--short", "HEAD"], { cwd: REPOSITORY, encoding: "utf8" }).trim()
  } catch {
    // This is not a git checkout.
    return "unknown"
  }
}

/** Compiles the load generators into `folder`. */
export function compileGenerators(folder: string): Generators {
  const missing = missingForGenerators()
  if (missing !== undefined) throw new Error(missing)
  const build = (name: string): string => {
    const [source, target] = [join(import.meta.dirname, "generators", `${name}.c`), join(folder, name)]
    execFileSync("cc", ["-O2", "-o", target, source], { stdio: ["ignore", "ignore", "pipe"] })
    return target
  }
  return { produce: build("produce"), fetch: build("fetch"), cpuTime: build("cputime") }
}

/** Returns the CPU time that a process has used in milliseconds, or undefined if the kernel does not report it. */
export function cpuMs(pid: number): number | undefined {
  try {
    // Fields 14 and 15 count ticks of 10 ms. They follow the name in parentheses, which may contain spaces.
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ")
    return (Number(fields[11]) + Number(fields[12])) * 10
  } catch {
    // There is no procfs, or the process has exited.
    return undefined
  }
}

/** Returns the total CPU time of some processes in milliseconds. Unlike `cpuMs`, it is not rounded to ticks. */
export const preciseCpuMs = ({ cpuTime }: Generators, pids: ReadonlyArray<number>): number =>
  Number(execFileSync(cpuTime, pids.map(String), { encoding: "utf8" }))

/** Returns a counter from a file in /proc, or NaN if the kernel does not report it. */
const counter = (path: string, pattern: RegExp): number =>
  Number(existsSync(path) ? pattern.exec(readFileSync(path, "utf8"))?.[1] : undefined)

/** Returns the CPU time of a process's main thread in milliseconds, or NaN if the kernel does not report it. */
export const mainThreadMs = (pid: number): number => counter(`/proc/${pid}/task/${pid}/schedstat`, /^(\d+)/) / 1e6

/** Returns the CPU time of a process's JIT compiler threads in milliseconds. A JVM names those threads, and V8 does not. */
export function compilerThreadsMs(pid: number): number {
  let usedMs = 0
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const task = `/proc/${pid}/task/${thread}`
    try {
      if (/^C\d Compiler/.test(readFileSync(`${task}/comm`, "utf8")))
        usedMs += counter(`${task}/schedstat`, /^(\d+)/) / 1e6
    } catch (error) {
      // The thread may have ended since it was listed.
      if (existsSync(task)) throw error
    }
  }
  return usedMs
}

/** Returns how long the hypervisor has withheld the cores in milliseconds, summed over all cores, or NaN if unknown. */
export const stealMs = (): number => counter("/proc/stat", /^cpu +(?:\d+ ){7}(\d+)/) * 10

const SAMPLE_MS = 200
/** chronik-effect starts to flush its WAL up to 400 ms after a load ends, so a shorter window could miss the flush. */
const QUIET_SAMPLES = 3
/** A tenth of a core. */
const QUIET_CPU_MS = (QUIET_SAMPLES * SAMPLE_MS) / 10
/** A flush that waits for the disk uses little CPU time, so written bytes count too. */
const QUIET_BYTES = 256 * 1_024
const IDLE_MS_MAX = 60_000

/** Waits until the processes are idle and the page cache is written back, so that the next measurement pays for neither. */
export async function untilIdle(pids: ReadonlyArray<number>): Promise<void> {
  const sample = (): ReadonlyArray<{ readonly usedMs: number; readonly bytes: number }> =>
    pids.map((pid) => ({ usedMs: cpuMs(pid) ?? 0, bytes: counter(`/proc/${pid}/io`, /wchar: (\d+)/) || 0 }))
  execFileSync("sync")
  const samples = [sample()]
  while (samples.length * SAMPLE_MS <= IDLE_MS_MAX) {
    await pause(SAMPLE_MS)
    const [earlier, now] = [samples.at(-QUIET_SAMPLES), sample()]
    const isQuiet = earlier?.every(
      ({ usedMs, bytes }, i) => now[i]!.usedMs - usedMs <= QUIET_CPU_MS && now[i]!.bytes - bytes <= QUIET_BYTES
    )
    if (isQuiet) return void execFileSync("sync")
    samples.push(now)
  }
  console.warn(
    `A server is still busy ${IDLE_MS_MAX / 1_000} s after its load ended. The next figures may be too high.`
  )
}

/** Returns the resident memory of a process in MiB, or undefined if the kernel does not report it. */
export function residentMb(pid: number): number | undefined {
  try {
    const match = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))
    return match === null ? undefined : Math.round(Number(match[1]) / 1_024)
  } catch {
    // There is no procfs, or the process has exited.
    return undefined
  }
}

/** Returns the most resident memory that a process has had in MiB, or NaN if the kernel does not report it. */
export const peakResidentMb = (pid: number): number => counter(`/proc/${pid}/status`, /VmHWM:\s+(\d+)/) / 1_024

/** Returns the device that holds `folder`, as `major:minor`. */
export function deviceOf(folder: string): string {
  const { dev } = statSync(folder)
  return `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`
}

/** Returns the counters of the device that holds `folder`. They are NaN if the kernel does not report them. */
export function diskWork(folder: string): Readonly<Record<"writes" | "writtenMb" | "busyMs", number>> {
  const path = `/sys/dev/block/${deviceOf(folder)}/stat`
  const fields = existsSync(path) ? readFileSync(path, "utf8").trim().split(/\s+/) : []
  return { writes: Number(fields[4]), writtenMb: (Number(fields[6]) * 512) / 1e6, busyMs: Number(fields[9]) }
}
