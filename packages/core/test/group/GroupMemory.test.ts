/** What the group state machine asks the account for, and what it measures. */

import { expect, test } from "vitest"
import { ZERO_UUID } from "../../src/base/Uuid.ts"
import { GroupMachine } from "../../src/group/GroupMachine.ts"
import { groupStanding } from "../../src/group/GroupStandings.ts"
import type { GroupCommand, GroupResult } from "../../src/group/model/Commands.ts"
import { defaultConsumerEnvironment } from "../../src/group/state/ConsumerEnvironment.ts"
import { judge } from "../../src/group/TopicLags.ts"
import { DisplayCache } from "../../src/memory/DisplayCache.ts"
import type { Claim } from "../../src/memory/MemoryAccount.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { anonymous } from "../../src/security/Principal.ts"
import { momentAt } from "../model/Moments.ts"
import { FakeTopics } from "./consumer/FakeTopics.ts"
import { defaultGroupConfig } from "./DefaultConfig.ts"

const { COORDINATOR_LOAD_IN_PROGRESS: RETRY, NONE, POLICY_VIOLATION } = ErrorCode

class Coordinator {
  /** The claims that find no room. */
  full: ReadonlyArray<Claim> = []
  readonly topics = new FakeTopics()
  readonly machine = new GroupMachine(
    { ...defaultGroupConfig, initialRebalanceDelayMs: 0 },
    {
      ...defaultConsumerEnvironment,
      topics: () => this.topics,
      compileRegex: (text) => ({ matches: (name) => new RegExp(`^${text}$`).test(name) })
    },
    {
      admit: (_, bytes, claim) => (bytes > 0 && this.full.includes(claim) ? [POLICY_VIOLATION, "Full."] : undefined),
      isHeapFull: false,
      keep: (state, bytes, nowMs) => this.cache.keep(this, state, bytes, nowMs)
    }
  )
  readonly cache: DisplayCache
  nowMs = 1_000

  constructor(cacheBytes = 1e6) {
    this.cache = new DisplayCache(cacheBytes)
    this.topics.set("t", 4)
    this.topics.set("u", 4)
  }

  get bytes(): number {
    return Object.values(this.machine.measure()).reduce((sum, bytes) => sum + bytes, 0)
  }

  /** Returns the error code, or undefined if the request waits. */
  ask(command: object): number | undefined {
    const decision = this.machine.decide(1, command as GroupCommand, momentAt(this.nowMs))
    for (const record of decision.records) this.machine.replay(record, momentAt(this.nowMs))
    this.machine.measure()
    const result = decision.responses.find(({ ticket }) => ticket === 1)?.response as GroupResult & {
      errorCode?: number
    }
    return result?._tag === "Commit" ? result.errorCodes[0] : result?.errorCode
  }
}

const CLIENT = { clientId: "c", clientHost: "/h" }
const PRODUCER = { producerId: 1, producerEpoch: 0, transactionVersion: 2 }

const commit = (
  groupId: string,
  { partition = 0, offset = 1, metadata = "", ...rest } = {} as Record<string, unknown>
) => ({
  _tag: "Commit",
  ...{ groupId, generationId: -1, memberId: "", groupInstanceId: null, retentionTimeMs: -1, ...rest },
  offsets: [{ topic: "t", topicId: ZERO_UUID, partition, offset, leaderEpoch: -1, metadata }]
})

const join = (groupId: string, metadataBytes = 10) => ({
  _tag: "Join",
  ...{ ...CLIENT, groupId, memberId: "", groupInstanceId: null, uuid: crypto.randomUUID(), protocolType: "p" },
  ...{ sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 },
  protocols: [{ name: "range", metadata: new Uint8Array(metadataBytes) }]
})

const beat = (_tag: string, groupId: string, memberEpoch = 0, subscribedTopicNames: Array<string> | null = ["t"]) => ({
  ...{ _tag, ...CLIENT, groupId, memberId: "m", memberEpoch, instanceId: null, rackId: null, uuid: "u" },
  ...{ rebalanceTimeoutMs: 30_000, subscribedTopicNames, subscribedTopicRegex: null, serverAssignor: null },
  topicPartitions: [],
  asker: { principal: anonymous, host: "h" }
})

test.for([
  ["a commit", commit("new")],
  ["a transactional commit", commit("new", { producer: PRODUCER })],
  ["a classic member", join("new")],
  ["a consumer", beat("ConsumerHeartbeat", "new")],
  ["a share consumer", beat("ShareHeartbeat", "new")],
  [
    "a reset of a share group",
    {
      _tag: "AlterShareOffsets",
      groupId: "new",
      topics: [{ topicName: "t", partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    }
  ]
] as const)("at the limit, %s cannot create a group, but can use one", ([, command]) => {
  const coordinator = new Coordinator()
  coordinator.full = ["entry"]
  expect([coordinator.ask(command), coordinator.bytes]).toEqual([POLICY_VIOLATION, 0])
  coordinator.full = []
  expect(coordinator.ask(command)).toBe(NONE)
  expect(coordinator.bytes).toBeGreaterThan(2_000)
  coordinator.full = ["entry"]
  expect(coordinator.ask({ ...command, uuid: "second" })).toBe(command._tag === "Join" ? undefined : NONE)
})

test.for([commit, join])("the group of a queue's movers is rejected only at the ceiling (%#)", (commandOf) => {
  const coordinator = new Coordinator()
  coordinator.full = ["entry", "growth"]
  expect(coordinator.ask(commandOf("queue.wait.t"))).toBe(POLICY_VIOLATION)
  coordinator.full = ["entry"]
  expect(coordinator.ask(commandOf("queue.wait.t"))).toBe(NONE)
})

test("at the ceiling, a commit can replace an offset, but can neither add one nor make its metadata long", () => {
  const coordinator = new Coordinator()
  coordinator.ask(commit("g", { partition: 1, metadata: "m".repeat(500) }))
  coordinator.ask(commit("g"))
  coordinator.full = ["entry", "growth"]
  const commits = [
    { metadata: "m".repeat(128) },
    { partition: 1, metadata: "n".repeat(500) },
    { partition: 2 },
    { metadata: "m".repeat(129) }
  ]
  expect(commits.map((one) => coordinator.ask(commit("g", one)))).toEqual([
    NONE,
    NONE,
    POLICY_VIOLATION,
    POLICY_VIOLATION
  ])
  coordinator.full = ["entry"]
  expect(coordinator.ask(commit("g", { partition: 2 }))).toBe(NONE)
})

test.for([
  ["a classic", join("g"), join("g")],
  ["a consumer", beat("ConsumerHeartbeat", "g"), { ...beat("ConsumerHeartbeat", "g"), memberId: "n" }]
] as const)(
  "at the ceiling, %s group can get one ordinary member, which takes no further room",
  ([, first, second]) => {
    const coordinator = new Coordinator()
    coordinator.ask(commit("g"))
    const { bytes } = coordinator
    coordinator.full = ["entry", "growth"]
    expect(coordinator.ask(join("g", 2_000))).toBe(RETRY)
    expect([coordinator.ask(first), coordinator.bytes, coordinator.ask(second)]).toEqual([NONE, bytes, RETRY])
  }
)

test("at the ceiling, a share group gains no second member, and a consumer group no large assignment", () => {
  const coordinator = new Coordinator()
  coordinator.topics.set("wide", 200)
  coordinator.ask(commit("g"))
  coordinator.ask(beat("ShareHeartbeat", "s"))
  coordinator.full = ["entry", "growth"]
  expect(coordinator.ask({ ...beat("ShareHeartbeat", "s"), memberId: "n" })).toBe(RETRY)
  expect(coordinator.ask(beat("ConsumerHeartbeat", "g", 0, ["wide"]))).toBe(RETRY)
  coordinator.full = []
  const { bytes } = coordinator
  expect(coordinator.ask(beat("ConsumerHeartbeat", "g", 0, ["wide"]))).toBe(NONE)
  expect(coordinator.bytes - bytes).toBeGreaterThan(15_000)
})

test("at the ceiling, a known member can join again and repeat its subscription, but not add to it", () => {
  const coordinator = new Coordinator()
  const fixed = { ...join("static"), groupInstanceId: "i" }
  for (const first of [fixed, beat("ConsumerHeartbeat", "g")]) coordinator.ask(first)
  coordinator.full = ["entry", "growth"]
  const rejoins = [{ ...fixed, uuid: "again" }, beat("ConsumerHeartbeat", "g")]
  for (const again of rejoins) expect(coordinator.ask(again)).not.toBe(RETRY)
  const { epoch } = coordinator.machine.consumerGroup("g")!
  expect(coordinator.ask(beat("ConsumerHeartbeat", "g", epoch, ["t"]))).toBe(NONE)
  expect(coordinator.ask(beat("ConsumerHeartbeat", "g", epoch, ["t", "u"]))).toBe(RETRY)
})

/** Returns the next requests of the only member of a classic group. */
const classicRequests = ({ machine }: Coordinator) => {
  const { members, generation } = machine.classicGroup("g")!
  const memberId = members.keys().next().value!
  const sync = { _tag: "Sync", groupId: "g", memberId, generationId: generation, groupInstanceId: null }
  return {
    rejoin: (bytes: number) => ({ ...join("g", bytes), memberId }),
    sync: (bytes: number) => ({
      ...{ ...sync, protocolType: null, protocolName: null },
      assignments: [{ memberId, assignment: new Uint8Array(bytes) }]
    })
  }
}

test("at the ceiling, a classic group can rebalance, but its subscription and its assignment cannot become large", () => {
  const coordinator = new Coordinator()
  coordinator.ask(join("g"))
  coordinator.full = ["entry", "growth"]
  expect(coordinator.ask(classicRequests(coordinator).sync(5_000))).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  coordinator.full = []
  coordinator.ask(classicRequests(coordinator).sync(5_000))
  expect(coordinator.machine.classicGroup("g")!.state).toBe("Stable")
  coordinator.full = ["entry", "growth"]
  expect(coordinator.ask(classicRequests(coordinator).rejoin(2_000))).toBe(RETRY)
  expect(coordinator.ask(classicRequests(coordinator).rejoin(11))).toBe(NONE)
  expect(coordinator.ask(classicRequests(coordinator).sync(6_000))).toBe(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  coordinator.ask(classicRequests(coordinator).sync(4_999))
  expect(coordinator.machine.classicGroup("g")!.state).toBe("Stable")
})

test("at the ceiling, a member stores the offsets that it has had before, and retries a further one", () => {
  const coordinator = new Coordinator()
  coordinator.ask(commit("g"))
  coordinator.ask(join("g"))
  const sync = classicRequests(coordinator).sync(10)
  coordinator.ask(sync)
  coordinator.full = ["entry", "growth"]
  const own = commit("g", { offset: 7, memberId: sync.memberId, generationId: sync.generationId })
  const command = { ...own, offsets: [own.offsets[0], { ...own.offsets[0], partition: 1 }] }
  expect(coordinator.machine.decide(1, command as GroupCommand, momentAt(2_000))).toMatchObject({
    records: [{ partition: 0, value: { offset: 7 } }],
    responses: [{ response: { errorCodes: [NONE, RETRY] } }]
  })
})

test("a join asks only once for the room of its partitions", () => {
  const coordinator = new Coordinator()
  coordinator.topics.set("t", 200)
  coordinator.full = ["growth"]
  expect(coordinator.ask(beat("ConsumerHeartbeat", "g"))).toBe(NONE)
  expect(coordinator.machine.consumerGroup("g")!.state).toBe("Stable")
})

/** Lets a member of the consumer group send a heartbeat after a while, and returns the size of its target. */
const targetAfterBeat = (coordinator: Coordinator, memberId = "m"): number => {
  const group = coordinator.machine.consumerGroup("g")!
  const { memberEpoch } = group.currents.get(memberId)!
  expect(memberEpoch).toBeGreaterThan(0)
  coordinator.nowMs += 10_000
  coordinator.ask({ _tag: "TopicsChanged" })
  expect(coordinator.ask({ ...beat("ConsumerHeartbeat", "g", memberEpoch, null), memberId })).toBe(NONE)
  return [...group.targetOf(memberId).values()].flat().length
}

test("at the ceiling, a consumer group passes on the partitions of a member that left, and new ones wait for room", () => {
  const coordinator = new Coordinator()
  coordinator.topics.set("t", 200)
  for (const memberId of ["m", "n"]) coordinator.ask({ ...beat("ConsumerHeartbeat", "g"), memberId })
  expect(targetAfterBeat(coordinator, "n")).toBe(100)
  coordinator.full = ["entry", "growth"]
  coordinator.ask({ ...beat("ConsumerHeartbeat", "g", -1, null), memberId: "n", topicPartitions: null })
  expect(targetAfterBeat(coordinator)).toBe(200)
  const { bytes } = coordinator
  coordinator.topics.set("t", 400)
  expect([targetAfterBeat(coordinator), coordinator.bytes]).toEqual([200, bytes])
  coordinator.full = ["entry"]
  expect(targetAfterBeat(coordinator)).toBe(400)
})

test.for([
  ["many topics", 100, 1],
  ["many partitions", 1, 100]
] as const)("at the ceiling, a regular expression that matches %s waits for room", ([, topics, partitions]) => {
  const coordinator = new Coordinator()
  for (let i = 0; i < topics; i++) coordinator.topics.set(`x${i}`, partitions)
  coordinator.ask(commit("g"))
  const { bytes } = coordinator
  coordinator.full = ["entry", "growth"]
  expect(coordinator.ask({ ...beat("ConsumerHeartbeat", "g", 0, []), subscribedTopicRegex: "x.*" })).toBe(NONE)
  expect([targetAfterBeat(coordinator), coordinator.bytes]).toEqual([0, bytes])
  coordinator.full = []
  expect(targetAfterBeat(coordinator)).toBe(100)
})

test.for([
  [1e6, 0, "not-advancing"],
  [0, 0, "unknown"],
  [0, 600_000, "not-advancing"]
] as const)("with a cache of %d bytes, %d ms after repeated commits, a group is %s", ([cacheBytes, afterMs, tag]) => {
  const coordinator = new Coordinator(cacheBytes)
  for (const offset of [1, 2, 2, 2]) {
    coordinator.nowMs += 20_000
    coordinator.ask(commit("g", { offset }))
  }
  const group = groupStanding(coordinator.machine, "g")!
  const history = { startMs: 0, earlierEnd: 9, next: 2, nextMs: 1, stableMs: 1, lastMs: 1 }
  const sighting = {
    standing: { ...group.standings[0]!, hasMember: true },
    found: { start: 0, end: 9, stable: 9, history }
  }
  expect(judge(group, sighting, momentAt(coordinator.nowMs + afterMs).stampMs)?.state._tag).toBe(tag)
})

test("a busy group takes the cache of an idle one, whose offsets and members stay", () => {
  const coordinator = new Coordinator(2_000)
  const standingOf = (groupId: string) => groupStanding(coordinator.machine, groupId)!.standings[0]!
  for (const offset of [1, 2]) coordinator.ask(commit("idle", { offset }))
  coordinator.ask(beat("ConsumerHeartbeat", "idle"))
  expect(standingOf("idle")).toMatchObject({ tenure: { memberId: "m" }, moves: { secondMs: expect.any(Number) } })
  coordinator.ask(beat("ConsumerHeartbeat", "early"))
  expect(standingOf("early")).toMatchObject({ hasMember: true, tenure: undefined })
  coordinator.nowMs += 600_000
  coordinator.ask(beat("ConsumerHeartbeat", "late"))
  expect(standingOf("late").tenure).toMatchObject({ memberId: "m" })
  expect(standingOf("idle")).toMatchObject({ committed: 2, hasMember: true, tenure: undefined })
  expect(standingOf("idle").moves?.secondMs).toBeUndefined()
})

test("at the limit, a share group can use a further topic, but not at the ceiling", () => {
  const coordinator = new Coordinator()
  coordinator.ask(beat("ShareHeartbeat", "g"))
  coordinator.full = ["entry", "growth"]
  expect(coordinator.ask(beat("ShareHeartbeat", "g", 0, ["t", "u"]))).toBe(RETRY)
  coordinator.full = ["entry"]
  expect(coordinator.ask(beat("ShareHeartbeat", "g", 0, ["t", "u"]))).toBe(NONE)
})

test("pending offsets, ids and members are counted, later commits add nothing, and deleting the groups frees all of it", () => {
  const coordinator = new Coordinator()
  const growthBy = (command: object): number => {
    const before = coordinator.bytes
    coordinator.ask(command)
    return coordinator.bytes - before
  }
  const long = "g".repeat(1_001)
  expect(growthBy(commit(long)) - growthBy(commit("g"))).toBe(1_000)
  expect(growthBy(commit("g", { offset: 2 }))).toBe(0)
  expect(growthBy(commit("g", { offset: 3 }))).toBe(0)
  const pending = growthBy(commit("g", { offset: 4, producer: PRODUCER }))
  expect(pending).toBeGreaterThan(100)
  expect(growthBy({ _tag: "EndTransaction", producer: PRODUCER, committed: true, coordinatorEpoch: 0 })).toBe(-pending)
  coordinator.ask(commit("g", { partition: 3, producer: PRODUCER }))
  for (const [tag, groupId] of [
    ["ConsumerHeartbeat", "c"],
    ["ShareHeartbeat", "s"]
  ] as const) {
    expect(growthBy(beat(tag, groupId))).toBeGreaterThan(4_000)
    const second = { ...beat(tag, groupId), memberId: "n" }
    const grown = growthBy(second)
    expect(grown).toBeGreaterThan(0)
    const leave = { ...beat(tag, groupId, -1, null), topicPartitions: null }
    expect(growthBy({ ...leave, memberId: "n" }) + growthBy(leave)).toBe(-grown)
  }
  coordinator.full = ["entry", "growth"]
  for (const groupId of [long, "g", "c", "s"]) expect(coordinator.ask({ _tag: "DeleteGroup", groupId })).toBe(NONE)
  expect([coordinator.bytes, coordinator.cache.bytes]).toEqual([0, 0])
})
