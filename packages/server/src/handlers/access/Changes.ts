/** Describes requests that change something, for the audit log. Descriptions contain names but never values. */
import { displayText } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { MEMBERSHIP_CONFIG } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { DeleteAclsApi } from "@chronik-effect/core/protocol/messages/31_DeleteAcls.ts"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { CreatePartitionsApi } from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { CreateDelegationTokenApi } from "@chronik-effect/core/protocol/messages/38_CreateDelegationToken.ts"
import { RenewDelegationTokenApi } from "@chronik-effect/core/protocol/messages/39_RenewDelegationToken.ts"
import { ExpireDelegationTokenApi } from "@chronik-effect/core/protocol/messages/40_ExpireDelegationToken.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { OffsetDeleteApi } from "@chronik-effect/core/protocol/messages/47_OffsetDelete.ts"
import { AlterClientQuotasApi } from "@chronik-effect/core/protocol/messages/49_AlterClientQuotas.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import { UnregisterBrokerApi } from "@chronik-effect/core/protocol/messages/64_UnregisterBroker.ts"
import { AddRaftVoterApi } from "@chronik-effect/core/protocol/messages/80_AddRaftVoter.ts"
import { RemoveRaftVoterApi } from "@chronik-effect/core/protocol/messages/81_RemoveRaftVoter.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import { AlterMembershipApi } from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import { CommitMirrorOffsetsApi } from "@chronik-effect/core/protocol/private/CommitMirrorOffsets.ts"
import { ResetPartitionApi } from "@chronik-effect/core/protocol/private/ResetPartition.ts"
import { nameOf, Operation, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"

type TopicName = (id: string) => string | undefined

interface Change {
  readonly key: number
  /** Returns the names of the affected resources, or undefined if this request is not logged. */
  readonly about: (request: never, topicName?: TopicName) => ReadonlyArray<string> | undefined
}

const change = <Req>(
  api: Api<Req, unknown>,
  about: (request: Req, topicName?: TopicName) => ReadonlyArray<string> | undefined
): Change => ({
  key: api.key,
  about: about as Change["about"]
})

const names = (list: ReadonlyArray<{ readonly name: string | null }>): ReadonlyArray<string> =>
  list.map(({ name }) => name ?? "")

/** Kafka's config resource types. */
const CONFIG_RESOURCE_TYPES: Readonly<Record<string, number>> = {
  topic: 2,
  broker: 4,
  logger: 8,
  "client-metrics": 16,
  group: 32
}

const configs = (
  resources: ReadonlyArray<{
    readonly resourceType: number
    readonly resourceName: string
    readonly configs: ReadonlyArray<{ readonly name: string }>
  }>
) =>
  resources.map(
    ({ resourceType, resourceName, configs: keys }) =>
      `${nameOf(CONFIG_RESOURCE_TYPES, resourceType)} ${resourceName} (${names(keys).join(" ")})`
  )

const CHANGES: ReadonlyArray<Change> = [
  change(CreateTopicsApi, ({ topics }) => names(topics)),
  change(DeleteTopicsApi, ({ topics, topicNames }, topicName) => [
    ...topics.map(({ name, topicId }) => name ?? topicName?.(topicId) ?? topicId),
    ...topicNames
  ]),
  change(DeleteRecordsApi, ({ topics }) => names(topics)),
  // Log a commit from outside the group, because that is how tools reset offsets.
  change(OffsetCommitApi, ({ groupId, generationIdOrMemberEpoch, topics }) =>
    generationIdOrMemberEpoch < 0 ? [`group ${groupId}`, ...names(topics)] : undefined
  ),
  change(WriteTxnMarkersApi, ({ markers }) =>
    markers.map(
      ({ transactionResult, producerId, topics }) =>
        `${transactionResult ? "commit" : "abort"} of producer ${producerId} in ${names(topics).join(" ")}`
    )
  ),
  change(CreateAclsApi, ({ creations }) =>
    creations.map(
      (acl) =>
        `${nameOf(Permission, acl.permissionType)} ${acl.principal} from ${acl.host} ${nameOf(Operation, acl.operation)} on ${nameOf(ResourceType, acl.resourceType)} ${acl.resourceName}`
    )
  ),
  change(DeleteAclsApi, ({ filters }) =>
    filters.map(
      (filter) =>
        `of ${filter.principalFilter ?? "any principal"} on ${nameOf(ResourceType, filter.resourceTypeFilter)} ` +
        `${filter.resourceNameFilter ?? "with any name"}`
    )
  ),
  change(AlterConfigsApi, ({ resources }) => configs(resources)),
  change(IncrementalAlterConfigsApi, ({ resources }) => configs(resources)),
  change(CreatePartitionsApi, ({ topics }) => names(topics)),
  change(CreateDelegationTokenApi, ({ ownerPrincipalName }) => [ownerPrincipalName ?? "for the requester"]),
  change(RenewDelegationTokenApi, () => []),
  change(ExpireDelegationTokenApi, () => []),
  change(DeleteGroupsApi, ({ groupsNames }) => groupsNames),
  change(ElectLeadersApi, ({ topicPartitions }) => topicPartitions?.map(({ topic }) => topic) ?? ["all topics"]),
  change(AlterPartitionReassignmentsApi, ({ topics }) => names(topics)),
  change(OffsetDeleteApi, ({ groupId, topics }) => [`group ${groupId}`, ...names(topics)]),
  change(AlterClientQuotasApi, ({ entries }) =>
    entries.map(({ entity }) => entity.map((one) => `${one.entityType} ${one.entityName ?? "(default)"}`).join(" "))
  ),
  change(AlterUserScramCredentialsApi, ({ deletions, upsertions }) => [
    ...deletions.map(({ name }) => `${name} (removed)`),
    ...names(upsertions)
  ]),
  change(UpdateFeaturesApi, ({ featureUpdates }) => featureUpdates.map(({ feature }) => feature)),
  change(UnregisterBrokerApi, ({ brokerId }) => [String(brokerId)]),
  change(AddRaftVoterApi, ({ voterId }) => [String(voterId)]),
  change(RemoveRaftVoterApi, ({ voterId }) => [String(voterId)]),
  change(AlterShareGroupOffsetsApi, ({ groupId, topics }) => [
    `group ${groupId}`,
    ...topics.map((one) => one.topicName)
  ]),
  change(DeleteShareGroupOffsetsApi, ({ groupId, topics }) => [
    `group ${groupId}`,
    ...topics.map((one) => one.topicName)
  ]),
  change(CommitMirrorOffsetsApi, ({ groupId, topics }) => [`group ${groupId}`, ...names(topics)]),
  change(ResetPartitionApi, ({ topic }) => [topic]),
  change(AlterMembershipApi, ({ nodeId }) => [`broker ${nodeId} (${MEMBERSHIP_CONFIG})`])
]

const BY_KEY: ReadonlyMap<number, Change> = new Map(CHANGES.map((one) => [one.key, one]))

/**
 * Whether the API's audit lines are rate-limited. Consumers with manual assignment commit several times per second, and
 * their commits look like resets.
 */
export const isFrequentChange = (apiKey: number): boolean => apiKey === OffsetCommitApi.key

/** The maximum number of resources that one line lists. */
const NAMED_MAX = 20

/** Returns the function that describes a request, or undefined if the API changes nothing that is audited. */
export const describeChange = (
  apiKey: number,
  topicName?: TopicName
): ((request: never) => string | undefined) | undefined => {
  const found = BY_KEY.get(apiKey)
  if (found === undefined) return undefined
  return (request) => {
    const about = found.about(request, topicName)
    if (about === undefined) return undefined
    const more = about.length > NAMED_MAX ? ` and ${about.length - NAMED_MAX} more` : ""
    return about.slice(0, NAMED_MAX).map(displayText).join(", ") + more
  }
}
