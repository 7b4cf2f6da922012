/** The tools that count the work of a node. Each needs its own run, because strace would count the calls of Valgrind. */
import { execFileSync } from "node:child_process"
import { once } from "node:events"
import { existsSync, readFileSync, rmSync } from "node:fs"
import { join } from "node:path"
import { spawnLogged } from "../../support/Children.ts"
import { allThreads, until } from "./Processes.ts"

export type Counts = ReadonlyArray<readonly [name: string, count: number]>

export interface Meter {
  /** The program that must be installed. */
  readonly tool: string
  /** The command that runs a node's script. */
  readonly launcher: ReadonlyArray<string>
  /** Starts to count for a node that runs in `folder`. The returned function stops. */
  readonly start: (pid: number, folder: string) => Promise<() => Promise<Counts>>
}

/** With background threads, their timing would decide how V8 optimizes the code. */
const NODE = [process.execPath, "--single-threaded", "--predictable-gc-schedule", "--random-seed=1"]

async function heapBytes(pid: number, folder: string): Promise<number> {
  const file = join(folder, `heap.${pid}`)
  rmSync(file, { force: true })
  process.kill(pid, "SIGUSR2")
  await until("the node reports its heap", () => existsSync(file) && readFileSync(file).length > 0)
  return Number(readFileSync(file, "utf8"))
}

const calls: Meter = {
  tool: "strace",
  launcher: [...NODE, "--require", join(import.meta.dirname, "HeapOnSignal.cjs")],
  start: async (pid, folder) => {
    const bytesBefore = await heapBytes(pid, folder)
    const file = join(folder, `strace.${pid}`)
    const strace = spawnLogged(
      "strace",
      ["-fqc", "-e", "!/poll$,clock_nanosleep,restart_syscall", "-U", "name,calls", "-p", `${pid}`],
      file
    )
    await until("strace is attached", () => strace.exitCode !== null || allThreads(pid, "status", /TracerPid:\s+[1-9]/))
    if (strace.exitCode !== null) throw new Error(`Cannot attach to the node. ${readFileSync(file, "utf8")}`)
    return async () => {
      strace.kill("SIGINT")
      await once(strace, "exit")
      const rows = [...readFileSync(file, "utf8").matchAll(/^(\w+) +(\d+)$/gm)]
      return [
        ["heap bytes", (await heapBytes(pid, folder)) - bytesBefore],
        ...rows.map(([, name, count]) => [`system calls: ${name}`, Number(count)] as const)
      ]
    }
  }
}

const CALLGRIND = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", "--vgdb-prefix=./vgdb"]
const WITHOUT_COMPILERS = ["--toggle-collect=v8::internal::Compiler::CompileOptimized*", "--collect-atstart=yes"]

/** Includes garbage collection, but neither the optimizing compilers nor the kernel. */
const instructions: Meter = {
  tool: "valgrind",
  launcher: [...CALLGRIND, ...WITHOUT_COMPILERS, ...NODE],
  start: async (pid, cwd) => {
    const command = (text: string): void =>
      void execFileSync("vgdb", ["--vgdb-prefix=./vgdb", `--pid=${pid}`, text], { cwd, stdio: "pipe" })
    command("instrumentation on")
    return async () => {
      command("dump")
      const dump = readFileSync(join(cwd, `callgrind.out.${pid}.1`), "utf8")
      return [["instructions", Number(/^totals: (\d+)/m.exec(dump)![1])]]
    }
  }
}

export const METERS: Readonly<Record<string, Meter>> = { calls, instructions }
