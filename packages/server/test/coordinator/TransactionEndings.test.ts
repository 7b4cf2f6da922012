/**
 * Markers are written to each partition independently, so a partition that cannot commit its marker does not delay the
 * others.
 */

import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Transaction, TransactionState } from "@chronik-effect/core/transaction/Transaction.ts"
import { Deferred, Effect, Fiber } from "effect"
import { expect, it } from "vitest"
import { MarkerHold } from "../../src/coordinator/MarkerHold.ts"
import { completeTransaction, type EndingParts, EndingProgress } from "../../src/coordinator/TransactionEndings.ts"
import type { TopicPartition } from "../../src/coordinator/TransactionMarkers.ts"
import { turns } from "../replication/PartitionHarness.ts"

const HERE = 1
const OTHER = 2

const node = (nodeId: number): Command => ({
  ...{ _tag: "RegisterNode", nodeId, incarnation: 1, directoryId: `d${nodeId}`, endpoints: [], rack: null }
})
const topic = (name: string, leaders: ReadonlyArray<number>): Command => ({
  ...{ _tag: "CreateTopic", name, topicId: `id of ${name}`, internal: false, configs: [] },
  partitions: leaders.map((leader) => ({ replicas: [leader], isr: [leader], leader }))
})
const imageOf = (commands: ReadonlyArray<Command>): MetadataImage =>
  commands.reduce((image, command, i) => replay(image, command, i + 1).image, emptyImage("c"))

const ending = (partitions: Transaction["partitions"]) => ({
  transactionalId: "t",
  transaction: {
    ...{ state: TransactionState.PrepareCommit, producerId: 7, previousProducerId: 7, nextProducerId: -1 },
    ...{ producerEpoch: 1, lastProducerEpoch: 0, timeoutMs: 60_000, partitions },
    ...{ startedAt: 0, updatedAt: 0, clientVersion: 2 }
  }
})

/** Partitions in `rejecting` reject their first marker, like partitions that have just lost their leader. */
const partsOf = (
  image: MetadataImage,
  rejecting: Set<string>,
  write: (one: TopicPartition) => Effect.Effect<ErrorCode>
) => {
  const marked: Array<string> = []
  const parts: EndingParts = {
    nodeId: HERE,
    image: () => image,
    caughtUp: Effect.succeed(true),
    write: (_leader, partitions) =>
      Effect.forEach(
        partitions,
        (one) => {
          const name = `${one.topic}-${one.partition}`
          if (rejecting.delete(name)) return Effect.succeed(ErrorCode.NOT_LEADER_OR_FOLLOWER)
          return Effect.tap(write(one), () => Effect.sync(() => marked.push(name)))
        },
        { concurrency: "unbounded" }
      ),
    ask: () => Effect.succeed({ errorCode: ErrorCode.NONE, producerId: -1, producerEpoch: -1 }),
    isCurrent: () => true,
    progress: new EndingProgress(),
    hold: new MarkerHold(() => [])
  }
  return { marked, parts }
}

it("partitions get their markers while one on this node waits for its other replica", () =>
  Effect.runPromise(
    Effect.gen(function* () {
      const back = Deferred.makeUnsafe<void>()
      const others = Deferred.makeUnsafe<void>()
      const image = imageOf([node(HERE), node(OTHER), topic("pair", [HERE]), topic("orders", [HERE, OTHER])])
      const { marked, parts } = partsOf(image, new Set(["orders-0", "orders-1"]), ({ topic: name }) =>
        name === "pair"
          ? Effect.as(Deferred.await(back), ErrorCode.NONE)
          : Effect.sync(() => {
              if (marked.length === 1) Deferred.doneUnsafe(others, Effect.void)
              return ErrorCode.NONE
            })
      )
      const taken = ending(new Map(Object.entries({ pair: [0], orders: [0, 1] })))
      const brought = yield* Effect.forkChild(completeTransaction(parts, taken, 3))
      yield* Deferred.await(others)
      expect(fiberIsDone(brought)).toBe(false)
      yield* turns(5)
      expect(parts.progress.waitsFor()).toBe("pair-0 on node 1 has no transaction marker yet")
      Deferred.doneUnsafe(back, Effect.void)
      yield* Fiber.join(brought)
      expect(marked.toSorted()).toEqual(["orders-0", "orders-1", "pair-0"])
    })
  ))

const fiberIsDone = (fiber: Fiber.Fiber<unknown>): boolean => fiber.pollUnsafe() !== undefined

it("a partition that this node has not heard of yet gets its marker, and a deleted one is not waited for", async () => {
  let image = imageOf([node(HERE), node(OTHER)])
  const { marked, parts } = partsOf(image, new Set(), () => Effect.succeed(ErrorCode.NONE))
  const caughtUp = Effect.sync(() => {
    image = imageOf([node(HERE), node(OTHER), topic("young", [OTHER])])
    return true
  })
  const partitions = new Map([
    ["young", [0]],
    ["deleted", [0]]
  ])
  await Effect.runPromise(completeTransaction({ ...parts, image: () => image, caughtUp }, ending(partitions), 1))
  expect(marked).toEqual(["young-0"])
})
