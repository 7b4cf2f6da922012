/**
 * Compares every describing and listing API, in every shared version, while both brokers are held in one state.
 *
 * Lists are narrowed to the stage's own name, because each cluster spreads the others over its nodes in its own way.
 */
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DescribeAclsApi } from "@chronik-effect/core/protocol/messages/29_DescribeAcls.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import {
  DescribeLogDirsApi,
  type DescribeLogDirsResponse
} from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { DescribeDelegationTokenApi } from "@chronik-effect/core/protocol/messages/41_DescribeDelegationToken.ts"
import { ListPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/46_ListPartitionReassignments.ts"
import { DescribeClientQuotasApi } from "@chronik-effect/core/protocol/messages/48_DescribeClientQuotas.ts"
import { DescribeUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/50_DescribeUserScramCredentials.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { DescribeClusterApi } from "@chronik-effect/core/protocol/messages/60_DescribeCluster.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { ListTransactionsApi } from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { ListConfigResourcesApi } from "@chronik-effect/core/protocol/messages/74_ListConfigResources.ts"
import { DescribeTopicPartitionsApi } from "@chronik-effect/core/protocol/messages/75_DescribeTopicPartitions.ts"
import { ShareGroupDescribeApi } from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import type { CompareOptions } from "../Run.ts"
import { BROKER_RESOURCE, GROUP_RESOURCE, type Nodes, type Stage, TIMEOUT, TOPIC_RESOURCE } from "./Stage.ts"

const [LATEST, EARLIEST, MAX_TIMESTAMP] = [-1, -2, -3]
const ANY = 1

class Survey {
  readonly stage: Stage
  readonly asked = new Set<number>()

  constructor(stage: Stage) {
    this.stage = stage
  }

  async ask<Req, Res>(api: Api<Req, Res>, value: Partially<Req>, options: CompareOptions<Res> = {}): Promise<void> {
    const { run } = this.stage
    const { min, max } = run.offered.get(api.key)!
    this.asked.add(api.key)
    for (let version = Math.max(min, options.from ?? 0); version <= max; version++) {
      await run.ask(api, value, { ...options, version })
    }
  }
}

const ofNode = async (survey: Survey, node: number, isCopying: boolean): Promise<void> => {
  const { name, partitions } = survey.stage
  const at = { on: `main@${node}` }
  const indexed = [{ name, partitionIndexes: partitions }]
  await survey.ask(MetadataApi, { topics: [{ name }], allowAutoTopicCreation: false }, at)
  await survey.ask(DescribeTopicPartitionsApi, { topics: [{ name }], responsePartitionLimit: 100 }, at)
  await survey.ask(DescribeClusterApi, { includeFencedBrokers: true }, at)
  await survey.ask(ListPartitionReassignmentsApi, { ...TIMEOUT, topics: indexed }, at)
  await survey.ask(ListPartitionReassignmentsApi, { ...TIMEOUT, topics: null }, at)
  await survey.ask(DescribeProducersApi, { topics: indexed }, at)
  const narrow = ({ results, ...response }: DescribeLogDirsResponse): DescribeLogDirsResponse => ({
    ...response,
    results: results.map((result) => ({
      ...result,
      topics: result.topics
        .filter((topic) => topic.name === name)
        // How much a throttled replica has copied depends on timing.
        .map((topic) => ({
          name,
          partitions: topic.partitions.map((one) => (isCopying ? { ...one, partitionSize: 0 } : one))
        }))
    }))
  })
  for (const topics of [null, [{ topic: name, partitions }]]) {
    await survey.ask(DescribeLogDirsApi, { topics }, { ...at, narrow })
  }
  for (const isolationLevel of [0, 1]) {
    for (const timestamp of [LATEST, EARLIEST, MAX_TIMESTAMP]) {
      const topics = [{ name, partitions: partitions.map((partitionIndex) => ({ partitionIndex, timestamp })) }]
      const from = timestamp === MAX_TIMESTAMP ? 11 : 7
      await survey.ask(ListOffsetsApi, { replicaId: -1, isolationLevel, topics }, { ...at, from })
    }
  }
}

const ofGroup = async (survey: Survey): Promise<void> => {
  const { name, topicId, partitions, atGroup: on } = survey.stage
  await survey.ask(DescribeGroupsApi, { groups: [name] }, { on })
  await survey.ask(ConsumerGroupDescribeApi, { groupIds: [name] }, { on })
  await survey.ask(ShareGroupDescribeApi, { groupIds: [name] }, { on })
  await survey.ask(DescribeShareGroupOffsetsApi, { groups: [{ groupId: name, topics: null }] }, { on })
  for (const statesFilter of [[], ["Stable"], ["Reconciling", "PreparingRebalance"]]) {
    await survey.ask(
      ListGroupsApi,
      { statesFilter },
      { on, narrow: (response) => ({ ...response, groups: response.groups.filter(({ groupId }) => groupId === name) }) }
    )
  }
  for (const requireStable of [false, true]) {
    for (const topics of [null, [{ name, topicId, partitionIndexes: partitions }]]) {
      const request = { groupId: name, topics, groups: [{ groupId: name, topics }], requireStable }
      await survey.ask(OffsetFetchApi, request, { on, from: requireStable ? 7 : 2 })
    }
  }
}

const ofTransaction = async (survey: Survey): Promise<void> => {
  const { name, atTransaction: on } = survey.stage
  await survey.ask(DescribeTransactionsApi, { transactionalIds: [name] }, { on })
  for (const stateFilters of [[], ["Ongoing"]]) {
    await survey.ask(
      ListTransactionsApi,
      { stateFilters },
      {
        on,
        narrow: (response) => ({
          ...response,
          transactionStates: response.transactionStates.filter(({ transactionalId }) => transactionalId === name)
        })
      }
    )
  }
}

const ofCluster = async (survey: Survey): Promise<void> => {
  const { name } = survey.stage
  const resources = [
    { resourceType: TOPIC_RESOURCE, resourceName: name, configurationKeys: null },
    { resourceType: BROKER_RESOURCE, resourceName: "1", configurationKeys: ["leader.replication.throttled.rate"] }
  ]
  await survey.ask(DescribeConfigsApi, { resources }, { from: 4 })
  await survey.ask(
    ListConfigResourcesApi,
    { resourceTypes: [TOPIC_RESOURCE, GROUP_RESOURCE] },
    {
      narrow: (response) => ({
        ...response,
        configResources: response.configResources.filter(({ resourceName }) => resourceName === name)
      })
    }
  )
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }]
  await survey.ask(DescribeQuorumApi, { topics })
  const filter = { resourceTypeFilter: ANY, patternTypeFilter: ANY, operation: ANY, permissionType: ANY }
  await survey.ask(DescribeAclsApi, filter)
  await survey.ask(DescribeClientQuotasApi, { components: [] })
  await survey.ask(DescribeDelegationTokenApi, { owners: null })
  await survey.ask(DescribeUserScramCredentialsApi, { users: [] })
}

/** `copying` has the nodes that are still copying the topic. */
export const surveyApis = async (stage: Stage, copying: Nodes): Promise<void> => {
  const survey = new Survey(stage)
  for (const node of stage.nodes) await ofNode(survey, node, copying.includes(node))
  await ofGroup(survey)
  await ofTransaction(survey)
  await ofCluster(survey)
  const missing = [...stage.run.offered.keys()]
    .filter((key) => !survey.asked.has(key))
    .map((key) => apis.get(key)!.name)
    .filter((name) => /Describe|List/.test(name))
  if (missing.length > 0) throw new Error(`The survey of a state must also call ${missing.join(", ")}.`)
}
