import { expect, it } from "vitest"
import { atOnce } from "../../src/base/Work.ts"
import { GroupMachine } from "../../src/group/GroupMachine.ts"
import { groupStanding, StandingSlice, surveyOrder } from "../../src/group/GroupStandings.ts"
import type { GroupCommand } from "../../src/group/model/Commands.ts"
import { defaultConsumerEnvironment } from "../../src/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "../../src/memory/MemoryAccount.ts"
import type { Moment } from "../../src/model/Moment.ts"
import { anonymous } from "../../src/security/Principal.ts"
import { encodeDeliveryState, stateStartingAt } from "../../src/share/DeliveryState.ts"
import { momentAt } from "../model/Moments.ts"
import { FakeTopics, topicIdOf } from "./consumer/FakeTopics.ts"
import { defaultGroupConfig } from "./DefaultConfig.ts"

const MEMBER = { groupId: "g", memberId: "m", rackId: null, clientId: "c", clientHost: "/h" }

/** A coordinator with the topics t and u. Each step takes a second. */
class Coordinator {
  readonly topics = new FakeTopics()
  readonly machine = new GroupMachine(
    defaultGroupConfig,
    { ...defaultConsumerEnvironment, topics: () => this.topics },
    UNLIMITED_ROOM
  )
  #nowMs = 0

  constructor() {
    this.topics.set("t", 2)
    this.topics.set("u", 1)
  }

  get group() {
    return groupStanding(this.machine, "g")
  }

  #step(): Moment {
    this.#nowMs += 1_000
    return momentAt(this.#nowMs)
  }

  ask(command: GroupCommand): this {
    const now = this.#step()
    for (const record of this.machine.decide(1, command, now).records) this.machine.replay(record, now)
    return this
  }

  commit(topic: string, offset: number, groupId = "g"): this {
    const offsets = [{ topic, topicId: topicIdOf(topic), partition: 0, offset, leaderEpoch: -1, metadata: "" }]
    const identity = { groupId, generationId: -1, memberId: "", groupInstanceId: null }
    return this.ask({ _tag: "Commit", ...identity, retentionTimeMs: -1, offsets })
  }

  /** The epoch 0 joins, and -1 leaves. */
  consume(memberEpoch: number): this {
    const subscription = { subscribedTopicNames: ["t"], subscribedTopicRegex: null, topicPartitions: [] }
    const settings = { instanceId: null, rebalanceTimeoutMs: 30_000, serverAssignor: null, requireMemberId: true }
    const asker = { principal: anonymous, host: "h" }
    return this.ask({
      _tag: "ConsumerHeartbeat",
      ...MEMBER,
      ...subscription,
      ...settings,
      memberEpoch,
      asker,
      uuid: ""
    })
  }

  share(memberEpoch: number): this {
    return this.ask({ _tag: "ShareHeartbeat", ...MEMBER, memberEpoch, subscribedTopicNames: ["t"] })
  }

  finish(offset: number): this {
    const [group, place] = [this.machine.shares.groups.get("g")!, { topicId: topicIdOf("t"), partition: 0 }]
    const value = { ...group.stored(place)!, state: encodeDeliveryState(stateStartingAt(offset)) }
    const record = { _tag: "SharePartition", groupId: "g", ...place, value } as const
    group.apply(record)
    group.noteMove(record, this.#step().stampMs)
    return this
  }
}

it("a group with offsets alone has a standing wherever it has a real commit in a topic that exists", () => {
  const coordinator = new Coordinator().commit("t", 0).commit("u", -1)
  expect(coordinator.group).toMatchObject({ members: 0, standings: [{ topic: "t", committed: 0 }] })
  expect(coordinator.commit("t", 5).commit("t", 5).group).toEqual({
    groupId: "g",
    groupState: "Empty",
    groupType: "classic",
    members: 0,
    standings: [
      {
        topic: "t",
        partition: 0,
        committed: 5,
        committedAtMs: 4_000,
        lacksMoves: false,
        hasMember: false,
        moves: { lastMs: 3_000, secondMs: 1_000, earlier: { offset: 0, atMs: 1_000 } }
      }
    ]
  })
  coordinator.topics.set("t", 0)
  expect(coordinator.group!.standings).toEqual([])
  expect(groupStanding(coordinator.machine, "other")).toBeUndefined()
})

it("a member's partitions have standings without a commit, also after it has left", () => {
  const coordinator = new Coordinator().commit("u", 3).consume(0)
  const inT = (more: object) =>
    [0, 1].map((partition) => ({ topic: "t", partition, committed: undefined, committedAtMs: 0, ...more }))
  const inU = { topic: "u", committed: 3, hasMember: false, tenure: undefined }
  expect(coordinator.group).toMatchObject({
    groupState: "Stable",
    groupType: "consumer",
    members: 1,
    standings: [inU, ...inT({ hasMember: true, tenure: { assignedMs: 2_000 } })]
  })
  expect(coordinator.consume(-1).group!.standings).toMatchObject([
    inU,
    ...inT({ hasMember: false, tenure: { leftMs: 3_000 } })
  ])
})

it("lists each group once, and a group of which only tenures remain as dead", () => {
  const { machine } = new Coordinator().consume(0).consume(-1).commit("t", 1, "committed")
  for (const assigned of [new Map([["u", new Map([[0, "m"]])]]), new Map()])
    machine.tenures.observe("gone", assigned, 1)
  const [{ withMembers, others }, slice] = [atOnce(surveyOrder(machine)), new StandingSlice()]
  expect(atOnce(slice.fill(machine, [...withMembers, ...others, "deleted"], 0))).toEqual({ next: 4 })
  expect(slice.groups.toSorted((a, b) => a.groupId.localeCompare(b.groupId))).toMatchObject([
    { groupId: "committed" },
    { groupId: "g" },
    {
      groupId: "gone",
      groupState: "Dead",
      groupType: "classic",
      members: 0,
      standings: [{ topic: "u", hasMember: false }]
    }
  ])
})

it("a share group's start offset counts as its commit, and only members give it a rate", () => {
  const coordinator = new Coordinator().share(0).finish(0).finish(4)
  const earlier = { offset: -1, atMs: 1_000 }
  expect(coordinator.group).toMatchObject({
    groupType: "share",
    members: 1,
    share: { readsCommitted: false },
    standings: [
      {
        topic: "t",
        partition: 0,
        committed: 4,
        hasMember: true,
        moves: { lastMs: 3_000, earlier },
        tenure: { assignedMs: 1_000 }
      },
      { topic: "t", partition: 1, committed: undefined, hasMember: true, tenure: { assignedMs: 1_000 } }
    ]
  })
  const [read, unread] = coordinator.finish(0).share(-1).group!.standings
  expect(read).toMatchObject({ committed: 0, hasMember: false, tenure: { leftMs: 5_000 } })
  expect([read!.moves, unread!.tenure]).toEqual([{ lastMs: 4_000 }, undefined])
  coordinator.topics.set("t", 0)
  expect(coordinator.group!.standings).toEqual([])
})

it("a share group that was just loaded has neither moves nor tenures", () => {
  const { machine } = new Coordinator().share(0).finish(4).share(-1)
  machine.shares.groups.get("g")!.moves.clear()
  machine.tenures.forget("g")
  expect(groupStanding(machine, "g")!.standings[0]).toMatchObject({ committed: 4, moves: undefined, tenure: undefined })
  machine.tenures.observe("g", new Map([["u", new Map([[0, "m"]])]]), 1)
  expect(groupStanding(machine, "g")!.standings[0]).toMatchObject({ topic: "t", tenure: undefined })
})

it("puts groups with members first, and ends a slice at 5,000 positions", () => {
  const { machine } = new Coordinator().commit("t", 1, "committed").consume(0)
  expect(atOnce(surveyOrder(machine))).toEqual({ withMembers: ["g"], others: ["committed"] })
  const slice = new StandingSlice()
  expect(atOnce(slice.fill(machine, Array(2_000).fill("committed"), 10))).toEqual({ next: 1_010 })
  expect([slice.isFull, slice.groups.length]).toEqual([true, 1_000])
})
