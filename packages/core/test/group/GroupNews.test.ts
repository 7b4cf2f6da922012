/** What a state machine counts and reports for the displays: records that were deleted unread, and triggers of rebalances. */
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { GroupMachine } from "../../src/group/GroupMachine.ts"
import type { GroupCommand } from "../../src/group/model/Commands.ts"
import type { GroupObserver } from "../../src/group/model/GroupObserver.ts"
import type { GroupRecord } from "../../src/group/model/GroupRecord.ts"
import { Rebalances } from "../../src/group/model/Rebalances.ts"
import { lossAfter } from "../../src/group/model/UnreadLoss.ts"
import { decodeGroupRecord, encodeGroupRecord, inFormat } from "../../src/group/RecordCodec.ts"
import { defaultConsumerEnvironment } from "../../src/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "../../src/memory/MemoryAccount.ts"
import { ConsumerProtocolSubscription } from "../../src/protocol/records/ConsumerProtocol.ts"
import { encodeVersioned } from "../../src/protocol/records/CoordinatorRecord.ts"
import { RecentThrottles, THROTTLED_MS } from "../../src/quota/RecentThrottles.ts"
import { anonymous } from "../../src/security/Principal.ts"
import { momentAt } from "../model/Moments.ts"
import { FakeTopics, topicIdOf } from "./consumer/FakeTopics.ts"
import { defaultGroupConfig } from "./DefaultConfig.ts"

const PRODUCER = { producerId: 7, producerEpoch: 0, transactionVersion: 0 }
const clientOf = (id: string) => ({ groupId: "g", clientId: id, clientHost: "/10.0.0.7" })

class Coordinator {
  readonly topics = new FakeTopics()
  readonly log: Array<GroupRecord> = []
  readonly triggers: Array<string> = []
  start = 0
  nowMs = 0
  readonly #observer: GroupObserver = {
    startOf: () => ({ start: this.start, hasTransactions: false }),
    recommitted: () => {},
    triggered: (_, __, { kind, member, isLast }) =>
      this.triggers.push([member?.clientId, kind, isLast ? "last" : ""].join(" ").trim())
  }
  machine = this.#make()

  constructor() {
    for (const topic of ["t", "u"]) this.topics.set(topic, 1)
  }

  #make(): GroupMachine {
    const environment = { ...defaultConsumerEnvironment, topics: () => this.topics }
    return new GroupMachine(
      { ...defaultGroupConfig, initialRebalanceDelayMs: 0 },
      environment,
      UNLIMITED_ROOM,
      this.#observer
    )
  }

  get lost(): number {
    return this.machine.groups.get("g")?.offsets.get("t", 0)?.loss?.records ?? 0
  }

  #write(records: ReadonlyArray<GroupRecord>): void {
    for (const record of records) this.machine.replay(record, momentAt(this.nowMs))
    this.log.push(...records)
  }

  /** The commands are one round. */
  ask(...commands: ReadonlyArray<GroupCommand>): void {
    this.#write(commands.flatMap((command) => this.machine.decide(1, command, momentAt(this.nowMs)).records))
  }

  wait(ms: number): void {
    this.nowMs += ms
    this.#write(this.machine.tick(momentAt(this.nowMs)).records)
  }

  restart(format: number): void {
    this.machine = this.#make()
    for (const { key, value } of this.log.map((record) => encodeGroupRecord(inFormat(record, format))))
      this.machine.load(decodeGroupRecord(key, value)!)
  }

  growTopic(): void {
    this.topics.set("t", 2)
    this.ask({ _tag: "TopicsChanged" })
  }
}

const commit = (offset: number, topicId = topicIdOf("t")): GroupCommand & { _tag: "Commit" } => ({
  _tag: "Commit",
  ...{ groupId: "g", generationId: -1, memberId: "", groupInstanceId: null, retentionTimeMs: -1 },
  offsets: [{ topic: "t", topicId, partition: 0, offset, leaderEpoch: -1, metadata: "" }]
})

function overtaken(): Coordinator {
  const coordinator = new Coordinator()
  coordinator.ask(commit(10))
  coordinator.start = 110
  return coordinator
}

describe("the total of unread records", () => {
  it.each([
    ["a jump to the end", 10, 500, false, 100],
    ["a commit that gives up the offset", 10, -1, false, 100],
    ["a jump to the start", 10, 110, false, 100],
    ["a commit of records that were fetched in time", 10, 109, false, undefined],
    ["a skip of records that exist", 110, 500, false, undefined],
    ["a commit after one that said there is no offset", -1, 500, false, undefined],
    ["a single record", 109, 500, false, 1],
    ["a transaction's marker", 109, 500, true, undefined]
  ])("after %s", (_, from, to, hasTransactions, records) => {
    expect(lossAfter(undefined, { from, to, atMs: 1 }, { start: 110, hasTransactions })?.records).toBe(records)
  })

  it("counts each offset once, whatever the group commits afterward", () => {
    const coordinator = overtaken()
    coordinator.ask(commit(200), commit(201))
    for (const offset of [0, 300, 110]) coordinator.ask(commit(offset))
    expect(coordinator.lost).toBe(100)
    coordinator.start = 150
    coordinator.ask(commit(400))
    expect(coordinator.lost).toBe(140)
  })

  it("keeps a loss that was counted while the next commit was being written", () => {
    const coordinator = new Coordinator()
    const { machine } = coordinator
    for (const offset of [10, 200]) coordinator.ask(commit(offset))
    const { records } = machine.decide(1, commit(201), momentAt(0))
    const { offsets } = machine.groups.get("g")!
    const count = () =>
      offsets.countLoss("t", 0, { from: 10, to: 200, atMs: 0 }, { start: 110, hasTransactions: false })
    expect(count()).toBe(100)
    for (const record of records) machine.replay(record, momentAt(0))
    expect(offsets.get("t", 0)).toMatchObject({ offset: 201, loss: { records: 100 } })
    expect(count()).toBe(0)
  })

  it("counts the way of KafkaJS, which commits -1 before it jumps", () => {
    const coordinator = overtaken()
    for (const offset of [-1, 200]) coordinator.ask(commit(offset))
    expect(coordinator.lost).toBe(100)
  })

  it("is 0 after a first commit, and in a topic that was created again", () => {
    const [first, recreated] = [new Coordinator(), overtaken()]
    first.start = 110
    first.ask(commit(200))
    recreated.ask(commit(200))
    recreated.start = 300
    recreated.ask(commit(400, topicIdOf("u")))
    expect([first.lost, recreated.lost]).toEqual([0, 0])
  })

  it.each([true, false])("counts a transactional commit only if it takes effect: %s", (committed) => {
    const coordinator = overtaken()
    coordinator.ask({ ...commit(200), producer: PRODUCER })
    expect(coordinator.lost).toBe(0)
    coordinator.ask({ _tag: "EndTransaction", producer: PRODUCER, committed, coordinatorEpoch: 0 })
    expect(coordinator.lost).toBe(committed ? 100 : 0)
  })

  it.each([
    [21, 100],
    [20, 0]
  ])("after a restart in format %i is %i", (format, lost) => {
    const coordinator = overtaken()
    for (const offset of [200, 201]) coordinator.ask(commit(offset))
    // Compaction keeps only the last commit.
    coordinator.log.splice(0, 2)
    coordinator.restart(format)
    expect(coordinator.lost).toBe(lost)
  })
})

describe("the trigger of a rebalance", () => {
  const join = (id: string, memberId: string, topics = "t"): GroupCommand => ({
    _tag: "Join",
    ...{ ...clientOf(id), memberId, groupInstanceId: null, sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 10_000 },
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: encodeVersioned(ConsumerProtocolSubscription, 0, { topics: [...topics] }) }],
    ...{ requireKnownMemberId: false, supportsSkippingAssignment: false, uuid: "1", kafkaUuid: "1" }
  })
  const sync = (coordinator: Coordinator, memberId: string): void => {
    const generationId = coordinator.machine.classicGroup("g")!.generation
    const protocol = { protocolType: null, protocolName: null, assignments: [] }
    coordinator.ask({ _tag: "Sync", groupId: "g", generationId, memberId, groupInstanceId: null, ...protocol })
  }
  const leave = (id: string, clientId: string): GroupCommand => ({
    _tag: "Leave",
    ...{ groupId: "g", clientId, members: [{ memberId: `${id}-1`, groupInstanceId: null }] }
  })

  it("in a classic group is never the member that follows it", () => {
    const coordinator = new Coordinator()
    const round = (...commands: ReadonlyArray<GroupCommand>): void => {
      coordinator.ask(...commands)
      sync(coordinator, "a-1")
    }
    round(join("a", ""))
    round(join("b", ""), join("a", "a-1"))
    round(leave("b", "b"), join("a", "a-1"))
    coordinator.growTopic()
    round(join("a", "a-1"))
    round(join("a", "a-1"))
    round(join("a", "a-1", "u"))
    round(join("c", ""), join("a", "a-1", "u"))
    round(leave("c", "admin"), join("a", "a-1", "u"))
    coordinator.ask(join("d", ""))
    coordinator.wait(10_000)
    sync(coordinator, "d-1")
    coordinator.wait(30_000)
    expect(coordinator.triggers.join(", ")).toBe(
      "a joined, b joined, b left, topics-changed, a rejoined, a resubscribed, c joined, c removed, d joined, " +
        "a poll-interval-exceeded, d session-expired"
    )
  })

  it("in a classic group decodes the topics once per rebalance, and ignores their order", () => {
    const coordinator = new Coordinator()
    const ids = Array.from({ length: 50 }, (_, at) => `m${at}`)
    const rejoins = ids.map((id) => join(id, `${id}-1`, "tu"))
    coordinator.ask(...ids.map((id) => join(id, "", "tu")), rejoins[0]!)
    sync(coordinator, "m0-1")
    const decode = vi.spyOn(TextDecoder.prototype, "decode")
    onTestFinished(() => decode.mockRestore())
    coordinator.ask(...rejoins)
    sync(coordinator, "m0-1")
    // The leader's request and the assignment each take both names.
    expect(decode.mock.calls.length).toBe(4)
    coordinator.ask(join("m0", "m0-1", "ut"))
    expect(coordinator.triggers.slice(ids.length)).toEqual(["m0 rejoined", "m0 rejoined"])
  })

  it.each(["consumer", "share"])("in a %s group", (type) => {
    const coordinator = new Coordinator()
    const beat = (memberId: string, memberEpoch: number, topic = "t"): void => {
      const common = { ...clientOf(memberId), memberId, memberEpoch, rackId: null, subscribedTopicNames: [topic] }
      const own = { instanceId: null, rebalanceTimeoutMs: 300_000, serverAssignor: null, subscribedTopicRegex: null }
      const sender = {
        asker: { principal: anonymous, host: "h" },
        requireMemberId: true,
        uuid: "",
        topicPartitions: []
      }
      coordinator.ask(
        type === "share"
          ? { _tag: "ShareHeartbeat", ...common }
          : { _tag: "ConsumerHeartbeat", ...common, ...own, ...sender }
      )
    }
    beat("a", 0)
    beat("b", 0)
    beat("b", -1)
    beat("a", 0)
    coordinator.growTopic()
    beat("a", 0)
    beat("a", 0, "u")
    coordinator.wait(60_000)
    expect(coordinator.triggers.join(", ")).toBe(
      `a joined, b joined, b left, topics-changed, a resubscribed, a session-expired${type === "share" ? " last" : ""}`
    )
  })

  it("ends the rebalance at once if it leaves a share group empty", () => {
    const rebalances = new Rebalances()
    rebalances.trigger("g", 1, { kind: "left", member: clientOf("a"), isLast: true }, 0)
    expect(rebalances.end("g", 2, 0)).toBe("")
    expect(rebalances.of("g", 0)).toMatchObject([{ epoch: 2, trigger: "left" }])
  })

  it("belongs to the rebalance that ends its epoch, and is bounded and escaped", () => {
    const rebalances = new Rebalances()
    rebalances.trigger("g", 1, { kind: "left", member: clientOf("canary"), reason: "bye\n" }, 0)
    for (let at = 0; at < 50; at++)
      rebalances.trigger("g", 2, { kind: "joined", member: clientOf(`${at}`.repeat(999)) }, 0)
    expect(rebalances.end("g", 2, 0)).toBe("canary (10.0.0.7) left (its reason: bye\\u{a})")
    expect(rebalances.of("g", 5)).toMatchObject([
      { epoch: -1, trigger: "joined" },
      { epoch: 2, ageMs: 5 }
    ])
    expect(rebalances.end("g", 3, 0)).toMatch(/^.{400,500}, and 47 more changes followed$/)
    for (let epoch = 4; epoch < 20; epoch++) rebalances.end("g", epoch, 0)
    expect(rebalances.of("g", 0)).toHaveLength(5)
  })
})

it("a list of throttled clients says when it is incomplete, and forgets them", () => {
  const recent = new RecentThrottles()
  for (let at = 0; at <= 1_000; at++) recent.note(clientOf(`${at}`), "consumer_byte_rate", 100, 0)
  expect(recent.list(THROTTLED_MS)).toMatchObject({ throttled: { length: 1_000 }, listsAllThrottled: false })
  expect(recent.list(THROTTLED_MS + 100)).toEqual({ throttled: [], listsAllThrottled: true })
})
