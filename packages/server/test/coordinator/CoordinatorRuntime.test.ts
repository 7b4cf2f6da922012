/** The lifecycle of shards. A partition never has two, whatever the callbacks do when one closes. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { Fibers } from "../../src/observe/Fibers.ts"
import { turns } from "../replication/PartitionHarness.ts"
import { MemoryNode, TOPIC_ID, withGroups } from "./GroupHarness.ts"

const joining = {
  groupId: "g",
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 30_000,
  memberId: "",
  protocolType: "consumer",
  protocols: [{ name: "range", metadata: new Uint8Array([1]) }]
}
const heartbeat = { groupId: "g", memberId: "m", generationId: 1 }

const shards = Fibers.useSync((registry) =>
  registry.list({ search: `coordinator ${OFFSETS_TOPIC}`, limit: 100 }).fibers.map(({ name }) => name)
)

/** Whether the node has lost contact with the controller. */
const cutOff = (node: MemoryNode, isIsolated: boolean) => {
  for (const partition of node.hosted.get(OFFSETS_TOPIC)!) partition.isIsolated = isIsolated
}

it.effect("a caller that retries immediately after a rejection gets the same shard as all others", () => {
  const node = new MemoryNode({ "group.initial.rebalance.delay.ms": "3000" })
  return withGroups(node, (call) =>
    Effect.gen(function* () {
      yield* call(10, 3, { key: "g", keyType: 0 })
      // The join waits for other members. The next request is sent from the callback that rejects the join.
      const asked = yield* Effect.forkChild(Effect.all([call(11, 3, joining), call(12, 4, heartbeat)]), {
        startImmediately: true
      })
      yield* turns(20)
      expect(yield* shards).toHaveLength(1)
      cutOff(node, true)
      expect((yield* call(12, 4, heartbeat)).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
      cutOff(node, false)
      // The node is back in contact. A shard that has rejected a request is replaced by one that loads from scratch.
      expect((yield* call(12, 4, heartbeat)).errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
      expect((yield* Fiber.join(asked)).map(({ errorCode }) => errorCode)).toEqual([
        ErrorCode.NOT_COORDINATOR,
        ErrorCode.UNKNOWN_MEMBER_ID
      ])
      yield* turns(20)
      expect(yield* shards).toHaveLength(1)
    })
  )
})

it.effect("a new shard sees its predecessor's writes, even those committed later", () => {
  const node = new MemoryNode()
  node.createTopic("t", TOPIC_ID)
  return withGroups(node, (call) =>
    Effect.gen(function* () {
      yield* call(10, 3, { key: "g", keyType: 0 })
      const partitions = node.hosted.get(OFFSETS_TOPIC)!
      for (const partition of partitions) partition.needsQuorum(true)
      const committed = [{ partitionIndex: 0, committedOffset: 7, committedLeaderEpoch: -1, committedMetadata: "" }]
      const commit = {
        ...{ groupId: "g", generationIdOrMemberEpoch: -1, memberId: "", groupInstanceId: null },
        topics: [{ name: "t", partitions: committed }]
      }
      const asked = yield* Effect.forkChild(call(8, 8, commit), { startImmediately: true })
      yield* turns(20)
      cutOff(node, true)
      expect((yield* call(12, 4, heartbeat)).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
      cutOff(node, false)
      const offsets = () => call(9, 7, { groupId: "g", topics: null, requireStable: false })
      const early = yield* offsets()
      for (const partition of partitions) partition.needsQuorum(false)
      yield* Fiber.join(asked)
      expect((yield* offsets()).topics).toMatchObject([{ partitions: [{ committedOffset: 7 }] }])
      expect(early.errorCode).toBe(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    })
  )
})

it.effect("a new leader lists no groups until it can load them", () =>
  Effect.gen(function* () {
    const node = new MemoryNode()
    node.createTopic("t", TOPIC_ID)
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7 }] }]
    yield* withGroups(node, (call) =>
      Effect.andThen(call(10, 3, { key: "g", keyType: 0 }), call(8, 8, { groupId: "g", topics }))
    )
    const partitions = node.hosted.get(OFFSETS_TOPIC)!
    for (const partition of partitions) partition.isEpochCommitted = false
    yield* withGroups(node, (call) =>
      Effect.gen(function* () {
        expect(yield* call(16, 4, {})).toMatchObject({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
        for (const partition of partitions) {
          partition.isEpochCommitted = true
          partition.needsQuorum(true)
          if (partition.logEndOffset > 0) partition.logEndOffset++
        }
        // A shard that loaded now would miss the uncommitted write.
        yield* call(16, 4, {})
        expect(yield* shards).toEqual([])
        for (const partition of partitions) partition.needsQuorum(false)
        const listed = yield* Effect.repeat(Effect.andThen(turns(20), call(16, 4, {})), {
          until: ({ errorCode }) => errorCode === ErrorCode.NONE
        })
        expect(listed).toMatchObject({ groups: [{ groupId: "g" }], coverage: [] })
      })
    )
  })
)
