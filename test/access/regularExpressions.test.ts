/**
 * Regular expression subscriptions with an authorizer: a member matches only the topics that it may describe.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ConsumerGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { type Acl, Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { expect, it, vi } from "vitest"
import { openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { IN_TIME } from "../support/Time.ts"

const allow = (resourceType: number, resourceName: string, operation: number): Acl => ({
  resourceType,
  patternType: PatternType.LITERAL,
  resourceName,
  principal: "User:ANONYMOUS",
  host: "*",
  operation,
  permission: Permission.ALLOW
})

it("finds the topics that the member may describe", async () => {
  await using node = await openNode({ "authorizer.class.name": "standard" })
  using peer = await Peer.connect(node.port)
  const change = (acl: Acl) => Effect.runPromise(node.metadata.propose({ _tag: "CreateAcls", acls: [acl] }))
  await change(allow(ResourceType.CLUSTER, "kafka-cluster", Operation.CREATE))
  const { topicId } = await createTopic(peer, "pay-mine")
  await createTopic(peer, "pay-secret")
  await change(allow(ResourceType.TOPIC, "pay-mine", Operation.DESCRIBE))
  await change(allow(ResourceType.GROUP, "g", Operation.READ))
  await peer.call(FindCoordinatorApi, 3, { key: "g", keyType: 0 })
  const joining = { groupId: "g", memberId: "m", memberEpoch: 0, rebalanceTimeoutMs: 30_000, topicPartitions: [] }
  await vi.waitFor(async () => {
    const response = await peer.call(ConsumerGroupHeartbeatApi, 1, { ...joining, subscribedTopicRegex: "pay-.*" })
    expect(response.errorCode).toBe(ErrorCode.NONE)
    expect(response.assignment?.topicPartitions.map((topic) => topic.topicId)).toEqual([topicId])
  }, IN_TIME)
})
