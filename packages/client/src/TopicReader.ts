/**
 * Reads a topic from all of its leaders concurrently. Each round sends one fetch to every leader, and long-polls if
 * there are no records yet.
 *
 * **Bounds** A round returns at most `BYTES_MAX` per leader, and nothing is fetched until the caller starts the next
 * round.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import * as Admin from "./Admin.ts"
import { brokerError, type ClientError, clientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"
import { type FetchedRecords, recordsOf, visitBatches } from "./Fetch.ts"
import type { KafkaClient } from "./KafkaClient.ts"

export type StartAt =
  | { readonly _tag: "Time"; readonly timestampMs: number }
  | { readonly _tag: "Offset"; readonly offset: number }
  /** A number of offsets before the end. */
  | { readonly _tag: "Last"; readonly count: number }

/** Returns the offset to start at, clamped to the offsets that are readable at the isolation level. */
export const firstOffset = (
  client: KafkaClient,
  topic: string,
  partition: number,
  start: StartAt,
  isolationLevel: number = READ_COMMITTED
): Effect.Effect<number, ClientError> =>
  Effect.gen(function* () {
    const at = (timestamp: number) => Admin.listOffset(client, topic, partition, timestamp)
    const first = yield* at(Admin.EARLIEST)
    const end = yield* Admin.listOffset(client, topic, partition, Admin.LATEST, isolationLevel)
    if (start._tag === "Offset") return Math.min(end, Math.max(first, start.offset))
    if (start._tag === "Last") return Math.max(first, end - start.count)
    const found = yield* at(start.timestampMs)
    return found < 0 ? end : found
  })

export interface FoundRecord extends ReadRecord {
  readonly partition: number
}

const BYTES_MAX = 1024 * 1024
const READ_COMMITTED = 1
/**
 * The long-poll time of a round with one leader, and with several. The second is shorter, because an idle leader delays
 * the other leaders' records by this long.
 */
const SINGLE_LEADER_WAIT_MS = 500
const WAIT_MS = 100

const STALE_LEADER_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.OFFSET_NOT_AVAILABLE
])

export class TopicReader {
  readonly #client: KafkaClient
  readonly #topic: string
  /** The next offset of each partition that is read. */
  readonly positions: Map<number, number>
  /** Whether a quota may have withheld records in the last round. */
  wasThrottled = false
  #stale = false

  constructor(client: KafkaClient, topic: string, positions: Map<number, number>) {
    this.#client = client
    this.#topic = topic
    this.positions = positions
  }

  /** Fetches the next records of all `partitions`. The result is empty if none arrived within the long-poll time. */
  round(partitions: ReadonlyArray<number>): Effect.Effect<ReadonlyArray<FoundRecord>, ClientError> {
    return Effect.gen({ self: this }, function* (this: TopicReader) {
      const { topicId, partitions: known } = yield* this.#client.placement(this.#topic, this.#stale)
      this.#stale = false
      this.wasThrottled = false
      const leaders = Map.groupBy(
        partitions,
        (partition) => known.find((one) => one.partitionIndex === partition)?.leaderId
      )
      const waitMs = leaders.size === 1 ? SINGLE_LEADER_WAIT_MS : WAIT_MS
      const parts = yield* Effect.forEach(
        leaders.values(),
        (led) =>
          this.#client.atLeader(this.#topic, led[0]!, (connection) => this.#fetch(connection, topicId, led, waitMs)),
        { concurrency: "unbounded" }
      )
      return parts.flat()
    })
  }

  #fetch(
    connection: Connection,
    topicId: string,
    partitions: ReadonlyArray<number>,
    maxWaitMs: number
  ): Effect.Effect<ReadonlyArray<FoundRecord>, ClientError> {
    return Effect.gen({ self: this }, function* (this: TopicReader) {
      const request = {
        maxWaitMs,
        minBytes: 1,
        maxBytes: BYTES_MAX,
        isolationLevel: READ_COMMITTED,
        topics: [
          {
            topic: this.#topic,
            topicId,
            partitions: partitions.map((partition) => ({
              partition,
              fetchOffset: this.positions.get(partition)!,
              partitionMaxBytes: BYTES_MAX
            }))
          }
        ]
      }
      const response = yield* connection.request(FetchApi, request, maxWaitMs)
      if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "Fetch")
      this.wasThrottled ||= response.throttleTimeMs > 0
      const found: Array<FoundRecord> = []
      let failure: ClientError | undefined
      for (const partition of response.responses[0]?.partitions ?? []) {
        const { partitionIndex, errorCode, records } = partition
        if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
          // Retention has overtaken this reader, so it continues at the log start offset.
          const first = yield* Admin.listOffset(this.#client, this.#topic, partitionIndex, Admin.EARLIEST)
          this.positions.set(partitionIndex, first)
        } else if (STALE_LEADER_ERRORS.has(errorCode)) this.#stale = true
        else if (errorCode !== ErrorCode.NONE) {
          failure ??= brokerError(errorCode, `Fetching ${this.#topic}-${partitionIndex}`)
        } else if (records !== null && records.length > 0) {
          const problem = this.#collect(partitionIndex, partition, found)
          if (problem !== undefined) return yield* problem
        }
      }
      // The positions have passed the records that were found, so a retry would skip them.
      return failure === undefined || found.length > 0 ? found : yield* failure
    })
  }

  #collect(partition: number, fetched: FetchedRecords, found: Array<FoundRecord>): ClientError | undefined {
    const from = this.positions.get(partition)!
    const next = visitBatches(fetched, from, (batch, pos) => {
      const reader = recordsOf(batch, pos)
      if (!("next" in reader)) return reader
      while (reader.next()) {
        if (reader.offset < from) continue
        const { offset, timestamp } = reader
        found.push({
          partition,
          offset,
          timestamp,
          key: reader.key(),
          value: reader.value(),
          headers: reader.headers()
        })
      }
      return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : undefined
    })
    if (typeof next !== "number") return next
    this.positions.set(partition, next)
    return undefined
  }
}
