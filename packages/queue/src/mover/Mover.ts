/** The shell of `MoveMachine`: it stands for election, and performs the machine's steps while it is elected. */

import { isForbidden } from "@chronik-effect/client/admin/Permitted.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { backoffMs } from "@chronik-effect/client/connection/Retry.ts"
import { type Content, type Wait, withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { CLOCK_PARTITION, partitionFor, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { keepUnfinished } from "@chronik-effect/client/jobs/KeptJobs.ts"
import { Owners } from "@chronik-effect/client/jobs/Owners.ts"
import { topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import type { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { recover } from "@chronik-effect/client/share/ShareSession.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import { isDeleted } from "../topics/Setup.ts"
import { type Arrivals, UNWATCHED_MS_MAX } from "./Arrivals.ts"
import { type Copy, endedOf, idOf } from "./Copies.ts"
import { Election, type Term } from "./Election.ts"
import type { Position } from "./Lane.ts"
import { MoveMachine, type Outcome, type Step } from "./MoveMachine.ts"
import { RoundWriter, type RoundWriterOptions } from "./RoundWriter.ts"
import { localMs, makeTurn, type Turn } from "./Turns.ts"
import { deleteBefore, fetchPages, rangesFrom, searchSince, stableProgress, type WaitTopic } from "./WaitReader.ts"

/** The limit for the requests that only tidy up. */
const CLEANUP_MS_MAX = 1_000

export interface MoverOptions extends RoundWriterOptions {
  readonly arrivals: Arrivals
}

/** Stores a job in the wait topic of `destination`, which must exist. */
export const sendToWait = (
  producer: BatchingProducer,
  destination: string,
  content: Content,
  wait: Wait
): Effect.Effect<unknown, ClientError> =>
  producer.send(waitTopicOf(destination), withWait(content, wait), {
    partition: partitionFor(wait.delayMs),
    create: false,
    compress: true
  })

/** What lasts until a step fails or the term ends. */
interface Run {
  readonly term: Term
  readonly topic: WaitTopic
  readonly machine: MoveMachine
  /** After a denial, moved jobs stay in the wait topic, and the mover does not ask again during this run. */
  deletion: "allowed" | "denied"
}

/** Returns undefined if `end` comes first. */
const unless = <A, E, R>(end: Deferred.Deferred<void>, step: Effect.Effect<A, E, R>) =>
  Effect.raceFirst(Effect.as(Deferred.await(end), undefined), step)

class Mover {
  readonly #options: MoverOptions
  readonly #name: string
  readonly #turn: Turn
  readonly #writer: RoundWriter
  readonly #owners: Owners
  /** The failures since the mover last finished its work. */
  #failures: number = 0
  #fetches: number = 0

  constructor(options: MoverOptions, turn: Turn) {
    this.#options = options
    this.#name = waitTopicOf(options.destination)
    this.#turn = turn
    this.#writer = new RoundWriter(options)
    this.#owners = new Owners(options.client, options.destination, this.#name)
  }

  readonly #report = (error: ClientError): void => (isDeleted(error) ? undefined : this.#options.onError(error))

  run(stopped: Deferred.Deferred<void>): Effect.Effect<void> {
    const { client } = this.#options
    const election = new Election(client, this.#name)
    const oneTerm = Effect.gen({ self: this }, function* () {
      this.#turn.begin()
      const term =
        (yield* unless(stopped, topicExists(client, this.#name))) && (yield* unless(stopped, election.nextTerm))
      if (!term) return "last"
      yield* Effect.forkScoped(Deferred.into(Deferred.await(stopped), term.ending))
      if (!term.isLeader) this.#rest()
      yield* term.isLeader ? this.#lead(term) : Deferred.await(term.ending)
      return "ended"
    }).pipe(Effect.scoped)
    return Effect.gen({ self: this }, function* () {
      while (!Deferred.isDoneUnsafe(stopped)) {
        const result = yield* oneTerm.pipe(recover(this.#report))
        if (result === "last") break
        if (result === undefined) yield* Effect.timeoutOption(Deferred.await(stopped), backoffMs(this.#failures++))
      }
      yield* election.leave.pipe(recover(this.#report), Effect.timeoutOption(CLEANUP_MS_MAX))
    })
  }

  #rest(): void {
    this.#failures = 0
    this.#turn.end()
  }

  /** Starts again after a failure, without the cost of another election. */
  #lead(term: Term): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      while (!Deferred.isDoneUnsafe(term.ending)) {
        const result = yield* Effect.result(this.#runMachine(term))
        if (result._tag === "Success") return
        if (isDeleted(result.failure)) return yield* result.failure
        // One rejection is normal: the mover was replaced, or its idle transactional id has expired.
        if (this.#failures > 0 || result.failure.retriable) this.#report(result.failure)
        // A mover that was replaced must not fence its successor.
        yield* unless(term.ending, Effect.delay(term.heartbeat, backoffMs(this.#failures++)))
      }
    })
  }

  #runMachine(term: Term): Effect.Effect<void, ClientError> {
    const { client, destination } = this.#options
    const name = this.#name
    assert(term.isLeader, "only the elected process moves jobs")
    const load = Effect.gen({ self: this }, function* () {
      yield* this.#writer.open
      const { topicId } = yield* client.placement(name, true)
      const stored = yield* stableProgress(client, name)
      const machine = new MoveMachine(destination, stored, localMs())
      return { term, topic: { name, topicId }, machine, deletion: "allowed" } satisfies Run
    })
    return Effect.gen({ self: this }, function* () {
      const run = yield* unless(term.ending, load)
      if (run === undefined) return
      yield* Effect.forkScoped(this.#writer.keepAsking)
      for (;;) {
        const isEnding = Deferred.isDoneUnsafe(term.ending)
        const step = run.machine.next({ localMs: localMs(), canTransact: this.#writer.canTransact, isEnding })
        assert(isEnding || step._tag !== "Stop", "a mover stops only at the end of its term")
        if (step._tag === "Stop") return
        const due = "copies" in step ? step.copies.filter(({ partition }) => partition === undefined) : []
        if (step._tag === "Wait") this.#rest()
        else this.#turn.begin(due.map(({ record }) => idOf(destination, record)))
        yield* this.#perform(run, step)
      }
    }).pipe(Effect.scoped)
  }

  /** The end of the term interrupts only the steps that move nothing. */
  #perform(run: Run, step: Exclude<Step, { _tag: "Stop" }>): Effect.Effect<unknown, ClientError> {
    const { term, topic, machine } = run
    const { client, destination, arrivals } = this.#options
    const confirm = Effect.map(() => machine.confirm())
    switch (step._tag) {
      case "Search": {
        const searches = [
          searchSince(client, destination, step.sinceMs, (record) => machine.found(undefined, record)),
          searchSince(client, topic.name, step.sinceMs, (record, partition) => machine.found(partition, record))
        ]
        return Effect.map(
          unless(term.ending, Effect.forEach(searches, recover(this.#report))),
          (results) => results && machine.confirmSearch(results.every(Boolean))
        )
      }
      case "Fetch":
        return Effect.map(
          unless(term.ending, fetchPages(client, topic, step.from, this.#fetches++)),
          (pages) => pages && machine.confirmFetch(pages, localMs())
        )
      case "ReadClock":
        return Effect.map(unless(term.ending, this.#readClock), (ms) => ms && machine.confirmClock(ms, localMs()))
      case "Transact": {
        const positions = step.offsets.map((one) => ({ topic: topic.name, ...one }))
        return Effect.map(
          this.#markingEnded(step.copies, (copies) => this.#writer.transact(copies, { ...term.member, positions })),
          (outcomes) => machine.confirmTransaction(outcomes)
        )
      }
      case "Copy":
        return Effect.map(
          this.#markingEnded(step.copies, (copies) => this.#writer.copy(copies)),
          (outcomes) => machine.confirmCopy(outcomes, localMs())
        )
      case "Commit":
        return term.commit(topic, step.offsets).pipe(confirm)
      case "Delete":
        return Effect.map(this.#delete(run, step.before), (deleted) => machine.confirmDelete(deleted ?? []))
      case "Wait": {
        const ms = Math.max(0, Math.ceil(step.untilMs - localMs()))
        const arrival = ms > UNWATCHED_MS_MAX ? arrivals.watch(rangesFrom(topic, step.watched)) : Effect.never
        return Effect.timeoutOption(unless(term.ending, arrival), ms).pipe(confirm)
      }
    }
  }

  /** Marks the delayed jobs that have ended with their topic. A retry always has its owner. */
  #markingEnded(
    copies: ReadonlyArray<Copy>,
    write: (copies: ReadonlyArray<Copy>) => Effect.Effect<ReadonlyArray<Outcome>, ClientError>
  ): Effect.Effect<ReadonlyArray<Outcome>, ClientError> {
    const { client, destination } = this.#options
    return Effect.gen({ self: this }, function* () {
      // Until a job is due, its topic may still be restored.
      const owners = copies.map(({ job, partition }) => (partition === undefined ? job.wait.owner : undefined))
      const haveEnded = yield* this.#owners.haveEnded(owners)
      if (!haveEnded.includes(true)) return yield* write(copies)
      // No sender or worker may have used the new topic yet.
      yield* keepUnfinished(client, { name: destination }).pipe(recover(this.#report))
      const originals = new Map(copies.map((copy, index) => [haveEnded[index] ? endedOf(copy) : copy, copy]))
      const written = yield* write([...originals.keys()])
      return written.map(({ copy, result }): Outcome => ({ copy: originals.get(copy)!, result }))
    })
  }

  readonly #readClock: Effect.Effect<number, ClientError> = Effect.gen({ self: this }, function* () {
    const place = { partition: CLOCK_PARTITION, create: false }
    const { appendTimeMs } = yield* this.#options.producer.send(this.#name, { value: null }, place)
    if (appendTimeMs > 0) return appendTimeMs
    const advice = "Set its message.timestamp.type to LogAppendTime."
    return yield* clientError("unsupported", `Cannot time the jobs in ${this.#name}. ${advice}`)
  })

  #delete(run: Run, before: ReadonlyArray<Position>): Effect.Effect<ReadonlyArray<Position> | undefined> {
    if (run.deletion === "denied") return Effect.succeed(before)
    return deleteBefore(this.#options.client, run.topic, before).pipe(
      recover((error) => {
        if (isForbidden(error)) run.deletion = "denied"
        this.#report(error)
      }),
      Effect.timeoutOrElse({ duration: CLEANUP_MS_MAX, orElse: () => Effect.undefined })
    )
  }
}

/** Moves jobs whenever it is elected. Ends after `stopped`, or when the wait topic is deleted. */
export const runMover = (options: MoverOptions, stopped: Deferred.Deferred<void>): Effect.Effect<void> =>
  Effect.scoped(Effect.flatMap(makeTurn, (turn) => new Mover(options, turn).run(stopped)))
