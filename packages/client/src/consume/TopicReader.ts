/**
 * Reads a topic from all of its leaders concurrently. Each round sends one fetch to every leader, and long-polls if
 * there are no records yet.
 *
 * **Bounds** A round fetches at most `BYTES_MAX` per leader, and decodes no batch beyond `DECODED_BYTES_MAX`. Nothing is
 * fetched until the caller starts the next round.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { lostRecordsError, requireEnds } from "../admin/LogBounds.ts"
import type { Bound } from "../admin/LogOffsets.ts"
import * as Admin from "../admin/TopicAdmin.ts"
import { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { startOfLast } from "./LastRecords.ts"
import { pageOf } from "./Page.ts"
import { hasMoved, type Range, type Read, readNext, readRound } from "./RangeReader.ts"

export type StartAt =
  | { readonly _tag: "Time"; readonly timestampMs: number }
  | { readonly _tag: "Offset"; readonly offset: number }
  /** A number of records before the end. */
  | { readonly _tag: "Last"; readonly count: number }

/** Returns the offset to start at, clamped to the offsets that are readable at the isolation level. */
export const firstOffset = (
  client: KafkaClient,
  topic: string,
  partition: number,
  start: StartAt,
  isolationLevel: number = READ_COMMITTED,
  knownEnd?: number
): Effect.Effect<number, ClientError> =>
  Effect.gen(function* () {
    if (start._tag === "Last")
      return yield* startOfLast(client, topic, partition, start.count, isolationLevel, knownEnd)
    const at = (timestamp: number) => Admin.listOffset(client, topic, partition, timestamp)
    const first = yield* at(Admin.EARLIEST)
    const end = knownEnd ?? (yield* Admin.listOffset(client, topic, partition, Admin.LATEST, isolationLevel))
    if (start._tag === "Offset") return Math.min(end, Math.max(first, start.offset))
    const found = yield* at(start.timestampMs)
    return found < 0 ? end : found
  })

export interface FoundRecord extends ReadRecord {
  readonly partition: number
}

const BYTES_MAX = 1024 * 1024
const DECODED_BYTES_MAX = 16 * BYTES_MAX
const READ_COMMITTED = 1
/**
 * The long-poll time of a round with one leader, and with several. The second is shorter, because an idle leader delays
 * the other leaders' records by this long.
 */
const SINGLE_LEADER_WAIT_MS = 500
const WAIT_MS = 100
/** A download from the archive gets twice the client's timeout. */
const SLOW_ARCHIVE = { times: 1, while: ({ kind }: ClientError): boolean => kind === "timeout" }

const deletedError = ({ topic, partition, from, end }: Range, { nextOffset }: Read): ClientError =>
  lostRecordsError(
    `Offsets ${from} to ${Math.min(end, nextOffset) - 1} of ${topic}-${partition} were deleted before they were read, ` +
      "by retention or on request."
  )

interface Known {
  readonly topicId?: string
  readonly ends?: ReadonlyMap<number, Bound> | undefined
}

export class TopicReader {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #ends: ReadonlyMap<number, Bound> | undefined
  #topicId: string | undefined
  /** The next offset of each partition that is read. */
  readonly positions: Map<number, number>

  /**
   * With `ends`, the reader fails if unread records are deleted or truncated. Otherwise it follows the topic, passes over
   * deleted records, and starts a truncated partition over.
   */
  constructor(client: KafkaClient, topic: string, positions: Map<number, number>, { topicId, ends }: Known = {}) {
    this.#client = client
    this.#topic = topic
    this.#topicId = topicId
    this.#ends = ends
    this.positions = positions
  }

  /** Fetches the next records of `partitions`, which must be below their ends. With ends, it advances or fails. */
  round(partitions: ReadonlyArray<number>): Effect.Effect<ReadonlyArray<FoundRecord>, ClientError> {
    return Effect.gen({ self: this }, function* (this: TopicReader) {
      if (partitions.length === 0) return []
      const [client, topic] = [this.#client, this.#topic]
      const placement = yield* client.placement(topic)
      this.#topicId ??= placement.topicId
      const topicId = this.#topicId
      const ranges = partitions.map((partition) => {
        const end = this.#ends?.get(partition)?.offset ?? Number.POSITIVE_INFINITY
        return { topic, topicId, partition, from: this.positions.get(partition)!, end }
      })
      const leaders = new Set(partitions.map((partition) => placement.partitions[partition]?.leaderId))
      const maxWaitMs = leaders.size === 1 ? SINGLE_LEADER_WAIT_MS : WAIT_MS
      const options = { maxBytes: BYTES_MAX, responseBytes: BYTES_MAX, maxWaitMs, skipsGap: true }
      const reads = yield* readRound(client, ranges, options)
      const startsOver = (read: Read | ClientError): boolean =>
        this.#ends === undefined && read instanceof ClientError && read.code === ErrorCode.OFFSET_OUT_OF_RANGE
      if (!reads.some(hasMoved)) {
        for (const read of reads)
          if (read instanceof ClientError && !read.retriable && !startsOver(read)) return yield* read
        if (this.#ends !== undefined)
          reads[0] = yield* Effect.retry(readNext(client, ranges[0]!, options), SLOW_ARCHIVE)
      }
      const moved = new Map<number, Bound>()
      const found: Array<FoundRecord> = []
      let room = DECODED_BYTES_MAX
      for (const [at, range] of ranges.entries()) {
        const read = reads[at]!
        // Damage is reported at once. Another error returns in a round in which no partition advances.
        if (read instanceof ClientError && read.kind === "protocol") return yield* read
        if (startsOver(read))
          this.positions.set(range.partition, yield* Admin.listOffset(client, topic, range.partition, Admin.EARLIEST))
        if (read instanceof ClientError || room <= 0) continue
        const end = this.#ends?.get(range.partition)
        if (end !== undefined && read.state === "deleted") return yield* deletedError(range, read)
        if (end !== undefined && hasMoved(read)) moved.set(range.partition, end)
        const page = pageOf(read, range, room)
        if (page instanceof ClientError) return yield* page
        for (const record of page.records) found.push({ partition: range.partition, ...record })
        room -= page.bytes
        this.positions.set(range.partition, page.end)
      }
      yield* requireEnds(client, topic, moved)
      return found
    })
  }
}
