import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { wakeAll } from "@chronik-effect/server/replication/Pause.ts"
import { Effect } from "effect"
import { describe, expect, it, vi } from "vitest"
import { monotonicMicros } from "../../src/io/process/EventLoopTick.ts"
import { assignment, LONG_MS, lead, OTHER, SELF } from "./LeaderHarness.ts"
import { batchOf, run, turns, until } from "./PartitionHarness.ts"

it("a leader's appends wait for older writes without requesting them repeatedly", () =>
  run(
    Effect.gen(function* () {
      const { writes, shell, responses, send } = yield* lead(LONG_MS)
      const admit = vi.spyOn(shell, "admit")
      let hasSpace = false
      writes.put(() => hasSpace)
      send("a")
      yield* turns(50)
      expect(responses.told).toEqual([])
      expect(admit.mock.calls.length).toBeLessThan(5)
      hasSpace = true
      yield* writes.run
      yield* until("it is answered", () => responses.told.length === 1)
      expect(responses.told).toEqual(["a: at 0"])
    })
  ))

describe("a leader that temporarily cannot accept records", () => {
  it("accepts them in order once it is in contact with the controller again", () =>
    run(
      Effect.gen(function* () {
        const { world, responses, send } = yield* lead(LONG_MS)
        send("a")
        world.cutOff = true
        send("b")
        send("c")
        yield* until("somebody waits", () => world.waiting.size === 1)
        yield* until("what came before is answered", () => responses.told.length === 1)
        yield* turns(20)
        expect(responses.told).toEqual(["a: at 0"])
        world.cutOff = false
        // It queues behind the waiting appends, although nothing blocks it.
        send("d")
        wakeAll(world.waiting)
        yield* until("all are answered", () => responses.told.length === 4)
        expect(responses.told).toEqual(["a: at 0", "b: at 1", "c: at 2", "d: at 3"])
        expect(world.waiting.size).toBe(0)
      })
    ))

  it("rejects all waiting appends after a timeout, and then new ones immediately until the pause ends", () =>
    run(
      Effect.gen(function* () {
        const { world, responses, send } = yield* lead(20)
        world.cutOff = true
        send("a")
        send("b")
        yield* Effect.promise(() => untilLater(() => responses.told.length === 2))
        send("c")
        expect(responses.told).toEqual(["a: error 6", "b: error 6", "c: error 6"])
        world.cutOff = false
        send("d")
        yield* until("it is answered", () => responses.told.length === 4)
        expect(responses.told[3]).toBe("d: at 0")
        // The next pause may last as long as the first.
        world.cutOff = true
        send("e")
        expect(responses.told.length).toBe(4)
      })
    ))

  it("returns no final error to a producer that may have continued on the next leader", () =>
    run(
      Effect.gen(function* () {
        const { world, responses, partition } = yield* lead(LONG_MS)
        const send = (sender: string, sequence: number) =>
          responses.send(partition, sender, batchOf(1, 40, { id: 5, sequence }))
        send("a", 0)
        yield* until("it is in the log", () => responses.told.length === 1)
        world.doubted = true
        send("b", 7)
        yield* until("it is answered", () => responses.told.length === 2)
        world.doubted = false
        send("c", 7)
        yield* until("all are answered", () => responses.told.length === 3)
        expect(responses.told).toEqual(["a: at 0", "b: error 6", "c: error 45"])
      })
    ))

  it("rejects them as soon as another node leads", () =>
    run(
      Effect.gen(function* () {
        const { world, responses, send, deliver } = yield* lead(LONG_MS)
        world.cutOff = true
        send("a")
        send("b")
        yield* until("an append waits", () => world.waiting.size === 1)
        deliver({ _tag: "Assign", assignment: { ...assignment, epoch: 1, leader: OTHER, counted: [SELF, OTHER] } })
        yield* until("all are answered", () => responses.told.length === 2)
        expect(responses.told).toEqual(["a: error 6", "b: error 6"])
      })
    ))

  it("rejects the broker's own appends immediately, so that their writer reloads from the log", () =>
    run(
      Effect.gen(function* () {
        const { world, responses, partition, send } = yield* lead(LONG_MS)
        world.cutOff = true
        const rejected = yield* Effect.flip(partition.appendBatch(batchOf(1)))
        expect(rejected.errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        // This also holds where a client's appends would wait.
        send("a")
        const behind = yield* Effect.flip(partition.appendBatch(batchOf(1)))
        expect(behind.errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        expect(responses.told).toEqual([])
      })
    ))

  it("holds them during a leadership transfer, and accepts them if it is abandoned", () =>
    run(
      Effect.gen(function* () {
        const { world, responses, partition, send, shell, deliver } = yield* lead(LONG_MS)
        deliver({ _tag: "Assign", assignment: { ...assignment, configVersion: 1, counted: [SELF, OTHER] } })
        deliver({ _tag: "Transfer", target: 2 })
        send("a")
        yield* until("somebody waits", () => world.waiting.size === 1)
        expect(responses.told).toEqual([])
        // Contact with the controller in the meantime does not end a leadership transfer, and each waiter checks once.
        const before = world.waiting.begun
        wakeAll(world.waiting)
        yield* turns(20)
        expect(world.waiting.begun).toBe(before + 1)
        expect(world.waiting.size).toBe(1)
        // The other partition gets no response.
        expect(partition.actor.waitsFor()).toBe("the partition's leadership is being transferred")
        shell.onSignal({ _tag: "Tick" }, monotonicMicros() + LONG_MS * 1_000)
        deliver({ _tag: "Tick" })
        yield* until("it is in the log", () => partition.logEndOffset === 1)
        expect(responses.told).toEqual([])
      })
    ))
})

/** Waits for a timer's work. `until` only yields to other fibers. */
const untilLater = async (holds: () => boolean): Promise<void> => {
  while (!holds()) await new Promise((resolve) => setImmediate(resolve))
}
