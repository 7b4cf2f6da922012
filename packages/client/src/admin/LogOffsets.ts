/**
 * The one reader of a partition's offsets. Its three entrances differ only in what they do about a missing result.
 * Each takes a list. There is deliberately no form for one partition, because callers would loop over it.
 *
 * - A request names the leader's epoch, so a broker that has missed an election rejects it instead of returning an old
 *   end. That needs metadata from a broker that knows of the election.
 * - An offset that the broker does not know is an error, and never a number.
 * - The offsets of one partition ascend in the order of their queries, so a start is never above an end.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient, Placements } from "../connection/KafkaClient.ts"
import {
  atEveryLeader,
  atLeadersIn,
  isError,
  type LeaderOptions,
  type Place,
  type Results,
  readAgain
} from "../connection/Leaders.ts"

export const EARLIEST = -2
export const EARLIEST_LOCAL = -4
export const LATEST = -1

export interface Query {
  /** One of the constants above, or a time in milliseconds. A time after the last record has the offset -1. */
  readonly timestamp: number
  readonly isolationLevel?: number
}

export const START: Query = { timestamp: EARLIEST }
/** The first offset that is on the leader's disk. */
export const LOCAL_START: Query = { timestamp: EARLIEST_LOCAL }
/** The last stable offset, at which a read_committed consumer stops. */
export const STABLE: Query = { timestamp: LATEST, isolationLevel: 1 }
/** The high watermark. */
export const END: Query = { timestamp: LATEST }

/** Named queries, from the lowest offset to the highest. They are sent in this order, because offsets only grow. */
export type Queries = Readonly<Record<string, Query>>

export type Offsets<Q extends Queries> = { readonly [Name in keyof Q]: number } & {
  /** The epoch of the last query's offset, or -1 if it is unknown. */
  readonly leaderEpoch: number
}

export type Bound = Offsets<{ offset: Query }>

/** The `partitionsMax` of a caller that may ask about all partitions of a cluster. */
export const PARTITIONS_PER_REQUEST = 500
export const PAGED: LeaderOptions = { partitionsMax: PARTITIONS_PER_REQUEST }

/** Before Kafka 2.4, a partition's metadata has an outdated epoch during a reassignment, which its leader rejects. */
const RELIABLE_EPOCHS_VERSION = 9

export const STORAGE_HINT = 'It cannot read its disk or its archive. Run "chronik-effect doctor".'

export const offsetsError = (code: number, { topic, partition }: Place): ClientError =>
  brokerError(
    code,
    `Listing the offsets of ${topic}-${partition}`,
    code === ErrorCode.KAFKA_STORAGE_ERROR ? STORAGE_HINT : null
  )

const request = Effect.fnUntraced(function* (
  connection: Connection,
  places: ReadonlyArray<Place>,
  { timestamp, isolationLevel = 0 }: Query,
  timeoutMs: number
): Effect.fn.Return<Results<Bound>, ClientError> {
  const hasEpochs = Number(connection.versionOf(MetadataApi)) >= RELIABLE_EPOCHS_VERSION
  const topics = Array.from(
    Map.groupBy(places, ({ topic }) => topic),
    ([name, own]) => ({
      name,
      // A broker rejects a partition that is listed twice.
      partitions: Array.from(
        new Map(own.map(({ partition, leaderEpoch = -1 }) => [partition, hasEpochs ? leaderEpoch : -1])),
        ([partitionIndex, currentLeaderEpoch]) => ({ partitionIndex, currentLeaderEpoch, timestamp })
      )
    })
  )
  const response = yield* connection.request(ListOffsetsApi, { replicaId: -1, isolationLevel, topics, timeoutMs })
  const rows = new Map(
    response.topics.flatMap(({ name, partitions }) => partitions.map((row) => [`${name} ${row.partitionIndex}`, row]))
  )
  const mustExist = timestamp === EARLIEST || timestamp === LATEST
  return places.map((place) => {
    const row = rows.get(`${place.topic} ${place.partition}`)
    if (row?.errorCode !== ErrorCode.NONE) return offsetsError(row?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, place)
    if (mustExist && row.offset < 0) return offsetsError(ErrorCode.OFFSET_NOT_AVAILABLE, place)
    return { offset: row.offset, leaderEpoch: row.leaderEpoch }
  })
})

type Ask = (places: ReadonlyArray<Place>, query: Query) => Effect.Effect<Results<Bound>, ClientError>

/**
 * Asks one query after the other, and leaves out a partition after its first error.
 *
 * Offsets that descend may belong to two topics of one name, so they are read once more. If they still descend, records
 * were deleted beyond an open transaction, or a new leader's end lags. The higher offset then counts for both.
 */
function inOrder<Q extends Queries>(
  places: ReadonlyArray<Place>,
  queries: Q,
  ask: Ask
): Effect.Effect<Results<Offsets<Q>>, ClientError> {
  const descending = new Set<unknown>()
  const read = Effect.fnUntraced(function* (asked: ReadonlyArray<Place>) {
    const results: Array<Record<string, number> | ClientError> = asked.map(() => ({}))
    let previous: string | undefined
    for (const [name, query] of Object.entries<Query>(queries)) {
      const open = results.flatMap((offsets, at) => (isError(offsets) ? [] : { offsets, at }))
      if (open.length === 0) break
      const remaining = open.map(({ at }) => asked[at]!)
      for (const [index, bound] of (yield* ask(remaining, query)).entries()) {
        const { offsets, at } = open[index]!
        if (isError(bound)) results[at] = bound
        else {
          offsets[name] = Math.max(bound.offset, previous === undefined ? -1 : offsets[previous]!)
          offsets.leaderEpoch = bound.leaderEpoch
          if (offsets[name] > bound.offset) descending.add(offsets)
        }
      }
      previous = name
    }
    return results as Results<Offsets<Q>>
  })
  return Effect.flatMap(read(places), (results) => readAgain(places, results, (one) => descending.has(one), read))
}

/** Asks one broker once. A partition that it rejects gets an error. */
export const offsetsOn = <Q extends Queries>(
  connection: Connection,
  places: ReadonlyArray<Place>,
  queries: Q,
  timeoutMs = 0
): Effect.Effect<Results<Offsets<Q>>, ClientError> =>
  inOrder(places, queries, (asked, query) => request(connection, asked, query, timeoutMs))

/** Asks each leader that the metadata names once. A partition whose leader is missing or fails gets an error. */
export const pollOffsets = <Q extends Queries>(
  client: KafkaClient,
  places: ReadonlyArray<Place>,
  queries: Q,
  options: LeaderOptions & { readonly metadata: Placements }
): Effect.Effect<Results<Offsets<Q>>> =>
  atLeadersIn(client, options.metadata, places, {
    ...options,
    call: (connection, led) => offsetsOn(connection, led, queries, client.timeoutMs)
  })

/** Retries until every partition has its offsets, or fails. It finishes a query at all leaders before it sends the next. */
export const readOffsets = <Q extends Queries>(
  client: KafkaClient,
  places: ReadonlyArray<Place>,
  queries: Q,
  options: LeaderOptions = {}
): Effect.Effect<ReadonlyArray<Offsets<Q>>, ClientError> =>
  inOrder(places, queries, (asked, query) =>
    atEveryLeader(client, asked, {
      ...options,
      call: (connection, led) => request(connection, led, query, client.timeoutMs)
    })
  ) as Effect.Effect<ReadonlyArray<Offsets<Q>>, ClientError>
