/** Group commands that the simulator's scenarios use too. They run without Vitest. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { CommitCommand, ConsumerHeartbeatCommand } from "@chronik-effect/core/group/model/Commands.ts"
import { anonymous } from "@chronik-effect/core/security/Principal.ts"

export const commit = (offset: number, more: Partial<CommitCommand> = {}): CommitCommand => ({
  _tag: "Commit",
  groupId: "g",
  generationId: -1,
  memberId: "",
  groupInstanceId: null,
  retentionTimeMs: -1,
  offsets: [{ topic: "t", topicId: ZERO_UUID, partition: 0, offset, leaderEpoch: 0, metadata: "" }],
  ...more
})

export const consumerBeat = (groupId: string): ConsumerHeartbeatCommand => ({
  _tag: "ConsumerHeartbeat",
  groupId,
  memberId: "a",
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: 60_000,
  subscribedTopicNames: ["t"],
  subscribedTopicRegex: null,
  serverAssignor: null,
  topicPartitions: [],
  asker: { principal: anonymous, host: "127.0.0.1" },
  clientId: "a",
  clientHost: "/127.0.0.1",
  requireMemberId: true,
  uuid: "1"
})
