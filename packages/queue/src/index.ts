/**
 * `chronik-effect/queue`: a job queue on share groups, for chronik-effect and for Apache Kafka 4.2 or later.
 *
 * ```ts
 * const queue = await connectQueue({ brokers: ["127.0.0.1:9092"] })
 * await queue.send("emails", { to: "alice@example.com" })
 * await queue.work("emails", (job) => deliver(job.value), { concurrency: 10 })
 * ```
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { KeptTopics } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { discard, redrive, selectsOneOrAll } from "@chronik-effect/client/letters/Redrive.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { checkArgument, text } from "@chronik-effect/core/base/Arguments.ts"
import { onAbort } from "@chronik-effect/platform/runtime/Signals.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Fiber from "effect/Fiber"
import * as Scope from "effect/Scope"
import { clientOptionsOf } from "./api/ClientOptions.ts"
import {
  abortable,
  callback,
  DISCARD_CHECKS,
  QUEUE_OPTIONS,
  REDRIVE_CHECKS,
  SEND_OPTIONS,
  STOP_OPTIONS,
  WORK_OPTIONS
} from "./api/OptionChecks.ts"
import { QueueError } from "./api/QueueError.ts"
import { recordOf } from "./api/Records.ts"
import { queueErrorOf } from "./api/Reports.ts"
import type {
  Abortable,
  ConnectOptions,
  DiscardOptions,
  DiscardResult,
  Handler,
  KnownMechanism,
  Queue,
  Worker,
  WorkOptions
} from "./api/Types.ts"
import { Delays } from "./mover/Delays.ts"
import { Sender } from "./sender/Sender.ts"
import { type Send, topicOf } from "./sender/Topic.ts"
import { TopicLookups } from "./worker/TopicLookups.ts"
import { JobWorker } from "./worker/Worker.ts"

export { RejectJob, RetryJob } from "./api/Errors.ts"
export { QueueError, type QueueErrorCode } from "./api/QueueError.ts"
export type {
  Abortable,
  ConnectOptions,
  DiscardOptions,
  DiscardResult,
  Handler,
  Job,
  JobTopic,
  KnownMechanism,
  OAuthOptions,
  Outcome,
  Queue,
  RedriveOptions,
  RedriveResult,
  RetryOptions,
  SaslOptions,
  SendOptions,
  SentJob,
  StandardSchema,
  StopOptions,
  TlsSettings,
  Work,
  Worker,
  WorkOptions
} from "./api/Types.ts"

const run = <A>(effect: Effect.Effect<A, ClientError | QueueError>): Promise<A> =>
  Effect.runPromise(Effect.mapError(effect, queueErrorOf))

const closed = (caller: string): QueueError =>
  new QueueError("CLOSED", `${caller}: the queue is closed. Call connectQueue() for a new one.`)

/** Starts a worker, and keeps it in `workers` until it has ended. */
function start<T>(delays: Delays, jobs: JobWorker<T>, workers: Set<Worker>, signal?: AbortSignal): Promise<Worker> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const stop: Worker["stop"] = async (options = {}) => {
      checkArgument("stop()", "options", options, STOP_OPTIONS)
      const { timeoutMs = Number.POSITIVE_INFINITY } = options
      jobs.stop()
      const timer = Number.isFinite(timeoutMs) ? setTimeout(() => jobs.abandon(), timeoutMs) : undefined
      await ended
      clearTimeout(timer)
    }
    const worker: Worker = { stop, [Symbol.asyncDispose]: () => stop() }
    workers.add(worker)
    const cancel = (): void => {
      reject(signal?.reason)
      void stop({ timeoutMs: 0 })
    }
    const stopListening = signal && onAbort(signal, cancel)
    const joined = (): void => {
      stopListening?.()
      resolve(worker)
    }
    const ended = run(jobs.run(delays, joined))
      .catch(reject)
      .finally(stopListening)
      .finally(() => workers.delete(worker))
  })
}

/** Runs a call until the scope closes, or the signal aborts. It ends after the call's finalizers. */
async function runIn<A>(
  scope: Scope.Scope,
  caller: string,
  call: Effect.Effect<A, ClientError>,
  { signal }: Abortable
): Promise<A> {
  signal?.throwIfAborted()
  const fiber = Fiber.runIn(Effect.runFork(call), scope)
  const stopListening = signal && onAbort(signal, () => fiber.interruptUnsafe())
  const exit = await run(Fiber.await(fiber)).finally(stopListening)
  if (Exit.hasInterrupts(exit)) throw signal?.aborted ? signal.reason : closed(caller)
  return run(exit)
}

function queueOf(client: KafkaClient, scope: Scope.Closeable): Queue {
  const kept = new KeptTopics(client)
  const producer = new BatchingProducer(client, scope, { jobs: true, beforeWrite: (topic) => kept.renew(topic) })
  const delays = new Delays(client, producer, scope)
  const watch = new TopicLookups(client, scope)
  const workers = new Set<Worker>()
  const sender = new Sender({ delays, kept, scope, onWaitTopic: watch.hurry })
  const redrives = Scope.makeUnsafe()
  let acceptsWorkers = true
  let acceptsJobs = true
  // An async function would add a second promise to each pending send.
  const send: Send = (topic, value, options = {}, prepare) => {
    try {
      checkArgument("send()", "topic", topic, text)
      checkArgument("send()", "options", options, SEND_OPTIONS)
      if (!acceptsJobs) throw closed("send()")
      return sender.send(topic, recordOf(value, options), options, prepare)
    } catch (error) {
      return Promise.reject(error)
    }
  }
  const queue: Queue = {
    send: (topic, value, options) => send(topic, value, options),
    topic: (name, schema) => topicOf(send, queue.work, name, schema),
    work: async <T>(topic: string, handler: Handler<T>, options: WorkOptions<T> = {}) => {
      checkArgument("work()", "topic", topic, text)
      checkArgument("work()", "handler", handler, callback)
      checkArgument("work()", "options", options, WORK_OPTIONS)
      if (!acceptsWorkers) throw closed("work()")
      return start(delays, new JobWorker(topic, handler, options, watch), workers, options.signal)
    },
    redrive: async (group, options = {}) => {
      checkArgument("redrive()", "group", group, text)
      checkArgument("redrive()", "options", options, abortable(REDRIVE_CHECKS))
      if (!acceptsJobs) throw closed("redrive()")
      return runIn(redrives, "redrive()", redrive(client, group, options), options)
    },
    discard: async (group: string, options: DiscardOptions): Promise<DiscardResult> => {
      checkArgument("discard()", "group", group, text)
      checkArgument("discard()", "options", options, abortable(DISCARD_CHECKS))
      if (!selectsOneOrAll(options)) throw new TypeError("discard(): pass either the id of one dead job, or all: true.")
      if (!acceptsJobs) throw closed("discard()")
      return runIn(redrives, "discard()", discard(client, group, options), options)
    },
    close: async (options = {}) => {
      checkArgument("close()", "options", options, STOP_OPTIONS)
      acceptsWorkers = false
      const deadlineMs = performance.now() + (options.timeoutMs ?? Number.POSITIVE_INFINITY)
      // Running handlers may still send jobs.
      await Promise.all([...[...workers].map((worker) => worker.stop(options)), run(delays.stop)])
      acceptsJobs = false
      await run(Scope.close(redrives, Exit.void))
      await run(sender.close(Math.max(0, deadlineMs - performance.now())))
      await run(Scope.close(scope, Exit.void))
    },
    [Symbol.asyncDispose]: () => queue.close()
  }
  return queue
}

/** Connects to a cluster. Rejects if no broker accepts the connection. An open queue keeps the process alive. */
export async function connectQueue<Mechanism extends string = never>(
  options: ConnectOptions & KnownMechanism<Mechanism>
): Promise<Queue> {
  checkArgument("connectQueue()", "options", options, QUEUE_OPTIONS)
  const scope = Scope.makeUnsafe()
  const connected = makeKafkaClient(clientOptionsOf("connectQueue()", options)).pipe(
    Effect.tap((client) => client.retry(() => client.metadata([]))),
    Scope.provide(scope)
  )
  try {
    return queueOf(await runIn(scope, "connectQueue()", connected, options), scope)
  } catch (error) {
    await run(Scope.close(scope, Exit.void))
    throw error
  }
}
