/** A sample request for each API. It uses the given name as its topic, group id and transactional id. */
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"

export interface Sample {
  /** `ids` maps topic names to topic ids, for the versions that use ids. */
  readonly request: (name: string, version: number, ids: ReadonlyMap<string, string>) => object
  /** The last version to test. Later versions are for brokers and have their own rules. */
  readonly maxVersion?: number
}

const ZERO = "AAAAAAAAAAAAAAAAAAAAAA"
const timeoutMs = 10_000
const partitions = [{ partitionIndex: 0 }]

const batch = () => buildBatch([{ timestamp: 1, key: null, value: Buffer.from("v") }])

const acl = {
  resourceType: 2,
  resourceName: "t",
  resourcePatternType: 3,
  principal: "User:x",
  host: "*",
  operation: 3,
  permissionType: 3
}
const aclFilter = {
  resourceTypeFilter: 2,
  resourceNameFilter: "nobody",
  patternTypeFilter: 3,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1
}

const topic = (name: string, ids: ReadonlyMap<string, string>, byId: boolean) =>
  byId ? { topicId: ids.get(name) ?? ZERO } : { name }

const shareSession =
  (shareSessionEpoch: number): Sample["request"] =>
  (name, _version, ids) => ({
    groupId: name,
    memberId: "m",
    shareSessionEpoch,
    topics: [{ topicId: ids.get(name), partitions }]
  })

/** The samples by API key. */
export const SAMPLES: ReadonlyMap<number, Sample> = new Map<number, Sample>([
  [
    0,
    {
      request: (name, version, ids) => ({
        acks: 1,
        timeoutMs: 5_000,
        topicData: [{ ...topic(name, ids, version >= 13), partitionData: [{ index: 0, records: batch() }] }]
      })
    }
  ],
  [
    1,
    {
      request: (name, version, ids) => ({
        maxBytes: 1_000,
        topics: [
          {
            ...(version >= 13 ? { topicId: ids.get(name) } : { topic: name }),
            partitions: [{ partition: 0, partitionMaxBytes: 100 }]
          }
        ]
      })
    }
  ],
  [2, { request: (name) => ({ topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }) }],
  [3, { request: (name) => ({ topics: [{ name }] }) }],
  [
    8,
    {
      request: (name, version, ids) => ({
        groupId: name,
        topics: [{ ...topic(name, ids, version >= 10), partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
      })
    }
  ],
  [
    9,
    {
      request: (name, version, ids) => {
        const topics = [{ ...topic(name, ids, version >= 10), partitionIndexes: [0] }]
        return version >= 8 ? { groups: [{ groupId: name, topics }] } : { groupId: name, topics }
      }
    }
  ],
  [10, { request: (name, version) => (version >= 4 ? { coordinatorKeys: [name] } : { key: name }) }],
  [
    11,
    {
      request: (name) => ({
        groupId: name,
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 10_000,
        protocolType: "consumer",
        protocols: []
      })
    }
  ],
  [12, { request: (name) => ({ groupId: name, memberId: "m" }) }],
  [13, { request: (name, version) => ({ groupId: name, ...(version >= 3 ? { members: [] } : { memberId: "m" }) }) }],
  [
    14,
    {
      request: (name, version) => ({
        groupId: name,
        memberId: "m",
        // Without these fields, a version 5 request is invalid for any client.
        ...(version >= 5 ? { protocolType: "consumer", protocolName: "range" } : {})
      })
    }
  ],
  [15, { request: (name) => ({ groups: [name] }) }],
  [16, { request: () => ({}) }],
  [18, { request: () => ({ clientSoftwareName: "s", clientSoftwareVersion: "1" }) }],
  [
    19,
    {
      request: (name) => ({
        topics: [{ name, numPartitions: 1, replicationFactor: 1 }],
        timeoutMs: 5_000,
        validateOnly: true
      })
    }
  ],
  [
    20,
    {
      request: (name, version) =>
        // Deletes a topic that does not exist, because other samples need the existing topics.
        version >= 6 ? { topics: [{ name: `${name}-gone` }], timeoutMs } : { topicNames: [`${name}-gone`], timeoutMs }
    }
  ],
  [21, { request: (name) => ({ topics: [{ name, partitions: [{ partitionIndex: 0, offset: 0 }] }] }) }],
  [22, { request: (name) => ({ transactionalId: name, transactionTimeoutMs: 10_000 }) }],
  [23, { request: (name) => ({ topics: [{ topic: name, partitions: [{ partition: 0, leaderEpoch: 0 }] }] }) }],
  [
    24,
    {
      request: (name) => ({
        v3AndBelowTransactionalId: name,
        v3AndBelowTopics: [{ name, partitions: [0] }]
      }),
      maxVersion: 3
    }
  ],
  [25, { request: (name) => ({ transactionalId: name, groupId: name }) }],
  [26, { request: (name) => ({ transactionalId: name }) }],
  [
    27,
    {
      request: (name) => ({ markers: [{ producerId: 77, topics: [{ name, partitionIndexes: [0] }] }] })
    }
  ],
  [
    28,
    {
      request: (name, version, ids) => ({
        transactionalId: name,
        groupId: name,
        topics: [{ ...topic(name, ids, version >= 6), partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
      })
    }
  ],
  [29, { request: () => aclFilter }],
  [30, { request: () => ({ creations: [acl] }) }],
  [31, { request: () => ({ filters: [aclFilter] }) }],
  [32, { request: (name) => ({ resources: [{ resourceType: 2, resourceName: name, configurationKeys: null }] }) }],
  [33, { request: (name) => ({ resources: [{ resourceType: 2, resourceName: name }], validateOnly: true }) }],
  [34, { request: (name) => ({ dirs: [{ path: "/nowhere", topics: [{ name, partitions: [0] }] }] }) }],
  [35, { request: () => ({ topics: null }) }],
  [37, { request: (name) => ({ topics: [{ name, count: 2, assignments: null }], timeoutMs, validateOnly: true }) }],
  [38, { request: () => ({ maxLifetimeMs: -1 }) }],
  [39, { request: () => ({ renewPeriodMs: -1 }) }],
  [40, { request: () => ({ expiryTimePeriodMs: -1 }) }],
  [41, { request: () => ({ owners: null }) }],
  [42, { request: (name) => ({ groupsNames: [`${name}-gone`] }) }],
  [43, { request: (name) => ({ topicPartitions: [{ topic: name, partitions: [0] }] }) }],
  [44, { request: (name) => ({ resources: [{ resourceType: 2, resourceName: name }], validateOnly: true }) }],
  [45, { request: (name) => ({ topics: [{ name, partitions: [{ partitionIndex: 7 }] }] }) }],
  [46, { request: () => ({ topics: null }) }],
  [47, { request: (name) => ({ groupId: name, topics: [{ name, partitions }] }) }],
  [48, { request: () => ({ components: [] }) }],
  [
    49,
    {
      request: () => ({
        entries: [{ entity: [{ entityType: "user", entityName: "u" }], ops: [] }],
        validateOnly: true
      })
    }
  ],
  [50, { request: () => ({ users: [{ name: "nobody" }] }) }],
  [51, { request: () => ({ deletions: [{ name: "nobody", mechanism: 1 }] }) }],
  [55, { request: () => ({ topics: [{ topicName: "__cluster_metadata", partitions }] }) }],
  [57, { request: () => ({ featureUpdates: [] }) }],
  [17, { request: () => ({ mechanism: "PLAIN" }) }],
  [36, { request: () => ({ authBytes: new Uint8Array(0) }) }],
  [60, { request: () => ({}) }],
  [61, { request: (name) => ({ topics: [{ name, partitionIndexes: [0] }] }) }],
  [64, { request: () => ({ brokerId: 99 }) }],
  [65, { request: (name) => ({ transactionalIds: [name] }) }],
  [66, { request: () => ({}) }],
  [
    68,
    {
      request: (name) => ({
        groupId: `${name}`,
        memberId: "m",
        memberEpoch: -1,
        subscribedTopicNames: [name]
      })
    }
  ],
  [69, { request: (name) => ({ groupIds: [name] }) }],
  [76, { request: (name) => ({ groupId: name, memberId: "m", memberEpoch: -1, subscribedTopicNames: [name] }) }],
  [77, { request: (name) => ({ groupIds: [name] }) }],
  [78, { request: shareSession(0) }],
  [79, { request: shareSession(-1) }],
  [90, { request: (name) => ({ groups: [{ groupId: name, topics: [{ topicName: name, partitions: [0] }] }] }) }],
  [91, { request: (name) => ({ groupId: name, topics: [{ topicName: name, partitions }] }) }],
  [92, { request: (name) => ({ groupId: name, topics: [{ topicName: name }] }) }],
  [74, { request: () => ({}) }],
  [75, { request: (name) => ({ topics: [{ name }] }) }],
  [80, { request: () => ({ clusterId: null, voterId: 99, listeners: [] }) }],
  [81, { request: () => ({ clusterId: null, voterId: 99, voterDirectoryId: "kkkkkkkkTTTTTTTTaaaaaQ" }) }]
])
