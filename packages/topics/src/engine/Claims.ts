/** One partition of a consumer, between the member's orders, the reader's feed and the fiber of the caller. */
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Member } from "@chronik-effect/client/consume/Member.ts"
import type { Range, RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import type { Feed, Reader } from "@chronik-effect/client/consume/Reader.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { command, nameOr } from "@chronik-effect/core/text/Command.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import type { Claim, JoinOptions, Page, Problem } from "../api/Engine.ts"
import { pagesOf } from "./Pages.ts"
import { run } from "./Problems.ts"
import type { SpareBuffers } from "./SpareBuffers.ts"

export interface ClaimParts extends Pick<JoinOptions, "topic" | "group" | "onClaim" | "onWarning"> {
  readonly topicId: string
  readonly member: Member
  readonly reader: Reader
  readonly buffers: SpareBuffers
  readonly onRelease: (partition: number) => void
}

export class PartitionClaim implements Claim {
  readonly partition: number
  readonly stopping: Promise<void>
  isStopping = false
  readonly #parts: ClaimParts
  readonly #stopped = Deferred.makeUnsafe<undefined>()
  readonly #opened = Deferred.makeUnsafe<Feed, ClientError>()
  readonly #timers: Array<Fiber.Fiber<void>> = []
  #feed: Feed | undefined
  /** Where the feed's next read starts. */
  #range: Range | undefined
  #read: RangeRead | undefined
  #pages: Iterator<Page | Problem> | undefined
  #interrupt: (() => void) | undefined
  #isReleased = false

  constructor(parts: ClaimParts, partition: number) {
    this.#parts = parts
    this.partition = partition
    this.stopping = run(Deferred.await(this.#stopped))
  }

  get hasLease(): boolean {
    return this.#parts.member.hasLease
  }

  start(): void {
    this.#interrupt = this.#parts.onClaim(this)
  }

  /** The start is committed too, so that a deletion of unread records is noticed after a restart. */
  open(start: Exit.Exit<number, ClientError>): void {
    if (this.isStopping || this.#isReleased) return
    if (start._tag === "Failure") return void Deferred.doneUnsafe(this.#opened, Effect.failCause(start.cause))
    const { topic, topicId, reader } = this.#parts
    this.#range = { topic, topicId, partition: this.partition, from: start.value, end: Number.POSITIVE_INFINITY }
    this.#feed = reader.open(this.#range)
    this.finish(start.value)
    Deferred.doneUnsafe(this.#opened, Effect.succeed(this.#feed))
  }

  /** Lets the running handler finish, and interrupts it after `timeoutMs`. */
  stop(timeoutMs: number): void {
    if (this.#isReleased) return
    const { topic, group, onWarning } = this.#parts
    const expire = Effect.sync(() => {
      onWarning(
        `The handler of ${topic}-${this.partition} in group ${group} did not end within ${timeoutMs} ms of a stop. ` +
          "It is interrupted, and its record will be delivered again. Make the handler faster, or raise stopTimeout."
      )
      this.abort()
    })
    this.#timers.push(Effect.runFork(Effect.delay(expire, Math.max(1, timeoutMs))))
    this.#beginStop()
  }

  abort(): void {
    this.#beginStop()
    this.#interrupt?.()
  }

  awaitLease(): Promise<void> {
    return run(this.#unlessStopped(this.#parts.member.awaitLease))
  }

  async take(): Promise<Page | undefined> {
    while (!this.isStopping) {
      const next = this.#pages?.next()
      if (next?.done === false) {
        if ("_tag" in next.value) throw next.value
        return next.value
      }
      if (this.#read !== undefined) this.#parts.buffers.giveBack(this.#read)
      this.#read = this.#pages = undefined
      const taking = Effect.flatMap(Deferred.await(this.#opened), ({ take }) => Effect.mapError(take, this.#explain))
      const read = await run(this.#unlessStopped(taking))
      if (read === undefined) break
      const range = this.#range!
      this.#range = { ...range, from: read.nextOffset }
      this.#read = read
      this.#pages = pagesOf(range, read, this.#advice)
    }
    return undefined
  }

  finish(offset: number): void {
    this.#parts.member.finish(this.partition, offset)
  }

  release(): void {
    this.#isReleased = true
    this.#beginStop()
    this.#feed?.close()
    for (const timer of this.#timers) timer.interruptUnsafe()
    this.#parts.onRelease(this.partition)
  }

  #beginStop(): void {
    this.isStopping = true
    Deferred.doneUnsafe(this.#stopped, Effect.undefined)
  }

  #unlessStopped<A, E>(wait: Effect.Effect<A, E>): Effect.Effect<A | undefined, E> {
    return Effect.raceFirst(Deferred.await(this.#stopped), wait)
  }

  /** The reader's own advice is to start again, which a group would do at the same offset. */
  readonly #explain = (error: ClientError): ClientError => {
    if (error.code !== ErrorCode.OFFSET_OUT_OF_RANGE) return error
    const { topic, partition, from } = this.#range!
    const detail = `the log ends before the group's offset, so it has lost records, as after a restore. ${this.#advice()}`
    return brokerError(error.code, `Fetching ${topic}-${partition} at ${from}`, detail)
  }

  /** A shift by 0 moves only the offsets that are outside their logs. */
  readonly #advice = (): string => {
    const { group, topic } = this.#parts
    const flags = { "--topic": topic, "--shift-by": 0, "--execute": true }
    const reset = command("chronik-effect group reset", nameOr(group, "GROUP"), flags)
    return `To go on without them, stop the group's consumers, and run "${reset}".`
  }
}
