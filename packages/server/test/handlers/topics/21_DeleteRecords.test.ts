import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect, Fiber, Layer } from "effect"
import { TestClock } from "effect/testing"
import { make } from "../../../src/handlers/topics/21_DeleteRecords.ts"
import { MetadataStore } from "../../../src/metadata/MetadataStore.ts"
import { AppendFailed } from "../../../src/replication/Append.ts"
import type { Partition } from "../../../src/replication/Partition.ts"
import { Partitions } from "../../../src/replication/Partitions.ts"
import { ask } from "../ClusterHarness.ts"

/**
 * A partition of ten records whose log start `deleteRecords` moves. The cast is safe because the handler uses nothing
 * else.
 */
const layerOf = (deleteRecords: Partition["deleteRecords"]) => {
  const partition = {
    internal: false,
    settings: { forbidsDeleteRecords: false },
    logStartOffset: 5,
    highWatermark: 10,
    deleteRecords
  }
  return Layer.merge(
    Layer.succeed(MetadataStore, {} as MetadataStore["Service"]),
    Layer.succeed(Partitions, Partitions.of({ serving: () => partition } as unknown as Partitions["Service"]))
  )
}

const cut = (timeoutMs: number) =>
  Effect.gen(function* () {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 3, offset: 5 }] }]
    const response = yield* ask(yield* make, 2, { topics, timeoutMs })
    const { partitionIndex, lowWatermark, errorCode } = response.topics[0]!.partitions[0]!
    return [partitionIndex, lowWatermark, errorCode]
  })

describe("DeleteRecords", () => {
  it.effect("waits for the disk until the request's timeout, and then reports an unknown outcome", () =>
    Effect.gen(function* () {
      const asking = yield* Effect.forkChild(cut(2_000), { startImmediately: true })
      yield* TestClock.adjust("1999 millis")
      expect(asking.pollUnsafe()).toBe(undefined)
      yield* TestClock.adjust("1 millis")
      expect(yield* Fiber.join(asking)).toEqual([3, -1, ErrorCode.REQUEST_TIMED_OUT])
    }).pipe(Effect.provide(layerOf(() => Effect.never)))
  )

  it.effect("waits for its one sync even if the request has no timeout", () =>
    Effect.gen(function* () {
      const asking = yield* Effect.forkChild(cut(0), { startImmediately: true })
      yield* TestClock.adjust("1 second")
      expect(yield* Fiber.join(asking)).toEqual([3, 5, ErrorCode.NONE])
    }).pipe(Effect.provide(layerOf((offset) => Effect.as(Effect.sleep("1 second"), offset))))
  )

  it.effect("returns the error that stopped the log", () =>
    Effect.gen(function* () {
      expect(yield* cut(1_000)).toEqual([3, -1, ErrorCode.NOT_LEADER_OR_FOLLOWER])
    }).pipe(
      Effect.provide(layerOf(() => Effect.fail(new AppendFailed({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }))))
    )
  )
})
