/**
 * The work on one partition: it passes the records to the handler in order, and retries failures.
 *
 * **Invariant** An offset is finished only if each record before it was handled successfully, or is a committed dead letter.
 */
import { header } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { renderFailure } from "@chronik-effect/queue/api/Failures.ts"
import type { NonEmptyReadonlyArray } from "effect/Array"
import type * as Cause from "effect/Cause"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Pull from "effect/Pull"
import * as Schedule from "effect/Schedule"
import type * as Schema from "effect/Schema"
import type * as Scope from "effect/Scope"
import type { Claim, Content, Engine, Page, Stored } from "../api/Engine.ts"
import type { TopicRecord } from "../api/Types.ts"
import { attempt, RecordError, TopicError } from "./Errors.ts"
import { contentOf, decodeSome, type Format, recordOf } from "./Records.ts"
import { store } from "./Sending.ts"
import { hasTrace, inProcessSpan } from "./Spans.ts"

type Handle<Input, E, R> = (input: Input) => Effect.Effect<unknown, E, R | Scope.Scope>

export type Handler<A, E, R> =
  | { readonly size: undefined; readonly handle: Handle<TopicRecord<A>, E, R> }
  | { readonly size: number; readonly handle: Handle<NonEmptyReadonlyArray<TopicRecord<A>>, E, R> }

export interface Work<A, E, R> {
  readonly engine: Engine
  readonly topic: string
  readonly format: Format<A>
  readonly group: string
  readonly handler: Handler<A, E, R>
  readonly retry: Schedule.Schedule<unknown, RecordError<E>, never, R>
  readonly deadLetterTopic: string | undefined
  readonly hasTracer: boolean
}

type Failure<E> = E | Schema.SchemaError

const NO_PAGE: Page = { partition: -1, records: [], end: -1 }

function deadLetterOf(original: Stored, group: string, error: RecordError<unknown>): Content {
  const { topic, partition, offset, attempts } = error
  const fields = {
    topic,
    partition,
    offset,
    group,
    "delivery.count": attempts,
    message: renderFailure(error).reason
  }
  const own = Object.entries(fields).map(([name, text]) => header(DEAD_LETTER_HEADER_PREFIX + name, text))
  const kept = original.headers.filter(({ key }) => !key.startsWith(DEAD_LETTER_HEADER_PREFIX))
  return { ...contentOf(original), headers: [...kept, ...own] }
}

export class PartitionFiber<A, E, R> {
  readonly #work: Work<A, E, R>
  readonly #claim: Claim
  /** Unlike a promise, it forgets a wait that is interrupted. */
  readonly #stopping = Deferred.makeUnsafe<undefined>()
  #page = NO_PAGE
  /** The index in the page of the first record that is not finished. */
  #at = 0
  /** The number of records in the current attempt. */
  #count = 1

  constructor(work: Work<A, E, R>, claim: Claim) {
    this.#work = work
    this.#claim = claim
    void claim.stopping.then(() => Deferred.doneUnsafe(this.#stopping, Effect.undefined))
  }

  /** Ends when the claim is stopping. */
  readonly run: Effect.Effect<void, TopicError | RecordError<E>, R> = Effect.gen({ self: this }, function* () {
    const claim = this.#claim
    const size = this.#work.handler.size ?? 1
    const isInPage = (): boolean => this.#at < this.#page.records.length
    // This loop runs for each record, so it leaves failures and waits to the one below.
    const handleMany = Effect.suspend(() =>
      Effect.whileLoop({
        while: () => isInPage() && !claim.isStopping && claim.hasLease,
        body: () => this.#handle(size),
        step: () => this.#finish()
      })
    )
    while (yield* this.#turnPage) {
      for (this.#at = 0; isInPage();) {
        const exit = yield* Effect.exit(handleMany)
        if (exit._tag === "Failure" ? !(yield* this.#recover(exit.cause)) : isInPage() && !(yield* this.#mayBegin))
          return
      }
      claim.finish(this.#page.end)
      // The wait for the next page can be long, and no budget counts this one meanwhile.
      this.#page = NO_PAGE
    }
  })

  /** Returns false if the claim is stopping. */
  readonly #turnPage: Effect.Effect<boolean, TopicError> = Effect.map(
    attempt(() => this.#claim.take()),
    (page) => {
      this.#page = page ?? NO_PAGE
      return page !== undefined
    }
  )

  readonly #mayBegin: Effect.Effect<boolean> = Effect.map(
    Effect.promise(() => this.#claim.awaitLease()),
    () => !this.#claim.isStopping
  )

  #finish(): void {
    this.#at += this.#count
    this.#claim.finish(this.#page.records[this.#at - 1]!.offset + 1)
  }

  /** Handles up to `size` records, and sets `#count`. It may throw, so call it only inside an effect. */
  #handle(size: number): Effect.Effect<unknown, Failure<E>, R> {
    const { handler, hasTracer } = this.#work
    const stored = this.#page.records[this.#at]!
    this.#count = 1
    if (handler.size === undefined) {
      const isTraced = hasTracer || hasTrace(stored)
      return isTraced ? this.#inSpan([stored], () => this.#handleOne(stored)) : this.#handleOne(stored)
    }
    return Effect.flatMap(decodeSome(this.#work, this.#page, this.#at, size), (records) => {
      this.#count = records.length
      const own = this.#page.records.slice(this.#at, this.#at + this.#count)
      return hasTracer || own.some(hasTrace)
        ? this.#inSpan(own, () => Effect.scoped(handler.handle(records)))
        : Effect.scoped(handler.handle(records))
    })
  }

  #handleOne(stored: Stored): Effect.Effect<unknown, Failure<E>, R> {
    const { topic, format, handler } = this.#work
    assert(handler.size === undefined, "only a handler of single records gets one")
    return Effect.flatMapEager(format.decode(stored), (value) =>
      Effect.scoped(handler.handle(recordOf(topic, this.#page.partition, stored, value)))
    )
  }

  #inSpan(
    records: ReadonlyArray<Stored>,
    handle: () => Effect.Effect<unknown, Failure<E>, R>
  ): Effect.Effect<unknown, Failure<E>, R> {
    const { topic, group } = this.#work
    return inProcessSpan({ topic, group, partition: this.#page.partition }, records, Effect.suspend(handle))
  }

  #attempt(size: number): Effect.Effect<Exit.Exit<unknown, Failure<E>>, never, R> {
    return Effect.exit(Effect.suspend(() => this.#handle(size)))
  }

  /** Retries the records of a failed attempt, until they are finished. Returns false if the claim stops before that. */
  #recover(first: Cause.Cause<Failure<E>>): Effect.Effect<boolean, TopicError | RecordError<E>, R> {
    return Effect.gen({ self: this }, function* () {
      const { topic, retry, deadLetterTopic } = this.#work
      const { partition, records } = this.#page
      const place = { topic, partition, offset: records[this.#at]!.offset }
      const stopping = Deferred.await(this.#stopping)
      const step = yield* Schedule.toStepWithSleep(retry)
      let error = new RecordError<E>(place, 1, first, this.#count)
      for (;;) {
        yield* Effect.logWarning(error.message)
        const isDue = Pull.catchDone(Effect.as(step(error), true), () => Effect.succeed(false))
        if (!(yield* Effect.raceFirst(isDue, Effect.as(stopping, true)))) break
        if (!(yield* this.#mayBegin)) return false
        const exit = yield* this.#attempt(this.#count)
        if (exit._tag === "Success") {
          this.#finish()
          return true
        }
        error = new RecordError<E>(place, error.attempts + 1, exit.cause, this.#count)
      }
      if (deadLetterTopic === undefined) return yield* error
      return yield* this.#count === 1 ? this.#bury(deadLetterTopic, error) : this.#oneByOne()
    })
  }

  /** Gives each record of a failed batch its own attempts, so that only those that fail become dead letters. */
  #oneByOne(): Effect.Effect<boolean, TopicError | RecordError<E>, R> {
    return Effect.gen({ self: this }, function* () {
      for (const end = this.#at + this.#count; this.#at < end;) {
        if (!(yield* this.#mayBegin)) return false
        const exit = yield* this.#attempt(1)
        if (Exit.isSuccess(exit)) this.#finish()
        else if (!(yield* this.#recover(exit.cause))) return false
      }
      return true
    })
  }

  #bury(deadLetterTopic: string, error: RecordError<E>): Effect.Effect<true, TopicError> {
    const { engine, group } = this.#work
    const letter = deadLetterOf(this.#page.records[this.#at]!, group, error)
    const unstored = ({ code, message, reason }: TopicError): TopicError =>
      new TopicError(code, `Cannot write a dead letter to ${deadLetterTopic}. ${message} ${error.message}`, {
        cause: error,
        reason
      })
    return store(engine, deadLetterTopic, [letter], true).pipe(
      Effect.mapError(unstored),
      Effect.map(() => this.#finish()),
      Effect.andThen(Effect.logError(`${error.message}\nIt is now a dead letter in ${deadLetterTopic}.`)),
      Effect.as(true as const)
    )
  }
}
