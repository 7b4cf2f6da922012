/** Reads the start and end offsets of many partitions, with three requests per leader. */
import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { BrokerAddress } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient, PartitionMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"
import { memoize } from "effect/Function"

export interface Bounds {
  readonly start: number
  /** The last stable offset. */
  readonly stable: number
  readonly end: number
}

export type ByPartition<A> = (topic: string, partition: number) => A

type Topics = ReadonlyArray<{ readonly name: string; readonly partitions: number }>
type Place = { readonly topic: string; readonly partition: number }
type Results = Map<string, Array<Record<keyof Bounds, number> | ClientError>>
/** The partitions of one leader, by topic. */
type Led = Map<string, Array<{ readonly partitionIndex: number; readonly leaderEpoch: number }>>

/** In this order, start ≤ stable ≤ end holds even while the log grows. */
const QUERIES = [
  { field: "start", timestamp: EARLIEST, isolationLevel: 0 },
  { field: "stable", timestamp: LATEST, isolationLevel: 1 },
  { field: "end", timestamp: LATEST, isolationLevel: 0 }
] as const

/** Before Kafka 2.4, a partition's metadata has an outdated epoch during a reassignment, which its leader rejects. */
const RELIABLE_EPOCHS_VERSION = 9

const failure = (code: number, topic: string, partition: number): ClientError =>
  brokerError(code, `Listing the offsets of ${topic}-${partition}`)

const askLeader = Effect.fnUntraced(function* (connection: Connection, led: Led, timeoutMs: number, results: Results) {
  const hasEpochs = Number(connection.versionOf(MetadataApi)) >= RELIABLE_EPOCHS_VERSION
  for (const { field, timestamp, isolationLevel } of QUERIES) {
    const topics = Array.from(led, ([name, partitions]) => ({
      name,
      // The epoch makes a deposed leader respond with an error instead of old offsets.
      partitions: partitions.map(({ partitionIndex, leaderEpoch }) => ({
        partitionIndex,
        currentLeaderEpoch: hasEpochs ? leaderEpoch : -1,
        timestamp
      }))
    }))
    const response = yield* connection.request(ListOffsetsApi, { replicaId: -1, isolationLevel, topics, timeoutMs })
    for (const { name, partitions } of response.topics) {
      const ofTopic = results.get(name) ?? []
      for (const { partitionIndex, errorCode, offset } of partitions) {
        ofTopic[partitionIndex] ??= { start: -1, stable: -1, end: -1 }
        const bounds = ofTopic[partitionIndex]
        if (errorCode !== ErrorCode.NONE) ofTopic[partitionIndex] = failure(errorCode, name, partitionIndex)
        else if (!(bounds instanceof ClientError)) bounds[field] = offset
      }
    }
  }
})

/** The loops of all brokers share one response, so it is indexed only once. */
const indexOf = memoize(
  ({ topics }: MetadataResponse) =>
    new Map(
      topics.map(({ name, errorCode, partitions }) => [
        name,
        { errorCode, partitions: new Map(partitions.map((one) => [one.partitionIndex, one])) }
      ])
    )
)

export const leadersOf = (metadata: MetadataResponse): ((place: Place) => PartitionMetadata | undefined) => {
  const all = indexOf(metadata)
  return ({ topic, partition }) => all.get(topic)?.partitions.get(partition)
}

/** Asks only the leaders of these partitions, and each of them once. */
export const boundsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  metadata: MetadataResponse,
  places: ReadonlyArray<Place>,
  silent: "await" | "skip" = "await"
): Effect.fn.Return<ByPartition<Bounds | ClientError>> {
  const leaders = new Map(metadata.brokers.map(({ nodeId }): [number, Led] => [nodeId, new Map()]))
  const results: Results = new Map()
  const leaderOf = leadersOf(metadata)
  for (const [name, ofTopic] of Map.groupBy(places, ({ topic }) => topic)) {
    results.set(name, [])
    const partitions = ofTopic.flatMap((place) => leaderOf(place) ?? [])
    for (const [id, led] of Map.groupBy(partitions, ({ leaderId }) => leaderId)) leaders.get(id)?.set(name, led)
  }
  const ask = (broker: BrokerAddress): Effect.Effect<void> => {
    const [led, address] = [leaders.get(broker.nodeId)!, client.reach(broker)]
    if (led.size === 0) return Effect.void
    const call = (connection: Connection) => askLeader(connection, led, client.timeoutMs, results)
    const asked =
      silent === "skip" ? client.unlessSilent(address, call) : Effect.flatMap(client.advertised(address), call)
    return asked.pipe(
      Effect.catch((error) =>
        Effect.sync(() => {
          for (const [name, partitions] of led)
            for (const one of partitions) results.get(name)![one.partitionIndex] = error
        })
      )
    )
  }
  yield* Effect.forEach(metadata.brokers, ask, { concurrency: "unbounded", discard: true })
  return (topic, partition) => {
    const found = results.get(topic)?.[partition]
    if (found === undefined)
      return failure(indexOf(metadata).get(topic)?.errorCode || ErrorCode.LEADER_NOT_AVAILABLE, topic, partition)
    if (found instanceof ClientError || Math.min(found.start, found.stable, found.end) >= 0) return found
    return failure(ErrorCode.OFFSET_NOT_AVAILABLE, topic, partition)
  }
})

/** A partition whose leader is unavailable or silent gets an error. */
export const pollBounds = Effect.fnUntraced(function* (
  client: KafkaClient,
  topics: Topics,
  silent: "await" | "skip" = "skip"
): Effect.fn.Return<ByPartition<Bounds | ClientError>, ClientError> {
  const metadata = yield* client.retry(() => client.metadata(topics.map(({ name }) => name)))
  const places = metadata.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex }) => ({ topic: name!, partition: partitionIndex }))
  )
  return yield* boundsOf(client, metadata, places, silent)
})

/** Retries until all leaders respond. */
export const readBounds = (client: KafkaClient, topics: Topics): Effect.Effect<ByPartition<Bounds>, ClientError> =>
  client.retry(
    Effect.fnUntraced(function* () {
      const polled = yield* pollBounds(client, topics, "await")
      const all = new Map(topics.map(({ name }): [string, Array<Bounds>] => [name, []]))
      for (const { name, partitions } of topics) {
        for (let partition = 0; partition < partitions; partition++) {
          const bounds = polled(name, partition)
          if (bounds instanceof ClientError) return yield* bounds
          all.get(name)!.push(bounds)
        }
      }
      return (topic: string, partition: number) => all.get(topic)![partition]!
    })
  )
