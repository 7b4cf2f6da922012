/** The permissions for configs, security and the cluster. */
import { type Fixture, timeoutMs } from "./Fixture.ts"
import type { Resource } from "./Grants.ts"
import { changes, type KafkaRow, reads } from "./KafkaRow.ts"

const given = ["topic"] as const
const ALTER = ["ALTER cluster"] as const
const DESCRIBE = ["DESCRIBE cluster"] as const

const configRows = (
  kind: string,
  resourceType: number,
  on: Resource,
  nameOf: (f: Fixture) => string,
  name: string
): Array<KafkaRow> => {
  const details = {
    variant: `of ${kind}`,
    given: on === "topic" ? given : [],
    request: (f: Fixture) => ({
      resources: [
        {
          resourceType,
          resourceName: nameOf(f),
          configs: [{ name, value: String(50_000 + f.number) }],
          configurationKeys: [name]
        }
      ]
    })
  }
  return [
    reads("DescribeConfigs", [`DESCRIBE_CONFIGS ${on}`], details),
    changes("AlterConfigs", [`ALTER_CONFIGS ${on}`], details),
    changes("IncrementalAlterConfigs", [`ALTER_CONFIGS ${on}`], details)
  ]
}

const loggers = { variant: "of the loggers", request: () => ({ resources: [{ resourceType: 8, resourceName: "1" }] }) }

const aclCreation = (f: Fixture) => ({
  creations: [
    {
      resourceType: 2,
      resourceName: f.topic,
      resourcePatternType: 3,
      principal: "User:other",
      host: "*",
      operation: 3,
      permissionType: 3
    }
  ]
})
const aclFilter = (f: Fixture) => ({
  resourceTypeFilter: 2,
  resourceNameFilter: f.topic,
  principalFilter: "User:other",
  hostFilter: null,
  operation: 1,
  permissionType: 1
})
const aclsOfHost = (f: Fixture) => ({
  ...aclFilter(f),
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: "192.0.2.1"
})
const credential = { mechanism: 1, iterations: 4096, salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 1) }
const voter = { clusterId: null, voterId: 99, voterDirectoryId: "kkkkkkkkTTTTTTTTaaaaaQ" }

export const CLUSTER_ROWS: ReadonlyArray<KafkaRow> = [
  ...configRows("a topic", 2, "topic", (f) => f.topic, "max.message.bytes"),
  ...configRows("a broker", 4, "cluster", () => "1", "message.max.bytes"),
  ...configRows("all brokers", 4, "cluster", () => "", "message.max.bytes"),
  // KIP-714
  ...configRows("client metrics", 16, "cluster", (f) => f.topic, "interval.ms"),
  // KIP-848
  ...configRows("a group", 32, "group", (f) => f.group, "consumer.session.timeout.ms"),
  // KIP-412
  reads("DescribeConfigs", ["DESCRIBE_CONFIGS cluster"], loggers),
  reads("IncrementalAlterConfigs", ["ALTER_CONFIGS cluster"], loggers),
  reads("DescribeConfigs", ["DESCRIBE_CONFIGS topic"], {
    variant: "for all keys",
    given,
    request: (f) => ({ resources: [{ resourceType: 2, resourceName: f.topic, configurationKeys: null }] })
  }),
  reads("ListConfigResources", ["DESCRIBE_CONFIGS cluster"], { request: () => ({}) }),
  reads("ListConfigResources", ["DESCRIBE_CONFIGS cluster"], {
    variant: "by type",
    from: 1,
    request: () => ({ resourceTypes: [2] })
  }),
  reads("DescribeClientQuotas", ["DESCRIBE_CONFIGS cluster"], { request: () => ({}) }),
  reads("DescribeClientQuotas", ["DESCRIBE_CONFIGS cluster"], {
    variant: "for one user and any client",
    request: () => ({
      components: [
        { entityType: "user", matchType: 0, match: "guest" },
        { entityType: "client-id", matchType: 2, match: null }
      ]
    })
  }),
  reads("AlterClientQuotas", ["ALTER_CONFIGS cluster"], {
    variant: "for all users",
    request: () => ({ entries: [{ entity: [{ entityType: "user", entityName: null }] }], validateOnly: true })
  }),
  changes("AlterClientQuotas", ["ALTER_CONFIGS cluster"], {
    request: (f) => ({
      // The test of repeated keys also sets this quota for all users, so it must not throttle any client.
      entries: [
        { entity: [{ entityType: "user", entityName: f.group }], ops: [{ key: "producer_byte_rate", value: 1e9 }] }
      ]
    })
  }),

  reads("ApiVersions", [], { request: () => ({ clientSoftwareName: "test", clientSoftwareVersion: "1" }) }),
  reads("DescribeAcls", DESCRIBE, { request: aclFilter }),
  reads("DescribeAcls", DESCRIBE, { variant: "for all of a host", request: aclsOfHost }),
  reads("DeleteAcls", ALTER, { variant: "for all of a host", request: (f) => ({ filters: [aclsOfHost(f)] }) }),
  changes("CreateAcls", ALTER, { request: aclCreation }),
  changes("DeleteAcls", ALTER, {
    given: [(f) => f.root("CreateAcls", aclCreation(f))],
    request: (f) => ({ filters: [aclFilter(f)] })
  }),
  reads("DescribeUserScramCredentials", DESCRIBE, { request: () => ({ users: null }) }),
  reads("DescribeUserScramCredentials", DESCRIBE, {
    variant: "by name",
    allowed: "RESOURCE_NOT_FOUND",
    request: () => ({ users: [{ name: "nobody" }] })
  }),
  changes("AlterUserScramCredentials", ALTER, { request: (f) => ({ upsertions: [{ name: f.group, ...credential }] }) }),
  changes("CreateDelegationToken", [], { request: () => ({}) }),
  changes("CreateDelegationToken", [], {
    variant: "without an owner",
    from: 3,
    request: () => ({ ownerPrincipalType: null, ownerPrincipalName: null })
  }),
  changes("CreateDelegationToken", ["CREATE_TOKENS user"], {
    variant: "for another user",
    from: 3,
    request: () => ({ ownerPrincipalType: "User", ownerPrincipalName: "root" })
  }),
  reads("DescribeDelegationToken", [], {
    given: ["ownToken"],
    lists: (f) => f.token,
    request: () => ({ owners: null })
  }),
  reads("DescribeDelegationToken", [["DESCRIBE token", "DESCRIBE_TOKENS user"]], {
    variant: "of another user",
    given: ["token"],
    lists: (f) => f.token,
    request: () => ({ owners: null })
  }),
  reads("DescribeDelegationToken", [["DESCRIBE token", "DESCRIBE_TOKENS user"]], {
    variant: "by owner",
    given: ["token"],
    lists: (f) => f.token,
    request: () => ({ owners: [{ principalType: "User", principalName: "root" }] })
  }),
  ...(["RenewDelegationToken", "ExpireDelegationToken"] as const).flatMap((api) => {
    const request = ({ hmac }: Fixture) => ({ hmac, renewPeriodMs: timeoutMs, expiryTimePeriodMs: timeoutMs })
    return [
      changes(api, [], { given: ["ownToken"], request }),
      // No ACL replaces being the owner or a renewer (KIP-48).
      reads(api, ["ALL token", "ALL user", "ALL cluster"], {
        variant: "of another user",
        given: ["token"],
        denied: "DELEGATION_TOKEN_OWNER_MISMATCH",
        allowed: "DELEGATION_TOKEN_OWNER_MISMATCH",
        request
      })
    ]
  }),

  // Kafka's table says DESCRIBE, but its broker needs that only for the authorized operations.
  reads("DescribeCluster", [], { request: () => ({}) }),
  reads("DescribeLogDirs", DESCRIBE, { from: 3, request: () => ({ topics: null }) }),
  reads("DescribeLogDirs", DESCRIBE, {
    variant: "by topic",
    given,
    from: 3,
    request: (f) => ({ topics: [{ topic: f.topic, partitions: [0] }] })
  }),
  reads("DescribeLogDirs", DESCRIBE, {
    variant: "without an error code",
    upTo: 2,
    lists: () => "logDir",
    request: () => ({})
  }),
  reads("AlterReplicaLogDirs", ALTER, {
    given,
    allowed: "LOG_DIR_NOT_FOUND",
    request: (f) => ({ dirs: [{ path: "/nowhere", topics: [{ name: f.topic, partitions: [0] }] }] })
  }),
  // Kafka's table says CLUSTER_ACTION, but its controller checks ALTER.
  reads("ElectLeaders", ALTER, {
    given,
    allowed: "ELECTION_NOT_NEEDED",
    request: (f) => ({ topicPartitions: [{ topic: f.topic, partitions: [0] }] })
  }),
  reads("ElectLeaders", ALTER, { variant: "for all topics", from: 1, request: () => ({ topicPartitions: null }) }),
  reads("AlterPartitionReassignments", ALTER, {
    given,
    allowed: "NO_REASSIGNMENT_IN_PROGRESS",
    request: (f) => ({ topics: [{ name: f.topic, partitions: [{ replicas: null }] }] })
  }),
  reads("ListPartitionReassignments", DESCRIBE, { request: () => ({ topics: null }) }),
  reads("ListPartitionReassignments", DESCRIBE, {
    variant: "by topic",
    given,
    request: (f) => ({ topics: [{ name: f.topic, partitionIndexes: [0] }] })
  }),
  reads("DescribeQuorum", DESCRIBE, {
    request: () => ({ topics: [{ topicName: "__cluster_metadata", partitions: [{}] }] })
  }),
  reads("UpdateFeatures", ALTER, { request: () => ({ featureUpdates: [] }) }),
  reads("UnregisterBroker", ALTER, { allowed: "BROKER_ID_NOT_REGISTERED", request: () => ({ brokerId: 99 }) }),
  // KIP-853
  reads("AddRaftVoter", ALTER, { allowed: "INVALID_REQUEST", request: () => voter }),
  reads("RemoveRaftVoter", ALTER, { allowed: "VOTER_NOT_FOUND", request: () => voter })
]
