/** The states of a group in the middle of a rebalance or of a change of protocol. */
import { LeaveGroupApi } from "@chronik-effect/core/protocol/messages/13_LeaveGroup.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DeleteGroupsApi } from "@chronik-effect/core/protocol/messages/42_DeleteGroups.ts"
import { OffsetDeleteApi } from "@chronik-effect/core/protocol/messages/47_OffsetDelete.ts"
import { ClassicMember, ConsumerMember, commit } from "./Members.ts"
import { compareGroupViews } from "./OwnViews.ts"
import type { Stage } from "./Stage.ts"
import { surveyApis } from "./Survey.ts"

const open = async (stage: Stage): Promise<void> => {
  await stage.open(2, stage.nodes)
  await stage.produce(5)
}

/** Compares the APIs and our own views. */
export const holdGroup = async (stage: Stage): Promise<void> => {
  await surveyApis(stage, [])
  await compareGroupViews(stage)
}

/** Removes a static member as an operator does, together with two identities that match no member. */
const remove = async (stage: Stage, groupInstanceId: string): Promise<void> => {
  const members = [
    { memberId: "stranger", groupInstanceId },
    { memberId: "", groupInstanceId: "unknown" },
    { memberId: "", groupInstanceId }
  ]
  await stage.ask(LeaveGroupApi, { groupId: stage.name, members }, { on: stage.atGroup })
}

/** Sends the admin requests and the classic requests that a consumer group with the static member b rejects. */
const disturb = async (stage: Stage): Promise<void> => {
  const { name, atGroup: on } = stage
  await stage.ask(DeleteGroupsApi, { groupsNames: [name] }, { on })
  await stage.ask(OffsetDeleteApi, { groupId: name, topics: [{ name, partitions: [{ partitionIndex: 0 }] }] }, { on })
  await commit({ stage, memberId: "", epoch: -1 }, 4)
  for (const instanceId of ["b", "unknown"]) {
    const stranger = new ClassicMember(stage, instanceId)
    stranger.memberId = "stranger"
    await stranger.join()
    await stranger.sync()
    await stranger.heartbeat()
  }
  const dynamic = new ClassicMember(stage, null)
  const protocols = [{ name: "range", metadata: Uint8Array.of(9) }]
  // The first join gets a member id, and the second is rejected.
  await dynamic.join([], { protocols })
  await dynamic.join([], { protocols })
  await dynamic.join([], { protocolType: "connect" })
}

/** Member a keeps a partition that b is waiting for. */
export const slowMember = async (stage: Stage): Promise<void> => {
  await open(stage)
  const [a, b] = [new ConsumerMember(stage, "a"), new ConsumerMember(stage, "b")]
  await a.join()
  await b.join()
  await surveyApis(stage, [])
  await a.heartbeat([0, 1])
  await b.heartbeat([])
  await commit(a, 2)
  await disturb(stage)
  await holdGroup(stage)
  await a.heartbeat([0])
  await surveyApis(stage, [])
  await remove(stage, "b")
  await surveyApis(stage, [])
}

/** The classic member a hands a partition to the consumer protocol member b. An operator then removes b. */
export const mixedGroup = async (stage: Stage): Promise<void> => {
  await open(stage)
  const [a, b] = [new ClassicMember(stage, "a"), new ConsumerMember(stage, "b")]
  await a.join()
  await a.sync([a, [0, 1]])
  await b.join()
  await a.heartbeat()
  await surveyApis(stage, [])
  await a.join([0, 1])
  await a.sync()
  await commit(a, 2)
  await disturb(stage)
  await holdGroup(stage)
  await a.join([0])
  await a.sync()
  await b.heartbeat([])
  await surveyApis(stage, [])
  await remove(stage, "b")
  await a.heartbeat()
  await holdGroup(stage)
  await a.join([0])
  await surveyApis(stage, [])
}

/** Member b restarts with one protocol and then the other, while the classic member a keeps running. */
export const staticMember = async (stage: Stage): Promise<void> => {
  await open(stage)
  const [a, b] = [new ClassicMember(stage, "a"), new ClassicMember(stage, "b")]
  await a.join()
  const joined = b.join()
  await stage.run.waitUntil(
    "b waits for the rebalance",
    DescribeGroupsApi,
    { groups: [stage.name] },
    ({ groups }) => groups[0]!.members.length === 2,
    5,
    stage.atGroup
  )
  await Promise.all([a.join(), joined])
  await a.sync([a, [0]], [b, [1]])
  await b.sync()
  // Without a preference, the assignor stays the same. Kafka 4.4 would otherwise compute a new assignment.
  const restart = async (): Promise<ConsumerMember> => {
    const member = new ConsumerMember(stage, "b")
    await member.join(null)
    return member
  }
  const upgraded = await restart()
  await Promise.all([a.heartbeat(), b.heartbeat()])
  await holdGroup(stage)
  await upgraded.stop()
  await surveyApis(stage, [])
  const returned = new ClassicMember(stage, "b")
  await returned.join()
  await returned.sync()
  await a.heartbeat()
  await holdGroup(stage)
  await restart()
  const changed = new ClassicMember(stage, "b")
  await changed.join([], { protocols: changed.protocols([], [stage.name, "another"]) })
  await changed.sync()
  await a.heartbeat()
  await surveyApis(stage, [])
}
