/** Runs the steps of a `RedriveMachine` against a cluster. */

import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Effect from "effect/Effect"
import * as Fiber from "effect/Fiber"
import * as Random from "effect/Random"
import type * as Scope from "effect/Scope"
import { isForbidden } from "../admin/Permitted.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { JobGroup } from "../jobs/GroupTopics.ts"
import { redriveLogOf } from "../jobs/JobTopics.ts"
import { type Range, rangesOf } from "../jobs/Pages.ts"
import { createLike, requireAccess } from "../jobs/TopicSetup.ts"
import { BatchingProducer, type Stored, sizeOf } from "../produce/BatchingProducer.ts"
import { openTransactions, refusesRecord, type TransactionBatch, type Transactions } from "../produce/Transactions.ts"
import { claimOf } from "./Marks.ts"
import { loadMarks } from "./RedriveLog.ts"
import { RedriveMachine, type Redriven, type Step } from "./RedriveMachine.ts"
import { type Action, type Copy, RoundReader } from "./RoundReader.ts"

/** Batches are small because a share fetch gets the whole batch, even for one record. */
const BATCH_BYTES_MAX = 32 * 1024
/** A crashed redrive holds up the group's retries for this long. It doubles after each abort, in case the link is slow. */
const TRANSACTION_MS = 10_000
const TRANSACTION_MS_MAX = 160_000
const STOP_MS_MAX = 1_000
const AT_ONCE = { concurrency: "unbounded" } as const

export interface RedriveTask {
  readonly action: Action
  readonly group: JobGroup
  /** The dead-letter topic and its id when the ranges were selected. */
  readonly topic: string
  readonly topicId: string
  readonly ranges: ReadonlyArray<Range>
}

function batchesOf(topic: string, records: ReadonlyArray<RecordInput>): Array<TransactionBatch> {
  const batches: Array<Array<RecordInput>> = []
  let bytes = Number.POSITIVE_INFINITY
  for (const record of records) {
    if (bytes + sizeOf(record) > BATCH_BYTES_MAX) {
      batches.push([])
      bytes = 0
    }
    bytes += sizeOf(record)
    batches.at(-1)!.push(record)
  }
  return batches.map((batch) => ({ topic, partition: 0, records: batch }))
}

export class RedriveShell {
  readonly #client: KafkaClient
  readonly #task: RedriveTask
  readonly #log: string
  readonly #machine: RedriveMachine<Copy>
  readonly #reader: RoundReader
  readonly #producer: BatchingProducer
  #transactions: Transactions | undefined
  #transactionMs = TRANSACTION_MS
  #lastAbort = ""
  #lastMarkOffset = -1

  constructor(client: KafkaClient, task: RedriveTask, scope: Scope.Scope) {
    this.#client = client
    this.#task = task
    this.#log = redriveLogOf(task.group.name)
    this.#machine = new RedriveMachine(task.ranges, makeUuid(runtime.randomBytes(16)), task.action === "discard")
    this.#reader = new RoundReader(client, task.group, task.action)
    this.#producer = new BatchingProducer(client, scope, { jobs: true })
  }

  readonly run: Effect.Effect<Redriven, ClientError> = Effect.gen({ self: this }, function* () {
    while (this.#machine.step._tag !== "Done") {
      yield* this.#runWhile("Load", "Fence", "Claim", "Read", "Stalled")
      // An interruption lets the round finish if it can, so that the next redrive does not send its jobs again.
      const storing = yield* Effect.forkChild(this.#runWhile("Commit", "Send", "Mark"))
      yield* Effect.onInterrupt(Fiber.join(storing), () => Effect.timeoutOption(Fiber.await(storing), STOP_MS_MAX))
    }
    const { result, mayOverlap } = this.#machine
    if (this.#task.action === "redrive" || !mayOverlap || result.redriven === 0) return result
    const message =
      `${result.redriven} dead jobs of group ${this.#task.group.name} were discarded, but a redrive may have sent some ` +
      "of them, because a process failed or stopped responding during its turn. Check whether they have run."
    return yield* clientError("unsupported", message)
  }).pipe(Effect.onExit(() => this.#endTurn()))

  /** If this fails, a later call declares the claim abandoned. */
  #endTurn(): Effect.Effect<void> {
    const { release } = this.#machine
    if (release === undefined) return Effect.void
    const ended = this.#store(this.#log, claimOf(this.#task.topicId, release))
    return ended.pipe(Effect.timeout(STOP_MS_MAX), Effect.ignore)
  }

  #runWhile(...tags: Array<Step<Copy>["_tag"]>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      while (tags.includes(this.#machine.step._tag)) yield* this.#runStep(this.#machine.step)
    })
  }

  #runStep(step: Step<Copy>): Effect.Effect<void, ClientError> {
    switch (step._tag) {
      case "Load":
        return this.#load(step.afterMs)
      case "Fence":
        return this.#fence()
      case "Claim":
        return Effect.map(this.#append([claimOf(this.#task.topicId, step.claim)]), () => this.#machine.claimed())
      case "Read": {
        const ranges = step.ranges.map((range) => ({ topicId: this.#task.topicId, ...range }))
        return Effect.map(this.#reader.read(ranges), (round) => this.#machine.read(round))
      }
      case "Commit":
        return this.#commit(step.jobs, step.marks)
      case "Send":
        return this.#send(step.jobs)
      case "Mark":
        return Effect.map(this.#append(step.marks), () => this.#machine.marked())
      case "Stalled":
        return this.#fail(`its transactions keep being aborted. Stop other redrives, and try again. ${this.#lastAbort}`)
      case "Done":
        return Effect.void
    }
  }

  #fail(reason: string): Effect.Effect<never, ClientError> {
    const { action, group } = this.#task
    return Effect.fail(clientError("timeout", `The ${action} of group ${group.name} is unfinished: ${reason}`))
  }

  #load(afterMs: number): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const { group, topic, topicId } = this.#task
      if (afterMs > 0) yield* Effect.sleep(afterMs * (1 + (yield* Random.next)))
      const marks = yield* loadMarks(this.#client, group.name, topic)
      if (marks.topicId !== topicId) return yield* this.#fail(`${topic} was created again. List the dead jobs again.`)
      this.#machine.loaded(marks)
    })
  }

  #fence(): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const [client, name] = [this.#client, this.#log]
      yield* createLike(client, this.#task.topic, { name, partitions: 1 }, () => [["cleanup.policy", "compact"]])
      yield* requireAccess(client, name, "Read", "Write")
      this.#transactions = yield* openTransactions(client, { transactionalId: name, timeoutMs: this.#transactionMs })
      this.#machine.fenced(this.#transactions !== undefined)
    })
  }

  #commit(jobs: ReadonlyArray<Copy>, marks: ReadonlyArray<RecordInput>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const copies = [...Map.groupBy(jobs, ({ topic }) => topic)].flatMap(([topic, all]) =>
        batchesOf(
          topic,
          all.map(({ record }) => record)
        )
      )
      const result = yield* Effect.result(
        this.#transactions!.commit({ batches: [...copies, ...batchesOf(this.#log, marks)] })
      )
      if (result._tag === "Success") {
        this.#lastMarkOffset = result.success[copies.length]?.baseOffset ?? this.#lastMarkOffset
        yield* this.#untilMarksAreVisible()
        return this.#machine.marked()
      }
      const { error, isFenced, refused } = result.failure
      const job = jobs.find(({ record }) => record === refused?.record)
      if (job !== undefined) return this.#machine.refused(job, error.message)
      if (!isFenced && !error.retriable) return yield* error
      // A transaction's retries end with its timeout, but the caller may have allowed more time.
      if (!isFenced && this.#transactionMs >= this.#client.timeoutMs) return yield* error
      this.#lastAbort = error.message
      this.#transactionMs = Math.min(2 * this.#transactionMs, TRANSACTION_MS_MAX)
      this.#machine.superseded()
    })
  }

  #store(topic: string, record: RecordInput): Effect.Effect<Stored, ClientError> {
    return this.#producer.send(topic, record, { create: false, compress: true })
  }

  #send(jobs: ReadonlyArray<Copy>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const results = yield* Effect.forEach(jobs, (job) => Effect.result(this.#store(job.topic, job.record)), AT_ONCE)
      const failed = results.flatMap((one, at) =>
        one._tag === "Failure" ? { job: jobs[at]!, error: one.failure } : []
      )
      const fatal = failed.find(({ error }) => !refusesRecord(error))
      const areAnswered = failed.every(({ error }) => refusesRecord(error) || isForbidden(error))
      const worst = fatal === undefined ? "refused" : areAnswered ? "denied" : "unanswered"
      this.#machine.sent(new Map(failed.map(({ job, error }) => [job, error.message])), worst)
      if (fatal !== undefined) yield* Effect.andThen(this.#runWhile("Mark"), Effect.fail(fatal.error))
    })
  }

  #append(records: ReadonlyArray<RecordInput>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const stored = yield* Effect.forEach(records, (record) => this.#store(this.#log, record), AT_ONCE)
      this.#lastMarkOffset = stored.at(-1)?.offset ?? this.#lastMarkOffset
      yield* this.#untilMarksAreVisible()
    })
  }

  /** A commit returns before its markers are written. Until then, a listing would still show the jobs as dead. */
  #untilMarksAreVisible(): Effect.Effect<void, ClientError> {
    return this.#client.retry(() =>
      Effect.flatMap(rangesOf(this.#client, this.#log), ([range]) =>
        range!.end > this.#lastMarkOffset
          ? Effect.void
          : this.#fail(`a transaction in ${this.#log} has yet to end. Try again later.`)
      )
    )
  }
}
