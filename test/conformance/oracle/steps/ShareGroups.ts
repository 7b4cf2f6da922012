/**
 * Steps for the coordinator of a share group: membership, start offsets, and the APIs of other kinds of group.
 *
 * Kafka assigns a partition only after it has initialized its state in the background, so most groups get their start
 * offsets before a member joins. Kafka's assignor depends on hash map order, so a group has one member or one partition.
 */
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import {
  ShareGroupHeartbeatApi,
  type ShareGroupHeartbeatRequest
} from "@chronik-effect/core/protocol/messages/76_ShareGroupHeartbeat.ts"
import { ShareGroupDescribeApi } from "@chronik-effect/core/protocol/messages/77_ShareGroupDescribe.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import { sampleRequest } from "../SampleRequests.ts"
import { defineStep, type Step } from "../Step.ts"
import { type ShareScenario, withShareGroup } from "./ShareScenario.ts"

type Heartbeat = Partially<ShareGroupHeartbeatRequest>

class Member {
  readonly scenario: ShareScenario
  readonly memberId: string
  epoch = 0

  constructor(scenario: ShareScenario) {
    this.scenario = scenario
    this.memberId = scenario.newMemberId()
  }

  /** Joins the group if the member is not in it. */
  async heartbeat(more: Heartbeat = {}): Promise<void> {
    const { groupId, topic } = this.scenario
    const subscribedTopicNames = this.epoch === 0 ? [topic.name] : null
    const request = { groupId, memberId: this.memberId, memberEpoch: this.epoch, subscribedTopicNames, ...more }
    const response = await this.scenario.ask(ShareGroupHeartbeatApi, request)
    if (response?.errorCode === 0) this.epoch = Math.max(0, response.memberEpoch)
  }

  /** Leaves even after a difference, so that the group can be deleted. */
  async leave(): Promise<void> {
    const { groupId, model } = this.scenario
    await model.run.ask(ShareGroupHeartbeatApi, { groupId, memberId: this.memberId, memberEpoch: -1 })
  }
}

const describe = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  const groupIds = [scenario.groupId, ...random.pick([[], [], ["unknown-group"], [""]])]
  await scenario.ask(ShareGroupDescribeApi, { groupIds, includeAuthorizedOperations: random.chance(0.5) })
}

const membership = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  const { name, partitions } = scenario.topic
  await scenario.reset(0)
  const members = Array.from({ length: partitions.length === 1 ? 3 : 1 }, () => new Member(scenario))
  for (let turn = 0; turn < 12; turn++) {
    const member = random.pick(members)
    const changes: ReadonlyArray<Heartbeat> = [
      { memberEpoch: random.pick([-1, -2, 0, member.epoch - 1, member.epoch + 1]) },
      { memberEpoch: 0, subscribedTopicNames: random.pick([[name], []]) },
      { subscribedTopicNames: random.pick([[name], [name, name], [name, "unknown"], ["unknown"], []]) },
      { rackId: random.pick(["rack", ""]) },
      { memberId: random.pick(["", "unknown"]), memberEpoch: 1 },
      { groupId: random.pick(["", "unknown-group"]), memberEpoch: random.pick([1, -1]) }
    ]
    await member.heartbeat(member.epoch === 0 || random.chance(0.3) ? {} : random.pick(changes))
    if (random.chance(0.3)) await describe(scenario)
  }
  for (const member of members) await member.leave()
  await describe(scenario)
}

/** The first member creates the group. */
const firstJoin = async (scenario: ShareScenario): Promise<void> => {
  const member = new Member(scenario)
  await member.heartbeat()
  const request = { groups: [{ groupId: scenario.groupId, topics: null }] }
  const { run } = scenario.model
  await run.waitUntil(
    "the state is initialized",
    DescribeShareGroupOffsetsApi,
    request,
    ({ groups }) => groups[0]!.topics.length > 0
  )
  await run.ask(DescribeShareGroupOffsetsApi, request)
  await member.leave()
}

const changeOffsets = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  const groupId = random.chance(0.05) ? "" : scenario.groupId
  const topicName = random.chance(0.15) ? "unknown" : scenario.topic.name
  const indexes = random.pick([[0], [0], [0, 1], [0, 7]])
  const existing = indexes.filter((index) => index < scenario.topic.partitions.length)
  const partitions = indexes.map((partitionIndex) => ({
    partitionIndex,
    startOffset: partitionIndex === 0 ? random.below(4) : 0
  }))
  await random.pick<() => Promise<unknown>>([
    () => scenario.ask(AlterShareGroupOffsetsApi, { groupId, topics: [{ topicName, partitions }] }),
    () => scenario.ask(DeleteShareGroupOffsetsApi, { groupId, topics: random.chance(0.1) ? [] : [{ topicName }] }),
    () =>
      scenario.ask(DescribeShareGroupOffsetsApi, {
        groups: [{ groupId: scenario.groupId, topics: [{ topicName, partitions: existing }] }]
      })
  ])()
  await scenario.describeOffsets()
}

const offsets = async (scenario: ShareScenario): Promise<void> => {
  await scenario.produce(3)
  for (let turn = 0; turn < 6; turn++) await changeOffsets(scenario)
}

/** The keys of the APIs for classic groups and consumer groups. */
const OTHER_GROUP_APIS = [8, 9, 11, 12, 13, 14, 15, 47, 68, 69]

const otherApis = async (scenario: ShareScenario): Promise<void> => {
  const { groupId, topic, model } = scenario
  const member = new Member(scenario)
  await scenario.reset(0)
  if (model.random.chance(0.6)) await member.heartbeat()
  for (const api of OTHER_GROUP_APIS.map((key) => apis.get(key)!)) {
    const sample = sampleRequest(api.name, { topic: topic.name, topicId: topic.id, groupId }, new Uint8Array())
    const joins = api.name === "JoinGroup" ? { memberId: "" } : { memberEpoch: 0 }
    await model.run.ask(api, { ...sample, ...joins, groupId, groupIds: [groupId] })
  }
  const statesFilter = model.random.pick([[], ["Stable"], ["empty"]])
  await scenario.ask(ListGroupsApi, { typesFilter: ["share"], statesFilter }, { from: 5 })
  await changeOffsets(scenario)
  await scenario.ask(DeleteGroupsApi, { groupsNames: [groupId] })
  await member.leave()
}

/** The id belongs to a classic group. */
const takenId = async (scenario: ShareScenario): Promise<void> => {
  const topics = [{ name: scenario.topic.name, partitions: [{ partitionIndex: 0, committedOffset: 0 }] }]
  await scenario.ask(OffsetCommitApi, { groupId: scenario.groupId, topics }, { version: 8 })
  await new Member(scenario).heartbeat()
  await describe(scenario)
  await changeOffsets(scenario)
}

const APIS = [
  ShareGroupHeartbeatApi,
  ShareGroupDescribeApi,
  DescribeShareGroupOffsetsApi,
  AlterShareGroupOffsetsApi,
  DeleteShareGroupOffsetsApi
]

export const shareGroupSteps: ReadonlyArray<Step> = [
  defineStep("share group members", APIS, 1, withShareGroup("members", membership)),
  defineStep("share group with one member", APIS, 1, withShareGroup("member", membership, 3)),
  defineStep("new share group", APIS, 1, withShareGroup("new", firstJoin)),
  defineStep("share group offsets", APIS, 1, withShareGroup("offsets", offsets, 2)),
  defineStep("other group APIs on a share group", APIS, 1, withShareGroup("other", otherApis)),
  defineStep("share APIs on a classic group", APIS, 1, withShareGroup("taken", takenId))
]
