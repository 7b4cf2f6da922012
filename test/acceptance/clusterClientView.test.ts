/**
 * A cluster of three real nodes as Kafka clients see it: current leaders, members, and admin requests.
 */

import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { defaultControllerOptions } from "@chronik-effect/core/controller/ControllerOptions.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { ListPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { UnregisterBrokerApi } from "@chronik-effect/core/protocol/messages/64_UnregisterBroker.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Exit, Scope } from "effect"
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest"
import { ADMIN_DISTANCE, DevCluster, PATIENCE_MS } from "../support/cluster/DevCluster.ts"

const TOPIC = "orders"
const ROUNDS = 30
const scope = Scope.makeUnsafe()
let cluster: DevCluster

type Ask = <Req, Res>(api: Api<Req, Res>, request: Partially<Req>) => Promise<Res>

/** Opens a connection to one node, which stays open until the tests end. */
const connectionTo = async (node: number): Promise<Ask> => {
  const bootstrap = `127.0.0.1:${cluster.port + node - 1}`
  const connection = await Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap, timeoutMs: PATIENCE_MS })
    return yield* client.any
  }).pipe(Scope.provide(scope), Effect.runPromise)
  return (api, request) => Effect.runPromise(connection.request(api, request, PATIENCE_MS))
}

const ask = async <Req, Res>(node: number, api: Api<Req, Res>, request: Partially<Req>): Promise<Res> =>
  (await connectionTo(node))(api, request)

const fileWith = (text: string): string => {
  const path = join(cluster.directory, "records.txt")
  writeFileSync(path, text)
  return path
}

const partition0 = async (name = TOPIC) => {
  const { topics } = await ask(1, MetadataApi, { topics: [{ name }], allowAutoTopicCreation: false })
  return { topicId: topics[0]!.topicId, ...topics[0]!.partitions[0]! }
}

const partitionWhere = async (fits: (found: Awaited<ReturnType<typeof partition0>>) => boolean) => {
  while (true) {
    const found = await partition0()
    if (fits(found)) return found
  }
}

beforeAll(async () => {
  cluster = await DevCluster.start({
    config: {
      "broker.rack": "rack-{node}",
      "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    }
  })
  expect((await cluster.run("topic", "create", TOPIC)).code).toBe(0)
}, PATIENCE_MS)
afterAll(async () => {
  await Effect.runPromise(Scope.close(scope, Exit.void))
  await cluster.dispose()
}, PATIENCE_MS)

describe("a cluster of three, as Kafka clients see it", { timeout: PATIENCE_MS }, () => {
  it("returns the current leader to a client that writes to another node (KIP-951)", async () => {
    const { topicId, leaderId, leaderEpoch } = await partition0()
    const other = leaderId === 1 ? 2 : 1
    const currentLeader = { leaderId, leaderEpoch }
    const endpoint = { nodeId: leaderId, host: "127.0.0.1", port: cluster.port + leaderId - 1 }
    const written = await ask(other, ProduceApi, {
      acks: -1,
      timeoutMs: 1_000,
      topicData: [{ name: TOPIC, topicId, partitionData: [{ index: 0, records: new Uint8Array(80) }] }]
    })
    const rejected = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, currentLeader }
    expect(written.responses[0]?.partitionResponses[0]).toMatchObject(rejected)
    expect(written.nodeEndpoints).toMatchObject([endpoint])
  })

  it("lets a consumer read from the replica in its rack (KIP-392)", async () => {
    const topic = "near"
    expect((await cluster.run("topic", "create", topic)).code).toBe(0)
    expect((await cluster.run("produce", topic, "--file", fileWith("near"))).code).toBe(0)
    const { topicId, leaderId, leaderEpoch } = await partition0(topic)
    const other = leaderId === 1 ? 2 : 1
    const read = async (node: number, currentLeaderEpoch: number) => {
      const wanted = { partition: 0, currentLeaderEpoch, fetchOffset: 0, partitionMaxBytes: 1_000 }
      const topics = [{ topic, topicId, partitions: [wanted] }]
      const rackId = `rack-${other}`
      const response = await ask(node, FetchApi, { maxWaitMs: 500, minBytes: 1, sessionEpoch: -1, rackId, topics })
      return { ...response.responses[0]!.partitions[0]!, nodeEndpoints: response.nodeEndpoints }
    }
    // The leader learns a moment later which records a follower has on disk.
    await vi.waitFor(
      async () => {
        const sent = await read(leaderId, leaderEpoch)
        expect(sent).toMatchObject({ errorCode: ErrorCode.NONE, preferredReadReplica: other })
        expect(sent.records?.length).toBe(0)
      },
      { timeout: PATIENCE_MS }
    )
    await vi.waitFor(
      async () => {
        const near = await read(other, leaderEpoch)
        expect(near).toMatchObject({ errorCode: ErrorCode.NONE, preferredReadReplica: -1, highWatermark: 1 })
        expect(Buffer.from(near.records as Uint8Array).includes("near")).toBe(true)
      },
      { timeout: PATIENCE_MS }
    )
    // A client with an older leader epoch learns the current leader.
    if (leaderEpoch > 0) {
      const currentLeader = { leaderId, leaderEpoch }
      expect(await read(other, leaderEpoch - 1)).toMatchObject({
        errorCode: ErrorCode.FENCED_LEADER_EPOCH,
        currentLeader,
        nodeEndpoints: [{ nodeId: leaderId, rack: `rack-${leaderId}` }]
      })
    }
  })

  it("shows a change made through one node on every other node immediately", async () => {
    const [first, second, third] = await Promise.all([1, 2, 3].map(connectionTo))
    const waits = { timeoutMs: 10_000 }
    for (let round = 0; round < ROUNDS; round++) {
      const name = `fresh-${round}`
      const topics = [{ name, numPartitions: 1, replicationFactor: 3 }]
      expect(await first!(CreateTopicsApi, { topics, ...waits })).toMatchObject({ topics: [{ errorCode: 0 }] })
      const resources = [{ resourceType: 2, resourceName: name }]
      const alone = { includeSynonyms: false, resources: [{ ...resources[0]!, configurationKeys: ["retention.ms"] }] }
      expect(await second!(DescribeConfigsApi, alone)).toMatchObject({ results: [{ errorCode: 0 }] })
      const more = { topics: [{ name, count: 4, assignments: null }], ...waits }
      expect(await third!(CreatePartitionsApi, more)).toMatchObject({ results: [{ errorCode: 0 }] })
      const grown = await second!(MetadataApi, { topics: [{ name }] })
      expect(grown.topics[0]?.partitions.length).toBe(4)
      const configs = [{ name: "retention.ms", configOperation: 0, value: `${1_000 + round}` }]
      await first!(IncrementalAlterConfigsApi, { resources: [{ ...resources[0]!, configs }] })
      const [described] = (await third!(DescribeConfigsApi, alone)).results
      expect(described?.configs[0]?.value).toBe(`${1_000 + round}`)
      await third!(DeleteTopicsApi, { topicNames: [name], topics: [{ name }], ...waits })
      expect((await second!(MetadataApi, { topics: null })).topics.map((topic) => topic.name)).not.toContain(name)
    }
  })

  it("reassigns a partition with its records, and elects its preferred leader", async () => {
    const records = Array.from({ length: 500 }, (_, i) => `record ${i}`).join("\n")
    expect((await cluster.run("produce", TOPIC, "--file", fileWith(records))).code).toBe(0)
    const { replicaNodes, leaderId } = await partition0()
    const others = replicaNodes.filter((node) => node !== leaderId)
    const move = async (replicas: ReadonlyArray<number>) => {
      const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }]
      const moved = await ask(1, AlterPartitionReassignmentsApi, { timeoutMs: 10_000, topics })
      expect(moved.responses[0]?.partitions[0]).toMatchObject({ errorCode: ErrorCode.NONE })
      await partitionWhere(({ replicaNodes: now }) => String(now) === String(replicas))
    }
    await move(others)
    const { leaderId: moved } = await partitionWhere(({ leaderId: now }) => others.includes(now))
    // Another node learns a moment later that the reassignment has finished.
    await vi.waitFor(
      async () => expect(await ask(2, ListPartitionReassignmentsApi, { topics: null })).toMatchObject({ topics: [] }),
      { timeout: PATIENCE_MS }
    )
    const wanted = others.find((node) => node !== moved)!
    await move([wanted, moved])
    const topicPartitions = [{ topic: TOPIC, partitions: [0] }]
    const elected = await ask(3, ElectLeadersApi, { electionType: 0, topicPartitions, timeoutMs: PATIENCE_MS })
    const { errorCode } = elected.replicaElectionResults[0]!.partitionResult[0]!
    // The controller may have been faster, because it balances leaders automatically.
    expect([ErrorCode.NONE, ErrorCode.ELECTION_NOT_NEEDED]).toContain(errorCode)
    await partitionWhere(({ leaderId: now }) => now === wanted)
    expect((await cluster.run("consume", TOPIC)).stdout.trim()).toBe(records)
  })

  it("shows a reassignment in the same way while it is throttled and while it waits for its turn", async () => {
    const name = "ledger"
    const indexes = Array.from({ length: defaultControllerOptions.reassignmentsMax + 2 }, (_, index) => index)
    const assignments = indexes.map((partitionIndex) => ({ partitionIndex, brokerIds: [1] }))
    const [first, third] = await Promise.all([connectionTo(1), connectionTo(3)])
    await first(CreateTopicsApi, { topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments }] })
    const { topicId } = await partition0(name)
    const records = buildBatch([{ key: null, value: Buffer.alloc(50_000), timestamp: Date.now() }])
    const topicData = [{ name, topicId, partitionData: indexes.map((index) => ({ index, records })) }]
    for (let batch = 0; batch < 10; batch++) await first(ProduceApi, { acks: 1, timeoutMs: PATIENCE_MS, topicData })
    const throttle = (configOperation: number) => {
      const configs = [{ name: "leader.replication.throttled.rate", configOperation, value: "1" }]
      return first(IncrementalAlterConfigsApi, { resources: [{ resourceType: 4, resourceName: "1", configs }] })
    }
    await throttle(0)
    const partitions = indexes.map((partitionIndex) => ({ partitionIndex, replicas: [3, 2] }))
    await first(AlterPartitionReassignmentsApi, { timeoutMs: PATIENCE_MS, topics: [{ name, partitions }] })
    const move = { replicas: [3, 2, 1], addingReplicas: [2, 3], removingReplicas: [1] }
    expect((await third(ListPartitionReassignmentsApi, { topics: null })).topics).toEqual([
      { name, partitions: indexes.map((partitionIndex) => ({ partitionIndex, ...move })) }
    ])
    // Node 2 is the second new replica, so it has no log yet.
    const { results } = await ask(2, DescribeLogDirsApi, { topics: [{ topic: name, partitions: indexes }] })
    expect(results[0]!.topics[0]!.partitions).toMatchObject(indexes.map(() => ({ partitionSize: 0 })))
    const producers = await ask(2, DescribeProducersApi, { topics: [{ name, partitionIndexes: indexes }] })
    expect(producers.topics[0]!.partitions).toMatchObject(indexes.map(() => ({ errorCode: ErrorCode.NONE })))
    const topicPartitions = [{ topic: name, partitions: [0] }]
    const elected = await third(ElectLeadersApi, { electionType: 0, topicPartitions, timeoutMs: PATIENCE_MS })
    expect(elected.replicaElectionResults[0]!.partitionResult[0]!.errorCode).toBe(
      ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
    )
    const admin = connectAdmin({ address: `127.0.0.1:${cluster.port + ADMIN_DISTANCE}` })
    const shown = indexes.map(() => ({ replicas: [3, 2, 1], adding: [2, 3], removing: [1] }))
    expect((await admin.topic({ topic: name })).partitions).toMatchObject(shown)
    expect(JSON.parse((await cluster.run("topic", "describe", name, "--json")).stdout).partitions).toMatchObject(shown)
    const underReplicated = indexes.length
    expect((await admin.topics({ search: name })).topics).toMatchObject([{ replicationFactor: 2, underReplicated }])
    expect((await admin.cluster()).trouble.filter(({ topic }) => topic === name)).toHaveLength(underReplicated)
    await first(DeleteTopicsApi, { topicNames: [name], topics: [{ name }], timeoutMs: PATIENCE_MS })
    await throttle(1)
  })

  it("describes the metadata quorum", async () => {
    const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
    // Every node must respond, although only the leader knows the progress of the others.
    for (const node of [1, 2, 3]) {
      const { highWatermark, currentVoters, observers } = (await ask(node, DescribeQuorumApi, { topics })).topics[0]!
        .partitions[0]!
      expect(currentVoters.map(({ replicaId }) => replicaId).sort()).toEqual([1, 2, 3])
      expect(observers).toEqual([])
      expect(highWatermark).toBeGreaterThan(0)
      for (const { logEndOffset } of currentVoters) expect(logEndOffset).toBeGreaterThan(0)
    }
  })

  it("does not unregister a node that is up", async () => {
    const response = await ask(1, UnregisterBrokerApi, { brokerId: 2 })
    expect(response).toMatchObject({
      errorCode: ErrorCode.INVALID_REQUEST,
      errorMessage: "Node 2 is up. Stop it first."
    })
  })
})
