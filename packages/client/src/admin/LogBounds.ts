/** Looks up the offsets of many partitions with one request per leader, and checks that a log still has a known end. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import * as Effect from "effect/Effect"
import { brokerError, ClientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

export interface Bound {
  readonly offset: number
  /** It is -1 if it is unknown. */
  readonly leaderEpoch: number
}

/** A result for each partition. */
export type Bounds = ReadonlyMap<number, Bound | ClientError>

type Ask = (
  connection: Connection,
  partitions: ReadonlyArray<number>
) => Effect.Effect<ReadonlyArray<Bound & { readonly partition: number; readonly errorCode: number }>, ClientError>

const READ_COMMITTED = 1

/** Asks each leader once, by the cached metadata. */
const askLeaders = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partitions: Iterable<number>,
  ask: Ask
): Effect.fn.Return<Bounds, ClientError> {
  const leaders = new Map((yield* client.placement(topic)).partitions.map((one) => [one.partitionIndex, one.leaderId]))
  const bounds = new Map<number, Bound | ClientError>()
  const askOne = Effect.fnUntraced(function* (led: ReadonlyArray<number>) {
    const rows = yield* client.leaderAddress(topic, led[0]!).pipe(
      Effect.flatMap((address) => client.unlessSilent(address, (connection) => ask(connection, led))),
      Effect.map((all) => new Map(all.map((row) => [row.partition, row]))),
      Effect.catch(Effect.succeed)
    )
    for (const partition of led) {
      const row = rows instanceof ClientError ? rows : rows.get(partition)
      const what = `Listing the offsets of ${topic}-${partition}`
      if (row instanceof ClientError || row?.errorCode === ErrorCode.NONE) bounds.set(partition, row)
      else bounds.set(partition, brokerError(row?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, what))
    }
  })
  yield* Effect.forEach(Map.groupBy(partitions, (one) => leaders.get(one)).values(), askOne, {
    concurrency: "unbounded"
  })
  return bounds
})

/** Like `Admin.listOffset`, without retries. */
export const boundsAt = (
  client: KafkaClient,
  topic: string,
  partitions: Iterable<number>,
  timestamp: number,
  isolationLevel: number = READ_COMMITTED
): Effect.Effect<Bounds, ClientError> =>
  askLeaders(client, topic, partitions, (connection, led) => {
    const topics = [{ name: topic, partitions: led.map((partitionIndex) => ({ partitionIndex, timestamp })) }]
    const request = { replicaId: -1, isolationLevel, topics, timeoutMs: client.timeoutMs }
    return Effect.map(connection.request(ListOffsetsApi, request), (response) =>
      (response.topics[0]?.partitions ?? []).map((one) => ({ ...one, partition: one.partitionIndex }))
    )
  })

const epochEnds = (
  client: KafkaClient,
  topic: string,
  partitions: Iterable<number>,
  epochOf: (partition: number) => number
): Effect.Effect<Bounds, ClientError> =>
  askLeaders(client, topic, partitions, (connection, led) => {
    const topics = [{ topic, partitions: led.map((partition) => ({ partition, leaderEpoch: epochOf(partition) })) }]
    return Effect.map(connection.request(OffsetForLeaderEpochApi, { topics }), (response) =>
      (response.topics[0]?.partitions ?? []).map((one) => ({ ...one, offset: one.endOffset }))
    )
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

/**
 * Like `boundsAt`, but fails if the topic is being restored, because its offsets then describe only a part of it. Unlike
 * the topic's configs, OffsetForLeaderEpoch shows a restore to every user who may read the topic.
 */
export const restoredBoundsAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partitions: ReadonlyArray<number>,
  timestamp: number
): Effect.fn.Return<Bounds, ClientError> {
  const probes = yield* epochEnds(client, topic, partitions, () => 0)
  for (const probe of probes.values()) {
    if (!(probe instanceof ClientError) || probe.code !== ErrorCode.OFFSET_NOT_AVAILABLE) continue
    const message = `Topic "${topic}" is being restored. Read it after the restore has finished.`
    return yield* new ClientError({ kind: "broker", code: probe.code, retriable: false, message })
  }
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
