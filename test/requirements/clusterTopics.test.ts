/**
 * A new topic on three real nodes (R10): whoever is told that it is there can produce to it at once, whichever node made it and whichever
 * leads it. One attempt each: an error code of a partition that does not serve yet fails the test.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { makeKafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import { produceLane } from "@chronik-effect/server/client/kafka/Produce.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { DevCluster, PATIENCE_MS } from "../support/DevCluster.ts"

const TOPICS = 1_000
const NODES = 3

let cluster: DevCluster
beforeAll(async () => {
  cluster = await DevCluster.start()
}, PATIENCE_MS)
afterAll(() => cluster.dispose(), PATIENCE_MS)

const oneRecord = (): Uint8Array => {
  const builder = new BatchBuilder()
  builder.append({ value: new Uint8Array([1]) })
  return builder.finish()
}

it(
  "is served by its leaders when its creation is answered, 1,000 times",
  async () => {
    await Effect.gen(function* () {
      const client = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, timeoutMs: PATIENCE_MS })
      const nodes = yield* Effect.forEach(Array.from({ length: NODES }), (_, i) =>
        client.dedicated({ host: "127.0.0.1", port: cluster.port + i })
      )
      const batch = oneRecord()
      for (let i = 0; i < TOPICS; i++) {
        const name = `topic-${i}`
        const topics = [{ name, numPartitions: NODES, replicationFactor: NODES }]
        const made = yield* nodes[i % NODES]!.request(CreateTopicsApi, { topics, timeoutMs: 10_000 })
        expect(made.topics[0]).toMatchObject({ errorCode: ErrorCode.NONE, errorMessage: null })
        // Another node is asked where the leaders are, and may not know the topic yet.
        const other = nodes[(i + 1) % NODES]!
        const told = yield* other.request(MetadataApi, { topics: [{ name }], allowAutoTopicCreation: false })
        const { topicId, partitions } = told.topics[0]!
        const { partitionIndex: partition, leaderId } = partitions[i % NODES]!
        const lane = yield* produceLane(nodes[leaderId - 1]!, { topic: name, topicId, partition }, -1, 10_000)
        expect((yield* lane.produce(batch.slice())).baseOffset).toBe(0)
      }
    }).pipe(Effect.scoped, Effect.runPromise)
  },
  PATIENCE_MS
)
