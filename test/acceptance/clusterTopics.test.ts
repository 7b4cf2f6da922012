/**
 * Topic creation on three real nodes. After a successful response, a client can produce immediately, whichever node
 * created the topic and whichever leads it. There are no retries: any error from a partition that is not ready fails
 * the test.
 */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it } from "vitest"
import { DevCluster, PATIENCE_MS } from "../support/cluster/DevCluster.ts"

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
  `a new topic is served by its leaders as soon as its creation returns, ${TOPICS} times`,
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
        // Requests the leaders from another node, which may not know the topic yet.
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

it(
  "a produce request that also names an unknown topic is not overtaken by the next request",
  async () => {
    await Effect.gen(function* () {
      const client = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, timeoutMs: PATIENCE_MS })
      const node = yield* client.dedicated({ host: "127.0.0.1", port: cluster.port })
      const assignments = [{ partitionIndex: 0, brokerIds: [1] }]
      const topics = [{ name: "ordered", numPartitions: -1, replicationFactor: -1, assignments }]
      yield* node.request(CreateTopicsApi, { topics, timeoutMs: PATIENCE_MS })
      const produce = (names: ReadonlyArray<string>) => {
        const topicData = names.map((name) => ({ name, partitionData: [{ index: 0, records: oneRecord() }] }))
        return node.requestIn(ProduceApi, 9, { acks: -1, timeoutMs: PATIENCE_MS, topicData })
      }
      const requests = Array.from({ length: 20 }, (_, i) => (i % 2 === 0 ? ["ordered", "missing"] : ["ordered"]))
      const results = yield* Effect.forEach(requests, produce, { concurrency: "unbounded" })
      const offsets = results.map(({ responses }) => responses[0]!.partitionResponses[0]!.baseOffset)
      expect(offsets).toEqual(requests.map((_, i) => i))
    }).pipe(Effect.scoped, Effect.runPromise)
  },
  PATIENCE_MS
)
