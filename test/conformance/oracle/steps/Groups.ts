/**
 * Steps for classic groups: members join, sync, leave and rejoin in chosen orders, and send valid, invalid and stale
 * requests in each state.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { HeartbeatApi } from "@chronik-effect/core/protocol/messages/12_Heartbeat.ts"
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { SyncGroupApi } from "@chronik-effect/core/protocol/messages/14_SyncGroup.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { OffsetDeleteApi } from "@chronik-effect/core/protocol/messages/47_OffsetDelete.ts"
import type { ClusterModel } from "../ClusterModel.ts"
import { defineStep, type Step } from "../Step.ts"
import { GroupScenario, type Member } from "./GroupScenario.ts"

/** Returns the member identity for a request: usually valid, otherwise with one invalid field. */
const identity = (scenario: GroupScenario, rightShare: number) => {
  const { random } = scenario.model
  const member: Member | undefined = scenario.members.length === 0 ? undefined : random.pick(scenario.members)
  const right = {
    groupId: scenario.groupId,
    generationId: scenario.generation,
    memberId: member?.id ?? "",
    groupInstanceId: member?.instanceId ?? null
  }
  if (random.chance(rightShare)) return right
  return random.pick([
    { ...right, generationId: right.generationId + 1 },
    { ...right, generationId: right.generationId - 1 },
    { ...right, generationId: -1 },
    { ...right, memberId: "nobody" },
    { ...right, memberId: "" },
    { ...right, groupId: "unknown-group" },
    { ...right, groupId: "" },
    { ...right, groupInstanceId: "no-such-instance" },
    { ...right, memberId: "nobody", groupInstanceId: member?.instanceId ?? "no-such-instance" }
  ])
}

const fromFor = (asked: { readonly groupInstanceId: string | null }, first: number) => ({
  from: asked.groupInstanceId === null ? 0 : first
})

const heartbeat = async (scenario: GroupScenario): Promise<void> => {
  const asked = identity(scenario, 0.6)
  await scenario.model.run.ask(HeartbeatApi, asked, fromFor(asked, 3))
}

/** Sends only syncs that are rejected, because a valid sync may have to wait for the leader's. */
const wrongSync = async (scenario: GroupScenario): Promise<void> => {
  const { random, run } = scenario.model
  const asked = identity(scenario, 0)
  const wrong = {
    ...asked,
    generationId: asked.generationId === scenario.generation ? scenario.generation + 5 : asked.generationId
  }
  const protocolName = random.pick([scenario.protocol, "no-such-protocol", null])
  await run.ask(
    SyncGroupApi,
    { ...wrong, protocolType: random.pick(["consumer", "connect", null]), protocolName },
    fromFor(wrong, 3)
  )
}

const wrongLeave = async (scenario: GroupScenario): Promise<void> => {
  const { random, run } = scenario.model
  const who = random.pick([
    { memberId: "nobody", groupInstanceId: null },
    { memberId: "", groupInstanceId: null },
    { memberId: "", groupInstanceId: "no-such-instance" },
    {
      memberId: "nobody",
      groupInstanceId: scenario.members.find(({ instanceId }) => instanceId !== null)?.instanceId ?? "none"
    }
  ])
  const members = random.chance(0.2) ? [who, { memberId: "nobody either", groupInstanceId: null }] : [who]
  const groupId = random.pick([scenario.groupId, scenario.groupId, "unknown-group", ""])
  await run.ask(
    LeaveGroupApi,
    { groupId, memberId: who.memberId, members: random.chance(0.05) ? [] : members },
    fromFor(who, 3)
  )
}

/** Sends a join that is rejected at once. */
const wrongJoin = async (scenario: GroupScenario): Promise<void> => {
  const { random, run } = scenario.model
  const base = { ...scenario.requestOf(scenario.newcomer()), memberId: "", groupInstanceId: null }
  const taken = scenario.members.find(({ instanceId }) => instanceId !== null)?.instanceId
  const asked = random.pick([
    { ...base, sessionTimeoutMs: random.pick([5999, 0, -1, 1_800_001]) },
    { ...base, groupId: "" },
    { ...base, memberId: "nobody" },
    { ...base, groupId: "unknown-group", memberId: "nobody" },
    { ...base, protocols: [] },
    { ...base, protocolType: "" },
    ...(scenario.members.length === 0
      ? []
      : [
          { ...base, protocolType: "connect" },
          { ...base, protocols: [{ name: "no-such-protocol", metadata: new Uint8Array(0) }] }
        ]),
    ...(taken === undefined || taken === null ? [] : [{ ...base, memberId: "nobody", groupInstanceId: taken }])
  ])
  await run.ask(JoinGroupApi, asked, fromFor(asked, 5))
}

const commit = async (scenario: GroupScenario): Promise<void> => {
  const { random, run } = scenario.model
  const asked = identity(scenario, 0.6)
  await commitAs(
    scenario.model,
    asked.groupId,
    {
      generationIdOrMemberEpoch: asked.generationId,
      memberId: asked.memberId,
      groupInstanceId: asked.groupInstanceId
    },
    true
  )
  if (random.chance(0.3)) await run.ask(ListGroupsApi, {})
}

interface Committer {
  readonly generationIdOrMemberEpoch?: number
  readonly memberId?: string
  readonly groupInstanceId?: string | null
}

/**
 * `known` is whether the group exists. A rejected commit to an unknown group creates an empty group in Kafka, but not
 * in chronik-effect.
 */
const commitAs = async (model: ClusterModel, groupId: string, committer: Committer, known: boolean): Promise<void> => {
  const { random, run } = model
  const long = known ? ["x".repeat(4096), "x".repeat(4097), "ä".repeat(2100)] : []
  const named = await model.named()
  const index = model.partitionIndex(named.topic)
  const partition = {
    partitionIndex: index,
    committedOffset: random.pick([0, 1, 5, -1, -2, 2 ** 40]),
    committedLeaderEpoch: random.pick([-1, -1, 0, 3]),
    committedMetadata: random.pick(["", "m", null, ...long])
  }
  const partitions = random.chance(0.15) ? [partition, { ...partition, partitionIndex: 0 }] : [partition]
  await run.ask(
    OffsetCommitApi,
    {
      groupId,
      ...committer,
      retentionTimeMs: random.pick([-1, -1, 0, 1_000_000]),
      topics: [{ name: named.name, topicId: named.id, partitions }]
    },
    { from: (committer.groupInstanceId ?? null) === null ? 0 : 7 }
  )
}

/** Sends a valid commit, so that the group exists afterward. */
const commitFirst = async (model: ClusterModel, groupId: string): Promise<void> => {
  const topic = await model.topic()
  const partitions = [{ partitionIndex: 0, committedOffset: model.random.below(9), committedMetadata: "first" }]
  await model.run.ask(OffsetCommitApi, { groupId, topics: [{ name: topic.name, topicId: topic.id, partitions }] })
}

const fetchOffsets = async (model: ClusterModel, groupId: string, scenario?: GroupScenario): Promise<void> => {
  const { random, run } = model
  const named = await model.named()
  const partitionIndexes = [0, ...(random.chance(0.5) ? [1, 7, -1] : [])]
  const all = random.chance(0.4)
  const who = scenario === undefined || random.chance(0.5) ? undefined : identity(scenario, 0.5)
  const group = (id: string) => ({
    groupId: id,
    memberId: who?.memberId ?? null,
    memberEpoch: who?.generationId ?? -1,
    topics: all ? null : [{ name: named.name, topicId: named.id, partitionIndexes }]
  })
  await run.ask(
    OffsetFetchApi,
    {
      groupId,
      topics: all ? null : [{ name: named.name, partitionIndexes }],
      groups: random.chance(0.2) ? [group(groupId), group("unknown-group")] : [group(groupId)],
      requireStable: random.chance(0.3)
    },
    { from: all ? 2 : 0 }
  )
}

const describe = async (model: ClusterModel, groupId: string): Promise<void> => {
  const { random, run } = model
  const groups = random.pick([[groupId], [groupId], [groupId, "unknown-group"], ["unknown-group"], [""], []])
  await run.ask(DescribeGroupsApi, { groups, includeAuthorizedOperations: random.chance(0.3) })
}

const STATES = ["Stable", "Empty", "PreparingRebalance", "CompletingRebalance", "Dead", "stable", "Nonsense", ""]
const TYPES = ["classic", "consumer", "Classic", "share", "nonsense", ""]

const list = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const some = (values: ReadonlyArray<string>) => (random.chance(0.5) ? [] : [random.pick(values)])
  await run.ask(ListGroupsApi, { statesFilter: some(STATES), typesFilter: some(TYPES) })
}

const deleteOffsets = async (model: ClusterModel, groupId: string): Promise<void> => {
  const { random, run } = model
  const named = await model.named()
  const asked = random.pick([groupId, groupId, groupId, "unknown-group", ""])
  const partitions = [{ partitionIndex: model.partitionIndex(named.topic) }]
  await run.ask(OffsetDeleteApi, { groupId: asked, topics: [{ name: named.name, partitions }] })
}

const wrongDelete = async (scenario: GroupScenario): Promise<void> => {
  const { random, run } = scenario.model
  // A group without members would be deleted.
  if (scenario.members.length === 0) return
  const groupsNames = random.pick([[scenario.groupId], [scenario.groupId, "unknown-group"], ["unknown-group"], [""]])
  await run.ask(DeleteGroupsApi, { groupsNames })
}

const findCoordinator = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const key = random.pick(["any group", "", "ä", "unknown-group"])
  await run.ask(FindCoordinatorApi, {
    key,
    keyType: random.pick([0, 0, 0, 0, 3, -1]),
    coordinatorKeys: random.pick([[key], [key, "another"], []])
  })
}

const poke = async (scenario: GroupScenario): Promise<void> => {
  const { model } = scenario
  const { random } = model
  const pokes: ReadonlyArray<() => Promise<void>> = [
    () => heartbeat(scenario),
    () => heartbeat(scenario),
    () => wrongSync(scenario),
    () => wrongLeave(scenario),
    () => wrongJoin(scenario),
    () => commit(scenario),
    () => commit(scenario),
    () => fetchOffsets(model, scenario.groupId, scenario),
    () => describe(model, scenario.groupId),
    () => list(model),
    () => deleteOffsets(model, scenario.groupId),
    () => wrongDelete(scenario)
  ]
  for (let left = random.below(4); left > 0 && !scenario.diverged; left--) await random.pick(pokes)()
}

/** A static member rejoins with its instance id and gets a new member id. The old id is fenced. */
const rejoinStatic = async (scenario: GroupScenario): Promise<void> => {
  const { random, run } = scenario.model
  const member = scenario.members.find(({ instanceId }) => instanceId !== null)
  if (member === undefined || scenario.members.length > 1) return
  const old = member.id
  const request = { ...scenario.requestOf(member), memberId: "" }
  const { response, same } = await run.ask(JoinGroupApi, request, { on: member.on, clientId: member.clientId, from: 5 })
  if (!same || response?.errorCode !== 0) {
    scenario.diverged ||= !same
    return
  }
  member.id = response.memberId
  scenario.generation = response.generationId
  scenario.leader = response.leader
  const late = {
    groupId: scenario.groupId,
    generationId: scenario.generation,
    memberId: old,
    groupInstanceId: member.instanceId
  }
  await run.ask(HeartbeatApi, late, { from: 3 })
  if (random.chance(0.5)) await describe(scenario.model, scenario.groupId)
}

const live = async (model: ClusterModel): Promise<void> => {
  const { random } = model
  const scenario = new GroupScenario(model, await model.topic())
  await heartbeat(scenario)
  if (random.chance(0.2)) await wrongSync(scenario)
  await scenario.join([scenario.newcomer()], async () => {})
  for (let left = random.between(1, 5); left > 0 && !scenario.diverged; left--) {
    await poke(scenario)
    // chronik-effect stores nothing about a group that never completes a sync.
    if (scenario.generation === 1 || random.chance(0.9)) await scenario.sync()
    await poke(scenario)
    if (random.chance(0.3)) await rejoinStatic(scenario)
    if (scenario.diverged) break
    const { members } = scenario
    if (members.length > 1 && random.chance(0.4)) {
      await scenario.leave(random.pick(scenario.leavers()))
      await poke(scenario)
      await scenario.rejoin()
    } else if (members.length < 4) {
      const count = random.between(1, 2)
      await scenario.join(
        Array.from({ length: count }, () => scenario.newcomer()),
        () => poke(scenario)
      )
    }
  }
  await scenario.end()
  if (!scenario.diverged) await afterwards(model, scenario.groupId)
}

/** Tests an empty group, whose offsets remain until they are deleted. */
const afterwards = async (model: ClusterModel, groupId: string): Promise<void> => {
  const { random, run } = model
  await fetchOffsets(model, groupId)
  await describe(model, groupId)
  if (random.chance(0.5)) await commitAs(model, groupId, {}, true)
  if (random.chance(0.5)) await deleteOffsets(model, groupId)
  await run.ask(DeleteGroupsApi, { groupsNames: random.chance(0.2) ? [groupId, groupId] : [groupId] })
  await describe(model, groupId)
}

/** Tests the offsets of a group that never has a member. */
const simple = async (model: ClusterModel): Promise<void> => {
  const { random } = model
  const groupId = model.freshName("simple")
  await commitFirst(model, groupId)
  for (let left = random.between(0, 3); left > 0; left--) {
    const wrong = random.chance(0.25)
    const committer = wrong ? { generationIdOrMemberEpoch: random.pick([0, 5]), memberId: "nobody" } : {}
    await commitAs(model, groupId, committer, true)
    await fetchOffsets(model, groupId)
  }
  await list(model)
  await afterwards(model, groupId)
}

const fetchById = async (model: ClusterModel): Promise<void> => {
  const topic = await model.topic()
  const groups = [{ groupId: "unknown-group", topics: [{ topicId: ZERO_UUID, partitionIndexes: [0] }] }]
  const known = [{ groupId: "unknown-group", topics: [{ topicId: topic.id, partitionIndexes: [0, 1] }] }]
  await model.run.ask(OffsetFetchApi, { groups: model.random.pick([groups, known, []]) }, { from: 8 })
}

const classic = [JoinGroupApi, SyncGroupApi, HeartbeatApi, LeaveGroupApi, DescribeGroupsApi, ListGroupsApi]
const offsets = [OffsetCommitApi, OffsetFetchApi, OffsetDeleteApi, DeleteGroupsApi]

export const groupSteps: ReadonlyArray<Step> = [
  defineStep("classic group lifecycle", [...classic, ...offsets], 5, live),
  defineStep("offsets of a simple group", [...offsets, ListGroupsApi, DescribeGroupsApi], 5, simple),
  defineStep("find coordinator", [FindCoordinatorApi], 5, findCoordinator),
  defineStep("fetch offsets by id", [OffsetFetchApi], 2, fetchById),
  defineStep("list groups", [ListGroupsApi], 2, list)
]
