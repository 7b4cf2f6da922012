/** Adds the lag as time to the positions of one group. */
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import * as Effect from "effect/Effect"
import type { TopicPartition } from "../admin/GroupAdmin.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { LagLimits, LagPlace, LagTimes } from "./LagTimes.ts"

interface Lagging extends TopicPartition {
  readonly committed: number | null | undefined
  readonly lag: number | null | undefined
}

/** Leaves out the topics that the client may not read, because each attempt would be logged as a denial. */
const placesOf = Effect.fnUntraced(function* (client: KafkaClient, group: string, positions: ReadonlyArray<Lagging>) {
  const places = new Map<Lagging, LagPlace>()
  const byTopic = Map.groupBy(
    positions.filter(({ lag }) => (lag ?? 0) > 0),
    ({ topic }) => topic
  )
  if (byTopic.size === 0) return places
  const { brokers, topics } = yield* (yield* client.any).request(MetadataApi, {
    topics: Array.from(byTopic.keys(), (name) => ({ name })),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true
  })
  for (const { name, topicId, partitions, topicAuthorizedOperations: allowed } of topics) {
    if (allowed >= 0 && (allowed & (1 << Operation.READ)) === 0) continue
    const byIndex = new Map(partitions.map((one) => [one.partitionIndex, one]))
    for (const position of byTopic.get(name ?? "") ?? []) {
      const { topic, partition, committed: offset } = position
      const { leaderId, leaderEpoch = -1 } = byIndex.get(partition) ?? {}
      const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
      if (leader === undefined || typeof offset !== "number") continue
      places.set(position, { group, topic, topicId, partition, offset, leader, leaderEpoch, mayCompact: true })
    }
  }
  return places
})

/** Never fails. `lagMs` is null if it is unknown. */
export const withLagTimes = <P extends Lagging>(
  client: KafkaClient,
  group: string,
  positions: ReadonlyArray<P>,
  times: LagTimes,
  limits: LagLimits
): Effect.Effect<ReadonlyArray<P & { readonly lagMs: number | null }>> =>
  Effect.gen(function* () {
    const places = yield* placesOf(client, group, positions).pipe(
      Effect.timeout(limits.timeoutMs),
      Effect.catch((error) => Effect.as(Effect.logDebug("Cannot find the leaders of a group.", error), undefined))
    )
    const lags = yield* times.measure(client, [...(places?.values() ?? [])], limits)
    return positions.map((position) => {
      const place = places?.get(position)
      const isCaughtUp = typeof position.lag === "number" && position.lag <= 0
      return { ...position, lagMs: isCaughtUp ? 0 : ((place && lags.get(place)) ?? null) }
    })
  })
