/** The replication factor that a topic of copies gets from a model with three replicas. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi, type MetadataRequest } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { CreateTopicsApi, type CreateTopicsRequest } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import * as Effect from "effect/Effect"
import { expect, it } from "vitest"
import { makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { createLike } from "../../src/jobs/TopicSetup.ts"
import { startFakeBroker } from "../FakeBroker.ts"

const DEFAULT = -1
const MODEL = { name: "jobs", partitions: [{ leaderId: 1, replicaNodes: [1, 2, 3] }], replicaCounts: [3] }
const MISSING = { name: "copies", errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
const OFFERED = [MetadataApi, ApiVersionsApi, CreateTopicsApi, DescribeConfigsApi].map((api) => ({
  api,
  minVersion: api.maxVersion,
  maxVersion: api.maxVersion
}))

interface Cluster {
  /** The number of nodes in the metadata. */
  readonly listed: number
  /** The number of nodes that take a replica. */
  readonly usable: number
  readonly byDefault: number
}

/** Returns the factors that the client's creations have named, and its error. */
async function createOn({ listed, usable, byDefault }: Cluster) {
  const factors: Array<number> = []
  await using broker = await startFakeBroker(OFFERED, ({ apiKey, value, reply }) => {
    if (apiKey === DescribeConfigsApi.key) return reply({ results: [{ resourceType: 2, resourceName: "jobs" }] })
    if (apiKey === MetadataApi.key) {
      const brokers = Array.from({ length: listed }, (_, at) => ({ nodeId: at + 1, host: "127.0.0.1", port }))
      const topics = (value as MetadataRequest).topics?.map(({ name }) => (name === "jobs" ? MODEL : MISSING)) ?? []
      return reply({ brokers, controllerId: 1, topics })
    }
    const { topics, validateOnly } = value as CreateTopicsRequest
    const { name, replicationFactor: asked } = topics[0]!
    const replicationFactor = asked === DEFAULT ? byDefault : asked
    if (replicationFactor > usable)
      return reply({ topics: [{ name, errorCode: ErrorCode.INVALID_REPLICATION_FACTOR }] })
    if (!validateOnly) factors.push(asked)
    reply({ topics: [{ name, replicationFactor }] })
  })
  const port: number = broker.port
  const error = await makeKafkaClient({ bootstrap: `127.0.0.1:${port}` }).pipe(
    Effect.flatMap((client) => createLike(client, "jobs", { name: "copies" }, () => [])),
    Effect.match({ onSuccess: () => undefined, onFailure: (error) => error }),
    Effect.scoped,
    Effect.runPromise
  )
  return { factors, error }
}

it.each<[string, Cluster, number]>([
  ["the model's factor, if the default is lower", { listed: 3, usable: 3, byDefault: 1 }, 3],
  ["the model's factor, if the broker rejects its default", { listed: 3, usable: 3, byDefault: 5 }, 3],
  ["no factor, if the model has the default", { listed: 3, usable: 3, byDefault: 3 }, DEFAULT],
  ["the number of nodes, if one is missing", { listed: 2, usable: 2, byDefault: 1 }, 2],
  ["no factor, if the default leaves out a missing node", { listed: 2, usable: 2, byDefault: 2 }, DEFAULT],
  ["no factor, if the default leaves out a node that is being removed", { listed: 3, usable: 2, byDefault: 2 }, DEFAULT]
])("names %s", async (_, cluster, factor) => {
  expect(await createOn(cluster)).toEqual({ factors: [factor], error: undefined })
})

it("does not fall back to a default that lacks two of the model's replicas", async () => {
  const outcome = await createOn({ listed: 3, usable: 2, byDefault: 1 })
  expect(outcome).toMatchObject({ factors: [], error: { code: ErrorCode.INVALID_REPLICATION_FACTOR } })
})
