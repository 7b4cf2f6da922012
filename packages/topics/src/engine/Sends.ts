/** Passes the records of `send` to the producer, and collects their results. It creates no fiber. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import {
  type BatchingProducer,
  type Pending,
  type Stored,
  sizeOf
} from "@chronik-effect/client/produce/BatchingProducer.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type * as Exit from "effect/Exit"
import * as Latch from "effect/Latch"
import type { Content, Engine, Problem } from "../api/Engine.ts"
import type { Sent } from "../api/Types.ts"
import { CLOSED, problemOf } from "./Problems.ts"

type Done = (result: ReadonlyArray<Sent> | Problem) => void

class Call {
  isWithdrawn = false
  readonly #topic: string
  readonly #sent: Array<Sent>
  readonly #done: Done
  #waiting: number
  #stored = 0
  #cause: Cause.Cause<ClientError> | undefined

  constructor(topic: string, count: number, done: Done) {
    this.#topic = topic
    this.#sent = new Array(count)
    this.#waiting = count
    this.#done = done
  }

  settle(index: number, result: Exit.Exit<Stored, ClientError>): void {
    if (result._tag === "Success") {
      this.#sent[index] = { topic: this.#topic, partition: result.value.partition, offset: result.value.offset }
      this.#stored++
    } else this.#cause ??= result.cause
    if (--this.#waiting === 0) this.#done(this.#cause === undefined ? this.#sent : this.#problem(this.#cause))
  }

  #problem(cause: Cause.Cause<ClientError>): Problem {
    const error = Cause.findError(cause)
    const problem: Problem =
      error._tag === "Success"
        ? problemOf(error.success)
        : { _tag: "Problem", code: "BROKER", message: Cause.pretty(cause), reason: { _tag: "broker-unavailable" } }
    if (this.#stored === 0) return problem
    return {
      ...problem,
      message: `Only ${this.#stored} of ${this.#sent.length} records were confirmed. ${problem.message}`
    }
  }
}

class PendingRecord implements Pending {
  readonly record: Content
  readonly key: Content["key"]
  readonly bytes: number
  /** A dead letter's topic must not come back with the broker's defaults. */
  readonly create: boolean
  /** Its original may have fitted only because it was compressed. */
  readonly compress: boolean
  readonly #call: Call
  readonly #index: number

  constructor(call: Call, index: number, record: Content, isDeadLetter: boolean) {
    this.record = record
    this.key = record.key
    this.bytes = sizeOf(record)
    this.create = !isDeadLetter
    this.compress = isDeadLetter
    this.#call = call
    this.#index = index
  }

  get isWithdrawn(): boolean {
    return this.#call.isWithdrawn
  }

  settle(result: Exit.Exit<Stored, ClientError>): void {
    this.#call.settle(this.#index, result)
  }
}

const nothing = (): void => {}

export class Sends {
  readonly #producer: BatchingProducer
  readonly #drained = Latch.makeUnsafe()
  /** The calls whose callers still wait. */
  #waiting = 0
  #isClosed = false

  constructor(producer: BatchingProducer) {
    this.#producer = producer
  }

  readonly send: Engine["send"] = (topic, records, done, isDeadLetter = false) => {
    if (this.#isClosed || records.length === 0) {
      done(this.#isClosed ? CLOSED : [])
      return nothing
    }
    let isOver = false
    const call = new Call(topic, records.length, (result) => {
      if (isOver) return
      isOver = true
      this.#end()
      done(result)
    })
    this.#waiting++
    for (let index = 0; index < records.length; index++)
      this.#producer.enqueue(topic, new PendingRecord(call, index, records[index]!, isDeadLetter))
    return () => {
      if (isOver) return
      isOver = call.isWithdrawn = true
      this.#producer.withdrawals.note()
      this.#end()
    }
  }

  /** Takes no more records, and waits until each has its result. The producer fails those that it cannot store in time. */
  readonly close: Effect.Effect<void> = Effect.suspend(() => {
    this.#isClosed = true
    return this.#waiting === 0 ? Effect.void : this.#drained.await
  })

  #end(): void {
    if (--this.#waiting === 0 && this.#isClosed) this.#drained.openUnsafe()
  }
}
