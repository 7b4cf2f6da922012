/** The members of a share group, on a coordinator shard with a test clock. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { expect } from "vitest"
import { passTime } from "./PassTime.ts"
import { commit, consumerBeat, heartbeat, join, sync, virtual } from "./ShardHarness.ts"
import { beat, compact, DELETE, openShare, READ, reset, type Step } from "./ShareShard.ts"

const NOT_FOUND = "GROUP_ID_NOT_FOUND"
const FULL = "GROUP_MAX_SIZE_REACHED"
const FIRST: Step = [beat("a"), "epoch 2 [t:0,1]"]
const names = (count: number): Array<string> => Array.from({ length: count }, (_, index) => `n${index}`)

virtual("members get their partitions at once, and only their last two epochs are valid", () =>
  Effect.gen(function* () {
    const { steps } = yield* openShare()
    yield* steps(
      [beat("a", 1), NOT_FOUND],
      FIRST,
      [beat("a", 2), "epoch 2"],
      [beat("b"), "epoch 3 [t:1]"],
      [beat("a", 2), "epoch 3 [t:0]"],
      [beat("a", 2), "epoch 3 [t:0]"],
      [beat("a", 1), "FENCED_MEMBER_EPOCH"],
      [beat("a", 4), "FENCED_MEMBER_EPOCH"],
      [beat("a"), "epoch 3 [t:0]"],
      [beat("b", -1), "epoch -1"],
      [beat("b", 3), "UNKNOWN_MEMBER_ID"],
      [beat("a", 3), "epoch 4 [t:0,1]"]
    )
  })
)

virtual("the assignment interval delays new partitions, but not a join or an unsubscription", () =>
  Effect.gen(function* () {
    const { steps, topics } = yield* openShare({ assignmentIntervalMs: 1000 })
    yield* steps(FIRST, [beat("b"), "epoch 3 [t:1]"], [beat("a", 2, ["u"]), "epoch 3 []"], [beat("b", 3), "epoch 3"])
    topics.set("u", 1)
    yield* TestClock.adjust(1000)
    yield* steps([beat("b", 3), "epoch 5 [t:0,1]"], [beat("a", 3), "epoch 5 [u:0]"])
  })
)

virtual("a group reloads from a compacted log, silent members expire, and the group itself stays", () =>
  Effect.gen(function* () {
    const { log, steps, describe, reload } = yield* openShare()
    yield* steps(FIRST, [beat("b"), "epoch 3 [t:1]"])
    const before = yield* describe()
    compact(log)
    yield* reload()
    expect(yield* describe()).toEqual(before)
    yield* passTime(44_000)
    yield* steps([beat("b", 3), "epoch 3"])
    expect(log.batches.length).toBe(1)
    yield* passTime(2000)
    yield* steps([beat("a", 2), "UNKNOWN_MEMBER_ID"], [beat("b", 3), "epoch 4 [t:0,1]"])
    yield* passTime(45_000)
    yield* TestClock.adjust("30 days")
    yield* steps([{ _tag: "ExpireOffsets" }, "NONE"], [READ, "@-1 @-1"])
    expect(yield* describe()).toMatchObject({ groupState: "Empty", groupEpoch: 5 })
  })
)

virtual("the others cover for a member that has missed two heartbeats, until it returns", () =>
  Effect.gen(function* () {
    const { steps } = yield* openShare()
    yield* steps(FIRST, [beat("b"), "epoch 3 [t:1]"])
    yield* passTime(10_000)
    yield* steps([beat("a", 2), "epoch 3 [t:0]"])
    yield* TestClock.adjust(1)
    yield* steps([beat("a", 3), "epoch 4 [t:0,1]"], [beat("a", 4), "epoch 4"])
    yield* steps([beat("b", 3), "epoch 5"], [beat("a", 4), "epoch 5 [t:0]"])
  })
)

virtual("a failed join or leave is undone together with its session timer", () =>
  Effect.gen(function* () {
    const { log, steps, round, describe } = yield* openShare()
    yield* steps(FIRST)
    const before = yield* describe()
    log.rejectWith = ErrorCode.NOT_LEADER_OR_FOLLOWER
    yield* round(
      ...[beat("b"), beat("a", -1), { ...beat("c"), groupId: "other" }].map((one): Step => [one, "NOT_COORDINATOR"])
    )
    expect(yield* describe()).toEqual(before)
    log.rejectWith = ErrorCode.NONE
    yield* passTime(46_000)
    expect([(yield* describe()).groupState, log.loads]).toEqual(["Empty", 1])
  })
)

virtual("every partition is assigned and has state, wherever a divided write stops", () =>
  Effect.gen(function* () {
    for (const command of [beat("b"), beat("b", -1), beat("a")]) {
      for (let committed = 0, result = "NOT_COORDINATOR"; result === "NOT_COORDINATOR"; committed++) {
        const { log, topics, ask, steps, describe } = yield* openShare()
        yield* steps(FIRST)
        if (command.memberEpoch === -1) yield* ask(beat("b"))
        else topics.set("t", 3)
        log.bytesMax = 165
        log.failAfter(committed, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        result = yield* ask(command)
        expect(result).toMatch(committed < 2 ? /NOT_COORDINATOR/ : /NOT_COORDINATOR|epoch/)
        log.rejectWith = ErrorCode.NONE
        for (const memberId of [command.memberId, "a"]) yield* ask(beat(memberId))
        const assigned = (yield* describe()).members.flatMap(
          ({ assignment }) => assignment.topicPartitions[0]?.partitions
        )
        expect([assigned.sort(), yield* ask(READ)]).toEqual(
          command.memberEpoch === -1 ? [[0, 1], "@-1 @-1"] : [[0, 1, 2], "@-1 @-1 @0"]
        )
      }
    }
  })
)

virtual("other protocols cannot use a share group's id until its deletion is committed", () =>
  Effect.gen(function* () {
    const { steps, round } = yield* openShare()
    yield* steps(
      [reset(0), "NONE"],
      [join("a"), "INCONSISTENT_GROUP_PROTOCOL"],
      [sync, "UNKNOWN_MEMBER_ID"],
      [heartbeat, "UNKNOWN_MEMBER_ID"],
      [consumerBeat("g"), NOT_FOUND],
      [commit(1), NOT_FOUND],
      [{ _tag: "DeleteOffsets", groupId: "g", topics: [] }, NOT_FOUND]
    )
    yield* round([DELETE, "NONE"], [commit(1), NOT_FOUND])
    yield* steps([commit(1), "NONE"])
  })
)

virtual("a share group cannot take another group's id, even in the round that creates that group", () =>
  Effect.gen(function* () {
    for (const creation of [commit(1), join("a"), consumerBeat("g")]) {
      const { steps, round } = yield* openShare()
      yield* steps([READ, NOT_FOUND])
      yield* round([creation, "NONE"], [beat("a"), NOT_FOUND])
      yield* steps([reset(0), NOT_FOUND], [READ, NOT_FOUND])
    }
  })
)

virtual("invalid heartbeats write nothing", () =>
  Effect.gen(function* () {
    const { log, steps } = yield* openShare()
    const invalid = [
      beat(""),
      beat("m".repeat(37)),
      beat("a", -2),
      beat("a", 0, []),
      beat("a", 0, names(10_001)),
      beat("a", 0, ["t".repeat(250)]),
      { ...beat("a"), groupId: " " },
      { ...beat("a"), rackId: "" }
    ]
    yield* steps(...invalid.map((command): Step => [command, "INVALID_REQUEST"]))
    yield* steps([{ ...beat("a"), groupId: "g".repeat(1025) }, "INVALID_GROUP_ID"])
    expect(log.records).toBe(0)
  })
)

virtual("members and subscriptions are limited", () =>
  Effect.gen(function* () {
    const small = yield* openShare({ shareMembersMax: 1 })
    yield* small.steps(FIRST, [beat("b"), FULL], [beat("a", 2), "epoch 2"])
    const { steps } = yield* openShare({ assignmentIntervalMs: 1000 })
    yield* steps(...names(10).map((id, at): Step => [beat(id, 0, names(10_000)), `epoch ${at + 2} []`]), [
      beat("a"),
      FULL
    ])
  })
)
