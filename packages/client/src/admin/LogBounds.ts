/** Looks up one offset for each of a topic's partitions, and checks that a log still has a known end. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import * as Effect from "effect/Effect"
import { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atLeaders, type LeaderCall } from "../connection/Leaders.ts"
import { type Bound, offsetsError, offsetsOn } from "./LogOffsets.ts"

/** A result for each partition. */
export type Bounds = ReadonlyMap<number, Bound | ClientError>

const READ_COMMITTED = 1

const askLeaders = (
  client: KafkaClient,
  topic: string,
  partitions: Iterable<number>,
  call: LeaderCall<Bound>
): Effect.Effect<Bounds, ClientError> => {
  const places = Array.from(partitions, (partition) => ({ topic, partition }))
  return Effect.map(
    Effect.andThen(client.placement(topic), atLeaders(client, places, { call })),
    (results) => new Map(places.map(({ partition }, at) => [partition, results[at]!]))
  )
}

/** Asks each leader once, without retries. */
export const boundsAt = (
  client: KafkaClient,
  topic: string,
  partitions: Iterable<number>,
  timestamp: number,
  isolationLevel: number = READ_COMMITTED
): Effect.Effect<Bounds, ClientError> =>
  askLeaders(client, topic, partitions, (connection, led) =>
    offsetsOn(connection, led, { offset: { timestamp, isolationLevel } }, client.timeoutMs)
  )

const epochEnds = (
  client: KafkaClient,
  topic: string,
  partitions: Iterable<number>,
  epochOf: (partition: number) => number
): Effect.Effect<Bounds, ClientError> =>
  askLeaders(client, topic, partitions, (connection, led) => {
    const topics = [{ topic, partitions: led.map(({ partition }) => ({ partition, leaderEpoch: epochOf(partition) })) }]
    return Effect.map(connection.request(OffsetForLeaderEpochApi, { topics }), (response) => {
      const rows = new Map(response.topics[0]?.partitions.map((row) => [row.partition, row]))
      return led.map((place) => {
        const row = rows.get(place.partition)
        return row?.errorCode === ErrorCode.NONE
          ? { offset: row.endOffset, leaderEpoch: row.leaderEpoch }
          : offsetsError(row?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, place)
      })
    })
  })

/** Repeats a lookup with fresh metadata until every partition has a result. */
export const everyBound = (
  client: KafkaClient,
  topic: string,
  lookUp: Effect.Effect<Bounds, ClientError>
): Effect.Effect<ReadonlyMap<number, Bound>, ClientError> =>
  client.retry(
    Effect.fnUntraced(function* (tries) {
      yield* client.placement(topic, tries > 0)
      const bounds = new Map<number, Bound>()
      for (const [partition, one] of yield* lookUp) bounds.set(partition, one instanceof ClientError ? yield* one : one)
      return bounds
    })
  )

function restoreIn(topic: string, probes: Bounds): ClientError | undefined {
  const code = ErrorCode.OFFSET_NOT_AVAILABLE
  if (![...probes.values()].some((probe) => probe instanceof ClientError && probe.code === code)) return undefined
  const message = `Topic "${topic}" is being restored. Read it after the restore has finished.`
  return new ClientError({ kind: "broker", code, retriable: false, message })
}

/** Unlike the topic's configs, OffsetForLeaderEpoch shows a restore to every user who may read the topic. */
export const unfinishedRestore = (
  client: KafkaClient,
  topic: string,
  partitions: ReadonlyArray<number>
): Effect.Effect<ClientError | undefined, ClientError> =>
  Effect.map(
    epochEnds(client, topic, partitions, () => 0),
    (probes) => restoreIn(topic, probes)
  )

/** Like `boundsAt`, but fails if the topic is being restored, because its offsets then describe only a part of it. */
export const restoredBoundsAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partitions: ReadonlyArray<number>,
  timestamp: number
): Effect.fn.Return<Bounds, ClientError> {
  const probes = yield* epochEnds(client, topic, partitions, () => 0)
  const restore = restoreIn(topic, probes)
  if (restore !== undefined) return yield* restore
  const served = partitions.filter((partition) => !(probes.get(partition) instanceof ClientError))
  return new Map([...probes, ...(yield* boundsAt(client, topic, served, timestamp))])
})

/** Fails if a log was truncated below its known end, even if it has grown again. */
export const requireEnds = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  ends: ReadonlyMap<number, Bound>
): Effect.fn.Return<void, ClientError> {
  const known = [...ends.keys()].filter((partition) => ends.get(partition)!.leaderEpoch >= 0)
  const lookUp = epochEnds(client, topic, known, (partition) => ends.get(partition)!.leaderEpoch)
  for (const [partition, { offset, leaderEpoch }] of yield* everyBound(client, topic, lookUp)) {
    const end = ends.get(partition)!
    if (leaderEpoch === end.leaderEpoch && offset >= end.offset) continue
    return yield* lostRecordsError(`The log of ${topic}-${partition} was truncated or replaced during the read.`)
  }
})

export const lostRecordsError = (what: string): ClientError =>
  new ClientError({
    kind: "broker",
    code: ErrorCode.OFFSET_OUT_OF_RANGE,
    retriable: false,
    message: `${what} Start the read again.`
  })
