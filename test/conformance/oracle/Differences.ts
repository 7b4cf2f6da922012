/**
 * The known differences from Apache Kafka, each with its reason. `npm run oracle` fails on any other difference, and
 * reports rules that matched nothing. docs/internals/kafka-differences.md is generated from these tables.
 */
import type { Difference, Value } from "./Compare.ts"
import type { Rule, UntestedCase } from "./Rule.ts"
import { administrationRules } from "./rules/Administration.ts"
import { configRules } from "./rules/Configs.ts"
import { groupRules } from "./rules/Groups.ts"
import { nodeRules } from "./rules/Nodes.ts"
import { recordRules } from "./rules/Records.ts"
import { shareGroupRules } from "./rules/ShareGroups.ts"
import { transactionRules } from "./rules/Transactions.ts"
import { configCases, loginCases, readCases } from "./Untested.ts"

export type { Rule, UntestedCase } from "./Rule.ts"

/** The rules, by the heading under which the generated page lists them. */
export const sections: ReadonlyMap<string, ReadonlyArray<Rule>> = new Map([
  ["Supported APIs and administration", administrationRules],
  ["Producing and fetching", recordRules],
  ["Transactions", transactionRules],
  ["Consumer groups", groupRules],
  ["Share groups", shareGroupRules],
  ["Configs", configRules],
  ["Clusters", nodeRules]
])

export const rules: ReadonlyArray<Rule> = [...sections.values()].flat()

export const untestedCases: ReadonlyArray<UntestedCase> = [
  {
    what: "A Produce request has null records.",
    reason: "Kafka 4.3.1 never responds. chronik-effect returns `INVALID_RECORD`."
  },
  {
    what: "An AlterConfigs request names the same broker or logger twice.",
    reason: "Kafka 4.3.1 never responds. chronik-effect rejects the second entry."
  },
  {
    what: "An AlterConfigs request replaces the cluster-wide broker configs. The test sends it only with `validateOnly`.",
    reason:
      "Kafka rejects it, because eligible leader replicas need `min.insync.replicas`. chronik-effect applies " +
      "it, so the configs would differ from then on."
  },
  {
    what: "`cleanup.policy` has an empty element.",
    reason: "Kafka rejects the value. chronik-effect ignores the element."
  },
  {
    what: "A request sets configs of streams groups.",
    reason: "Kafka accepts them. chronik-effect has no such groups and rejects the configs as unknown."
  },
  {
    what: "DescribeShareGroupOffsets names a partition that does not exist, or an empty group id.",
    reason:
      "Kafka 4.3.1 does not respond to the first within 15 s, and returns `UNKNOWN_SERVER_ERROR` for the second." +
      " chronik-effect answers both."
  },
  {
    what: "A share group that starts at the earliest offset has unfinished records that are older than the default retention.",
    reason: "Kafka deletes them. chronik-effect [keeps them](../share-groups.md#retention), unless a retention is set."
  },
  {
    what: "A share consumer holds one record while the group works far past it.",
    reason:
      "Kafka applies `share.partition.max.record.locks` to the distance from the start offset, so the partition " +
      "stalls. chronik-effect counts only unfinished records."
  },
  {
    what: "The last member leaves a group of the consumer protocol long after an offset was committed.",
    reason:
      "Kafka counts the offset's retention from its commit, so a short restart can lose it. chronik-effect counts " +
      "from when the group became empty, as in a classic group. If a classic consumer joins next, both count from " +
      "the commit until that consumer is a member."
  },
  {
    what: "All members that have a target assignment leave a consumer group, while others wait for their first one.",
    reason: "chronik-effect does not wait for the rest of `consumer.assignment.interval.ms`."
  },
  {
    what: "OffsetForLeaderEpoch or Fetch names an earlier leader epoch in which no record was written.",
    reason:
      "Both return the same end offset. Kafka returns it with the previous epoch that has records. chronik-effect " +
      "returns it with the requested epoch, if that is among the latest 1,024."
  },
  {
    what: "A consumer asks for a fetch session, and all slots have sessions that are in use.",
    reason:
      "Kafka evicts a session that has fewer partitions and is two minutes old. chronik-effect evicts only idle " +
      "sessions, so the new consumer sends full fetches."
  },
  {
    what: "ListOffsets looks for a timestamp in a stored record above `max.decompressed.message.bytes`.",
    reason: "Kafka returns `INVALID_RECORD`. chronik-effect applies the limit only to new records."
  },
  {
    what: "A member of a share group is silent for two heartbeat intervals, and for at least 10 s.",
    reason:
      "Kafka keeps its assignment until the session expires. chronik-effect assigns its partitions to other " +
      "members."
  },
  {
    what: "A member joins a share group within `share.assignment.interval.ms` of the last assignment.",
    reason: "Kafka makes the member wait for a later heartbeat. chronik-effect assigns partitions at once."
  },
  {
    what: "A partition is added to a topic that a share group reads.",
    reason:
      "Kafka applies `share.auto.offset.reset`. chronik-effect starts at the first record, so that none is " +
      "skipped."
  },
  {
    what: "A share request names the same group or partition twice.",
    reason:
      "chronik-effect describes the group once in ShareGroupDescribe, and uses the last offset in " +
      "AlterShareGroupOffsets. It returns `INVALID_REQUEST` in DescribeShareGroupOffsets and for " +
      "acknowledgements."
  },
  {
    what: "AlterShareGroupOffsets sets an offset below -1, or beyond the end of the log.",
    reason: "chronik-effect rejects the first, and starts at the end of the log for the second."
  },
  {
    what: "The last member of the consumer protocol returns as a static classic member, while partitions are changing hands.",
    reason:
      "Kafka makes the classic group stable, so a member that waits for a partition does not get it. chronik-effect " +
      "rebalances the group."
  },
  {
    what: "A subscribed topic grows, or is created or deleted, after a group has returned to the classic protocol without a rebalance.",
    reason:
      "No member knows that it is the leader, so in Kafka no member reads the new partitions until the next rebalance. " +
      "Until the group's first classic rebalance, chronik-effect's coordinator watches the topics and starts one."
  },
  {
    what: "A coordinator loads a classic group of consumers whose assignments have no user data, as with Java's built-in assignors.",
    reason:
      "The log does not say whether such a group has just returned to the classic protocol. So chronik-effect starts " +
      "one rebalance if the assignments do not match the subscribed partitions, or when those partitions or the " +
      "subscribed topics change. Kafka leaves that to the group's leader."
  },
  {
    what: "A static member restarts with the consumer protocol while its classic group is rebalancing.",
    reason: "Kafka keeps the previous assignment, which omits new members. chronik-effect computes a new one."
  },
  {
    what: "A static member restarts with a `group.remote.assignor` that changes the group's assignor.",
    reason: "Kafka 4.4.0 computes a new assignment at once. chronik-effect, like Kafka 4.3, waits for the next change."
  },
  {
    what: "A reassignment replaces several replicas.",
    reason:
      "Kafka keeps all old replicas in sync until the end. chronik-effect removes one for each new replica that has " +
      "caught up. A removed replica stays in the list of replicas until the end, but is no longer in sync."
  },
  {
    what: "A topic gets more partitions during a reassignment, or its partitions differ in their number of replicas.",
    reason:
      "Kafka gives the new partitions as many replicas as the first partition lists, including those that it is about " +
      "to lose. chronik-effect uses the topic's [replication factor](../reference/operations.md#reassignments). A " +
      "manual assignment can have either number."
  },
  {
    what: "The clock jumps while a transaction is open.",
    reason:
      "Kafka compares the start with the wall clock, and aborts the transaction. chronik-effect measures the timeout " +
      "on the monotonic clock. After a failover, it [leaves out time that is in doubt](../reference/retention.md#timeouts)."
  },
  {
    what: "A reassignment is cancelled or gets another target.",
    reason:
      "Kafka cancels at once, and adds the previous target to the replicas to remove. chronik-effect drops unfinished " +
      "copies at once, and lists the reassignment until it has undone the finished ones."
  },
  {
    what: "A replica is copied again, because it was lost or damaged.",
    reason:
      "Both show the replica as out of sync. chronik-effect also lists a reassignment that adds and removes no " +
      "replica, so that an operator can wait for the repair."
  },
  {
    what: "An offset is committed for a classic group after its last member has left.",
    reason:
      "Kafka counts the offset's retention from when the group became empty. chronik-effect counts it from the commit."
  },
  {
    what: "The first OffsetCommit for a new group has only offsets that are rejected.",
    reason: "Kafka keeps an empty group until its next check for expired offsets. chronik-effect creates no group."
  },
  {
    what: "All members leave a group before any of them has sent SyncGroup.",
    reason:
      "Kafka keeps an empty group until its next check for expired offsets. chronik-effect has stored nothing " +
      "about the group, so the group disappears."
  },
  {
    what: "A Fetch request has the replica id of a broker that is not a replica.",
    reason:
      "Kafka returns `NOT_LEADER_OR_FOLLOWER`. chronik-effect does not replicate through Fetch, and returns the " +
      "records that a consumer would get. Both require `CLUSTER_ACTION` on the cluster."
  },
  {
    what: "An unauthorized DescribeUserScramCredentials request has a null list of users.",
    reason: "Kafka 4.3.1 never responds. chronik-effect returns `CLUSTER_AUTHORIZATION_FAILED`."
  },
  {
    what: "A Fetch or Metadata request has an all-zero topic id.",
    reason:
      "Kafka throws an exception and fails the whole request with `UNKNOWN_SERVER_ERROR`. chronik-effect " +
      "returns `UNKNOWN_TOPIC_ID` for that topic."
  },
  {
    what: "A WriteTxnMarkers request has a higher epoch than the producer.",
    reason:
      "Kafka's coordinator then gives up, and the transaction never ends. chronik-effect ends the transaction " +
      "in all other partitions."
  },
  {
    what:
      "With `transaction.version` 1, a producer sends InitProducerId with its current epoch while its " +
      "transaction is open.",
    reason:
      "Kafka fences that same producer, although with `transaction.version` 2 it returns the next epoch. " +
      "chronik-effect always returns the next epoch."
  },
  {
    what: "A transactional batch reuses a sequence number of a transaction that has ended.",
    reason:
      "Kafka acknowledges the batch as a duplicate, which loses its records. chronik-effect returns " +
      "`UNKNOWN_PRODUCER_ID`, so that the client aborts and bumps its epoch."
  },
  {
    what: "The vote for a group's protocol is tied, or the leader leaves a group of three or more members.",
    reason:
      "Kafka picks the protocol or member that comes first in its hash map. chronik-effect picks the first in " +
      "join order."
  },
  {
    what: "ListOffsets asks for the last tiered offset (-5) or the next one (-6).",
    reason:
      "Kafka counts uploaded segments. chronik-effect counts only the [tier](tiered-storage.md), which grows when " +
      "local retention is exceeded."
  },
  {
    what: "ListOffsets asks for -3 or -6, and all records have left the disk.",
    reason: "Kafka 4.3.1 returns no offset. chronik-effect returns it."
  },
  {
    what: "A request needs the leader epoch of records that have left the disk.",
    reason:
      "Kafka keeps all epochs. chronik-effect returns the epoch -1 for the earliest offset, and may report a later " +
      "end of an old epoch."
  },
  {
    what: "AlterConfigs omits a topic or broker config whose default keeps less, such as `retention.ms` or `cleanup.policy=compact`.",
    reason:
      "Kafka resets it. chronik-effect returns `INVALID_CONFIG`, and names the config, because the reset would delete records."
  },
  {
    what: "AlterConfigs omits a topic's `retention.unfinished=keep`.",
    reason: "The config stays, because its removal would delete waiting jobs. Set another value to end it."
  },
  {
    what: "A broker default conflicts with tiered storage.",
    reason:
      "Only Kafka rejects a `log.local.retention.*` above the total retention. Only chronik-effect rejects a " +
      "`log.cleanup.policy` that would compact a tiered topic."
  },
  ...configCases,
  ...loginCases,
  ...readCases
]

export const ruleFor = (api: string, version: number, difference: Difference, request: Value): Rule | undefined =>
  rules.find(
    (rule) =>
      (rule.api === "*" || rule.api === api) &&
      (rule.versions === undefined || (version >= rule.versions[0] && version <= rule.versions[1])) &&
      (typeof rule.path === "string" ? rule.path === difference.path : rule.path.test(difference.path)) &&
      (rule.when === undefined || rule.when(difference, request))
  )
