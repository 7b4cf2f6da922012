/**
 * The codec thread compresses and decompresses off the event loop. All brokers in the process share one thread.
 *
 * A batch of a few KiB can decompress to 100 MiB, which would stall every client if it ran on the event loop. Callers
 * submit large jobs here; small jobs are faster inline (`Compression.ts`). Jobs run one at a time in submission order,
 * so only one decompressed batch is in memory at a time. Callers must keep the queue short: one job per connection and
 * one per cleaner.
 *
 * The thread starts with the first job, exits after an idle period, and never keeps the process alive. If threads are
 * unavailable (`node --permission`), jobs run on the event loop. If a job crashes the thread or runs out of memory, it
 * is retried once in a new thread and then fails.
 */
import { Worker } from "node:worker_threads"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import type { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { Data, Effect } from "effect"
import { type CodecJob, type CodecResult, runCodecJob } from "./CodecJobs.ts"
import type { CodecResponse } from "./CodecThreadMain.ts"
import { codecThreadSource } from "./CodecThreadSource.ts"
import { runtime } from "./Runtime.ts"

/** The job could not run, because memory ran out or the thread was lost. This says nothing about the input data. */
export class CodecThreadFailed extends Data.TaggedError("CodecThreadFailed")<{ readonly reason: string }> {
  override get message() {
    return `the codec thread failed: ${this.reason}`
  }
}

type Done = (result: CodecResult | CodecThreadFailed) => void

interface PendingJob {
  readonly job: CodecJob
  readonly done: Done
  /** Whether the job has already failed once. The retry in a new thread is the last attempt. */
  retried: boolean
}

const IDLE_MS_MAX = 30_000
/**
 * How much input is posted to the thread in advance. It is enough that the thread never waits for the event loop, and
 * small because posted input is copied.
 */
const AHEAD_BYTES_MAX = 1024 * 1024

export class CodecThread {
  readonly #start: () => Worker
  #worker: Worker | undefined
  #waiting: Array<PendingJob> = []
  #inFlight: Array<PendingJob> = []
  #inFlightBytes = 0
  #idleTimer: NodeJS.Timeout | undefined

  /** `start` is a parameter so that tests can replace it. */
  constructor(start: () => Worker = startWorker) {
    this.#start = start
  }

  /** The number of unfinished jobs. */
  get pending(): number {
    return this.#waiting.length + this.#inFlight.length
  }

  /**
   * Calls `done` once, asynchronously. The job's bytes are copied only when the job is dispatched, so they must not
   * change until `done` is called.
   * **Errors** `CodecThreadFailed`
   */
  submit(job: CodecJob, done: Done): void {
    this.#waiting.push({ job, done, retried: false })
    this.#dispatch()
  }

  /** Stops the thread, which fails the jobs in progress. The next job starts a new thread. */
  async close(): Promise<void> {
    const worker = this.#worker
    this.#onWorkerLost(worker, "it was closed", true)
    await worker?.terminate()
  }

  #dispatch(): void {
    while (this.#waiting.length > 0) {
      const { bytes } = this.#waiting[0]!.job
      if (this.#inFlight.length > 0 && this.#inFlightBytes + bytes.length > AHEAD_BYTES_MAX) return
      const next = this.#waiting.shift()!
      const worker = this.#ensureWorker()
      if (worker === undefined) {
        runtime.afterNextPoll(() => runInline(next))
        continue
      }
      this.#inFlight.push(next)
      this.#inFlightBytes += bytes.length
      // Do not use `slice`: on a Buffer it returns a view, so the caller's memory would be transferred to the thread.
      const copy = new Uint8Array(bytes)
      worker.postMessage({ ...next.job, bytes: copy }, [copy.buffer])
    }
  }

  /**
   * Returns the thread, starting it if necessary, and cancels its idle timeout. Returns undefined if threads are
   * unavailable.
   */
  #ensureWorker(): Worker | undefined {
    clearTimeout(this.#idleTimer)
    if (!runtime.hasThreads) return undefined
    if (this.#worker !== undefined) {
      if (this.#inFlight.length === 0) this.#worker.ref()
      return this.#worker
    }
    let worker: Worker
    try {
      worker = this.#start()
    } catch {
      // Node's permission model forbids threads, so the job runs on the event loop, as small jobs do.
      return undefined
    }
    worker.on("message", (response: CodecResponse) => {
      if (this.#worker === worker) this.#onResponse(response)
    })
    worker.on("error", (error) => this.#onWorkerLost(worker, error instanceof Error ? error.message : String(error)))
    worker.on("exit", (code) => this.#onWorkerLost(worker, `it exited with code ${code}`))
    this.#worker = worker
    return worker
  }

  #onResponse({ result, failure }: CodecResponse): void {
    const first = this.#inFlight[0]!
    if (result === undefined && !first.retried) return this.#retry(first)
    this.#inFlight.shift()
    this.#inFlightBytes -= first.job.bytes.length
    this.#dispatch()
    if (this.#inFlight.length === 0) this.#markIdle()
    first.done(result ?? new CodecThreadFailed({ reason: failure ?? "it returned no result" }))
  }

  /**
   * Moves all jobs in progress to a new thread. Terminating the old thread frees any memory left over from earlier
   * jobs.
   */
  #retry(first: PendingJob): void {
    const worker = this.#worker!
    first.retried = true
    this.#waiting.unshift(...this.#inFlight)
    this.#inFlight = []
    this.#inFlightBytes = 0
    this.#worker = undefined
    void worker.terminate().then(() => this.#dispatch())
  }

  /** Marks the thread as idle: the process may exit, and the thread exits after a while. */
  #markIdle(): void {
    this.#worker?.unref()
    this.#idleTimer = setTimeout(() => void this.close(), IDLE_MS_MAX)
    this.#idleTimer.unref()
  }

  #onWorkerLost(worker: Worker | undefined, reason: string, closed = false): void {
    if (worker === undefined || this.#worker !== worker) return
    clearTimeout(this.#idleTimer)
    this.#worker = undefined
    const [first] = this.#inFlight
    if (first !== undefined && !first.retried && !closed) {
      first.retried = true
      this.#waiting.unshift(...this.#inFlight)
      this.#inFlight = []
      this.#inFlightBytes = 0
      return this.#dispatch()
    }
    const failed = this.#inFlight
    this.#inFlight = []
    this.#inFlightBytes = 0
    for (const { done } of failed) done(new CodecThreadFailed({ reason }))
    this.#dispatch()
  }
}

function runInline({ job, done }: PendingJob): void {
  done(runCodecJob(job))
}

function startWorker(): Worker {
  // The thread inherits none of the process's options, because a debugger port or a loader would be used twice. Its
  // heap is small, because the data lives outside the heap. Its code range is limited too: by default, V8 reserves 128
  // MB or more for code, which crashes a process that has a memory limit.
  const resourceLimits = { codeRangeSizeMb: 16, maxYoungGenerationSizeMb: 8, maxOldGenerationSizeMb: 128 }
  return new Worker(codecThreadSource, { env: {}, execArgv: [], name: "codecs", resourceLimits })
}

export const codecThread: CodecThread = new CodecThread()

const run = (job: CodecJob): Effect.Effect<Uint8Array | CompressionFault, CodecThreadFailed> =>
  Effect.callback((resume) => {
    codecThread.submit(job, (result) => {
      if (result instanceof CodecThreadFailed) return resume(Effect.fail(result))
      const { bytes, fault } = result
      resume(Effect.succeed(bytes ?? new CompressionFault(fault!.kind, fault!.message)))
    })
  })

/** Like `decompress` in `Compression.ts`, but runs in the codec thread. `bytes` must not change until it completes. */
export const decompressInThread = (
  codec: Codec,
  bytes: Uint8Array,
  bytesMax: number
): Effect.Effect<Uint8Array | CompressionFault, CodecThreadFailed> =>
  run({ kind: "decompress", codec, bytes, bytesMax })

/** Like `compress` in `Compression.ts`, but runs in the codec thread. `bytes` must not change until it completes. */
export const compressInThread = (
  codec: Codec,
  bytes: Uint8Array,
  level?: number
): Effect.Effect<Uint8Array, CodecThreadFailed> =>
  run({ kind: "compress", codec, bytes, level }).pipe(Effect.map((output) => output as Uint8Array))
