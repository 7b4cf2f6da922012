import type { Command, PartitionOp } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import type { ReplicaFailure } from "@chronik-effect/core/node/ReplicaFailure.ts"
import { ProblemList } from "@chronik-effect/server/observe/NodeHealth.ts"
import { FailedReplicas } from "@chronik-effect/server/replication/FailedReplicas.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { openStream } from "../storage/log/PartitionStoreWorld.ts"
import { LARGE, simulatedNode } from "../storage/SimulatedNode.ts"

const REBUILDING = "Its old files stay in /data/topics/t-"

/** Node 1 of a cluster, with a replica of one partition of the topic t. Node 2 leads, if it has a replica. */
const setUp = Effect.fnUntraced(function* (replicas: ReadonlyArray<number> = [2, 1, 3], partition: number = 0) {
  const node = yield* simulatedNode()
  const health = new ProblemList()
  const failures = new FailedReplicas(1, node.stores.kept, health)
  let image = emptyImage("cluster")
  const commit = (command: Command): void => {
    image = replay(image, command, image.offset).image
  }
  for (const nodeId of [1, 2, 3])
    commit({ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId: `d${nodeId}`, endpoints: [], rack: null })
  const partitions = [0, 1].map(() => ({ replicas, isr: replicas, leader: replicas[0]! }))
  for (const name of ["a", "t", "z"])
    commit({ _tag: "CreateTopic", name, topicId: name, internal: false, partitions, configs: [] })
  const assignment = () => image.topic("t")!.partitions[partition]!
  const { logId } = assignment()
  const change = (changes: Partial<PartitionOp>): void => {
    const before = assignment()
    const unchanged = { election: null, isr: null, replicas: null, adding: null, removing: null, target: null }
    const expected = { expectedEpoch: before.leaderEpoch, expectedConfigVersion: before.configVersion }
    commit({ _tag: "PartitionOps", ops: [{ topicId: "t", partition, ...expected, ...unchanged, ...changes }] })
    expect(assignment(), "the change applies").not.toBe(before)
  }
  const elect = (leader: number, unclean: boolean): void =>
    change({ election: { leader, leaderEpoch: assignment().leaderEpoch + 1, directoryId: `d${leader}`, unclean } })
  /** Fails the log's current incarnation. */
  const fail = (kind: ReplicaFailure["kind"] = "damaged") => {
    const store = openStream(node, logId)
    const replica = { topic: "t", topicId: "t", partition, logId, store, replicas: replicas.length }
    store.listen({ failureChanged: () => failures.onFailureChanged(replica) })
    store.fail({ kind, reason: "It has failed." })
    return store
  }
  yield* node.put(openStream(node, logId), LARGE)
  const { directory } = openStream(node, logId).segments
  /** Fails the replica and removes it, which is how the controller starts a rebuild. */
  const drop = (target = replicas): void => {
    change({ replicas: replicas.filter((one) => one !== 1), target })
    node.stores.drop(fail(), image.offset)
  }
  /** Applies the metadata, and checks what has become of the replica's first files and of the node's health. */
  const expectState = Effect.fnUntraced(function* (
    files: "kept" | "salvaged" | "deleted",
    problem?: string,
    applied = image
  ) {
    failures.onMetadataApplied(applied)
    yield* node.collected
    const isSalvaged = node.disk.service.list("/data/topics").some((name) => name.endsWith(".salvaged"))
    expect(isSalvaged ? "salvaged" : node.disk.service.exists(directory) ? "kept" : "deleted").toBe(files)
    const key = { kind: "replica-failed", topic: "t", partition }
    expect(health.all).toMatchObject(
      problem === undefined ? [] : [{ ...key, message: expect.stringContaining(problem) }]
    )
  })
  return { ...node, health, firstImage: image, commit, change, elect, fail, drop, expectState }
})

const DELETE_TOPIC: Command = { _tag: "DeleteTopic", topicId: "t" }

describe("a failed replica is reported", () => {
  it.effect.each([
    { kind: "damaged", replicas: [2, 1], next: "The replica will be rebuilt" },
    { kind: "broken", replicas: [2, 1], next: "The replica will be rebuilt" },
    { kind: "damaged", replicas: [1], next: "This is the only replica" },
    { kind: "broken", replicas: [1], next: "The partition is offline" }
  ] as const)("with the next step, if it is $kind and one of $replicas", ({ kind, replicas, next }) =>
    Effect.gen(function* () {
      const { fail, expectState } = yield* setUp(replicas)
      fail(kind)
      yield* expectState("kept", `It has failed. ${next}`)
    })
  )

  it.effect("until it is repaired or deleted", () =>
    Effect.gen(function* () {
      const { stores, fail, expectState } = yield* setUp()
      fail().repaired()
      yield* expectState("kept")
      stores.delete(fail())
      yield* expectState("deleted")
    })
  )

  it.effect("if it is the new copy, even after the old files are deleted", () =>
    Effect.gen(function* () {
      const { drop, change, fail, expectState } = yield* setUp()
      drop()
      change({ replicas: [2, 3, 1], adding: [1] })
      fail()
      yield* expectState("kept", "It has failed.")
      change({ adding: [] })
      yield* expectState("deleted", "It has failed.")
    })
  )
})

describe("the files of a dropped replica", () => {
  it.effect.each([0, 1])("stay until the new copy of partition %i is a full member", (partition) =>
    Effect.gen(function* () {
      const { health, drop, change, elect, expectState } = yield* setUp([2, 1, 3], partition)
      const changes: Array<string> = []
      health.listen((_, what) => changes.push(what))
      elect(2, true)
      drop()
      yield* expectState("kept", REBUILDING)
      change({ replicas: [2, 3, 1], adding: [1] })
      elect(3, false)
      yield* expectState("kept", "until the rebuild is complete.")
      change({ adding: [] })
      yield* expectState("deleted")
      expect(changes).toEqual(["reported", "reported", "cleared"])
    })
  )

  it.effect("are deleted if the partition has moved away, but not by the older metadata of a startup", () =>
    Effect.gen(function* () {
      const { firstImage, drop, expectState } = yield* setUp()
      drop([])
      yield* expectState("kept", "It has failed.", emptyImage("cluster"))
      yield* expectState("kept", REBUILDING, firstImage)
      yield* expectState("deleted")
    })
  )

  it.effect.each(["runs", "is down"])("are deleted if the topic is deleted while the node %s", (state) =>
    Effect.gen(function* () {
      const { health, drop, commit, expectState } = yield* setUp()
      drop()
      if (state === "runs") yield* expectState("kept", REBUILDING)
      else health.clear(health.all[0]!)
      commit(DELETE_TOPIC)
      yield* expectState("deleted")
    })
  )

  it.effect.each(["at once", "after the rebuild and a clean election"])(
    "are salvaged if the node learns %s of an unclean election among several replicas",
    (when) =>
      Effect.gen(function* () {
        const { logged, drop, change, elect, expectState } = yield* setUp()
        drop()
        change({ replicas: [2, 3, 1], adding: [1] })
        elect(3, true)
        if (when !== "at once") {
          change({ adding: [] })
          elect(2, false)
        }
        yield* expectState("salvaged")
        expect(logged.at(-1)).toContain("The damaged files of t-0 may hold records that the partition has lost.")
      })
  )

  it.effect.each([1, 2])("are salvaged only if the sole replica that is elected is the new copy (node %i)", (sole) =>
    Effect.gen(function* () {
      const { drop, change, elect, expectState } = yield* setUp([2, 1])
      drop()
      change({ replicas: [2, 1], adding: [1] })
      change({ adding: [] })
      elect(sole, false)
      change({ replicas: [sole], target: [] })
      yield* expectState(sole === 1 ? "salvaged" : "deleted")
    })
  )
})
