/**
 * Steps for groups with the new consumer protocol (KIP-848): members join, acquire and revoke partitions, leave, and
 * send invalid requests.
 *
 * Both brokers compute the assignment during the heartbeat that changes the group, so every response is deterministic.
 * The exception is a regular expression, which is resolved in the background, so the script waits for it. Members
 * generate their own ids (version 1), so that an assignor that sorts by id sees the same order on both sides.
 */

import { uuidFromBytes } from "@chronik-effect/core/base/Uuid.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { OffsetDeleteApi } from "@chronik-effect/core/protocol/messages/47_OffsetDelete.ts"
import {
  ConsumerGroupHeartbeatApi,
  type ConsumerGroupHeartbeatResponse
} from "@chronik-effect/core/protocol/messages/68_ConsumerGroupHeartbeat.ts"
import { ConsumerGroupDescribeApi } from "@chronik-effect/core/protocol/messages/69_ConsumerGroupDescribe.ts"
import type { ClusterModel, Topic } from "../ClusterModel.ts"
import { defineStep, type Step } from "../Step.ts"

type Owned = ReadonlyArray<{ readonly topicId: string; readonly partitions: ReadonlyArray<number> }>

interface Member {
  readonly id: string
  readonly instanceId: string | null
  epoch: number
  owned: Owned
}

const LEAVE = -1
const LEAVE_FOR_A_WHILE = -2

class Scenario {
  readonly model: ClusterModel
  readonly groupId: string
  readonly topics: ReadonlyArray<Topic>
  readonly assignor: string | null
  members: Array<Member> = []
  diverged = false

  constructor(model: ClusterModel, topics: ReadonlyArray<Topic>) {
    this.model = model
    this.groupId = model.freshName("c")
    this.topics = topics
    this.assignor = model.random.pick([null, "uniform", "range"])
  }

  names(): ReadonlyArray<string> {
    return this.topics.map(({ name }) => name)
  }

  joining(member: Member) {
    return {
      groupId: this.groupId,
      memberId: member.id,
      memberEpoch: 0,
      instanceId: member.instanceId,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: this.names(),
      serverAssignor: this.assignor,
      topicPartitions: []
    }
  }

  newcomer(): Member {
    const { random } = this.model
    const instanceId = random.chance(0.25) ? `instance-${random.below(1000)}` : null
    return { id: uuidFromBytes(random.bytes(16), 0), instanceId, epoch: 0, owned: [] }
  }

  async beat(request: object, from = 1): Promise<ConsumerGroupHeartbeatResponse | undefined> {
    const { response, same } = await this.model.run.ask(ConsumerGroupHeartbeatApi, request, { from })
    this.diverged ||= !same
    return response
  }

  take(member: Member, response: ConsumerGroupHeartbeatResponse | undefined): void {
    if (response?.errorCode !== 0) {
      this.diverged = true
      return
    }
    member.epoch = response.memberEpoch
    if (response.assignment !== null) member.owned = response.assignment.topicPartitions
  }

  async join(): Promise<void> {
    const member = this.newcomer()
    if (member.instanceId !== null && this.members.some(({ instanceId }) => instanceId === member.instanceId)) return
    this.members.push(member)
    this.take(member, await this.beat(this.joining(member)))
  }

  /** Reports the member's owned partitions to the broker. */
  async report(member: Member): Promise<void> {
    const { id: memberId, epoch: memberEpoch, owned: topicPartitions, instanceId } = member
    this.take(member, await this.beat({ groupId: this.groupId, memberId, memberEpoch, instanceId, topicPartitions }, 0))
  }

  /** Sends heartbeats until the assignment is stable. Revoking and reassigning a partition takes two rounds. */
  async converge(): Promise<void> {
    for (let round = 0; round < 3; round++) {
      for (const member of this.members) if (!this.diverged) await this.report(member)
    }
  }

  async leave(member: Member, memberEpoch = LEAVE): Promise<void> {
    if (memberEpoch === LEAVE) this.members = this.members.filter((each) => each !== member)
    await this.beat({ groupId: this.groupId, memberId: member.id, memberEpoch, instanceId: member.instanceId })
  }

  /**
   * Picks a member that can leave deterministically. If the partition's owner left two or more members behind, any of
   * them could get it.
   */
  leaver(): Member | undefined {
    const { random } = this.model
    if (this.members.length < 2) return undefined
    if (this.members.length === 2) return random.pick(this.members)
    return this.members.find(({ owned }) => owned.length === 0)
  }

  /** Members without the partition leave first, so that it is never reassigned. */
  async end(): Promise<void> {
    for (const member of this.members.toSorted((a, b) => a.owned.length - b.owned.length)) await this.leave(member)
  }
}

/** Sends a heartbeat with one invalid field. None of these heartbeats changes the group. */
const wrongBeat = async (scenario: Scenario): Promise<void> => {
  const { random } = scenario.model
  const member = random.pick(scenario.members)
  const right = {
    groupId: scenario.groupId,
    memberId: member.id,
    memberEpoch: member.epoch,
    instanceId: member.instanceId
  }
  const outsider = { ...scenario.joining(scenario.newcomer()), instanceId: null }
  await scenario.beat(
    random.pick<object>([
      { ...right, memberEpoch: member.epoch + 1 },
      { ...right, memberEpoch: member.epoch + 100 },
      { ...right, memberEpoch: -3 },
      { ...right, memberEpoch: -5 },
      { ...right, memberId: "nobody" },
      { ...right, memberId: "" },
      { ...right, groupId: "" },
      { ...right, groupId: "unknown-group" },
      { ...right, instanceId: "" },
      { ...right, instanceId: "no-such-instance" },
      { ...right, rackId: "" },
      { ...right, serverAssignor: "no-such-assignor" },
      { ...outsider, subscribedTopicNames: null },
      { ...outsider, rebalanceTimeoutMs: -1 },
      { ...outsider, topicPartitions: null },
      { ...outsider, serverAssignor: "" },
      { ...outsider, memberEpoch: 7 },
      { ...outsider, memberEpoch: LEAVE },
      { ...outsider, memberEpoch: LEAVE_FOR_A_WHILE },
      { ...outsider, instanceId: member.instanceId ?? "" },
      { ...outsider, subscribedTopicNames: null, subscribedTopicRegex: "(" },
      { ...right, subscribedTopicRegex: "[a-" }
    ])
  )
}

const commit = async (scenario: Scenario): Promise<void> => {
  const { random, run } = scenario.model
  const member = random.pick(scenario.members)
  const topic = random.pick(scenario.topics)
  const partitions = [{ partitionIndex: 0, committedOffset: random.below(9), committedMetadata: "m" }]
  await run.ask(
    OffsetCommitApi,
    {
      groupId: scenario.groupId,
      generationIdOrMemberEpoch: random.pick([member.epoch, member.epoch, member.epoch + 1, member.epoch - 1, -1]),
      memberId: random.pick([member.id, member.id, "nobody", ""]),
      groupInstanceId: random.chance(0.8) ? null : member.instanceId,
      topics: [{ name: topic.name, topicId: topic.id, partitions }]
    },
    { from: 7 }
  )
}

const fetchOffsets = async (scenario: Scenario): Promise<void> => {
  const { random, run } = scenario.model
  const member = random.pick(scenario.members)
  const topics = [{ name: scenario.topics[0]!.name, topicId: scenario.topics[0]!.id, partitionIndexes: [0, 1] }]
  const group = {
    groupId: scenario.groupId,
    memberId: random.pick([member.id, member.id, null, "nobody", ""]),
    memberEpoch: random.pick([member.epoch, member.epoch, member.epoch + 1, -1]),
    topics: random.chance(0.4) ? null : topics
  }
  await run.ask(OffsetFetchApi, { groupId: scenario.groupId, topics, groups: [group] }, { from: 8 })
}

const describeGroup = async (scenario: Scenario): Promise<void> => {
  const { random, run } = scenario.model
  const { groupId } = scenario
  switch (random.below(5)) {
    case 0:
      await run.ask(DescribeGroupsApi, { groups: [groupId] })
      break
    case 1:
      await run.ask(ListGroupsApi, { typesFilter: random.pick([[], ["consumer"], ["classic"]]) }, { from: 5 })
      break
    default:
      await run.ask(ConsumerGroupDescribeApi, {
        groupIds: random.pick([[groupId], [groupId], [groupId, "unknown-group"], [""], []]),
        includeAuthorizedOperations: random.chance(0.3)
      })
  }
}

const wrongDelete = async (scenario: Scenario): Promise<void> => {
  const { random, run } = scenario.model
  if (random.chance(0.5)) {
    await run.ask(DeleteGroupsApi, { groupsNames: [scenario.groupId] })
    return
  }
  const topics = [{ name: scenario.topics[0]!.name, partitions: [{ partitionIndex: 0 }] }]
  await run.ask(OffsetDeleteApi, { groupId: scenario.groupId, topics })
}

/** A classic member with a protocol type other than "consumer" cannot join such a group. */
const classicJoin = async (scenario: Scenario): Promise<void> => {
  await scenario.model.run.ask(
    JoinGroupApi,
    {
      groupId: scenario.groupId,
      sessionTimeoutMs: 60_000,
      rebalanceTimeoutMs: 60_000,
      protocolType: "connect",
      protocols: [{ name: "range", metadata: new Uint8Array(2) }]
    },
    { to: 3 }
  )
}

const poke = async (scenario: Scenario): Promise<void> => {
  const { random } = scenario.model
  const pokes: ReadonlyArray<(scenario: Scenario) => Promise<void>> = [
    wrongBeat,
    wrongBeat,
    wrongBeat,
    commit,
    commit,
    fetchOffsets,
    describeGroup,
    describeGroup,
    wrongDelete,
    classicJoin
  ]
  for (let left = random.below(4); left > 0 && !scenario.diverged && scenario.members.length > 0; left--) {
    await random.pick(pokes)(scenario)
  }
}

/** A static member leaves temporarily and rejoins with a new member id. */
const rejoinStatic = async (scenario: Scenario): Promise<void> => {
  const member = scenario.members.find(({ instanceId }) => instanceId !== null)
  if (member === undefined) return
  await scenario.leave(member, LEAVE_FOR_A_WHILE)
  await describeGroup(scenario)
  const back: Member = { ...scenario.newcomer(), instanceId: member.instanceId }
  scenario.members = scenario.members.map((each) => (each === member ? back : each))
  scenario.take(back, await scenario.beat(scenario.joining(back)))
}

/** The topic of these groups. It has one partition, so the assignment is the same with any assignor. */
const single = new WeakMap<ClusterModel, Topic>()

export const singleTopic = async (model: ClusterModel): Promise<Topic> => {
  const known = single.get(model)
  if (known !== undefined && model.kept.includes(known)) return known
  const topic = await model.createTopic(1, {})
  model.topics = model.topics.filter((each) => each !== topic)
  model.kept.push(topic)
  single.set(model, topic)
  return topic
}

const live = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const topic = await singleTopic(model)
  await model.barrier()
  const scenario = new Scenario(model, [topic])
  await scenario.join()
  for (let left = random.between(1, 5); left > 0 && !scenario.diverged; left--) {
    await poke(scenario)
    const choice = random.below(5)
    const leaver = scenario.leaver()
    if (choice === 0 && leaver !== undefined) await scenario.leave(leaver)
    else if (choice === 1) await rejoinStatic(scenario)
    else if (scenario.members.length < 4) await scenario.join()
    await poke(scenario)
    await scenario.converge()
    await describeGroup(scenario)
  }
  await scenario.end()
  if (scenario.diverged) return
  await run.ask(ConsumerGroupDescribeApi, { groupIds: [scenario.groupId] })
  await run.ask(DeleteGroupsApi, { groupsNames: [scenario.groupId] })
}

/** Each broker decides when it resolves a regular expression, so the epochs can differ. Only the result is compared. */
const byExpression = async (model: ClusterModel): Promise<void> => {
  const { run } = model
  const topic = await model.topic()
  await model.barrier()
  const groupId = model.freshName("expression")
  const memberId = uuidFromBytes(model.random.bytes(16), 0)
  const subscribedTopicRegex = model.random.pick([topic.name, `${topic.name}.*`, "no such topic .*"])
  const expected = subscribedTopicRegex.startsWith(topic.name)
  const joining = {
    groupId,
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicRegex,
    topicPartitions: []
  }
  const epochs = new Map<object, number>()
  await run.waitUntil(
    "the regular expression is resolved",
    ConsumerGroupHeartbeatApi,
    (side) => {
      const memberEpoch = epochs.get(side)
      return memberEpoch === undefined ? joining : { groupId, memberId, memberEpoch }
    },
    ({ errorCode, memberEpoch, assignment }, side) => {
      if (errorCode === 0) epochs.set(side, memberEpoch)
      return expected ? (assignment?.topicPartitions.length ?? 0) > 0 : errorCode === 0
    }
  )
  await run.ask(ConsumerGroupDescribeApi, { groupIds: [groupId] })
  await run.ask(ConsumerGroupHeartbeatApi, { groupId, memberId, memberEpoch: LEAVE }, { version: 1 })
  await run.ask(DeleteGroupsApi, { groupsNames: [groupId] })
}

const apis = [ConsumerGroupHeartbeatApi, ConsumerGroupDescribeApi, DeleteGroupsApi]

export const consumerGroupSteps: ReadonlyArray<Step> = [
  defineStep("consumer group lifecycle", apis, 4, live),
  defineStep("a subscription by regular expression", apis, 1, byExpression)
]
