/** The permissions for consumer groups and share groups. */
import { type Fixture, SECRET } from "./Fixture.ts"
import { changes, type KafkaRow, reads } from "./KafkaRow.ts"

const given = ["member"] as const
const committed = ["topic", "offset"] as const
const queued = ["topic", "record", "shareOffset"] as const
const READ = ["READ group", "READ topic"] as const
const DESCRIBE = ["DESCRIBE group", "DESCRIBE topic"] as const

const acknowledging = {
  given: [...queued, "acquired"],
  request: (f: Fixture) => ({
    groupId: f.group,
    memberId: "m",
    shareSessionEpoch: f.shareEpoch,
    topics: [{ topicId: f.topicId, partitions: [{ acknowledgementBatches: [{ acknowledgeTypes: [1] }] }] }]
  }),
  after: (f: Fixture, { errorCode }: { readonly errorCode: number }) => {
    if (errorCode === 0) f.shareEpoch++
  }
} as const

export const GROUP_ROWS: ReadonlyArray<KafkaRow> = [
  reads("FindCoordinator", ["DESCRIBE group"], {
    request: (f, v) => (v >= 4 ? { coordinatorKeys: [f.group] } : { key: f.group })
  }),
  reads("ListGroups", [["DESCRIBE group", "DESCRIBE cluster"]], { given, lists: (f) => f.group, request: () => ({}) }),
  reads("ListGroups", [["DESCRIBE group", "DESCRIBE cluster"]], {
    variant: "by state and type",
    given,
    from: 5,
    lists: (f) => f.group,
    request: () => ({ statesFilter: ["CompletingRebalance"], typesFilter: ["classic"] })
  }),
  reads("ListGroups", ["DESCRIBE group"], {
    variant: "for the describable groups",
    given,
    from: 3,
    lists: (f) => f.group,
    request: () => ({ onlyDescribable: true })
  }),
  changes("OffsetCommit", READ, { given: ["topic"], request: (f) => ({ groupId: f.group, topics: f.offsets }) }),
  reads("OffsetFetch", DESCRIBE, {
    given: committed,
    request: (f, v) => {
      const group = { groupId: f.group, topics: [{ ...f.named, partitionIndexes: [0] }] }
      return v >= 8 ? { groups: [group] } : group
    }
  }),
  reads("OffsetFetch", DESCRIBE, {
    variant: "for all topics",
    given: committed,
    from: 2,
    names: "group",
    lists: () => SECRET,
    request: (f, v) => {
      const group = { groupId: f.group, topics: null }
      return v >= 8 ? { groups: [group] } : group
    }
  }),
  changes("JoinGroup", ["READ group"], { upTo: 3, request: (f) => f.join }),
  reads("JoinGroup", ["READ group"], {
    variant: "with a member id",
    given,
    from: 4,
    request: (f) => ({ ...f.join, memberId: f.member.memberId })
  }),
  changes("SyncGroup", ["READ group"], {
    given,
    request: ({ member }) => ({
      ...member,
      protocolType: "test",
      protocolName: "range",
      assignments: [{ memberId: member.memberId, assignment: Buffer.from(SECRET) }]
    })
  }),
  reads("Heartbeat", ["READ group"], { given, request: (f) => f.member }),
  changes("LeaveGroup", ["READ group"], {
    given,
    request: (f, v) => (v >= 3 ? { groupId: f.group, members: [f.member] } : f.member)
  }),
  reads("DescribeGroups", ["DESCRIBE group"], { given, request: (f) => ({ groups: [f.group] }) }),
  changes("DeleteGroups", ["DELETE group"], { given: committed, request: (f) => ({ groupsNames: [f.group] }) }),
  changes("OffsetDelete", ["DELETE group", "READ topic"], {
    given: committed,
    request: (f) => ({ groupId: f.group, topics: [{ name: f.topic, partitions: [{}] }] })
  }),
  // Since Kafka 4.0, the heartbeats and descriptions of both new protocols also need DESCRIBE on the topics: the
  // subscribed ones for a heartbeat, and the assigned ones for a description.
  changes("ConsumerGroupHeartbeat", ["READ group", "DESCRIBE topic"], {
    given: ["topic"],
    request: (f) => f.consumerSubscription
  }),
  // The coordinator matches a pattern only with the topics that the member may describe (`test/smoke/permissions.test.ts`).
  changes("ConsumerGroupHeartbeat", ["READ group"], {
    variant: "with a pattern",
    given: ["topic"],
    from: 1,
    request: (f) => ({ ...f.consumerSubscription, subscribedTopicNames: null, subscribedTopicRegex: f.topic })
  }),
  reads("ConsumerGroupHeartbeat", ["READ group"], {
    variant: "with an unchanged subscription",
    allowed: "UNKNOWN_MEMBER_ID",
    request: (f) => ({ groupId: f.group, memberId: "m", memberEpoch: 1 })
  }),
  // Kafka's table says READ, but its broker checks DESCRIBE.
  reads("ConsumerGroupDescribe", DESCRIBE, { given: ["topic", "consumer"], request: (f) => ({ groupIds: [f.group] }) }),
  changes("ShareGroupHeartbeat", ["READ group", "DESCRIBE topic"], {
    given: ["topic"],
    request: (f) => f.subscription
  }),
  reads("ShareGroupHeartbeat", ["READ group"], {
    variant: "with an unchanged subscription",
    allowed: "GROUP_ID_NOT_FOUND",
    request: (f) => ({ groupId: f.group, memberId: "m", memberEpoch: 1 })
  }),
  reads("ShareGroupDescribe", DESCRIBE, { given: ["topic", "shareMember"], request: (f) => ({ groupIds: [f.group] }) }),
  // KIP-932
  reads("FindCoordinator", ["CLUSTER_ACTION cluster"], {
    variant: "of a share partition",
    given: ["topic"],
    from: 6,
    request: (f) => ({ keyType: 2, coordinatorKeys: [`${f.group}:${f.topicId}:0`] })
  }),
  changes("ShareFetch", READ, { given: queued, request: (f) => f.shareFetch }),
  changes("ShareFetch", READ, { variant: "with acknowledgements", ...acknowledging }),
  changes("ShareAcknowledge", READ, acknowledging),
  reads("DescribeShareGroupOffsets", DESCRIBE, {
    given: queued,
    request: (f) => ({ groups: [{ groupId: f.group, topics: [{ topicName: f.topic, partitions: [0] }] }] })
  }),
  reads("DescribeShareGroupOffsets", DESCRIBE, {
    variant: "for all topics",
    given: queued,
    names: "group",
    lists: (f) => f.topic,
    request: (f) => ({ groups: [{ groupId: f.group, topics: null }] })
  }),
  changes("AlterShareGroupOffsets", READ, {
    given: queued,
    request: (f) => ({ groupId: f.group, topics: [{ topicName: f.topic, partitions: [{ startOffset: 1 }] }] })
  }),
  changes("DeleteShareGroupOffsets", ["DELETE group", "READ topic"], {
    given: queued,
    request: (f) => ({ groupId: f.group, topics: [{ topicName: f.topic }] })
  })
]
