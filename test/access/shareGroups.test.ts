/** The group coordinator's share group APIs on a real node: their responses, their permissions and their feature. */
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import { ShareGroupHeartbeatApi } from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareGroupDescribeApi } from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest"
import { type OpenNode, openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { IN_TIME } from "../support/Time.ts"

const OK = { errorCode: ErrorCode.NONE }
const DENIED = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
const TOPICS = ["open", "secret"]

let node: OpenNode
let peer: Peer

const change = async (command: Command) => void (await Effect.runPromise(node.metadata.propose(command)))
const join = () =>
  peer.call(ShareGroupHeartbeatApi, 1, { groupId: "busy", memberId: "m", subscribedTopicNames: TOPICS })
const describe = async () => (await peer.call(ShareGroupDescribeApi, 1, { groupIds: ["busy"] })).groups[0]
const alter = (startOffset: number) =>
  peer.call(AlterShareGroupOffsetsApi, 0, {
    groupId: "idle",
    topics: TOPICS.map((topicName) => ({ topicName, partitions: [{ partitionIndex: 0, startOffset }] }))
  })
const remove = () =>
  peer.call(DeleteShareGroupOffsetsApi, 0, { groupId: "idle", topics: TOPICS.map((topicName) => ({ topicName })) })
const offsets = async (groupId: string, names?: Array<string>) => {
  const topics = names?.map((topicName) => ({ topicName, partitions: [0] })) ?? null
  return (await peer.call(DescribeShareGroupOffsetsApi, 1, { groups: [{ groupId, topics }] })).groups[0]!
}
const setLevel = (maxVersionLevel: number) =>
  peer.call(UpdateFeaturesApi, 2, {
    featureUpdates: [{ feature: "share.version", maxVersionLevel, upgradeType: maxVersionLevel === 0 ? 2 : 1 }]
  })

/** Denies everything on a resource, and returns a function that undoes this. */
const deny = async (resourceType: number, resourceName: string) => {
  const acls = [
    {
      resourceType,
      resourceName,
      patternType: PatternType.LITERAL,
      principal: "User:ANONYMOUS",
      host: "*",
      operation: Operation.ALL,
      permission: Permission.DENY
    }
  ]
  await change({ _tag: "CreateAcls", acls })
  return () => change({ _tag: "DeleteAcls", acls })
}

beforeAll(async () => {
  node = await openNode({
    "authorizer.class.name": "standard",
    "allow.everyone.if.no.acl.found": "true",
    "offsets.topic.num.partitions": "1"
  })
  peer = await Peer.connect(node.port)
  for (const name of TOPICS) await createTopic(peer, name)
  await peer.call(FindCoordinatorApi, 3, { key: "busy" })
  await vi.waitFor(async () => expect(await join()).toMatchObject(OK), IN_TIME)
  await alter(0)
})

afterAll(async () => {
  peer[Symbol.dispose]()
  expect(node.errors).toEqual([])
  await node[Symbol.asyncDispose]()
})

it("lists and describes a share group only as a share group", async () => {
  expect(await describe()).toMatchObject({ groupState: "Stable", assignorName: "simple", members: [{ memberId: "m" }] })
  expect((await peer.call(ListGroupsApi, 5, { typesFilter: ["Share"], statesFilter: ["empty"] })).groups).toEqual([
    { groupId: "idle", groupState: "Empty", groupType: "share", protocolType: "share" }
  ])
  expect((await peer.call(ListGroupsApi, 5, { typesFilter: ["classic", "consumer"] })).groups).toEqual([])
  const classic = await peer.call(DescribeGroupsApi, 6, { groups: ["busy"] })
  expect(classic.groups[0]!.errorMessage).toBe("Group busy is not a classic group.")
  const consumer = await peer.call(ConsumerGroupDescribeApi, 1, { groupIds: ["busy"] })
  expect(consumer.groups[0]!.errorMessage).toBe("Group busy is not a consumer group.")
})

it("reports -1 and no error for offsets that do not exist", async () => {
  const none = { partitions: [{ ...OK, startOffset: -1, lag: -1 }] }
  expect(await offsets("unknown")).toMatchObject({ ...OK, topics: [] })
  expect(await offsets("unknown", ["missing", "open"])).toMatchObject({ ...OK, topics: [none, none] })
  expect(await offsets("busy")).toMatchObject({ ...OK, topics: [none, none] })
})

it("describes a repeated group only once", async () => {
  expect((await peer.call(ShareGroupDescribeApi, 1, { groupIds: ["busy", "busy"] })).groups).toMatchObject([OK])
  const group = { groupId: "busy", topics: null }
  const { groups } = await peer.call(DescribeShareGroupOffsetsApi, 1, { groups: [group, group] })
  expect(groups).toMatchObject([OK, { errorCode: ErrorCode.INVALID_REQUEST, topics: [] }])
})

it("finds a share partition's coordinator, for a client that may act as a broker", async () => {
  const request = { keyType: 2, coordinatorKeys: [`a:b:${"B".repeat(21)}Q:0`, "busy"] }
  const find = async () => (await peer.call(FindCoordinatorApi, 6, request)).coordinators
  expect(await find()).toMatchObject([{ ...OK, port: node.port }, { errorCode: ErrorCode.INVALID_REQUEST }])
  onTestFinished(await deny(ResourceType.CLUSTER, "kafka-cluster"))
  expect((await find())[0]!.errorCode).toBe(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
})

it("neither shows nor changes a topic that the client may not use", async () => {
  const allow = await deny(ResourceType.TOPIC, "secret")
  expect([await join(), await describe()]).toMatchObject([DENIED, { ...DENIED, members: [] }])
  expect((await offsets("idle")).topics).toMatchObject([{ topicName: "open" }])
  expect((await offsets("idle", TOPICS)).topics).toMatchObject([
    { partitions: [{ startOffset: 0, lag: 0 }] },
    { partitions: [{ ...DENIED, startOffset: -1 }] }
  ])
  expect((await alter(-1)).responses).toMatchObject([
    { topicName: "secret", partitions: [DENIED] },
    { partitions: [OK] }
  ])
  expect((await remove()).responses).toMatchObject([{ topicName: "secret", ...DENIED }, OK])
  await allow()
  expect((await offsets("idle")).topics).toMatchObject([{ topicName: "secret", partitions: [{ startOffset: 0 }] }])
})

it("rejects every request while share.version is 0", async () => {
  expect(await setLevel(0)).toMatchObject(OK)
  const off = { errorCode: ErrorCode.UNSUPPORTED_VERSION, errorMessage: expect.stringContaining("share.version") }
  for (const call of [join, describe, remove, () => alter(0), () => offsets("idle")])
    expect(await call()).toMatchObject(off)
  expect([await setLevel(2), await join()]).toMatchObject([OK, OK])
})
