/** The delivery state that the group coordinator stores for partition leaders. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { expect } from "vitest"
import { FakeTopics } from "../../../core/test/group/consumer/FakeTopics.ts"
import { virtual } from "./ShardHarness.ts"
import { beat, claim, compact, DELETE, DELETE_OFFSETS, openShare, READ, reset, type Step, write } from "./ShareShard.ts"

const FENCED = "FENCED_STATE_EPOCH"
const FAILED = "COORDINATOR_NOT_AVAILABLE"
const UNKNOWN = "UNKNOWN_TOPIC_OR_PARTITION"

const claimed = Effect.tap(openShare(), ({ steps }) => steps([reset(0), "NONE"], [claim("a", 3), "@0"]))

const SEQUENCES: Record<string, ReadonlyArray<Step>> = {
  "a claim sees the last write and fences its owner": [
    [write("a", 7, 10), "NONE"],
    [claim("b", 3), "@10"],
    [write("a", 8, 20), FENCED],
    [write("b", 1, 11), "NONE"],
    [READ, "@11"]
  ],
  "a claim from an earlier leader epoch is fenced": [
    [claim("b", 4), "@0"],
    [claim("c", 3), "FENCED_LEADER_EPOCH"],
    [write("b", 1, 5), "NONE"]
  ],
  "repeated and late commands change nothing": [
    [write("a", 2, 20), "NONE"],
    [write("a", 2, 21), "NONE"],
    [claim("a", 3), "@20"],
    [write("a", 1, 10), "NONE"],
    [READ, "@20"]
  ],
  "a reset fences the owner and keeps its dead letters": [
    [write("a", 1, 10, [{ firstOffset: 4, lastOffset: 4, deliveryCount: 1, cause: "rejected" }]), "NONE"],
    [reset(2), "NONE"],
    [write("a", 2, 20), FENCED],
    [claim("b", 2), "FENCED_LEADER_EPOCH"],
    [claim("c", 3), "@2 dead:4"]
  ],
  "deleting offsets fences the owner": [
    [DELETE_OFFSETS, "NONE"],
    [DELETE_OFFSETS, UNKNOWN],
    [write("a", 1, 10), FENCED],
    [claim("b", 3), UNKNOWN]
  ],
  "a recreated group inherits nothing": [
    [DELETE, "NONE"],
    [claim("b", 3), "GROUP_ID_NOT_FOUND"],
    [beat("m"), "epoch 2 [t:0,1]"],
    [write("a", 1, 10), FENCED],
    [READ, "@-1 @-1"]
  ]
}

for (const [name, sequence] of Object.entries(SEQUENCES)) {
  virtual(`${name}, in one round`, () =>
    Effect.gen(function* () {
      const { log, round } = yield* claimed
      const before = log.batches.length
      yield* round(...sequence)
      expect(log.batches.length).toBe(before + 1)
    })
  )

  virtual(`${name}, with a reload from a compacted log before each step`, () =>
    Effect.gen(function* () {
      const { log, steps, reload } = yield* claimed
      for (const step of sequence) {
        compact(log)
        yield* reload()
        yield* steps(step)
      }
    })
  )

  virtual(`${name}, but not if the write fails`, () =>
    Effect.gen(function* () {
      const { log, round, steps } = yield* claimed
      log.rejectWith = ErrorCode.NOT_ENOUGH_REPLICAS
      yield* round(...sequence.map(([command]): Step => [command, FAILED]))
      log.rejectWith = ErrorCode.NONE
      yield* steps([READ, "@0"], [write("a", 0, 0), "NONE"], ...sequence)
    })
  )
}

virtual("a decision is not written if it rests on an earlier batch that failed", () =>
  Effect.gen(function* () {
    const { log, round, steps, reload } = yield* claimed
    log.bytesMax = 300
    yield* round([claim("b".repeat(400), 9), "UNKNOWN_SERVER_ERROR"], [reset(5), FAILED])
    yield* reload()
    yield* steps([claim("c", 3), "@0"])
  })
)

virtual("only added partitions start at offset 0", () =>
  Effect.gen(function* () {
    const { topics, steps, reload } = yield* openShare()
    yield* steps([reset(7), "NONE"])
    topics.set("t", 3)
    yield* reload()
    yield* steps([beat("m"), "epoch 2 [t:0,1,2]"], [READ, "@7 @-1 @0"])
    topics.set("t", 4)
    yield* steps([beat("m", 2), "epoch 3 [t:0,1,2,3]"], [READ, "@7 @-1 @0 @0"])
  })
)

virtual("a recreated topic starts without state", () =>
  Effect.gen(function* () {
    const { topics, steps } = yield* claimed
    topics.set("t", 0)
    topics.set("t", 1)
    yield* steps(
      [{ _tag: "TopicsDeleted", topics: ["t"] }, "NONE"],
      [write("a", 1, 5), FENCED],
      [beat("m"), "epoch 2 [t:0]"],
      [READ, "@-1"]
    )
  })
)

virtual("loading removes the state of a deleted topic, but not of one that the node has yet to learn of", () =>
  Effect.gen(function* () {
    const { topics, steps, reload } = yield* claimed
    yield* reload(new FakeTopics())
    yield* steps([READ, "@0"])
    topics.set("t", 0)
    yield* reload()
    yield* steps([READ, ""])
  })
)

virtual("administration needs an empty group and valid offsets, and a deleted group leaves no record", () =>
  Effect.gen(function* () {
    const { log, steps } = yield* openShare()
    yield* steps(
      [reset(-2), "INVALID_REQUEST"],
      [reset(0, 2), UNKNOWN],
      [reset(0, -1), UNKNOWN],
      [DELETE_OFFSETS, "GROUP_ID_NOT_FOUND"],
      [beat("m"), "epoch 2 [t:0,1]"],
      ...[reset(0), DELETE_OFFSETS, DELETE].map((command): Step => [command, "NON_EMPTY_GROUP"]),
      [beat("m", -1), "epoch -1"],
      [DELETE, "NONE"]
    )
    compact(log)
    expect(log.records).toBe(0)
  })
)

virtual("a reset writes one record for a partition that it names several times", () =>
  Effect.gen(function* () {
    const { log, steps } = yield* claimed
    const before = log.records
    const topic = { topicName: "t", partitions: [5, 6].map((startOffset) => ({ partitionIndex: 0, startOffset })) }
    yield* steps([{ _tag: "AlterShareOffsets", groupId: "g", topics: [topic, topic] }, "NONE"], [READ, "@6"])
    expect(log.records).toBe(before + 1)
  })
)
