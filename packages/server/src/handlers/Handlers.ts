/**
 * The list of all APIs that this broker supports. Exactly these APIs are handled and advertised.
 */

import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { DescribePermissionApi } from "@chronik-effect/core/protocol/private/DescribePermission.ts"
import { Effect } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import type { Failovers } from "../metadata/ClientView.ts"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import { serveUndoChecks } from "../security/Revocations.ts"
import { guarded } from "./access/Guards.ts"
import * as ApiVersions from "./cluster/18_ApiVersions.ts"
import * as AlterReplicaLogDirs from "./cluster/34_AlterReplicaLogDirs.ts"
import * as DescribeLogDirs from "./cluster/35_DescribeLogDirs.ts"
import * as ElectLeaders from "./cluster/43_ElectLeaders.ts"
import * as AlterPartitionReassignments from "./cluster/45_AlterPartitionReassignments.ts"
import * as ListPartitionReassignments from "./cluster/46_ListPartitionReassignments.ts"
import * as DescribeQuorum from "./cluster/55_DescribeQuorum.ts"
import * as UpdateFeatures from "./cluster/57_UpdateFeatures.ts"
import * as DescribeCluster from "./cluster/60_DescribeCluster.ts"
import * as UnregisterBroker from "./cluster/64_UnregisterBroker.ts"
import * as AddRaftVoter from "./cluster/80_AddRaftVoter.ts"
import * as RemoveRaftVoter from "./cluster/81_RemoveRaftVoter.ts"
import * as AlterMembership from "./cluster/AlterMembership.ts"
import * as ResetPartition from "./cluster/ResetPartition.ts"
import * as DescribeConfigs from "./configs/32_DescribeConfigs.ts"
import * as AlterConfigs from "./configs/33_AlterConfigs.ts"
import * as IncrementalAlterConfigs from "./configs/44_IncrementalAlterConfigs.ts"
import * as DescribeClientQuotas from "./configs/48_DescribeClientQuotas.ts"
import * as AlterClientQuotas from "./configs/49_AlterClientQuotas.ts"
import * as ListConfigResources from "./configs/74_ListConfigResources.ts"
import * as PreviewConfigs from "./configs/PreviewConfigs.ts"
import * as Dispatcher from "./Dispatcher.ts"
import * as Fetch from "./fetch/01_Fetch.ts"
import * as ListOffsets from "./fetch/02_ListOffsets.ts"
import * as OffsetForLeaderEpoch from "./fetch/23_OffsetForLeaderEpoch.ts"
import * as OffsetCommit from "./groups/08_OffsetCommit.ts"
import * as OffsetFetch from "./groups/09_OffsetFetch.ts"
import * as FindCoordinator from "./groups/10_FindCoordinator.ts"
import * as JoinGroup from "./groups/11_JoinGroup.ts"
import * as Heartbeat from "./groups/12_Heartbeat.ts"
import * as LeaveGroup from "./groups/13_LeaveGroup.ts"
import * as SyncGroup from "./groups/14_SyncGroup.ts"
import * as DescribeGroups from "./groups/15_DescribeGroups.ts"
import * as ListGroups from "./groups/16_ListGroups.ts"
import * as DeleteGroups from "./groups/42_DeleteGroups.ts"
import * as OffsetDelete from "./groups/47_OffsetDelete.ts"
import * as ConsumerGroupHeartbeat from "./groups/68_ConsumerGroupHeartbeat.ts"
import * as ConsumerGroupDescribe from "./groups/69_ConsumerGroupDescribe.ts"
import * as CommitMirrorOffsets from "./groups/CommitMirrorOffsets.ts"
import * as DescribeBacklogs from "./groups/DescribeBacklogs.ts"
import * as DescribeGroupStates from "./groups/DescribeGroupStates.ts"
import * as Produce from "./produce/00_Produce.ts"
import * as CheckImportBacklog from "./produce/CheckImportBacklog.ts"
import * as ImportBatches from "./produce/ImportBatches.ts"
import { makeProduceServices } from "./produce/ProduceServices.ts"
import type { AnyHandler } from "./request/Handler.ts"
import { afterFailover, retryOnUnknownTopic, withCurrentMetadata } from "./request/MetadataCatchUp.ts"
import * as SaslHandshake from "./security/17_SaslHandshake.ts"
import * as DescribeAcls from "./security/29_DescribeAcls.ts"
import * as CreateAcls from "./security/30_CreateAcls.ts"
import * as DeleteAcls from "./security/31_DeleteAcls.ts"
import * as SaslAuthenticate from "./security/36_SaslAuthenticate.ts"
import * as CreateDelegationToken from "./security/38_CreateDelegationToken.ts"
import * as RenewDelegationToken from "./security/39_RenewDelegationToken.ts"
import * as ExpireDelegationToken from "./security/40_ExpireDelegationToken.ts"
import * as DescribeDelegationToken from "./security/41_DescribeDelegationToken.ts"
import * as DescribeUserScramCredentials from "./security/50_DescribeUserScramCredentials.ts"
import * as AlterUserScramCredentials from "./security/51_AlterUserScramCredentials.ts"
import * as DescribePermission from "./security/DescribePermission.ts"
import * as ShareGroupHeartbeat from "./share/76_ShareGroupHeartbeat.ts"
import * as ShareGroupDescribe from "./share/77_ShareGroupDescribe.ts"
import * as ShareFetch from "./share/78_ShareFetch.ts"
import * as ShareAcknowledge from "./share/79_ShareAcknowledge.ts"
import * as DescribeShareGroupOffsets from "./share/90_DescribeShareGroupOffsets.ts"
import * as AlterShareGroupOffsets from "./share/91_AlterShareGroupOffsets.ts"
import * as DeleteShareGroupOffsets from "./share/92_DeleteShareGroupOffsets.ts"
import * as Metadata from "./topics/03_Metadata.ts"
import * as CreateTopics from "./topics/19_CreateTopics.ts"
import * as DeleteTopics from "./topics/20_DeleteTopics.ts"
import * as DeleteRecords from "./topics/21_DeleteRecords.ts"
import * as CreatePartitions from "./topics/37_CreatePartitions.ts"
import * as DescribeTopicPartitions from "./topics/75_DescribeTopicPartitions.ts"
import * as InitProducerId from "./transactions/22_InitProducerId.ts"
import * as AddPartitionsToTxn from "./transactions/24_AddPartitionsToTxn.ts"
import * as AddOffsetsToTxn from "./transactions/25_AddOffsetsToTxn.ts"
import * as EndTxn from "./transactions/26_EndTxn.ts"
import * as WriteTxnMarkers from "./transactions/27_WriteTxnMarkers.ts"
import * as TxnOffsetCommit from "./transactions/28_TxnOffsetCommit.ts"
import * as DescribeProducers from "./transactions/61_DescribeProducers.ts"
import * as DescribeTransactions from "./transactions/65_DescribeTransactions.ts"
import * as ListTransactions from "./transactions/66_ListTransactions.ts"
import * as ValidateRequest from "./ValidateRequest.ts"

/**
 * How long a Metadata request waits for current metadata. It is short, because clients also send these requests during
 * a failover.
 */
const METADATA_WAIT_MS = 100

/** The handlers for ACLs, credentials and delegation tokens. */
const security = Effect.gen(function* () {
  yield* serveUndoChecks
  return {
    administration: [
      yield* DescribeAcls.make,
      yield* CreateAcls.make,
      yield* DeleteAcls.make,
      yield* DescribeUserScramCredentials.make
    ],
    // These handlers cannot wait for current metadata, because their requests point into the receive buffer, which is
    // reused after the callback.
    credentials: [
      yield* AlterUserScramCredentials.make,
      yield* CreateDelegationToken.make,
      yield* RenewDelegationToken.make,
      yield* ExpireDelegationToken.make,
      yield* DescribeDelegationToken.make
    ]
  }
})

/** Wraps each handler in its authorization guard, and then in `wait`. */
const wrapAll = <E, R>(
  handlers: ReadonlyArray<AnyHandler>,
  wait: (handler: AnyHandler) => Effect.Effect<AnyHandler, E, R>
) => Effect.forEach(handlers, (handler) => Effect.flatMap(guarded(handler), wait))

/** Both waits precede the guard. Otherwise, a topic that is deleted meanwhile would be auto-created for any client. */
const metadataWaits = (handler: AnyHandler): Effect.Effect<AnyHandler, never, MetadataStore | Failovers> =>
  Effect.flatMap(afterFailover(handler), withCurrentMetadata(METADATA_WAIT_MS))

const hotHandlers = Effect.gen(function* () {
  const services = yield* makeProduceServices
  const writes = [Produce.make(services), ImportBatches.make(services), CheckImportBacklog.make(services)]
  return [...writes, yield* Fetch.make, yield* ShareFetch.make, yield* ShareAcknowledge.make]
})

const clusterHandlers = Effect.all([
  ElectLeaders.make,
  ResetPartition.make,
  AlterMembership.make,
  UnregisterBroker.make,
  AddRaftVoter.make,
  RemoveRaftVoter.make
])

/** Without an authorizer, a client need not spend a round trip on asking for a permission. */
const announcedOf = (
  all: ReadonlyArray<{ readonly api: Api }>
): Effect.Effect<ReadonlyArray<Api>, never, AccessControl> =>
  Effect.map(AccessControl, ({ authorizer }) =>
    all.map(({ api }) => api).filter(({ key }) => authorizer !== undefined || key !== DescribePermissionApi.key)
  )

const handlers = Effect.gen(function* () {
  const hot = yield* hotHandlers
  const records = [
    yield* ListOffsets.make,
    yield* OffsetCommit.make,
    yield* CommitMirrorOffsets.make,
    yield* OffsetFetch.make,
    yield* DeleteRecords.make,
    yield* OffsetForLeaderEpoch.make,
    yield* OffsetDelete.make,
    yield* DescribeProducers.make
  ]
  const administration = [
    yield* DeleteTopics.make,
    yield* DescribeConfigs.make,
    yield* AlterConfigs.make,
    yield* CreatePartitions.make,
    yield* IncrementalAlterConfigs.make,
    yield* PreviewConfigs.make,
    yield* AlterPartitionReassignments.make,
    yield* ListPartitionReassignments.make,
    yield* DescribeClientQuotas.make,
    yield* AlterClientQuotas.make,
    yield* DescribeCluster.make,
    yield* UpdateFeatures.make(),
    yield* ListConfigResources.make,
    yield* DescribeTopicPartitions.make,
    ...(yield* Effect.all([DescribeShareGroupOffsets.make, AlterShareGroupOffsets.make, DeleteShareGroupOffsets.make])),
    ...(yield* clusterHandlers)
  ]
  const others = [
    yield* afterFailover(yield* FindCoordinator.make),
    yield* JoinGroup.make,
    yield* Heartbeat.make,
    yield* LeaveGroup.make,
    yield* SyncGroup.make,
    yield* DescribeGroups.make,
    ...(yield* Effect.all([ListGroups.make, DescribeGroupStates.make, DescribeBacklogs.make])),
    yield* SaslHandshake.make,
    yield* SaslAuthenticate.make,
    yield* InitProducerId.make,
    yield* AddPartitionsToTxn.make,
    yield* AddOffsetsToTxn.make,
    yield* EndTxn.make,
    yield* WriteTxnMarkers.make,
    yield* TxnOffsetCommit.make,
    yield* DescribeTransactions.make,
    yield* ListTransactions.make,
    yield* AlterReplicaLogDirs.make,
    yield* DescribeLogDirs.make,
    yield* DeleteGroups.make,
    yield* DescribeQuorum.make,
    yield* ShareGroupHeartbeat.make,
    yield* ShareGroupDescribe.make,
    yield* ConsumerGroupHeartbeat.make,
    yield* ConsumerGroupDescribe.make
  ]
  const { administration: ofSecurity, credentials } = yield* security
  const questions = yield* Effect.all([ValidateRequest.make, DescribePermission.make])
  const forked = [
    ...(yield* wrapAll([yield* Metadata.make], metadataWaits)),
    ...(yield* wrapAll([yield* CreateTopics.make], CreateTopics.beforeGuard)),
    ...(yield* wrapAll([...administration, ...ofSecurity], withCurrentMetadata())),
    ...(yield* Effect.forEach(records, (handler) => guarded(handler, retryOnUnknownTopic))),
    ...(yield* wrapAll([...others, ...credentials, ...questions], Effect.succeed))
  ]
  const apiVersions = yield* ApiVersions.make(yield* announcedOf([...hot, ...forked]))
  return { hot, forked, apiVersions }
})

/** The `RequestHandler` that the listener passes its requests to. */
export const layerHandlers = Dispatcher.layer(handlers)
