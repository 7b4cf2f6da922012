/**
 * A worker process on the built queue library:
 * `node worker.ts OPTIONS JOURNAL`, with the options of `connectQueue` in JSON.
 *
 * All workers append to one journal synchronously, so its lines are in the order of time and survive kill -9.
 */
import { once } from "node:events"
import { openSync, writeSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"
import type * as Library from "@chronik-effect/queue/index.ts"
import { watchFetches } from "./Fetches.ts"
import {
  DELAYED_TOPIC,
  type DelayedEvent,
  type DelayedJob,
  JOBS_GROUP,
  JOBS_TOPIC,
  type JobEvent,
  kindOf,
  LOCK_MS,
  RETRY,
  type Times
} from "./Jobs.ts"

/** A variable, because the type check must not depend on a build. */
const LIBRARY: string = "chronik-effect/queue"
const WORK_MS_MAX = 400
const RETRY_MS = 500

const fetchSentAtMs = watchFetches()
const { connectQueue, RejectJob }: typeof Library = await import(LIBRARY)
const journal = openSync(process.argv[3]!, "a")
const delayedJournal = openSync(`${process.argv[3]}-delayed`, "a")

const calls = new WeakMap<object, number>()
let callCount = 0

const timesOf = (type: JobEvent["type"], value: unknown): Times => ({
  atMs: Date.now(),
  ...(type === "started" && { fetchSentAtMs: fetchSentAtMs(value) })
})

const report = (job: Library.Job<number | undefined>, type: JobEvent["type"]): void => {
  const { partition, offset, value, attempt } = job
  if (!calls.has(job)) calls.set(job, ++callCount)
  const event: JobEvent = {
    type,
    record: `${partition}@${offset}`,
    job: value!,
    attempt,
    pid: process.pid,
    call: calls.get(job)!,
    ...timesOf(type, value)
  }
  writeSync(journal, `${JSON.stringify(event)}\n`)
}

const reportDelayed = ({ value, id, offset }: Library.Job<DelayedJob | undefined>, type: DelayedEvent["type"]) =>
  writeSync(delayedJournal, `${JSON.stringify({ ...value, type, jobId: id, offset, ...timesOf(type, value) })}\n`)

const handle = async (job: Library.Job<number>): Promise<void> => {
  report(job, "started")
  const kind = kindOf(job.value)
  if (kind === "crashes") process.kill(process.pid, "SIGKILL")
  if (kind === "hangs") await new Promise(() => {})
  await pause(kind === "slow" ? 1.5 * LOCK_MS : (job.value * 37) % WORK_MS_MAX)
  if (kind === "rejects") throw new RejectJob("planned rejection")
  const fails = kind === "throws" || (kind === "flaky" && job.attempt <= 2)
  report(job, fails ? "failed" : "returned")
  if (fails) throw new Error("planned failure")
}

/** `connectQueue` rejects at once while all nodes are down. */
const connect = (): Promise<Library.Queue> =>
  connectQueue(JSON.parse(process.argv[2]!)).catch((error: unknown) => {
    if (process.stdin.readableEnded) throw error
    console.error(`worker ${process.pid} cannot start yet: ${error}`)
    return pause(RETRY_MS).then(connect)
  })

// The parent closes the pipe to stop the worker, and also when it dies.
const stopped = once(process.stdin.resume(), "end")
const queue = await connect()
const worker = await queue.work(JOBS_TOPIC, handle, {
  group: JOBS_GROUP,
  concurrency: 4,
  timeoutMs: 2 * LOCK_MS,
  retry: RETRY,
  deadLetter: true,
  onAcknowledged: report,
  onError: (error) => {
    if (!String(error).includes("planned")) console.error(`worker ${process.pid}: ${error}`)
  }
})
await queue.work<DelayedJob>(DELAYED_TOPIC, (job) => reportDelayed(job, "started"), {
  concurrency: 100,
  deadLetter: true,
  onAcknowledged: reportDelayed
})
await stopped
await worker.stop()
await queue.close()
