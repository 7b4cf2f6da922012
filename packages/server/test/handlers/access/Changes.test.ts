/** The audit log's descriptions of changes. */
import { MEMBERSHIP_CONFIG } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { ADMIN_CLIENT_ID } from "@chronik-effect/server/access/Audit.ts"
import { changeOf, isFrequentChange, linesOf } from "@chronik-effect/server/handlers/access/Changes.ts"
import { expect, it } from "vitest"

const keyOf = (name: string): number =>
  [...apis.values(), ...privateApis.values()].find((api) => api.name === name)!.key
const topics = [
  { name: "a", topicName: "a" },
  { name: "b", topicName: "b" }
]
const ofGroup = { groupId: "g", topics }
const resources = [{ resourceType: 32, resourceName: "g", configs: topics.map((one) => ({ ...one, value: "secret" })) }]
const acl = { permissionType: 2, principal: "User:x", host: "*", operation: 3, resourceType: 2, resourceName: "a" }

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
  ["DeleteGroups", "g, h", { groupsNames: ["g", "h"] }],
  ["LeaveGroup", "group g, member i", { groupId: "g", members: [{ memberId: "", groupInstanceId: "i" }] }],
  ["LeaveGroup", undefined, { groupId: "g", members: [{ memberId: "m", groupInstanceId: "i" }] }],
  ["WriteTxnMarkers", "commit of producer 7 in a b", { markers: [{ transactionResult: true, producerId: 7, topics }] }],
  ["CreateAcls", "DENY User:x from * READ on TOPIC a", { creations: [{ ...acl, resourcePatternType: 3 }] }],
  ["CreateAcls", "DENY User:x from * READ on TOPIC a (PREFIXED)", { creations: [{ ...acl, resourcePatternType: 4 }] }],
  [
    "DeleteAcls",
    "DENY any principal from any host READ on GROUP with any name (PREFIXED)",
    { filters: [{ ...acl, resourceTypeFilter: 3, patternTypeFilter: 4 }] }
  ],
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
  [
    "AlterUserScramCredentials",
    "x (SCRAM-SHA-256 removed), y (SCRAM-SHA-512)",
    { deletions: [{ name: "x", mechanism: 1 }], upsertions: [{ name: "y", mechanism: 2 }] }
  ],
  ["InitProducerId", "abort of transaction t", { transactionalId: "t", transactionTimeoutMs: 1 }],
  ["InitProducerId", undefined, { transactionalId: "t", transactionTimeoutMs: 60_000 }],
  ["UpdateFeatures", "share.version", { featureUpdates: [{ feature: "share.version" }] }],
  ["UnregisterBroker", "7", { brokerId: 7 }],
  ["AddRaftVoter", "7", { voterId: 7 }],
  ["RemoveRaftVoter", "7", { voterId: 7 }],
  ["AlterReplicaLogDirs", "a, b", { dirs: [{ topics }] }],
  ["WriteTxnMarkers", "abort of producer 7 in a b", { markers: [{ producerId: 7, topics }] }],
  ["OffsetCommit", "group g, id", { groupId: "g", generationIdOrMemberEpoch: -1, topics: [{ topicId: "id" }] }],
  ["CommitMirrorOffsets", "group g, a, b", ofGroup],
  ["ResetPartition", "a (reset of partition 7)", { topic: "a", partition: 7 }],
  ["AlterMembership", `broker 7 (${MEMBERSHIP_CONFIG})`, { nodeId: 7 }],
  ["Metadata", undefined, { topics }]
])("describes %s as %s", (name, text, request) => {
  const key = keyOf(name)
  expect(
    changeOf(key)
      ?.about(request as never)
      ?.join(", ")
  ).toBe(text)
  expect(isFrequentChange(key, null)).toBe(name === "OffsetCommit")
  expect(isFrequentChange(key, ADMIN_CLIENT_ID)).toBe(false)
})

it("names each resource of a large change once, and only counts those of a denied request", () => {
  const names = Array.from({ length: 30 }, (_, at) => String(at).padEnd(200, "x"))
  const lines = linesOf(names, true)
  expect(lines.flatMap((line) => line.replace("(continued) ", "").split(", "))).toEqual(names)
  expect(lines).toHaveLength(4)
  expect(linesOf(names, false)).toEqual([`${lines[0]} and 21 more`])
})

it.each([
  ["CreateTopics", { validateOnly: true }, true],
  ["CreateTopics", { validateOnly: false }, false],
  ["ResetPartition", { execute: false }, true],
  ["ResetPartition", { execute: true }, false],
  ["ElectLeaders", { electionType: 0, topicPartitions: null }, false]
])("%s with %j is only a preview: %s", (name, request, isPreview) => {
  expect(changeOf(keyOf(name))!.isPreview(request as never)).toBe(isPreview)
})
