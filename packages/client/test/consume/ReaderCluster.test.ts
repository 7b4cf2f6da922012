/** The reader against real brokers. */
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { ClientError } from "../../src/connection/ClientError.ts"
import { makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { recordsIn } from "../../src/consume/Fetch.ts"
import { Reader } from "../../src/consume/Reader.ts"

const TOPICS = ["a", "b"]
const PARTITIONS = [0, 1, 2]

it("follows two topics through a moved, a killed and a frozen leader, and gets each record once", async () => {
  const topics = TOPICS.map((name) => ({ name, partitions: PARTITIONS.length, replicationFactor: 3 }))
  await using cluster = await startCluster({ nodes: 3, topics, waitTimeout: "60 seconds" })
  const places = TOPICS.flatMap((topic) => PARTITIONS.map((partition) => ({ topic, partition })))
  const faults = {
    start: async () => {},
    moved: () => cluster.moveLeader("a", 0),
    killed: () => cluster.kill(2),
    restarted: async () => {
      await cluster.restart(2)
      await cluster.waitUntilHealthy()
    },
    frozen: () => cluster.pause(cluster.leaderOf("b", 1))
  }
  await Effect.gen(function* () {
    // No request times out.
    const client = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, timeoutMs: 3_600_000 })
    const reader = new Reader(client, yield* Effect.scope)
    const feeds = yield* Effect.forEach(places, (place) =>
      Effect.map(client.placement(place.topic), ({ topicId }) =>
        reader.open({ ...place, topicId, from: 0, end: Infinity })
      )
    )
    for (const [offset, [value, cause]] of Object.entries(faults).entries()) {
      yield* Effect.promise<unknown>(cause)
      for (const { topic, partition } of places)
        yield* Effect.promise(() => cluster.produce(topic, { partition, value }))
      for (const feed of feeds) {
        const records = recordsIn((yield* feed.take).batches, { from: 0, end: Infinity })
        if (records instanceof ClientError) return yield* records
        expect(records.map((one) => [one.offset, Buffer.from(one.value!).toString()])).toEqual([[offset, value]])
      }
    }
  }).pipe(Effect.scoped, Effect.runPromise)
})
