/** The audit log's descriptions of changes. */
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { describeChange, isFrequentChange } from "@chronik-effect/server/handlers/access/Changes.ts"
import { expect, it } from "vitest"

const topics = [
  { name: "a", topicName: "a" },
  { name: "b", topicName: "b" }
]
const ofGroup = { groupId: "g", topics }
const resources = [{ resourceType: 32, resourceName: "g", configs: topics.map((one) => ({ ...one, value: "secret" })) }]
const acl = { permissionType: 2, principal: "User:x", host: "*", operation: 3, resourceType: 2, resourceName: "a" }
const twenty = Array(20).fill("g")

it.each<[string, string | undefined, object]>([
  ["CreateTopics", "a, b", { topics }],
  ["DeleteTopics", "a, id, b", { topics: [topics[0], { name: null, topicId: "id" }], topicNames: ["b"] }],
  ["DeleteRecords", "a, b", { topics }],
  ["CreatePartitions", "a, b", { topics }],
  ["AlterPartitionReassignments", "a, b", { topics }],
  ["OffsetCommit", "group g, a, b", { ...ofGroup, generationIdOrMemberEpoch: -1 }],
  ["OffsetCommit", undefined, { ...ofGroup, generationIdOrMemberEpoch: 0 }],
  ["OffsetDelete", "group g, a, b", ofGroup],
  ["AlterShareGroupOffsets", "group g, a, b", ofGroup],
  ["DeleteShareGroupOffsets", "group g, a, b", ofGroup],
  ["DeleteGroups", twenty.join(", "), { groupsNames: twenty }],
  ["DeleteGroups", `${twenty.join(", ")} and 1 more`, { groupsNames: [...twenty, "h"] }],
  ["WriteTxnMarkers", "commit of producer 7 in a b", { markers: [{ transactionResult: true, producerId: 7, topics }] }],
  ["CreateAcls", "DENY User:x from * READ on TOPIC a", { creations: [acl] }],
  ["DeleteAcls", "of any principal on GROUP with any name", { filters: [{ resourceTypeFilter: 3 }] }],
  ["AlterConfigs", "group g (a b)", { resources }],
  ["IncrementalAlterConfigs", "group g (a b)", { resources }],
  ["CreateDelegationToken", "for the requester", { ownerPrincipalName: null }],
  ["RenewDelegationToken", "", { hmac: "secret" }],
  ["ExpireDelegationToken", "", { hmac: "secret" }],
  ["ElectLeaders", "a", { topicPartitions: [{ topic: "a" }] }],
  ["ElectLeaders", "all topics", { topicPartitions: null }],
  [
    "AlterClientQuotas",
    "user x client-id (default)",
    { entries: [{ entity: [{ entityType: "user", entityName: "x" }, { entityType: "client-id" }] }] }
  ],
  ["AlterUserScramCredentials", "x (removed), y", { deletions: [{ name: "x" }], upsertions: [{ name: "y" }] }],
  ["UpdateFeatures", "share.version", { featureUpdates: [{ feature: "share.version" }] }],
  ["UnregisterBroker", "7", { brokerId: 7 }],
  ["AddRaftVoter", "7", { voterId: 7 }],
  ["RemoveRaftVoter", "7", { voterId: 7 }],
  ["Metadata", undefined, { topics }]
])("describes %s as %s", (name, text, request) => {
  const { key } = [...apis.values()].find((api) => api.name === name)!
  expect(describeChange(key)?.(request as never)).toBe(text)
  expect(isFrequentChange(key)).toBe(name === "OffsetCommit")
})
