/** Sends a list of records, and says what has become of each. */
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as Cause from "effect/Cause"
import * as Effect from "effect/Effect"
import type * as Exit from "effect/Exit"
import type { ClientError } from "../connection/ClientError.ts"
import type { BatchingProducer } from "./BatchingProducer.ts"
import { type Pending, type SendOptions, type Stored, sizeOf } from "./Pending.ts"

export type Outgoing = RecordInput & Pick<SendOptions, "partition" | "compress">

export type Fate = Stored | "not stored" | "may be stored"

export interface Report {
  /** In the order of the records. */
  readonly fates: ReadonlyArray<Fate>
  /** The first failure. Without one, all records are stored. */
  readonly error: ClientError | undefined
}

class Run {
  readonly fates: Array<Fate>
  open: number
  isStopped = false
  cause: Cause.Cause<ClientError> | undefined
  onEnd: () => void = () => {}
  readonly #producer: BatchingProducer

  constructor(producer: BatchingProducer, count: number) {
    this.#producer = producer
    this.fates = new Array<Fate>(count).fill("not stored")
    this.open = count
  }

  stop(): void {
    this.isStopped = true
    this.#producer.withdrawals.note()
  }
}

/** The most that `sizeOf` leaves out: the lengths of each header, and two more bytes per character of its key. */
function headerSlackOf({ headers }: RecordInput): number {
  let bytes = 0
  if (headers !== undefined) for (const { key } of headers) bytes += 10 + 2 * key.length
  return bytes
}

class Entry implements Pending {
  readonly record: Outgoing
  readonly key: Pending["key"]
  readonly bytes: number
  readonly partition: number | undefined
  readonly #run: Run
  readonly #at: number

  constructor(run: Run, at: number, record: Outgoing, partition: number | undefined) {
    this.record = record
    this.key = record.key
    this.bytes = sizeOf(record) + headerSlackOf(record)
    this.partition = partition
    this.#run = run
    this.#at = at
  }

  get create(): boolean {
    return false
  }

  get compress(): boolean | undefined {
    return this.record.compress
  }

  get isWithdrawn(): boolean {
    return this.#run.isStopped
  }

  settle(result: Exit.Exit<Stored, ClientError>, mayBeStored = false): void {
    const run = this.#run
    if (result._tag === "Success") run.fates[this.#at] = result.value
    else {
      if (mayBeStored) run.fates[this.#at] = "may be stored"
      run.cause ??= result.cause
      if (!run.isStopped) run.stop()
    }
    if (--run.open === 0) run.onEnd()
  }
}

/**
 * The topic must exist. The first failure withdraws all other records, so that a partition has no gap, and the report
 * waits for the responses that are still due. `partitionOf` is for the records that name none.
 */
export const trySendAll = (
  producer: BatchingProducer,
  topic: string,
  records: ReadonlyArray<Outgoing>,
  partitionOf?: (record: Outgoing) => number | undefined
): Effect.Effect<Report> =>
  Effect.withFiber(({ context }) =>
    Effect.callback<Report>((resume) => {
      const run = new Run(producer, records.length)
      run.onEnd = () => {
        const { fates, cause } = run
        if (cause !== undefined && Cause.hasDies(cause)) resume(Effect.orDie(Effect.failCause(cause)))
        else resume(Effect.succeed({ fates, error: cause?.reasons.find(Cause.isFailReason)?.error }))
      }
      if (records.length === 0) run.onEnd()
      for (let at = 0; at < records.length; at++) {
        const record = records[at]!
        producer.enqueue(topic, new Entry(run, at, record, record.partition ?? partitionOf?.(record)), context)
      }
      return Effect.sync(() => run.stop())
    })
  )

/** Like `trySendAll`, but fails with the first failure. */
export const sendAll = (...args: Parameters<typeof trySendAll>): Effect.Effect<ReadonlyArray<Stored>, ClientError> =>
  Effect.flatMap(trySendAll(...args), ({ fates, error }) => error ?? Effect.succeed(fates as ReadonlyArray<Stored>))
