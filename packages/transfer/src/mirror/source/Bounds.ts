/** Gives the mirror the start and end offsets of its partitions by name, with three requests per leader. */
import { END, pollOffsets, STABLE, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { notPlaced, type Place } from "@chronik-effect/client/connection/Leaders.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Effect from "effect/Effect"

export interface Bounds {
  readonly start: number
  /** The last stable offset. */
  readonly stable: number
  readonly end: number
}

export type ByPartition<A> = (topic: string, partition: number) => A

type Topics = ReadonlyArray<{ readonly name: string; readonly partitions: number }>

const QUERIES = { start: START, stable: STABLE, end: END }

/** Asks only the leaders of these partitions, and each of them once. */
export const boundsOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  metadata: MetadataResponse,
  places: ReadonlyArray<Place>,
  silent: "await" | "skip" = "await"
): Effect.fn.Return<ByPartition<Bounds | ClientError>> {
  const found = new Map<string, Array<Bounds | ClientError>>()
  for (const [at, log] of (yield* pollOffsets(client, places, QUERIES, { metadata, silent })).entries()) {
    const { topic, partition } = places[at]!
    found.getOrInsert(topic, [])[partition] =
      log instanceof ClientError ? log : { start: log.start, stable: log.stable, end: log.end }
  }
  return (topic, partition) => found.get(topic)?.[partition] ?? notPlaced(metadata, { topic, partition })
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
