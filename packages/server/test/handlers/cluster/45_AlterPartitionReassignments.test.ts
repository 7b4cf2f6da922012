import type { Command, PartitionOp } from "@chronik-effect/core/metadata/Command.ts"
import { wantedReplicas, wantedReplicasCommand } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { make } from "../../../src/handlers/cluster/45_AlterPartitionReassignments.ts"
import { make as makeList } from "../../../src/handlers/cluster/46_ListPartitionReassignments.ts"
import { make as makeMetadata } from "../../../src/handlers/topics/03_Metadata.ts"
import { make as makeDescribe } from "../../../src/handlers/topics/75_DescribeTopicPartitions.ts"
import { ControllerRequests } from "../../../src/metadata/ControllerRequests.ts"
import { creation, registration, topicId } from "../../metadata/MetadataHarness.ts"
import { ask, onCluster } from "../ClusterHarness.ts"

/** Returns a command that changes partition 1 of topic b, whose only replica is on node 1. */
const change = (op: Partial<PartitionOp>): Command => ({
  _tag: "PartitionOps",
  ops: [
    {
      topicId: topicId(2),
      partition: 1,
      expectedEpoch: 0,
      expectedConfigVersion: 0,
      election: null,
      isr: null,
      replicas: [1],
      adding: [],
      removing: [],
      target: [],
      ...op
    }
  ]
})
/** Topic b is being reassigned from node 1 to node 2, which hosts its learner. */
const moving = change({ replicas: [1, 2], adding: [2], removing: [1], target: [2] })
const BASE = [registration(1), registration(2), creation("a", 1, 2), creation("b", 2, 2)]
const {
  INVALID_REPLICA_ASSIGNMENT,
  INVALID_REPLICATION_FACTOR,
  INVALID_REQUEST,
  NONE,
  NO_REASSIGNMENT_IN_PROGRESS,
  UNKNOWN_TOPIC_OR_PARTITION
} = ErrorCode

describe("AlterPartitionReassignments", () => {
  const cases: ReadonlyArray<readonly [string, string, number, ReadonlyArray<number> | null, ErrorCode]> = [
    ["the replicas that are there", "a", 0, [1], NONE],
    ["cancelling nothing", "a", 0, null, NO_REASSIGNMENT_IN_PROGRESS],
    ["no replicas", "a", 0, [], INVALID_REPLICA_ASSIGNMENT],
    ["a broker that does not exist", "a", 0, [9], INVALID_REPLICA_ASSIGNMENT],
    ["a negative broker", "a", 0, [-1], INVALID_REPLICA_ASSIGNMENT],
    ["a broker twice", "a", 0, [1, 1], INVALID_REPLICA_ASSIGNMENT],
    ["what would have to be moved", "a", 1, [2], INVALID_REQUEST],
    ["an unknown topic", "none", 0, [1], UNKNOWN_TOPIC_OR_PARTITION],
    ["an unknown topic, cancelled", "none", 0, null, UNKNOWN_TOPIC_OR_PARTITION],
    ["an unknown partition", "a", 2, [1], UNKNOWN_TOPIC_OR_PARTITION],
    ["a negative partition, cancelled", "a", -1, null, UNKNOWN_TOPIC_OR_PARTITION],
    ["where one under way leads already", "b", 1, [2], NONE],
    ["cancelling one under way", "b", 1, null, INVALID_REQUEST]
  ]

  for (const [what, name, partitionIndex, replicas, expected] of cases) {
    it.effect(`${what}: ${expected}`, () =>
      onCluster({ commands: [...BASE, moving] }, () =>
        Effect.gen(function* () {
          const handler = yield* make
          for (const version of [0, 1]) {
            const partitions = [{ partitionIndex, replicas: replicas === null ? null : [...replicas] }]
            const response = yield* ask(handler, version, { topics: [{ name, partitions }] })
            expect(response.errorCode).toBe(NONE)
            expect(response.responses.map(({ name }) => name)).toEqual([name])
            expect(response.responses[0]!.partitions.map((p) => [p.partitionIndex, p.errorCode])).toEqual([
              [partitionIndex, expected]
            ])
          }
        })
      )
    )
  }

  it.effect("changes the replica count only if the request allows it, which depends on its version", () =>
    onCluster({ commands: BASE }, () =>
      Effect.gen(function* () {
        const handler = yield* make
        const code = (version: number, more: object, replicas: Array<number>) =>
          Effect.map(
            ask(handler, version, {
              topics: [{ name: "a", partitions: [{ partitionIndex: 0, replicas }] }],
              ...more
            }),
            ({ allowReplicationFactorChange, responses }) => [
              allowReplicationFactorChange,
              responses[0]!.partitions[0]!.errorCode
            ]
          )
        const forbidden = { allowReplicationFactorChange: false }
        expect(yield* code(1, forbidden, [1, 2])).toEqual([false, INVALID_REPLICATION_FACTOR])
        expect(yield* code(1, forbidden, [1])).toEqual([false, NONE])
        expect(yield* code(1, { allowReplicationFactorChange: true }, [1, 2])).toEqual([true, INVALID_REQUEST])
        expect(yield* code(0, {}, [1, 2])).toEqual([true, INVALID_REQUEST])
      })
    )
  )
})

describe("an operator's assignment for a topic that is short of replicas", () => {
  const commands = [...BASE, creation("_schemas", 3, 1), ...[1, 3].map((id) => wantedReplicasCommand(topicId(id), 3))]
  const given = (replicas: ReadonlyArray<number>, name = "a") =>
    onCluster({ commands }, ({ store }) =>
      Effect.gen(function* () {
        const partitions = [{ partitionIndex: 0, replicas: [...replicas] }]
        const response = yield* ask(yield* make, 1, { topics: [{ name, partitions }] })
        expect(response.responses[0]!.partitions[0]!.errorCode).toBe(NONE)
        return wantedReplicas(store.image().topic(name)!)
      }).pipe(Effect.provideService(ControllerRequests, { request: () => Effect.succeed(NONE) }))
    )

  it.effect("becomes the desired count, or the missing replicas would be added automatically", () =>
    Effect.gen(function* () {
      expect(yield* given([2])).toBe(1)
      expect(yield* given([2, 1])).toBe(2)
    })
  )

  it.effect("does not stop the growth of _schemas if it uses every node", () =>
    Effect.gen(function* () {
      expect(yield* given([2], "_schemas")).toBe(1)
      expect(yield* given([2, 1], "_schemas")).toBe(3)
    })
  )
})

describe("ListPartitionReassignments", () => {
  type Asked = Array<{ name: string; partitionIndexes: Array<number> }> | null
  const list = (commands: ReadonlyArray<Command>, topics: Asked) =>
    onCluster({ commands }, () => Effect.flatMap(makeList, (handler) => ask(handler, 0, { topics })))

  it.effect("a standalone node has no reassignments in progress, whatever is requested", () =>
    Effect.gen(function* () {
      const asked: ReadonlyArray<Asked> = [
        null,
        [],
        [{ name: "a", partitionIndexes: [0, 77, -1] }],
        [{ name: "none", partitionIndexes: [0] }]
      ]
      for (const topics of asked) {
        expect(yield* list(BASE, topics)).toMatchObject({ errorCode: NONE, errorMessage: null, topics: [] })
      }
    })
  )

  it.effect("lists reassignments in progress, only for the requested partitions", () =>
    Effect.gen(function* () {
      const shown = [
        {
          name: "b",
          partitions: [{ partitionIndex: 1, replicas: [2, 1], addingReplicas: [2], removingReplicas: [1] }]
        }
      ]
      expect((yield* list([...BASE, moving], null)).topics).toEqual(shown)
      expect((yield* list([...BASE, moving], [{ name: "b", partitionIndexes: [0, 1] }])).topics).toEqual(shown)
      expect((yield* list([...BASE, moving], [{ name: "b", partitionIndexes: [0] }])).topics).toEqual([])
    })
  )

  it.effect("does not list a cancellation that has nothing to undo", () =>
    Effect.gen(function* () {
      const cancelled = change({ expectedConfigVersion: 1, target: [1] })
      expect((yield* list([...BASE, moving, cancelled], null)).topics).toEqual([])
    })
  )
})

describe("a partition that moves from [1] to [3, 2] has the replicas [3, 2, 1], as in Kafka", () => {
  const steps = {
    "while it waits for a slot": { replicas: [1], adding: [] },
    "while its first new replica copies the log": { replicas: [1, 3], adding: [3] }
  }

  for (const [when, step] of Object.entries(steps)) {
    const commands = [...BASE, registration(3), change({ ...step, removing: [1], target: [3, 2] })]
    it.effect(when, () =>
      onCluster({ commands }, () =>
        Effect.gen(function* () {
          const listed = yield* ask(yield* makeList, 0, { topics: null })
          expect(listed.topics[0]!.partitions).toEqual([
            { partitionIndex: 1, replicas: [3, 2, 1], addingReplicas: [2, 3], removingReplicas: [1] }
          ])
          const request = { topics: [{ name: "b" }] }
          const expected = { leaderId: 1, replicaNodes: [3, 2, 1], isrNodes: [1], offlineReplicas: [] }
          expect((yield* ask(yield* makeMetadata, 12, request)).topics[0]!.partitions[1]).toMatchObject(expected)
          expect((yield* ask(yield* makeDescribe, 0, request)).topics[0]!.partitions[1]).toMatchObject(expected)
        })
      )
    )
  }
})

it.effect("a target replica whose node is down is offline, also while its partition waits for a slot", () =>
  onCluster({ commands: [...BASE, change({ removing: [1], target: [3, 2] })] }, () =>
    Effect.gen(function* () {
      const { topics } = yield* ask(yield* makeMetadata, 12, { topics: [{ name: "b" }] })
      expect(topics[0]!.partitions[1]).toMatchObject({ replicaNodes: [3, 2, 1], offlineReplicas: [3] })
    })
  )
)

it.effect("Metadata counts only the target replicas of a moving partition", () =>
  onCluster({ commands: [...BASE, moving] }, () =>
    Effect.gen(function* () {
      const { topics } = yield* ask(yield* makeMetadata, 12, { topics: [{ name: "b" }], includeReplicaCounts: true })
      expect(topics[0]!.partitions[1]!.replicaNodes).toHaveLength(2)
      expect(topics[0]!.replicaCounts).toEqual([1, 1])
    })
  )
)
