/**
 * Reads the records of a topic's partitions page by page.
 *
 * **Bounds** A page ends after the batch that brings it to `PAGE_BYTES`. Later batches wait as they were fetched, because
 * a compressed batch can be a thousand times its size.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { lostRecordsError, requireEnds } from "../admin/LogBounds.ts"
import { type Bound, readOffsets, START } from "../admin/LogOffsets.ts"
import { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { sizeOf } from "../produce/BatchingProducer.ts"
import { recordsIn } from "./Fetch.ts"
import type { Range, RangeRead } from "./RangeRead.ts"
import { Reader } from "./Reader.ts"
import { TopicFeeds } from "./TopicFeeds.ts"

export interface FoundRecord extends ReadRecord {
  readonly partition: number
}

export interface PagesOptions {
  readonly topic: string
  readonly topicId: string
  /** The first offset of each partition to read. */
  readonly starts: ReadonlyMap<number, number>
  /**
   * With ends, the read fails if unread records are deleted or truncated. Otherwise it follows the topic, passes over
   * deleted records, and starts a truncated partition over.
   */
  readonly ends?: ReadonlyMap<number, Bound> | undefined
  /** Returns the wanted records of a batch that are in the range. Default: all of them. */
  readonly select?:
    | ((batch: Uint8Array, range: Range) => Effect.Effect<ReadonlyArray<ReadRecord> | ClientError>)
    | undefined
}

const BUDGET_BYTES = 8 * 1024 * 1024
const PAGE_BYTES = 1024 * 1024

const deletedError = ({ topic, partition, from, end }: Range, { nextOffset }: RangeRead): ClientError =>
  lostRecordsError(
    `Offsets ${from} to ${Math.min(end, nextOffset) - 1} of ${topic}-${partition} were deleted before they were read, ` +
      "by retention or on request."
  )

export class TopicPages {
  readonly #client: KafkaClient
  readonly #options: PagesOptions
  readonly #feeds: TopicFeeds
  /** The batches of the last round. The next one to decode is last. */
  #batches: Array<{ readonly batch: Uint8Array; readonly range: Range }> = []
  /** It is reported after the batches. */
  #error: ClientError | undefined

  constructor(client: KafkaClient, scope: Scope.Scope, options: PagesOptions) {
    this.#client = client
    this.#options = options
    this.#feeds = new TopicFeeds(new Reader(client, scope, { budgetBytes: BUDGET_BYTES }))
    const { topic, topicId, starts, ends } = options
    for (const [partition, from] of starts)
      this.#feeds.open({ topic, topicId, partition, from, end: ends?.get(partition)?.offset ?? Infinity })
  }

  get isDone(): boolean {
    return this.#feeds.size === 0 && this.#batches.length === 0 && this.#error === undefined
  }

  /** Returns the next page, which may be empty. */
  readonly next: Effect.Effect<ReadonlyArray<FoundRecord>, ClientError> = Effect.gen(
    { self: this },
    function* (this: TopicPages) {
      if (this.#batches.length === 0 && !this.isDone) yield* this.#error ?? this.#round()
      const { select } = this.#options
      const page: Array<FoundRecord> = []
      for (let bytes = 0; bytes < PAGE_BYTES && this.#batches.length > 0;) {
        const { batch, range } = this.#batches.pop()!
        const records = select === undefined ? recordsIn([batch], range) : yield* select(batch, range)
        if (records instanceof ClientError) return yield* records
        for (const record of records) {
          page.push({ partition: range.partition, ...record })
          bytes += sizeOf(record)
        }
      }
      return page
    }
  )

  #round(): Effect.Effect<void, ClientError> {
    const { topic, ends } = this.#options
    return Effect.gen({ self: this }, function* (this: TopicPages) {
      const moved = new Map<number, Bound>()
      const truncated: Array<Range> = []
      for (const { range, read } of yield* Effect.andThen(this.#feeds.ready, this.#feeds.round)) {
        const end = ends?.get(range.partition)
        if (read instanceof ClientError) {
          if (end === undefined && read.code === ErrorCode.OFFSET_OUT_OF_RANGE) truncated.push(range)
          else this.#error ??= read
        } else if (end !== undefined && read.state === "deleted") this.#error ??= deletedError(range, read)
        else {
          if (end !== undefined) moved.set(range.partition, end)
          for (const batch of read.batches) this.#batches.push({ batch, range })
        }
      }
      this.#batches.reverse()
      if (moved.size > 0) yield* requireEnds(this.#client, topic, moved)
      if (truncated.length === 0) return
      for (const [at, { from }] of (yield* readOffsets(this.#client, truncated, { from: START })).entries())
        this.#feeds.open({ ...truncated[at]!, from })
    })
  }
}
