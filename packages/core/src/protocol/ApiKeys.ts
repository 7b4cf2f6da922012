/**
 * All APIs that the codec supports, by key. There is one for each file in `messages/`.
 *
 * The dispatcher decides which of them a broker serves. ApiVersions must advertise only keys that have a handler,
 * because the mere presence of a key changes how clients behave.
 */
import type { Api } from "./codec/Api.ts"
import { ProduceApi } from "./messages/00_Produce.ts"
import { FetchApi } from "./messages/01_Fetch.ts"
import { ListOffsetsApi } from "./messages/02_ListOffsets.ts"
import { MetadataApi } from "./messages/03_Metadata.ts"
import { OffsetCommitApi } from "./messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "./messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "./messages/10_FindCoordinator.ts"
import { JoinGroupApi } from "./messages/11_JoinGroup.ts"
import { HeartbeatApi } from "./messages/12_Heartbeat.ts"
import { LeaveGroupApi } from "./messages/13_LeaveGroup.ts"
import { SyncGroupApi } from "./messages/14_SyncGroup.ts"
import { DescribeGroupsApi } from "./messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "./messages/16_ListGroups.ts"
import { SaslHandshakeApi } from "./messages/17_SaslHandshake.ts"
import { ApiVersionsApi } from "./messages/18_ApiVersions.ts"
import { CreateTopicsApi } from "./messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "./messages/20_DeleteTopics.ts"
import { DeleteRecordsApi } from "./messages/21_DeleteRecords.ts"
import { InitProducerIdApi } from "./messages/22_InitProducerId.ts"
import { OffsetForLeaderEpochApi } from "./messages/23_OffsetForLeaderEpoch.ts"
import { AddPartitionsToTxnApi } from "./messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "./messages/25_AddOffsetsToTxn.ts"
import { EndTxnApi } from "./messages/26_EndTxn.ts"
import { WriteTxnMarkersApi } from "./messages/27_WriteTxnMarkers.ts"
import { TxnOffsetCommitApi } from "./messages/28_TxnOffsetCommit.ts"
import { DescribeAclsApi } from "./messages/29_DescribeAcls.ts"
import { CreateAclsApi } from "./messages/30_CreateAcls.ts"
import { DeleteAclsApi } from "./messages/31_DeleteAcls.ts"
import { DescribeConfigsApi } from "./messages/32_DescribeConfigs.ts"
import { AlterConfigsApi } from "./messages/33_AlterConfigs.ts"
import { AlterReplicaLogDirsApi } from "./messages/34_AlterReplicaLogDirs.ts"
import { DescribeLogDirsApi } from "./messages/35_DescribeLogDirs.ts"
import { SaslAuthenticateApi } from "./messages/36_SaslAuthenticate.ts"
import { CreatePartitionsApi } from "./messages/37_CreatePartitions.ts"
import { CreateDelegationTokenApi } from "./messages/38_CreateDelegationToken.ts"
import { RenewDelegationTokenApi } from "./messages/39_RenewDelegationToken.ts"
import { ExpireDelegationTokenApi } from "./messages/40_ExpireDelegationToken.ts"
import { DescribeDelegationTokenApi } from "./messages/41_DescribeDelegationToken.ts"
import { DeleteGroupsApi } from "./messages/42_DeleteGroups.ts"
import { ElectLeadersApi } from "./messages/43_ElectLeaders.ts"
import { IncrementalAlterConfigsApi } from "./messages/44_IncrementalAlterConfigs.ts"
import { AlterPartitionReassignmentsApi } from "./messages/45_AlterPartitionReassignments.ts"
import { ListPartitionReassignmentsApi } from "./messages/46_ListPartitionReassignments.ts"
import { OffsetDeleteApi } from "./messages/47_OffsetDelete.ts"
import { DescribeClientQuotasApi } from "./messages/48_DescribeClientQuotas.ts"
import { AlterClientQuotasApi } from "./messages/49_AlterClientQuotas.ts"
import { DescribeUserScramCredentialsApi } from "./messages/50_DescribeUserScramCredentials.ts"
import { AlterUserScramCredentialsApi } from "./messages/51_AlterUserScramCredentials.ts"
import { DescribeQuorumApi } from "./messages/55_DescribeQuorum.ts"
import { UpdateFeaturesApi } from "./messages/57_UpdateFeatures.ts"
import { DescribeClusterApi } from "./messages/60_DescribeCluster.ts"
import { DescribeProducersApi } from "./messages/61_DescribeProducers.ts"
import { UnregisterBrokerApi } from "./messages/64_UnregisterBroker.ts"
import { DescribeTransactionsApi } from "./messages/65_DescribeTransactions.ts"
import { ListTransactionsApi } from "./messages/66_ListTransactions.ts"
import { ConsumerGroupHeartbeatApi } from "./messages/68_ConsumerGroupHeartbeat.ts"
import { ConsumerGroupDescribeApi } from "./messages/69_ConsumerGroupDescribe.ts"
import { ListConfigResourcesApi } from "./messages/74_ListConfigResources.ts"
import { DescribeTopicPartitionsApi } from "./messages/75_DescribeTopicPartitions.ts"
import { ShareGroupHeartbeatApi } from "./messages/76_ShareGroupHeartbeat.ts"
import { ShareGroupDescribeApi } from "./messages/77_ShareGroupDescribe.ts"
import { ShareFetchApi } from "./messages/78_ShareFetch.ts"
import { ShareAcknowledgeApi } from "./messages/79_ShareAcknowledge.ts"
import { AddRaftVoterApi } from "./messages/80_AddRaftVoter.ts"
import { RemoveRaftVoterApi } from "./messages/81_RemoveRaftVoter.ts"
import { DescribeShareGroupOffsetsApi } from "./messages/90_DescribeShareGroupOffsets.ts"
import { AlterShareGroupOffsetsApi } from "./messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "./messages/92_DeleteShareGroupOffsets.ts"

const all = [
  ProduceApi,
  FetchApi,
  ListOffsetsApi,
  MetadataApi,
  OffsetCommitApi,
  OffsetFetchApi,
  FindCoordinatorApi,
  JoinGroupApi,
  HeartbeatApi,
  LeaveGroupApi,
  SyncGroupApi,
  DescribeGroupsApi,
  ListGroupsApi,
  SaslHandshakeApi,
  ApiVersionsApi,
  CreateTopicsApi,
  DeleteTopicsApi,
  DeleteRecordsApi,
  InitProducerIdApi,
  OffsetForLeaderEpochApi,
  AddPartitionsToTxnApi,
  AddOffsetsToTxnApi,
  EndTxnApi,
  WriteTxnMarkersApi,
  TxnOffsetCommitApi,
  DescribeAclsApi,
  CreateAclsApi,
  DeleteAclsApi,
  DescribeConfigsApi,
  AlterConfigsApi,
  AlterReplicaLogDirsApi,
  DescribeLogDirsApi,
  SaslAuthenticateApi,
  CreatePartitionsApi,
  CreateDelegationTokenApi,
  RenewDelegationTokenApi,
  ExpireDelegationTokenApi,
  DescribeDelegationTokenApi,
  DeleteGroupsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
  AlterPartitionReassignmentsApi,
  ListPartitionReassignmentsApi,
  OffsetDeleteApi,
  DescribeClientQuotasApi,
  AlterClientQuotasApi,
  DescribeUserScramCredentialsApi,
  AlterUserScramCredentialsApi,
  DescribeQuorumApi,
  UpdateFeaturesApi,
  DescribeClusterApi,
  DescribeProducersApi,
  UnregisterBrokerApi,
  DescribeTransactionsApi,
  ListTransactionsApi,
  ConsumerGroupHeartbeatApi,
  ConsumerGroupDescribeApi,
  ListConfigResourcesApi,
  DescribeTopicPartitionsApi,
  ShareGroupHeartbeatApi,
  ShareGroupDescribeApi,
  ShareFetchApi,
  ShareAcknowledgeApi,
  AddRaftVoterApi,
  RemoveRaftVoterApi,
  DescribeShareGroupOffsetsApi,
  AlterShareGroupOffsetsApi,
  DeleteShareGroupOffsetsApi
] as const

/** The union of all APIs, each with its name and message types. */
export type KnownApi = (typeof all)[number]

export const apis: ReadonlyMap<number, Api> = new Map(all.map((api) => [api.key, api]))

/** Returns an API's name for logs and metrics. */
export const apiName = (key: number): string => apis.get(key)?.name ?? `Api${key}`
