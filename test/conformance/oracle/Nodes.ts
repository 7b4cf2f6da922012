/**
 * Compares two clusters of three nodes: leader metadata, errors from nodes that are not the leader, reassignments,
 * elections, and a node failure.
 *
 * This is one scenario in a fixed order. Each request is sent in every shared version and, if it matters, to every
 * node. Topics have explicit replica assignments, so that both clusters have the same layout.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { ListPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { DescribeTopicPartitionsApi } from "@chronik-effect/core/protocol/messages/75_DescribeTopicPartitions.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Running } from "./Brokers.ts"
import type { Findings } from "./Findings.ts"
import { runTransactionScenario } from "./NodesTransactions.ts"
import { Run } from "./Run.ts"

const NODES = [1, 2, 3]
/** The first replica of each partition is its leader. */
const SPREAD = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2]
]
const TIMEOUT = { timeoutMs: 20_000 }
const KILLED = 3

type Replicas = ReadonlyArray<ReadonlyArray<number>>

export interface Clusters {
  readonly kafka: Running
  readonly ours: Running
  readonly findings: Findings
  /** A tag that is included in every resource name. */
  readonly tag: string
  /** The only part of the scenario to run. */
  readonly only: string | undefined
}

class Scenario {
  readonly run: Run
  readonly tag: string

  constructor(run: Run, tag: string) {
    this.run = run
    this.tag = tag
  }

  /** Sends the request in every shared version to each of the given nodes. */
  async ask<Req, Res>(
    api: Api<Req, Res>,
    value: Partially<Req>,
    { nodes = [1], from = 0, to = 99 }: { nodes?: ReadonlyArray<number | string>; from?: number; to?: number } = {}
  ): Promise<void> {
    const offered = this.run.offered.get(api.key)
    if (offered === undefined) return
    for (let version = Math.max(from, offered.min); version <= Math.min(to, offered.max); version++) {
      for (const node of nodes) await this.run.ask(api, value, { version, on: `main@${node}` })
    }
  }

  /** Waits until every node shows these replicas, all in sync, and `leaders`, which default to the first replicas. */
  async shown(name: string, replicas: Replicas, leaders = replicas.map(([first]) => first!)): Promise<void> {
    for (const node of NODES) {
      await this.run.waitUntil(
        `${name} has ${JSON.stringify(replicas)} led by ${leaders} on node ${node}`,
        MetadataApi,
        { topics: [{ name }], allowAutoTopicCreation: false },
        ({ topics: [topic] }) =>
          replicas.length === topic?.partitions.length &&
          topic.partitions.every(
            ({ partitionIndex: at, leaderId, replicaNodes, isrNodes }) =>
              leaderId === leaders[at] &&
              String(replicaNodes) === String(replicas[at]) &&
              isrNodes.length === replicas[at]!.length
          ),
        9,
        `settle@${node}`
      )
    }
    // Kafka shows a leader before that node has opened the log.
    for (const [partitionIndex, leader] of leaders.entries()) {
      await this.run.waitUntil(
        `node ${leader} serves ${name}-${partitionIndex}`,
        ListOffsetsApi,
        { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex, timestamp: -1 }] }] },
        ({ topics }) => topics[0]?.partitions[0]?.errorCode === 0,
        7,
        `settle@${leader}`
      )
    }
  }

  async create(what: string, replicas: Replicas): Promise<{ readonly name: string; readonly id: string }> {
    const name = `${this.tag}${what}`
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments }]
    await this.run.ask(CreateTopicsApi, { topics, ...TIMEOUT })
    await this.shown(name, replicas)
    const { response } = await this.run.ask(MetadataApi, { topics: [{ name }] }, { version: 12 })
    return { name, id: response!.topics[0]!.topicId }
  }
}

export const runClusterScenario = async ({ kafka, ours, findings, tag, only }: Clusters): Promise<void> => {
  const run = new Run(1, new Prng(1), kafka.side, ours.side, findings)
  await run.negotiateVersions()
  const scenario = new Scenario(run, tag)
  if (only !== undefined && only !== "transactions")
    throw new Error(`With --nodes, --only must be "transactions", but is "${only}".`)
  const led = [
    [1, 2, 3],
    [1, 3, 2]
  ]
  await runTransactionScenario(
    run,
    tag,
    (what) => scenario.create(what, led),
    (api, value, nodes) => scenario.ask(api, value, nodes)
  )
  if (only !== undefined) return
  const spread = await scenario.create("spread", SPREAD)
  await views(scenario, spread.name)
  await onNonLeaders(scenario, spread)
  await rejections(scenario, spread.name)
  await reassignments(scenario)
  await Promise.all([kafka.kill(KILLED), ours.kill(KILLED)])
  await afterNodeFailure(scenario, spread.name)
}

const views = async (scenario: Scenario, name: string): Promise<void> => {
  const everyone = { nodes: NODES }
  await scenario.ask(MetadataApi, { topics: [{ name }] }, everyone)
  await scenario.ask(DescribeClusterApi, {}, everyone)
  await scenario.ask(DescribeClusterApi, { includeFencedBrokers: true }, { from: 2 })
  await scenario.ask(DescribeTopicPartitionsApi, { topics: [{ name }], responsePartitionLimit: 2 }, everyone)
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
  await scenario.ask(DescribeQuorumApi, { topics }, everyone)
  await scenario.ask(DescribeQuorumApi, { topics: [{ topicName: name, partitions: [{ partitionIndex: 0 }] }] })
}

/** Sends requests for partition 0, which node 1 leads, to the other nodes. */
const onNonLeaders = async (
  scenario: Scenario,
  { name, id }: { readonly name: string; readonly id: string }
): Promise<void> => {
  const others = { nodes: [2, 3] }
  const records = buildBatch([{ key: null, value: Buffer.from("one"), timestamp: scenario.run.startedMs }])
  const topicData = [{ name, topicId: id, partitionData: [{ index: 0, records }] }]
  await scenario.ask(ProduceApi, { acks: -1, ...TIMEOUT, topicData }, others)
  const read = (currentLeaderEpoch: number) => ({
    maxWaitMs: 1,
    maxBytes: 1_000,
    sessionEpoch: -1,
    topics: [
      {
        topic: name,
        topicId: id,
        partitions: [{ partition: 0, currentLeaderEpoch, fetchOffset: 0, partitionMaxBytes: 300 }]
      }
    ]
  })
  for (const epoch of [-1, 99]) await scenario.ask(FetchApi, read(epoch), others)
  const position = (currentLeaderEpoch: number) => ({ partitionIndex: 0, currentLeaderEpoch, timestamp: -1 })
  for (const epoch of [-1, 99]) {
    await scenario.ask(ListOffsetsApi, { replicaId: -1, topics: [{ name, partitions: [position(epoch)] }] }, others)
  }
  await scenario.ask(
    OffsetForLeaderEpochApi,
    { topics: [{ topic: name, partitions: [{ partition: 0, leaderEpoch: 0 }] }] },
    others
  )
  await scenario.ask(
    DeleteRecordsApi,
    { ...TIMEOUT, topics: [{ name, partitions: [{ partitionIndex: 0, offset: 0 }] }] },
    others
  )
  await scenario.ask(DescribeProducersApi, { topics: [{ name, partitionIndexes: [0] }] }, others)
  const resources = ["1", "2"].map((resourceName) => ({
    resourceType: 4,
    resourceName,
    configurationKeys: ["log.retention.ms"]
  }))
  await scenario.ask(DescribeConfigsApi, { resources }, others)
}

const rejections = async (scenario: Scenario, name: string): Promise<void> => {
  const create = (asked: object) => ({
    topics: [{ name: `${name}-no`, numPartitions: -1, replicationFactor: -1, ...asked }],
    ...TIMEOUT
  })
  const assigned = (...all: Replicas) => ({
    assignments: all.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
  })
  for (const asked of [
    { numPartitions: 1, replicationFactor: 4 },
    assigned([1, 9]),
    assigned([1, 1]),
    assigned([]),
    assigned([1, 2], [3])
  ]) {
    await scenario.ask(CreateTopicsApi, create(asked), { from: 5, nodes: [2] })
  }
  for (const assignments of [[{ brokerIds: [1, 9] }], [{ brokerIds: [1, 1] }], [{ brokerIds: [1] }], []]) {
    await scenario.ask(CreatePartitionsApi, {
      topics: [{ name, count: 4, assignments }],
      ...TIMEOUT,
      validateOnly: true
    })
  }
  const move = (replicas: ReadonlyArray<number> | null, partitionIndex = 0, topic = name) => ({
    ...TIMEOUT,
    topics: [{ name: topic, partitions: [{ partitionIndex, replicas }] }]
  })
  for (const asked of [
    move([9]),
    move([1, 1]),
    move([]),
    move([-1]),
    move(null),
    move([1, 2], 7),
    move([1, 2], 0, "nowhere"),
    { ...move([1, 2]), allowReplicationFactorChange: false }
  ]) {
    await scenario.ask(AlterPartitionReassignmentsApi, asked, { from: "allowReplicationFactorChange" in asked ? 1 : 0 })
  }
  const update = (feature: string, maxVersionLevel: number, upgradeType = 1) => ({
    featureUpdates: [{ feature, maxVersionLevel, upgradeType }],
    validateOnly: true
  })
  for (const asked of [
    update("nothing.version", 1),
    update("group.version", 0),
    update("group.version", 0, 2),
    update("group.version", 1),
    update("group.version", 9),
    update("group.version", -1),
    update("metadata.version", 1, 3)
  ]) {
    await scenario.ask(UpdateFeaturesApi, asked, { from: 1 })
  }
}

const reassignments = async (scenario: Scenario): Promise<void> => {
  const { name } = await scenario.create("moved", [[1, 2]])
  const move = (replicas: ReadonlyArray<number>) => ({
    ...TIMEOUT,
    topics: [{ name, partitions: [{ partitionIndex: 0, replicas }] }]
  })
  await scenario.ask(ListPartitionReassignmentsApi, { ...TIMEOUT, topics: null }, { nodes: NODES })
  await scenario.run.ask(AlterPartitionReassignmentsApi, move([2, 3]), { on: "main@2" })
  await scenario.shown(name, [[2, 3]])
  await scenario.ask(ListPartitionReassignmentsApi, {
    ...TIMEOUT,
    topics: [{ name, partitionIndexes: [0] }]
  })
  // The same replicas in a different order: no data moves, and the leader stays until an election.
  await scenario.run.ask(AlterPartitionReassignmentsApi, move([3, 2]))
  await scenario.shown(name, [[3, 2]], [2])
  const elect = (electionType: number, partitions: ReadonlyArray<number>) => ({
    ...TIMEOUT,
    electionType,
    topicPartitions: [{ topic: name, partitions }]
  })
  await scenario.ask(ElectLeadersApi, elect(1, [0]), { from: 1 })
  await scenario.run.ask(ElectLeadersApi, elect(0, [0, 5]), { version: 2, on: "main@2" })
  await scenario.shown(name, [[3, 2]])
  await scenario.ask(ElectLeadersApi, elect(0, [0]), { nodes: NODES, from: 1 })
  await scenario.ask(ElectLeadersApi, { ...TIMEOUT, electionType: 0, topicPartitions: null }, { from: 1 })
}

/**
 * Checks the cluster after a node is killed: the others fence it, take over its partitions, and keep it in the replica
 * lists.
 */
const afterNodeFailure = async (scenario: Scenario, name: string): Promise<void> => {
  const living = NODES.filter((node) => node !== KILLED)
  for (const node of living) {
    await scenario.run.waitUntil(
      `node ${node} sees that node ${KILLED} is down`,
      MetadataApi,
      { topics: [{ name }], allowAutoTopicCreation: false },
      ({ brokers, topics: [topic] }) =>
        brokers.length === living.length &&
        topic!.partitions.every(({ leaderId, isrNodes }) => living.includes(leaderId) && !isrNodes.includes(KILLED)),
      9,
      `settle@${node}`
    )
  }
  const left = { nodes: living }
  await scenario.ask(MetadataApi, { topics: [{ name }] }, left)
  await scenario.ask(DescribeClusterApi, { includeFencedBrokers: true }, { from: 2, ...left })
  await scenario.ask(DescribeTopicPartitionsApi, { topics: [{ name }], responsePartitionLimit: 9 }, left)
  const topicPartitions = [{ topic: name, partitions: [0, 2] }]
  await scenario.ask(ElectLeadersApi, { ...TIMEOUT, electionType: 0, topicPartitions }, { from: 1 })
  await scenario.ask(ElectLeadersApi, { ...TIMEOUT, electionType: 1, topicPartitions }, { from: 1 })
}
