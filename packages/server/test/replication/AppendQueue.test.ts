import type { AppendRequest } from "@chronik-effect/core/replication/AppendRequest.ts"
import { AppendQueue, QUEUED_BYTES_MAX } from "@chronik-effect/server/replication/AppendQueue.ts"
import type { ReplicaWrites } from "@chronik-effect/server/replication/ReplicaWrites.ts"
import type { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Deferred, Effect, Logger, Queue } from "effect"
import { describe, expect, it } from "vitest"
import { withAmbient } from "../Ambient.ts"

const MIB = 1024 * 1024
const data = new Uint8Array(MIB)

/** Creates the `i`th append request of a partition. With `isNew`, the leader is waiting for it. */
const frameOf = (partition: number, i: number, isNew: boolean, batch = data): AppendRequest<Uint8Array> => {
  const point = (offset: number) => ({ epoch: 0, offset })
  return {
    _tag: "Frame",
    topicId: "t",
    partition,
    from: { node: 1, directoryId: "a" },
    to: { node: 2, directoryId: "b" },
    epoch: 0,
    session: 0,
    previous: point(i),
    end: point(i + 1),
    markers: [],
    batches: [{ epoch: 0, baseOffset: i, endOffset: i + 1, data: batch }],
    logStartOffset: 0,
    logStartEpoch: 0,
    highWatermark: isNew ? i : 1_000,
    heldByAll: 0,
    uncleanEpoch: -1,
    startState: undefined,
    bulk: false
  }
}

const withQueue = (
  test: (parts: {
    readonly queue: AppendQueue
    readonly log: { pressed: boolean; waiting: boolean }
    readonly taken: Array<string>
    readonly seen: ReadonlyArray<number>
    readonly progress: () => Promise<void>
  }) => Promise<void>
) =>
  Effect.runPromise(
    Effect.scoped(
      Effect.gen(function* () {
        const log = { pressed: false, waiting: false }
        let progress = Deferred.makeUnsafe<void>()
        const wal = {
          isUnderPressure: () => log.pressed,
          problem: () => undefined,
          progress: Effect.suspend(() => Deferred.await(progress))
        }
        const writes = {
          get isWaiting() {
            return log.waiting
          }
        }
        const stalls = yield* Queue.unbounded<void>()
        const taken: Array<string> = []
        const seen: Array<number> = []
        const queue = new AppendQueue(wal as unknown as Wal["Service"], writes as ReplicaWrites, stalls, (request) => {
          taken.push(`${request.partition}:${request.previous.offset}`)
          if (request.batches[0]?.data.length === 1) seen.push(...request.batches[0].data)
        })
        yield* queue.run
        yield* Effect.promise(() =>
          test({
            seen,
            queue,
            log,
            taken,
            progress: async () => {
              const old = progress
              progress = Deferred.makeUnsafe<void>()
              Deferred.doneUnsafe(old, Effect.void)
              await new Promise((resolve) => setImmediate(resolve))
            }
          })
        )
      })
    )
      .pipe(withAmbient)
      .pipe(Effect.provide(Logger.layer([])))
  )

describe("append requests that cannot be processed yet", () => {
  it("wait while the log is busy unless the leader is waiting for them, and stay ordered per partition", () =>
    withQueue(async ({ queue, log, taken, progress }) => {
      log.pressed = true
      queue.receive(frameOf(0, 0, false))
      queue.receive(frameOf(1, 7, true))
      expect(taken).toEqual(["1:7"])
      // Queued behind a waiting request.
      queue.receive(frameOf(0, 1, true))
      await progress()
      expect(taken).toEqual(["1:7"])
      log.pressed = false
      await progress()
      expect(taken).toEqual(["1:7", "0:0", "0:1"])
      expect(queue.heldBytes).toBe(0)
      queue.receive(frameOf(0, 2, false))
      expect(taken.at(-1)).toBe("0:2")
    }))

  it("keep their bytes when the connection's memory is used again", () =>
    withQueue(async ({ queue, log, progress, seen }) => {
      log.waiting = true
      const memory = new Uint8Array(1)
      for (const i of [1, 2]) queue.receive(frameOf(0, i, true, memory.fill(i)))
      memory.fill(0)
      log.waiting = false
      await progress()
      expect(seen).toEqual([1, 2])
    }))

  it("use bounded memory while the disk accepts nothing, however much is sent", () =>
    withQueue(async ({ queue, log, taken, progress }) => {
      log.waiting = true
      for (let i = 0; i < 1_000; i++) queue.receive(frameOf(i % 10, i, i % 2 === 0))
      expect(taken).toEqual([])
      expect(queue.heldBytes).toBeGreaterThan(QUEUED_BYTES_MAX / 2)
      expect(queue.heldBytes).toBeLessThanOrEqual(QUEUED_BYTES_MAX)
      log.waiting = false
      await progress()
      expect(queue.heldBytes).toBe(0)
      expect(taken.length).toBeGreaterThan(60)
    }))
})
