/** A decided transaction gets its markers, whatever happens to the fiber that writes them, and an unused id expires. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect } from "@effect/vitest"
import { Effect, Layer } from "effect"
import { TestClock } from "effect/testing"
import { Deadlines } from "../../src/actor/Deadlines.ts"
import { WallClock } from "../../src/actor/WallClock.ts"
import { NodeConfig } from "../../src/config/NodeConfig.ts"
import { GroupCoordinator } from "../../src/coordinator/GroupCoordinator.ts"
import { ProducerIds } from "../../src/coordinator/ProducerIds.ts"
import { TransactionCoordinator } from "../../src/coordinator/TransactionCoordinator.ts"
import { TransactionMarkers } from "../../src/coordinator/TransactionMarkers.ts"
import { MetadataStore } from "../../src/metadata/MetadataStore.ts"
import { Partitions } from "../../src/replication/Partitions.ts"
import { it } from "../Ambient.ts"
import { MemoryNode, TOPIC_ID } from "./GroupHarness.ts"

const transactionalId = "payments"

const layerOf = (node: MemoryNode, markers: typeof TransactionMarkers.layer = TransactionMarkers.layer) =>
  TransactionCoordinator.layer.pipe(
    Layer.provideMerge(ProducerIds.layer),
    Layer.provide(markers),
    Layer.provide(GroupCoordinator.layer),
    Layer.provide(
      Layer.mergeAll(
        Layer.sync(MetadataStore, node.metadata),
        Layer.sync(Partitions, node.partitions),
        Deadlines.layer,
        NodeConfig.layer()
      )
    )
  )

it.effect("survives a defect while writing markers", () => {
  const node = new MemoryNode()
  node.createTopic("t", TOPIC_ID)
  let defects = 1
  /** The real implementation, with a defect injected before the first marker. */
  const markers = Layer.effect(
    TransactionMarkers,
    Effect.map(TransactionMarkers, (real) =>
      TransactionMarkers.of({
        ...real,
        writeAll: (partitions, end) =>
          defects-- > 0 ? Effect.die(new Error("a planted defect")) : real.writeAll(partitions, end)
      })
    )
  ).pipe(Layer.provide(TransactionMarkers.layer))
  return Effect.gen(function* () {
    const coordinator = yield* TransactionCoordinator
    yield* coordinator.find(transactionalId)
    yield* (yield* ProducerIds).stocked
    const begun = yield* coordinator.ask({
      _tag: "Initialize",
      transactionalId,
      timeoutMs: 60_000,
      expected: undefined
    })
    expect(begun.errorCode).toBe(ErrorCode.NONE)
    const { producerId, producerEpoch } = begun
    const producer = { transactionalId, producerId, producerEpoch, clientVersion: 1 }
    const partitions = new Map([["t", [0]]])
    expect((yield* coordinator.ask({ _tag: "Enrol", ...producer, partitions })).errorCode).toBe(ErrorCode.NONE)
    expect((yield* coordinator.ask({ _tag: "End", ...producer, committed: true })).errorCode).toBe(ErrorCode.NONE)
    yield* TestClock.adjust(5_000)
    expect(node.hosted.get("t")![0]!.batches).toHaveLength(1)
    expect((yield* coordinator.describe(transactionalId)).value).toMatchObject({ stateName: "CompleteCommit" })
  }).pipe(Effect.provide(layerOf(node, markers)))
})

it.effect("does not count the time that the node's clock doubts toward the age of an id", () => {
  const node = new MemoryNode({
    "transactional.id.expiration.ms": "1000",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "1000"
  })
  return Effect.gen(function* () {
    const coordinator = yield* TransactionCoordinator
    yield* coordinator.find(transactionalId)
    yield* (yield* ProducerIds).stocked
    yield* coordinator.ask({ _tag: "Initialize", transactionalId, timeoutMs: 60_000, expected: undefined })
    yield* TestClock.adjust(5_000)
    expect((yield* coordinator.describe(transactionalId)).value).toMatchObject({ stateName: "Empty" })
    yield* TestClock.adjust(5_000)
    expect((yield* coordinator.describe(transactionalId)).value).toBeUndefined()
  }).pipe(
    Effect.provide(layerOf(node)),
    Effect.updateService(WallClock, (clock) => ({
      ...clock,
      now: () => ({ ...clock.now(), expiry: { ...clock.now().expiry, doubtedMs: () => 6_000 } })
    }))
  )
})
