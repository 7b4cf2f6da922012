/**
 * The two brokers while the test holds them in one state, with the topic, the group and the transactional id of that
 * state. All three have the stage's name.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi, type MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Running } from "../Brokers.ts"
import type { AskOptions, Run } from "../Run.ts"
import type { Side } from "../Wire.ts"

export type Nodes = ReadonlyArray<number>
export type PartitionMetadata = MetadataResponse["topics"][number]["partitions"][number]

export const TIMEOUT = { timeoutMs: 20_000 }
export const [TOPIC_RESOURCE, BROKER_RESOURCE, GROUP_RESOURCE] = [2, 4, 32]
const [GROUP_KEY, TRANSACTION_KEY] = [0, 1]
const [SET, DELETE] = [0, 1]

export interface Brokers {
  readonly kafka: Running
  readonly ours: Running
}

export class Stage {
  readonly run: Run
  readonly brokers: Brokers
  readonly name: string
  /** The nodes that are up. Node 1 always is, and leads every partition of a new topic. */
  nodes: Nodes
  topicId = ""
  partitions: ReadonlyArray<number> = []
  /** The connection to the group's coordinator, which can be another node in each cluster. */
  atGroup = ""
  atTransaction = ""

  constructor(run: Run, brokers: Brokers, name: string) {
    this.run = run
    this.brokers = brokers
    this.name = name
    this.nodes = run.kafka.ports.map((_, i) => i + 1)
  }

  /** Compares the responses, and returns Kafka's. */
  async ask<Req, Res>(api: Api<Req, Res>, value: Partially<Req>, options: AskOptions = {}): Promise<Res> {
    const { response } = await this.run.ask(api, value, { version: this.run.offered.get(api.key)!.max, ...options })
    if (response === undefined) throw new Error(`Kafka did not respond to ${api.name} in ${this.name}.`)
    return response
  }

  /** Creates the topic, and finds the coordinators. */
  async open(partitions: number, replicas: Nodes, configs: Readonly<Record<string, string>> = {}): Promise<void> {
    const { name } = this
    this.partitions = Array.from({ length: partitions }, (_, partition) => partition)
    const topic = {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: this.partitions.map((partitionIndex) => ({ partitionIndex, brokerIds: replicas })),
      configs: Object.entries({ "retention.ms": "-1", ...configs }).map(([key, value]) => ({ name: key, value }))
    }
    this.topicId = (await this.ask(CreateTopicsApi, { topics: [topic], ...TIMEOUT })).topics[0]!.topicId
    await this.untilShown("is in sync", ({ isrNodes }) => isrNodes.length === replicas.length)
    await this.untilServed(1)
    await this.findCoordinators()
  }

  /** Waits until every node's metadata shows this for every partition. */
  async untilShown(what: string, wanted: (partition: PartitionMetadata) => boolean): Promise<void> {
    const request = { topics: [{ name: this.name }], allowAutoTopicCreation: false }
    const isShown = ({ brokers, topics: [topic] }: MetadataResponse): boolean =>
      brokers.length === this.nodes.length &&
      topic?.partitions.length === this.partitions.length &&
      topic.partitions.every(wanted)
    for (const node of this.nodes) {
      await this.run.waitUntil(`${this.name} ${what}`, MetadataApi, request, isShown, 12, `settle@${node}`)
    }
  }

  /** Kafka shows a leader before that node has opened the log. */
  async untilServed(leader: number): Promise<void> {
    const partitions = this.partitions.map((partitionIndex) => ({ partitionIndex, timestamp: -1 }))
    await this.run.waitUntil(
      `node ${leader} serves ${this.name}`,
      ListOffsetsApi,
      { replicaId: -1, topics: [{ name: this.name, partitions }] },
      ({ topics }) => topics.every((topic) => topic.partitions.every(({ errorCode }) => errorCode === ErrorCode.NONE)),
      7,
      `settle@${leader}`
    )
  }

  /** Waits until both coordinators are on nodes that are up, and have loaded their state. */
  async findCoordinators(): Promise<void> {
    const { run, name } = this
    this.atGroup = await this.#coordinator(GROUP_KEY)
    this.atTransaction = await this.#coordinator(TRANSACTION_KEY)
    await run.waitUntil("the groups are loaded", ListGroupsApi, {}, ({ errorCode }) => errorCode === 0, 4, this.atGroup)
    const answers: ReadonlyArray<number> = [ErrorCode.NONE, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND]
    await run.waitUntil(
      "the transactions are loaded",
      DescribeTransactionsApi,
      { transactionalIds: [name] },
      ({ transactionStates }) => answers.includes(transactionStates[0]!.errorCode),
      0,
      this.atTransaction
    )
  }

  async #coordinator(keyType: number): Promise<string> {
    const { run } = this
    const found = new Map<Side, number>()
    const isUp = (nodeId: number, side: Side): boolean => this.nodes.includes(found.set(side, nodeId).get(side)!)
    const request = { keyType, key: this.name }
    const what = `${this.name} has a coordinator`
    if (await run.waitUntil(what, FindCoordinatorApi, request, ({ nodeId }, side) => isUp(nodeId, side), 3)) {
      return `coordinator@${found.get(run.kafka)}/${found.get(run.ours)}`
    }
    throw new Error(`A broker has no coordinator for ${this.name}.`)
  }

  /** Appends one batch to every partition. */
  async produce(count: number, valueBytes = 3, producer?: Parameters<typeof buildBatch>[1]): Promise<void> {
    const record = { key: null, value: Buffer.alloc(valueBytes), timestamp: this.run.startedMs - 200_000_000 }
    const records = buildBatch(new Array(count).fill(record), producer)
    const topicData = [{ name: this.name, partitionData: this.partitions.map((index) => ({ index, records })) }]
    const transactionalId = producer === undefined ? null : this.name
    await this.ask(ProduceApi, { transactionalId, acks: -1, ...TIMEOUT, topicData }, { version: 11 })
  }

  /** Sets a node's throttle to one byte per second, or removes it, and waits until the node knows. */
  async throttle(node: number, name: string, isOn: boolean): Promise<void> {
    const resource = { resourceType: BROKER_RESOURCE, resourceName: String(node) }
    const configs = [{ name, configOperation: isOn ? SET : DELETE, value: isOn ? "1" : null }]
    await this.ask(IncrementalAlterConfigsApi, { resources: [{ ...resource, configs }] }, { on: `main@${node}` })
    await this.run.waitUntil(
      `${name} of node ${node} is ${isOn ? "set" : "removed"}`,
      DescribeConfigsApi,
      { resources: [{ ...resource, configurationKeys: [name] }] },
      ({ results }) => (results[0]!.configs[0]?.value === "1") === isOn,
      4,
      `settle@${node}`
    )
  }
}
