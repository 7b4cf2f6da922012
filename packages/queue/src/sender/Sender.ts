/** Holds a queue's pending sends. Each is a plain entry with one promise, because a fiber takes kilobytes. */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Content } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { onAbort } from "@chronik-effect/platform/runtime/Signals.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import * as Latch from "effect/Latch"
import { heapOf } from "../api/Host.ts"
import { QueueError } from "../api/QueueError.ts"
import { queueErrorOf } from "../api/Reports.ts"
import type { SendOptions, SentJob } from "../api/Types.ts"
import { Backlog, Lane, TICK_MS } from "./Backlog.ts"
import { delayedSends, type SenderContext } from "./DelayedSends.ts"
import { type OnResult, PendingJob } from "./PendingJob.ts"

/** Throws if a payload is invalid. Returns the payload to store, if that differs. */
export type Prepare = (payload: Uint8Array | null) => Uint8Array | undefined | Promise<Uint8Array | undefined>

/** All queues of a process share its heap. */
const backlog = new Backlog(heapOf().limitBytes)
let timer: NodeJS.Timeout | undefined

function keepTicking(): void {
  if (timer !== undefined || !backlog.needsTicks) return
  timer = setTimeout(() => {
    timer = undefined
    backlog.tick(heapOf().usedBytes)
    keepTicking()
  }, TICK_MS).unref()
}

function rejectAsFull(topic: string, { count }: Lane): Promise<never> {
  const error = new QueueError(
    "BROKER",
    `Cannot send to ${topic}: ${count} earlier jobs are waiting for the broker, and more could exhaust this process's ` +
      "memory. This job was not stored. Check the broker, and send the job again later."
  )
  // A caller that tries again at once must not keep the event loop from reading the broker's responses.
  return new Promise((_, reject) => setImmediate(reject, error))
}

interface Caller extends PromiseWithResolvers<SentJob> {
  stopListening?: () => void
}

export class Sender {
  readonly #context: SenderContext
  readonly #pending = new Map<PendingJob, Caller>()
  /** A wait topic can stall while its job topic works, so each has its own lane. */
  readonly #lanes = new Map<string, { readonly direct: Lane; readonly delayed: Lane }>()
  readonly #delayed = new Map<string, (job: PendingJob) => void>()
  readonly #idle = Latch.makeUnsafe(true)
  /** Jobs that fail together share an error, which is larger than a job. */
  #lastError: QueueError | undefined

  constructor(context: SenderContext) {
    this.#context = context
  }

  send(topic: string, content: Content, options: SendOptions, prepare?: Prepare): Promise<SentJob> {
    const { signal } = options
    if (signal?.aborted) return Promise.reject(signal.reason)
    const job = new PendingJob(topic, content, options, this.#onResult)
    const lane = this.#laneOf(job)
    if (!backlog.admit(lane, job.bytes)) return rejectAsFull(topic, lane)
    keepTicking()
    const caller: Caller = Promise.withResolvers<SentJob>()
    if (signal !== undefined) caller.stopListening = onAbort(signal, () => this.#withdraw(job, signal.reason))
    this.#pending.set(job, caller)
    this.#idle.closeUnsafe()
    const fail = (error: unknown): void => this.#end(job, false)?.reject(error)
    try {
      const filled = prepare?.(content.value)
      if (filled instanceof Promise) filled.then((payload) => this.#store(job, payload), fail)
      else this.#store(job, filled)
    } catch (error) {
      fail(error)
    }
    return caller.promise
  }

  /** Waits for the pending sends, and rejects those that take longer. */
  close(timeoutMs: number): Effect.Effect<void> {
    return Effect.map(Effect.timeoutOption(this.#idle.await, timeoutMs), () => {
      const error = new QueueError(
        "CLOSED",
        "send(): the queue closed before the broker responded. The job may be stored."
      )
      for (const job of this.#pending.keys()) this.#withdraw(job, error)
    })
  }

  #withdraw(job: PendingJob, reason: unknown): void {
    job.withdraw()
    this.#end(job, false)?.reject(reason)
    this.#context.delays.producer.withdrawals.note()
  }

  #laneOf({ topic, isDelayed }: PendingJob): Lane {
    if (!this.#lanes.has(topic)) this.#lanes.set(topic, { direct: new Lane(), delayed: new Lane() })
    return this.#lanes.get(topic)![isDelayed ? "delayed" : "direct"]
  }

  #store(job: PendingJob, filled: Uint8Array | undefined): void {
    const { topic } = job
    if (!this.#pending.has(job)) return
    job.filled = filled
    if (job.isDelayed) {
      if (!this.#delayed.has(topic)) this.#delayed.set(topic, delayedSends(this.#context, topic, this.#onResult))
      this.#delayed.get(topic)!(job)
    } else this.#context.delays.producer.enqueue(topic, job)
  }

  readonly #onResult: OnResult = (job, result) => {
    if (result._tag === "Failure") return this.#fail(job, result.cause)
    const { kept } = this.#context
    const confirm = (): void => this.#end(job, true)?.resolve(job.sentAs(result.value))
    if (job.isDelayed || kept.has(job.topic)) return confirm()
    // The write has reached a topic that was created again, or whose import has just ended.
    Effect.runFork(kept.add({ name: job.topic })).addObserver((exit) =>
      exit._tag === "Success" ? confirm() : this.#fail(job, exit.cause)
    )
  }

  #fail(job: PendingJob, cause: Cause.Cause<ClientError>): void {
    if (job.isWithdrawn) return
    const error = Cause.squash(cause)
    if (!(error instanceof ClientError)) return this.#end(job, false)?.reject(error)
    if (this.#lastError?.cause !== error) this.#lastError = queueErrorOf(error)
    this.#end(job, false)?.reject(this.#lastError)
  }

  /** Returns the caller's promise, unless the job is withdrawn. */
  #end(job: PendingJob, isStored: boolean): Caller | undefined {
    const caller = this.#pending.get(job)
    caller?.stopListening?.()
    if (this.#pending.delete(job)) backlog.end(this.#laneOf(job), job.bytes, isStored)
    if (this.#pending.size === 0) this.#idle.openUnsafe()
    return caller
  }
}
