/** Which facts give a replica its standing, and which waiting requests a new standing ends. */
import type { PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, Fiber } from "effect"
import { expect, it, vi } from "vitest"
import { assignment, LONG_MS, lead, OTHER, SELF } from "./LeaderHarness.ts"
import { batchOf, run, turns, until } from "./PartitionHarness.ts"

const { NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS_AFTER_APPEND } = ErrorCode
const THIRD = { node: 3, directoryId: "elsewhere" }
const TRIO = { ...assignment, configVersion: 1, counted: [SELF, OTHER, THIRD] }

/** A leader of three replicas with one committed record. Its followers do not respond. */
const ofThree = Effect.gen(function* () {
  const leader = yield* lead(LONG_MS)
  const { partition, state, hosted, world } = leader
  yield* partition.appendBatch(batchOf(1))
  yield* turns(5)
  leader.deliver({ _tag: "Assign", assignment: TRIO })
  state.config = { ...state.config, replicas: 3 }
  const describe = (change: Partial<PartitionImage>): void => {
    hosted.partitionImage = { ...hosted.partitionImage!, ...change }
  }
  describe({ replicas: [1, 2, 3], directories: TRIO.counted.map(({ directoryId }) => directoryId), isr: [1, 2, 3] })
  const disk = vi.spyOn(state.wal, "problem")
  const send = (name: string, acks: number) => world.responses.send(partition, name, batchOf(1), acks)
  const review = () => partition.actor.signal({ _tag: "ReviewStanding" })
  return { ...leader, describe, disk, send, review, told: world.responses.told }
})

it("a leader that is cut off fails its waiting writes and deletions, and wakes its readers", () =>
  run(
    Effect.gen(function* () {
      const { partition, state, world, send, review, told } = yield* ofThree
      const deletion = yield* Effect.forkChild(Effect.flip(partition.deleteRecords(1)))
      yield* turns(2)
      send("all", -1)
      send("one", 1)
      const wakeUps = vi.spyOn(state, "wakeReaders")
      world.contact = "lost"
      review()
      expect([told, wakeUps.mock.calls.length, partition.serves]).toEqual([[], 0, true])
      world.contact = "cut-off"
      review()
      expect([told, wakeUps.mock.calls.length, partition.serves]).toEqual([
        [`all: error ${NOT_LEADER_OR_FOLLOWER}`],
        1,
        false
      ])
      expect((yield* Fiber.join(deletion)).errorCode).toBe(NOT_LEADER_OR_FOLLOWER)
      yield* until("the local disk completes acks=1", () => told.includes("one: at 2"))
    })
  ))

it("a leader that is cut off ends the pause of its appends", () =>
  run(
    Effect.gen(function* () {
      const { world, send, review, told } = yield* ofThree
      Object.assign(world, { cutOff: true, contact: "lost" })
      send("paused", -1)
      yield* until("the append waits", () => world.waiting.size === 1)
      world.contact = "cut-off"
      review()
      yield* until("the rejection", () => told.length > 0)
      expect(told).toEqual([`paused: error ${NOT_LEADER_OR_FOLLOWER}`])
    })
  ))

it("a leader with a stalled disk fails its waiting writes only if the other replicas cannot commit them", () =>
  run(
    Effect.gen(function* () {
      const { partition, world, disk, send, review, told } = yield* ofThree
      const deletion = yield* Effect.forkChild(Effect.flip(partition.deleteRecords(1)))
      yield* turns(2)
      send("all", -1)
      send("one", 1)
      const own = world.brokers.get(1)!
      const brokersOf = (...replicas: ReadonlyArray<typeof SELF>) =>
        new Map(replicas.map(({ node, directoryId }) => [node, { ...own, nodeId: node, directoryId }]))
      disk.mockReturnValue("stalled")
      world.brokers = brokersOf(SELF, OTHER, THIRD)
      review()
      expect([partition.standing, told]).toEqual(["leading", []])
      world.brokers = brokersOf(SELF, OTHER)
      review()
      const failed = ["all", "one"].map((name) => `${name}: error ${NOT_ENOUGH_REPLICAS_AFTER_APPEND}`)
      expect([partition.standing, told]).toEqual(["blocked", failed])
      expect((yield* Fiber.join(deletion)).errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
    })
  ))

it("a leader fails its waiting writes when its followers exit, and its deletions only if it loses its majority", () =>
  run(
    Effect.gen(function* () {
      const { partition, hosted, deliver, send, review, told } = yield* ofThree
      const deletion = yield* Effect.forkChild(Effect.flip(partition.deleteRecords(1)))
      yield* turns(2)
      const rejection = vi.spyOn(hosted.replica, "rejection")
      rejection.mockImplementation((needsInSync) => (needsInSync ? "not-enough-replicas" : undefined))
      review()
      yield* turns(2)
      expect([partition.standing, deletion.pollUnsafe()]).toEqual(["blocked", undefined])
      rejection.mockRestore()
      send("all", -1)
      deliver({ _tag: "Exited", node: 2 })
      expect(told).toEqual([])
      deliver({ _tag: "Exited", node: 3 })
      expect(told).toEqual([`all: error ${NOT_ENOUGH_REPLICAS_AFTER_APPEND}`])
      expect((yield* Fiber.join(deletion)).errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
      expect((yield* Effect.flip(partition.deleteRecords(1))).errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
    })
  ))

it("the leader of an internal partition keeps its own write, and tells its coordinator", () =>
  run(
    Effect.gen(function* () {
      const { partition, world, send, review, told } = yield* ofThree
      Object.assign(partition, { internal: true })
      send("coordinator", -1)
      world.contact = "cut-off"
      review()
      expect([told, world.roles.at(-1)]).toEqual([[], "stuck"])
    })
  ))

it("a commit completes acks=1 before the local disk does", () =>
  run(
    Effect.gen(function* () {
      const { shell, send, told } = yield* ofThree
      send("first", 1)
      send("second", 1)
      shell.committed(2)
      expect(told).toEqual(["first: at 1"])
    })
  ))

it.each<[string, Partial<PartitionImage>, { isLost?: true; disk?: "full" | "stalled"; isStopped?: true }, string]>([
  ["is in sync and connected", {}, {}, "following"],
  ["is out of sync", { isr: [2, 3] }, {}, "behind"],
  ["cannot reach its leader", {}, { isLost: true }, "behind"],
  ["has a full disk", {}, { disk: "full" }, "behind"],
  ["has a stalled disk", {}, { disk: "stalled" }, "behind"],
  ["has failed", {}, { isStopped: true }, "behind"],
  ["has no leader", { leader: -1, isr: [] }, { isLost: true }, "following"],
  ["is handing over", { leader: 1 }, { isLost: true }, "following"]
])("a follower that %s", (_, image, facts, expected) =>
  run(
    Effect.gen(function* () {
      const { partition, hosted, world, deliver, describe, disk } = yield* ofThree
      deliver({ _tag: "Assign", assignment: { ...TRIO, epoch: 1, leader: OTHER } })
      describe({ leader: 2, ...image })
      world.isLeaderLost = facts.isLost ?? false
      disk.mockReturnValue(facts.disk)
      if (facts.isStopped) vi.spyOn(hosted.replica, "stopped", "get").mockReturnValue(true)
      expect(partition.standing).toBe(expected)
    })
  )
)
