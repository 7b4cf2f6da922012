/**
 * Differences that appear only in clusters (see `../Nodes.ts`).
 */
import type { Value } from "../Compare.ts"
import type { Rule } from "../Rule.ts"

const isNode = (value: unknown): boolean => Number(value) > 0

export const nodeRules: ReadonlyArray<Rule> = [
  {
    api: "*",
    path: "controllerId",
    what: "In `controllerId`, chronik-effect returns the node that received the request. Kafka returns any live broker.",
    when: ({ kafka, ours }) => isNode(kafka) && isNode(ours),
    reason: "Every node accepts every request and forwards it if necessary. DescribeQuorum shows the actual leader."
  },
  {
    api: "*",
    path: "topics.partitions.leaderEpoch",
    what: "The `leaderEpoch` of a replicated partition can differ. The leader is the same.",
    when: ({ kafka, ours, kafkaAround }) =>
      Number(kafka) >= 0 && Number(ours) >= 0 && Number((kafkaAround.at(-1)?.replicaNodes as [])?.length) > 1,
    reason: "On a busy host, nodes sometimes miss heartbeats, which causes extra elections."
  },
  {
    api: "*",
    path: "topics.partitions.leaderEpoch",
    what: "If a reassignment removes a follower or is cancelled, Kafka raises the `leaderEpoch`. chronik-effect does not.",
    when: ({ kafka, ours, kafkaAround }) =>
      kafka === Number(ours) + 1 && String(kafkaAround.at(-2)?.name).endsWith("throttled-reassignment"),
    reason: "The leader is the same, so clients have nothing to check. A replica set has its own version."
  },
  {
    api: "DescribeQuorum",
    path: /^topics\.partitions\.(leaderId|leaderEpoch|highWatermark|(currentVoters|observers)\.logEndOffset)$/,
    what: "The leader, its epoch, the high watermark and the log end offsets differ.",
    when: ({ kafka, ours }) => isNode(kafka) && isNode(ours),
    reason: "Each cluster holds its own elections and writes its own metadata records."
  },
  {
    api: "DescribeQuorum",
    path: /^topics\.partitions\.currentVoters\.(logEndOffset|lastFetchTimestamp|lastCaughtUpTimestamp)$/,
    what:
      "For a voter that is behind, chronik-effect reports no timestamps. Kafka reports them, unless its leader was " +
      "elected after the voter stopped. Such a leader also does not know the voter's log end offset, in either broker.",
    when: ({ kafka, ours, kafkaAround }) =>
      (kafka === -1 || ours === -1) &&
      Number(kafkaAround.at(-1)!.logEndOffset) < Number(kafkaAround.at(-2)!.highWatermark),
    reason: "Voters do not fetch. The leader sends them the log, and keeps only their offsets."
  },
  {
    api: "DescribeQuorum",
    path: "topics.partitions.currentVoters.replicaDirectoryId",
    what:
      "chronik-effect always reports the directory id of each voter. Kafka reports none if its quorum is " +
      "configured statically.",
    reason:
      "chronik-effect always records a voter's disk, so that it does not mistake another disk with the same node " +
      "id for that voter."
  },
  {
    api: "DescribeQuorum",
    path: /^nodes\.listeners\.(name|port)$/,
    what: "Kafka returns each node's controller listener. chronik-effect returns its client listener.",
    reason: "chronik-effect nodes talk to each other in their own protocol, which Kafka clients cannot use."
  },
  {
    api: "UpdateFeatures",
    path: "results.errorMessage",
    what: "After a successful update, Kafka sets the error message to `NONE`. chronik-effect sets no message.",
    when: ({ kafka }) => kafka === "NONE",
    reason: "There is no error to describe."
  },
  {
    api: "Metadata",
    versions: [0, 0],
    path: /^topics\.partitions\.(errorCode|replicaNodes\[\]|isrNodes\[\])$/,
    what:
      "If a replica is on a node that is down, Kafka returns `REPLICA_NOT_AVAILABLE` and omits the replica. " +
      "chronik-effect responds as it does in later versions.",
    when: ({ kafkaAround }) => (kafkaAround.at(-1) as Value).errorCode === 9,
    reason: "The partition still has a leader, which is what the client needs."
  }
]
