/**
 * Runs seeds in child processes (a fuzz run). Jobs are taken from an iterator in order, in chunks, and results arrive
 * as they finish. If a process crashes or hangs, its seed counts as failed and a new process continues.
 */
import { type ChildProcess, fork } from "node:child_process"
import { failed, type Job } from "./Jobs.ts"
import type { Finished, FromWorker, ToWorker } from "./Messages.ts"

export interface FuzzOptions {
  readonly world: string
  readonly jobs: Iterator<Job>
  readonly processes: number
  /** The number of jobs sent to a process at a time. */
  readonly chunk: number
  readonly stopAtFailure: boolean
  /** Real time after which no further chunk is handed out. */
  readonly forMs: number
  /** The real time after which a seed counts as hung. */
  readonly seedMsMax?: number
  readonly execArgv?: ReadonlyArray<string>
  readonly env?: Readonly<Record<string, string>>
  /** Whether each process must have loaded a mutation. If one has not, the run fails. */
  readonly planted?: boolean
  readonly onFinished: (finished: Finished) => void
}

const WORKER = new URL("./worker.ts", import.meta.url).pathname
/** Many times longer than a seed, or loading the simulation, takes on a busy host. */
const PATIENCE_MS = 120_000
/**
 * The running children of all fuzz runs in this process. A child in an endless loop would not notice that its parent
 * has exited.
 */
const children = new Set<ChildProcess>()

process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL")
})

export const fuzz = async (options: FuzzOptions): Promise<void> => {
  const endMs = performance.now() + options.forMs
  let stopped = false
  const isOver = (): boolean => stopped || performance.now() >= endMs
  const take = (): ReadonlyArray<Job> => {
    if (isOver()) return []
    const jobs: Array<Job> = []
    while (jobs.length < options.chunk) {
      const next = options.jobs.next()
      if (next.done === true) break
      jobs.push(next.value)
    }
    return jobs
  }
  const done = (finished: Finished): void => {
    if (options.stopAtFailure && !finished.result.ok) stopped = true
    options.onFinished(finished)
  }
  const lanes = Array.from({ length: options.processes }, async () => {
    let jobs = take()
    while (jobs.length > 0) {
      const left = await work(options, jobs, take, done)
      jobs = isOver() ? [] : left.length > 0 ? left : take()
    }
  })
  await Promise.all(lanes)
}

/** Runs one process until it has no more work or exits. Returns the jobs that it took but did not run. */
const work = (
  options: FuzzOptions,
  first: ReadonlyArray<Job>,
  take: () => ReadonlyArray<Job>,
  done: (finished: Finished) => void
): Promise<ReadonlyArray<Job>> =>
  new Promise((resolve, reject) => {
    const child = start(options)
    children.add(child)
    // The first job is running once the process is ready.
    let jobs = first
    let ready = false
    let cause = "process died"
    let errors = ""
    const hung = (): void => {
      cause = "process hung"
      child.kill("SIGKILL")
    }
    let watchdog = setTimeout(hung, PATIENCE_MS)
    const hand = (): void => void child.send({ jobs, stopAtFailure: options.stopAtFailure } satisfies ToWorker)
    const finished = (message: Finished): void => {
      done(message)
      jobs = options.stopAtFailure && !message.result.ok ? [] : jobs.slice(1)
      if (jobs.length > 0) return
      jobs = take()
      if (jobs.length > 0) hand()
      else child.disconnect()
    }
    child.stderr!.on("data", (bytes: Buffer) => {
      errors = (errors + bytes.toString()).slice(-4_000)
    })
    child.on("message", (message: FromWorker) => {
      clearTimeout(watchdog)
      watchdog = setTimeout(hung, options.seedMsMax ?? PATIENCE_MS)
      if (message._tag === "Finished") finished(message)
      else if (options.planted === true && !message.planted) {
        cause = "mutation is not part of what the world loads"
        child.kill()
      } else {
        ready = true
        hand()
      }
    })
    child.on("error", reject)
    child.on("exit", (code, signal) => {
      children.delete(child)
      clearTimeout(watchdog)
      const [current, ...left] = jobs
      if (current === undefined) return resolve([])
      // A failure before the first seed is a failure of the tool, not of a run.
      if (!ready) return reject(new Error(`${cause} (${signal ?? code}) before a seed began\n${errors}`))
      done({ _tag: "Finished", result: failed(current.seed, cause, errors), tookMs: 0 })
      resolve(left)
    })
  })

const start = (options: FuzzOptions): ChildProcess =>
  fork(WORKER, [options.world], {
    execArgv: [...(options.execArgv ?? [])],
    env: { ...process.env, ...options.env },
    stdio: ["ignore", "ignore", "pipe", "ipc"]
  })
