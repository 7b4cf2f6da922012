/** A Kafka broker that is cut off from its controller still acts as a leader, and reports outdated offsets. */
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import * as Effect from "effect/Effect"
import { describeAt } from "../../import/TopicRequests.ts"

const DISAGREEMENT =
  "The source's brokers disagree about the leaders of its partitions, so their offsets may be outdated. If this " +
  "lasts, restart the broker that has lost its controller."

const sumOfEpochs = (topics: ReadonlyArray<TopicMetadata>): number =>
  topics.flatMap(({ partitions }) => partitions).reduce((sum, { leaderEpoch }) => sum + leaderEpoch, 0)

/**
 * Such a broker has lost all its partitions, so one topic of each leader is enough to find it. A broker that does not
 * respond may be the new leader, so either all replicas of these topics or most brokers must respond.
 */
export const requireCurrentLeaders = Effect.fnUntraced(function* (
  source: KafkaClient,
  topics: ReadonlyArray<{ readonly name: string }>
): Effect.fn.Return<void, ClientError> {
  const samples = new Map<number, string>()
  const replicas = new Set<number>()
  for (const { name } of topics) {
    for (const { leaderId, replicaNodes } of (yield* source.placement(name)).partitions) {
      samples.set(leaderId, name)
      for (const id of replicaNodes) replicas.add(id)
    }
  }
  const asked = source.atResponding((connection) => describeAt(connection, [...new Set(samples.values())]))
  const views = yield* source.retry(() =>
    Effect.flatMap(asked, ({ results, failures }) => {
      const missing = failures.find(({ nodeId }) => replicas.has(nodeId))
      return missing && results.length <= failures.length ? Effect.fail(missing.error) : Effect.succeed(results)
    })
  )
  if (new Set(views.map(sumOfEpochs)).size > 1) return yield* clientError("timeout", DISAGREEMENT)
})
