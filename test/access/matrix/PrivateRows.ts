/** The permissions of the private calls. Even with all of them, a topic must be one that is restored or mirrored. */
import { type Step, timeoutMs } from "./Fixture.ts"
import { changes, type KafkaRow, reads } from "./KafkaRow.ts"

const given = ["topic"] as const
const IMPORT = ["ALTER cluster", "WRITE topic"] as const
const COMMIT = ["ALTER cluster", "READ group", "READ topic"] as const
const allowed = "INVALID_TOPIC_EXCEPTION"
const deleteUnread: Step = (f) =>
  f.root("DeleteRecords", { timeoutMs, topics: [{ name: f.topic, partitions: [{ offset: 2 }] }] })

export const PRIVATE_ROWS: ReadonlyArray<KafkaRow> = [
  reads("ImportBatches", IMPORT, { given, allowed, request: ({ topicId }) => ({ topicId }) }),
  reads("ImportBatches", IMPORT, {
    variant: "with a further partition",
    from: 1,
    given,
    allowed,
    request: ({ topicId }) => ({ topicId, more: [{ topicId }] })
  }),
  reads("CheckImportBacklog", IMPORT, { given, request: ({ topicId }) => ({ topicId }) }),
  reads("CommitMirrorOffsets", COMMIT, {
    given,
    allowed,
    request: (f) => ({ groupId: f.group, phase: "mirror", topics: [{ name: f.topic, partitions: [{ offset: 1 }] }] })
  }),
  reads("ResetPartition", ["ALTER cluster"], {
    given,
    allowed: "ELECTION_NOT_NEEDED",
    request: ({ topic }) => ({ topic, execute: true })
  }),
  reads("PreviewConfigs", ["DESCRIBE_CONFIGS topic", "DESCRIBE topic"], {
    given,
    request: ({ topic }) => ({ resourceType: 2, resourceName: topic, replicas: [{ topic, partition: 0 }] })
  }),
  reads("PreviewConfigs", ["DESCRIBE_CONFIGS group", "DESCRIBE_CONFIGS topic", "DESCRIBE topic"], {
    variant: "of a group",
    given,
    request: ({ topic, group }) => ({ resourceType: 32, resourceName: group, replicas: [{ topic, partition: 0 }] })
  }),
  reads("PreviewConfigs", ["DESCRIBE_CONFIGS topic", "DESCRIBE topic"], {
    variant: "with a replica of a hidden topic",
    given,
    allowed: "TOPIC_AUTHORIZATION_FAILED",
    request: ({ topic }) => ({
      resourceType: 2,
      resourceName: topic,
      replicas: [topic, "hidden"].map((name) => ({ topic: name, partition: 0 }))
    })
  }),
  reads("DescribeGroupStates", ["DESCRIBE group", "DESCRIBE topic"], {
    given: ["topic", "offset"],
    names: "group",
    lists: (f) => f.topic,
    request: ({ group }) => ({ groupId: group })
  }),
  reads("PreviewConfigs", ["DESCRIBE_CONFIGS topic", "DESCRIBE topic"], {
    variant: "with a further topic that is hidden",
    given,
    allowed: "TOPIC_AUTHORIZATION_FAILED",
    request: ({ topic }) => ({
      resourceType: 2,
      resourceName: topic,
      moreTopics: [{ resourceName: "hidden" }],
      replicas: [{ topic, partition: 0 }]
    })
  }),
  reads("DescribeGroupStates", ["DESCRIBE group", "DESCRIBE topic"], {
    variant: "for several groups",
    given: ["topic", "offset"],
    names: "group",
    lists: (f) => f.topic,
    request: ({ group }) => ({ groupId: group, moreGroupIds: [group] })
  }),
  reads("DescribeGroupStates", ["DESCRIBE group", "DESCRIBE topic"], {
    variant: "with the rebalances and throttled members",
    given: ["topic", "offset"],
    names: "group",
    lists: (f) => f.topic,
    request: ({ group }) => ({ groupId: group, includeMembers: true })
  }),
  reads("DescribeGroupStates", ["DESCRIBE group", "DESCRIBE topic"], {
    variant: "for all groups",
    given: ["topic", "record", "record", "offset", deleteUnread],
    lists: (f) => f.group,
    request: () => ({ groupId: null })
  }),
  reads("DescribeBacklogs", ["CLUSTER_ACTION cluster"], {
    given,
    request: ({ topic }) => ({ backlogs: [{ topic, partition: 0 }] })
  }),
  reads("DescribeBacklogs", ["CLUSTER_ACTION cluster"], {
    variant: "with earlier starts and throttled clients",
    given,
    request: ({ topic }) => ({ backlogs: [{ topic, partition: 0 }], includeStarts: true, includeThrottled: true })
  }),
  // It runs the guard of the request that it validates, and returns a denial as its result.
  reads("ValidateRequest", [], { allowed: "UNSUPPORTED_VERSION", request: () => ({ apiKey: 3 }) }),
  reads("DescribePermission", [], { request: ({ topic }) => ({ operation: 3, resourceType: 2, name: topic }) }),
  reads("DescribePermission", [], {
    variant: "with further questions",
    request: ({ topic }) => ({
      operation: 3,
      resourceType: 2,
      name: topic,
      more: [{ operation: 4, resourceType: 2, name: topic }]
    })
  }),
  changes("AlterMembership", ["ALTER_CONFIGS cluster"], { request: () => ({ nodeId: 9, membership: "observer" }) })
]
