/** Waits for appends at a leader with an ordinary fetch, which acquires nothing. It does not see released records. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import * as Effect from "effect/Effect"
import { END, offsetsOn } from "../admin/LogOffsets.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import { isError } from "../connection/Leaders.ts"

/** Less than any batch. It is more than one byte, so that the test kit does not shorten the wait. */
const BYTES = 2

export interface WatchedTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<number>
}

/** Returns false if nothing has happened within `maxWaitMs`. A partition's error counts, so that a share fetch finds it. */
export type AppendWatch = (maxWaitMs: number) => Effect.Effect<boolean, ClientError>

/** Watches for the appends after this call. Uncommitted records and the markers of transactions count too. */
export const watchAppends = Effect.fnUntraced(function* (
  connection: Connection,
  watched: ReadonlyArray<WatchedTopic>
): Effect.fn.Return<AppendWatch, ClientError> {
  const places = watched.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
  const ends = (yield* offsetsOn(connection, places, { end: END })).values()
  const topics = watched.map(({ topic, topicId, partitions }) => ({
    topic,
    topicId,
    partitions: partitions.map((partition) => {
      const log = ends.next().value!
      // Without an end, the fetch is out of range, which counts as the partition's error.
      return { partition, fetchOffset: isError(log) ? -1 : log.end, partitionMaxBytes: BYTES }
    })
  }))
  return (maxWaitMs) =>
    Effect.map(
      connection.request(FetchApi, { maxWaitMs, minBytes: BYTES, maxBytes: BYTES, topics }, maxWaitMs),
      ({ errorCode, responses }) =>
        errorCode !== ErrorCode.NONE ||
        responses.some(({ partitions }) =>
          partitions.some((one) => one.errorCode !== ErrorCode.NONE || (one.records?.length ?? 0) > 0)
        )
    )
})
