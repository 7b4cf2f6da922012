/** Reads the partitions that `consume` has, prints their records, and knows how far it has printed. */
import { readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { brokerError, ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { firstOffsets, type StartAt } from "@chronik-effect/client/consume/FirstOffsets.ts"
import { openTransactionAt } from "@chronik-effect/client/consume/OpenTransactions.ts"
import type { Range, RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import { Reader } from "@chronik-effect/client/consume/Reader.ts"
import { type Taken, TopicFeeds } from "@chronik-effect/client/consume/TopicFeeds.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import { type HiddenRecords, READ_UNCOMMITTED_ADVICE, warnOfHidden } from "./ConsumeHidden.ts"
import type { ConsumeOutput } from "./ConsumeOutput.ts"
import { startWarnings } from "./ConsumeStart.ts"

const HIDDEN_WARNING_MS = 10_000

export type Committed = ReadonlyArray<{ readonly topic: string; readonly partition: number; readonly offset: number }>

export interface RunOptions {
  readonly client: KafkaClient
  readonly topic: string
  readonly topicId: string
  readonly isolationLevel: number
  readonly isJson: boolean
  readonly output: ConsumeOutput
  /** The end offset of each partition, which `hidden` may raise. Undefined with `--follow`. */
  readonly ends: ReadonlyMap<number, number> | undefined
  readonly hidden: HiddenRecords
}

function deletedError({ topic, partition, from }: Range, { nextOffset }: RangeRead): ClientError {
  const detail = `Offsets ${from} to ${nextOffset - 1} were deleted before they were read, by retention or on request`
  return brokerError(ErrorCode.OFFSET_OUT_OF_RANGE, `Fetching ${topic}-${partition} at ${from}`, detail)
}

export class ConsumeRun {
  readonly options: RunOptions
  /** The offset after the printed records of each partition that is being read. A group resumes from there. */
  readonly positions: Map<number, number> = new Map()
  readonly #feeds: TopicFeeds
  /** When to warn about each partition whose records an open transaction hides. Infinity after the warning. */
  readonly #hiddenDueMs = new Map<number, number>()
  /** What each partition was last said to wait for. Partitions that wait for the same thing share a warning. */
  readonly #waits = new Map<number, string>()

  constructor(options: RunOptions) {
    this.options = options
    const { client, isolationLevel } = options
    const onWaiting = ({ partition }: Range, { message }: ClientError): void => {
      if (!this.#waits.values().some((said) => said === message)) warn(`Still waiting: ${message}`)
      this.#waits.set(partition, message)
    }
    const onCurrent = (range: Range, read: RangeRead): void => this.#noteCurrent(range, read)
    this.#feeds = new TopicFeeds(new Reader(client, client.scope, { isolationLevel, onWaiting, onCurrent }))
  }

  /** Whether no partition is being read. */
  get isIdle(): boolean {
    return this.#feeds.size === 0
  }

  /** Starts to read the partitions, at their committed offsets or else at `from`. */
  seek(partitions: ReadonlyArray<number>, from: StartAt, committed: Committed): Effect.Effect<void, ClientError> {
    const { client, topic, topicId, isolationLevel } = this.options
    return Effect.gen({ self: this }, function* (this: ConsumeRun) {
      const known = new Map(committed.filter((one) => one.topic === topic).map((one) => [one.partition, one.offset]))
      const own = partitions.filter((partition) => !known.has(partition))
      const found = yield* firstOffsets(client, { topic, topicId, partitions: own, isolationLevel }, from)
      const offsets = new Map([...known, ...own.map((partition, at) => [partition, found[at]!] as const)])
      const mayFollowGap = from._tag === "Time" && from.timestampMs >= 0 ? own.filter((_, at) => found[at]! > 0) : []
      const places = mayFollowGap.map((partition) => ({ topic, partition }))
      const logs = yield* readOffsets(client, places, { start: START })
      const cut = new Set(mayFollowGap.filter((partition, at) => offsets.get(partition) === logs[at]!.start))
      const starts = partitions.map((partition) => ({
        partition,
        offset: offsets.get(partition)!,
        isCommitted: known.has(partition),
        followsDeleted: cut.has(partition)
      }))
      for (const { partition, offset } of starts) this.positions.set(partition, offset)
      for (const warning of startWarnings(topic, from, starts)) warn(warning)
      this.#openFeeds()
    })
  }

  drop(partition: number): void {
    this.positions.delete(partition)
    this.#feeds.close(partition)
  }

  /** Completes once `printSome` has records, or an error. */
  get ready(): Effect.Effect<void> {
    return this.#feeds.ready
  }

  /** Prints what has arrived. */
  readonly printSome: Effect.Effect<void, ClientError | CliFailure> = Effect.suspend(() =>
    Effect.flatMap(this.#feeds.round, (taken) => this.#print(taken))
  )

  /** Whether it has reached every end. Before that, it waits a little for the transactions that hide records. */
  readonly isFinished: Effect.Effect<boolean, ClientError> = Effect.suspend(() =>
    this.isIdle
      ? Effect.map(this.options.hidden.poll(this.positions), (isWaiting) => {
          this.#openFeeds()
          return !isWaiting
        })
      : Effect.succeed(false)
  )

  #openFeeds(): void {
    const { topic, topicId, ends } = this.options
    for (const [partition, from] of this.positions)
      this.#feeds.open({ topic, topicId, partition, from, end: ends?.get(partition) ?? Number.POSITIVE_INFINITY })
  }

  #print(taken: ReadonlyArray<Taken>): Effect.Effect<void, ClientError | CliFailure> {
    const { output } = this.options
    const accepted: Array<readonly [partition: number, offset: number]> = []
    // A position moves only once its records are printed.
    const settle = Effect.map(output.flush, () => {
      for (const [partition, offset] of accepted.splice(0)) this.positions.set(partition, offset)
    })
    const adding = Effect.gen({ self: this }, function* (this: ConsumeRun) {
      for (const { range, read } of taken) {
        if (output.remaining === 0) return
        if (read instanceof ClientError) return yield* read
        if (read.state === "deleted") return yield* deletedError(range, read)
        this.#hiddenDueMs.delete(range.partition)
        this.#waits.delete(range.partition)
        accepted.push([range.partition, (yield* output.add(read.batches, range)) ?? read.nextOffset])
        if (!output.isBuffering) yield* settle
      }
    })
    return Effect.andThen(
      Effect.tapError(adding, (error) => (error instanceof ClientError ? settle : Effect.void)),
      settle
    )
  }

  #noteCurrent(range: Range, { stableOffset, highWatermark }: RangeRead): void {
    const { client, isJson } = this.options
    const hidden = openTransactionAt(range, stableOffset, highWatermark)
    this.#waits.delete(range.partition)
    if (hidden.length === 0) return void this.#hiddenDueMs.delete(range.partition)
    const nowMs = performance.now()
    const dueMs = this.#hiddenDueMs.getOrInsert(range.partition, nowMs + Math.min(HIDDEN_WARNING_MS, client.timeoutMs))
    if (nowMs < dueMs) return
    warnOfHidden(hidden, isJson, READ_UNCOMMITTED_ADVICE)
    this.#hiddenDueMs.set(range.partition, Number.POSITIVE_INFINITY)
  }
}
