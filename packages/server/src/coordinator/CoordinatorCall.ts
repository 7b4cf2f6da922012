/**
 * One request's call to a coordinator shard, from its arrival to its response. The call tells the request's `Stages`
 * what it is waiting for, and at the end what it waited for the longest.
 */
import type { Caller } from "@chronik-effect/core/memory/RecentAdders.ts"
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Deferred, type Effect, Exit } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { Dependency } from "../observe/Recorder.ts"
import type { Holder, Stages } from "../observe/RequestStages.ts"

/** The actor of the shard that is called. */
export interface Callee extends Holder {
  readonly depth: number
  readonly handled: number
}

/** A shorter wait before the state machine sees a request is normal, and is not reported. */
const LONG_WAIT_MICROS = 5_000

const behind = (messages: number): string =>
  messages === 0
    ? "first in the mailbox"
    : `behind ${messages} ${messages === 1 ? "message" : "messages"} in the mailbox`

export class CoordinatorCall<A> implements Holder {
  readonly #reply = Deferred.makeUnsafe<A>()
  /** Describes why the state machine has not responded. Set while the state machine delays the response. */
  delayedBy: (() => string | undefined) | undefined
  /** What ended a wait in the state machine. */
  #waitedFor: string | undefined
  readonly #callee: Callee
  readonly #stages: Stages
  readonly #rejection: (errorCode: ErrorCode) => A
  readonly #calledMicros = monotonicMicros()
  #receivedMicros = 0
  /** The number of messages that were ahead of this one, or undefined while it waits for the shard to load. */
  #ahead: number | undefined
  #handledAtSend = 0
  #loadingMicros = 0

  constructor(callee: Callee, stages: Stages, rejection: (errorCode: ErrorCode) => A) {
    this.#callee = callee
    this.#stages = stages
    this.#rejection = rejection
    stages.called(Dependency.coordinator, this)
  }

  get name(): string {
    return this.#callee.name
  }

  get caller(): Caller | undefined {
    return this.#stages.caller
  }

  get isDone(): boolean {
    return Deferred.isDoneUnsafe(this.#reply)
  }

  get response(): Effect.Effect<A> {
    return Deferred.await(this.#reply)
  }

  /** Records that the wait for the shard to load has ended. */
  loaded(): void {
    this.#loadingMicros = monotonicMicros() - this.#calledMicros
  }

  /** Records that the call is about to enter the mailbox. */
  sending(): void {
    this.#ahead = this.#callee.depth
    this.#handledAtSend = this.#callee.handled
  }

  received(nowMicros: number): void {
    this.#receivedMicros = nowMicros
  }

  /** Records that the state machine has responded after a delay. `waitedFor` is set if it waited for other clients. */
  delayEnded(waitedFor: string | undefined): void {
    this.delayedBy = undefined
    this.#waitedFor = waitedFor
    if (waitedFor !== undefined) this.#stages.intendedMicros = monotonicMicros() - this.#receivedMicros
  }

  waitsFor(): string | undefined {
    const shardWait = this.#callee.waitsFor()
    if (this.#receivedMicros !== 0) return this.delayedBy?.() ?? shardWait
    if (this.#ahead === undefined) return shardWait
    const place = behind(Math.max(0, this.#ahead - (this.#callee.handled - this.#handledAtSend)))
    return shardWait === undefined ? place : `${place}, and ${shardWait}`
  }

  succeed(value: A): void {
    if (this.isDone) return
    const stages = this.#stages
    const { holder } = stages
    stages.waitedFor = this.#longestWait() ?? stages.waitedFor
    stages.returned()
    // A request for several groups makes concurrent calls, and still waits for the latest one.
    if (holder !== this) stages.holder = holder
    Deferred.doneUnsafe(this.#reply, Exit.succeed(value))
  }

  reject(errorCode: ErrorCode): void {
    this.succeed(this.#rejection(errorCode))
  }

  #longestWait(): string | undefined {
    const nowMicros = monotonicMicros()
    const beforeMicros = (this.#receivedMicros || nowMicros) - this.#calledMicros
    const afterMicros = nowMicros - this.#calledMicros - beforeMicros
    if (beforeMicros < LONG_WAIT_MICROS || beforeMicros < afterMicros) return this.#waitedFor
    if (this.#ahead === undefined || this.#loadingMicros * 2 > beforeMicros) return `${this.name} was loading its log`
    return `the request was ${behind(this.#ahead)} of ${this.name}, which was busy with earlier work`
  }
}
