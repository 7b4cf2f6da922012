/** One partition of a consumer, between the member's orders, the reader's feed and the fiber of the caller. */
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Member } from "@chronik-effect/client/consume/Member.ts"
import type { Range, RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import type { Feed, Reader } from "@chronik-effect/client/consume/Reader.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { command, nameOr } from "@chronik-effect/core/text/Command.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Exit from "effect/Exit"
import type * as Fiber from "effect/Fiber"
import type { Claim, JoinOptions, Page, Problem } from "../api/Engine.ts"
import type { PageBudget } from "./PageBudget.ts"
import { type DecodedPage, pagesOf } from "./Pages.ts"
import { run } from "./Problems.ts"
import type { SpareBuffers } from "./SpareBuffers.ts"

/** How long a stop waits for a handler before it says so. */
const SILENT_STOP_MS = 5_000

export interface ClaimParts extends Pick<JoinOptions, "topic" | "group" | "onClaim" | "onWarning"> {
  readonly topicId: string
  readonly member: Member
  readonly reader: Reader
  readonly buffers: SpareBuffers
  readonly budget: PageBudget<Claim>
  readonly onRelease: (partition: number) => void
}

interface Reading {
  readonly read: RangeRead
  readonly pages: Iterator<DecodedPage | Problem>
  /** Whether its last page has been taken. */
  isOver: boolean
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
  #reading: Reading | undefined
  /** Ends the wait for a turn. */
  #endWait: (() => void) | undefined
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
    const { topic, topicId, reader, member } = this.#parts
    this.#range = { topic, topicId, partition: this.partition, from: start.value, end: Number.POSITIVE_INFINITY }
    this.#feed = reader.open({ ...this.#range, lastEpoch: member.lastEpochs.get(this.partition) })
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
    const notify = Effect.sync(() =>
      onWarning(
        `A stop waits for the handler of ${topic}-${this.partition} in group ${group}, for up to ${timeoutMs} ms.`
      )
    )
    this.#timers.push(Effect.runFork(Effect.delay(expire, Math.max(1, timeoutMs))))
    if (timeoutMs > SILENT_STOP_MS) this.#timers.push(Effect.runFork(Effect.delay(notify, SILENT_STOP_MS)))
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
    const { budget, buffers } = this.#parts
    budget.release(this)
    if (this.#reading?.isOver) {
      buffers.giveBack(this.#reading.read)
      this.#reading = undefined
    }
    if (!this.isStopping) this.#reading ??= await this.#takeRead()
    if (this.isStopping) return undefined
    await new Promise<void>((resolve) => {
      this.#endWait = resolve
      budget.request(this, resolve)
    })
    return this.isStopping ? undefined : this.#nextPage(this.#reading!)
  }

  /** Returns undefined only if the claim is stopping. */
  async #takeRead(): Promise<Reading | undefined> {
    const taking = Effect.flatMap(Deferred.await(this.#opened), ({ take }) => Effect.mapError(take, this.#explain))
    const read = await run(this.#unlessStopped(taking))
    if (read === undefined) return undefined
    const range = this.#range!
    this.#range = { ...range, from: read.nextOffset }
    if (read.epochs !== undefined) this.#parts.member.lastEpochs.set(this.partition, read.epochs.last)
    return { read, pages: pagesOf(range, read, this.#advice), isOver: false }
  }

  #nextPage(reading: Reading): Page {
    const next = reading.pages.next()
    assert(next.done !== true, "the last page of a read reaches its end")
    const page = next.value
    if ("_tag" in page) throw page
    reading.isOver = page.end === reading.read.nextOffset
    this.#parts.budget.resize(this, reading.read.receivedBytes + page.decodedBytes)
    return page
  }

  finish(offset: number): void {
    this.#parts.member.finish(this.partition, offset)
  }

  release(): void {
    this.#isReleased = true
    this.#beginStop()
    this.#feed?.close()
    this.#parts.budget.release(this)
    for (const timer of this.#timers) timer.interruptUnsafe()
    this.#parts.onRelease(this.partition)
  }

  #beginStop(): void {
    this.isStopping = true
    Deferred.doneUnsafe(this.#stopped, Effect.undefined)
    this.#endWait?.()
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
