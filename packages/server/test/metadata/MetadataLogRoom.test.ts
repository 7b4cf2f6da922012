import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { WalFailed } from "@chronik-effect/server/storage/wal/Wal.ts"
import { describe, expect } from "@effect/vitest"
import { Effect, Fiber, References } from "effect"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"
import { it } from "../Ambient.ts"
import { creation, startNode } from "./MetadataHarness.ts"
import { fillLog, fillSegment, framesOf, recycle, smallDisk } from "./MetadataWal.ts"

/** A node whose disk fails logs many errors. */
const quietly = <A, E, R>(body: Effect.Effect<A, E, R>) =>
  Effect.provideService(body, References.MinimumLogLevel, "None")

describe("a vote in a segment that is recycled (rule 31)", () => {
  it.live("was repeated in the next one", () =>
    Effect.gen(function* () {
      const disk = DiskMemory.make()
      const node = yield* startNode(disk)
      for (let n = 0; n < 12; n++) yield* node.store.propose(creation(`t${n}`, n, 4_000))
      yield* recycle(node)
      const [head] = node.wal.segments()
      yield* node.close
      const again = yield* startNode(disk)
      const votes = framesOf(again, WalRecordKind.Vote)
      expect(votes.length).toBeGreaterThan(0)
      expect(votes.every(({ term, address }) => term === 1 && address >= head!.startAddress)).toBe(true)
      yield* again.close
    })
  )

  it.live("is repeated before recycling if no entry follows it", () =>
    quietly(
      Effect.gen(function* () {
        for (let seed = 1; seed <= 8; seed++) {
          const disk = new SimulatedDisk(seed)
          const node = yield* startNode(disk.service)
          yield* fillSegment(node)
          yield* recycle(node)
          const [head] = node.wal.segments()
          const survivor = disk.crash("uneven", seed)
          yield* Effect.exit(node.close)
          const again = yield* startNode(survivor.service)
          // A power failure may restore the recycled segment's name, but never loses the copy.
          const vote = framesOf(again, WalRecordKind.Vote).at(-1)!
          expect(vote.term).toBe(1)
          expect(vote.address).toBeGreaterThanOrEqual(head!.startAddress)
          expect(again.store.image().offset).toBe(3)
          yield* again.close
        }
      })
    )
  )
})

describe("a WAL without space", () => {
  it.live("delays proposals and writes them once segments are recycled, even if it is completely full", () =>
    Effect.gen(function* () {
      const node = yield* startNode(smallDisk(), { wal: { segmentsMax: 3 } })
      yield* fillLog(node)
      const results = yield* Effect.forkChild(
        Effect.forEach([1, 2, 3], (n) => node.store.propose(creation(`t${n}`, n), 60_000), {
          concurrency: "unbounded"
        }),
        { startImmediately: true }
      )
      yield* Effect.repeat(Effect.yieldNow, { times: 20 })
      expect(node.store.image().topicCount).toBe(0)
      yield* recycle(node)
      expect((yield* Fiber.join(results)).map((result) => result._tag)).toEqual(["Applied", "Applied", "Applied"])
      expect(node.store.pending()).toBe(0)
      yield* node.close
    })
  )
})

describe("a proposal that waits for space", () => {
  const startFull = Effect.gen(function* () {
    const node = yield* startNode(smallDisk(), { wal: { segmentsMax: 3 } })
    yield* fillLog(node)
    const propose = (n: number) =>
      Effect.forkChild(node.store.propose(creation(`t${n}`, n), 60_000), { startImmediately: true })
    const first = yield* propose(1)
    yield* Effect.repeat(Effect.yieldNow, { while: () => node.log.waitsFor() === undefined })
    expect(node.log.waitsFor()).toBe("the WAL has no space for the metadata log")
    return { node, first, propose }
  })

  it.live("is dropped if its caller gives up", () =>
    Effect.gen(function* () {
      const { node, propose } = yield* startFull
      const givesUp = yield* propose(2)
      const stays = yield* propose(3)
      yield* Fiber.interrupt(givesUp)
      yield* recycle(node)
      yield* Fiber.join(stays)
      expect([...node.store.image().topics()].map(({ name }) => name).sort()).toEqual(["t1", "t3"])
      yield* node.close
    })
  )

  it.live("fails if the log fails", () =>
    Effect.gen(function* () {
      const { node, first, propose } = yield* startFull
      const second = yield* propose(2)
      node.log.failed(new WalFailed({ reason: "EIO" }))
      for (const one of [first, second])
        expect(yield* Effect.flip(Fiber.join(one))).toMatchObject({ reason: "stopped" })
      expect(yield* Effect.flip(node.log.keepVote(0))).toMatchObject({ _tag: "WalFailed" })
      yield* node.close
    })
  )
})
