import { encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { pack } from "@chronik-effect/core/metadata/Row.ts"
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { WalFailed } from "@chronik-effect/server/storage/wal/Wal.ts"
import { describe, expect } from "@effect/vitest"
import { Effect, Exit, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { startCountingCalls } from "../../../../test/support/CallCount.ts"
import { failureOf } from "../../../../test/support/Reasons.ts"
import { turns } from "../../../../test/support/Until.ts"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"
import { it } from "../Ambient.ts"
import { creation, layerManual, ManualLog, registration, startNode, topicId } from "./MetadataHarness.ts"

const manual = <A, E>(
  body: (store: MetadataStore["Service"], log: ManualLog) => Effect.Effect<A, E>
): Effect.Effect<A, unknown> => {
  const log = new ManualLog()
  return Effect.gen(function* () {
    return yield* body(yield* MetadataStore, log)
  }).pipe(Effect.provide(layerManual(log)))
}

describe("proposals over the WAL", () => {
  it.live("are applied once durable, and return their result", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      expect(yield* node.store.propose(creation("t", 1, 3))).toEqual({ _tag: "Applied" })
      expect(node.store.image().topic("t")!.partitions).toHaveLength(3)
      expect(yield* node.store.propose({ _tag: "AllocateProducerIds", nodeId: 1, count: 10 })).toEqual({
        _tag: "ProducerIds",
        first: 0,
        count: 10
      })
      // After the log's initial no-op entry.
      expect(node.store.image().offset).toBe(4)
      expect(node.store.pending()).toBe(0)
      yield* node.close
    })
  )

  it.live("128 concurrent creations share a few fsyncs", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      const before = node.blocks()
      const results = yield* Effect.forEach(
        Array.from({ length: 128 }, (_, n) => creation(`t${n}`, n)),
        (command) => node.store.propose(command),
        { concurrency: "unbounded" }
      )
      expect(results.every((result) => result._tag === "Applied")).toBe(true)
      expect(node.store.image().topicCount).toBe(128)
      expect(node.blocks() - before).toBeLessThanOrEqual(8)
      expect(node.store.pending()).toBe(0)
      yield* node.close
    })
  )

  it.live("of the same name at the same time: one applies, the others are rejected", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      const results = yield* Effect.forEach([1, 2, 3], (n) => node.store.propose(creation("t", n)), {
        concurrency: "unbounded"
      })
      expect(results.map((result) => result._tag).sort()).toEqual(["Applied", "Rejected", "Rejected"])
      yield* node.close
    })
  )

  it.live("that a listener or a woken caller makes are applied after the entry that caused them", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      const seen: Array<string> = []
      node.store.subscribe(({ topicsCreated }) => {
        const name = topicsCreated[0]?.name
        if (name === "a") Effect.runFork(node.store.propose(creation("b", 2)))
        // A reentrant notification must not deliver entries inside this call.
        node.log.durable()
        seen.push(`${name}`)
      })
      yield* node.store.propose(creation("a", 1))
      yield* node.store.propose(creation("c", 3))
      expect(seen).toEqual(["a", "b", "c"])
      yield* node.close
    })
  )

  it.live("that are not durable when the log fails are never applied", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      const waiting = yield* Effect.forkChild(node.store.propose(creation("t", 1)), { startImmediately: true })
      node.log.durable()
      expect(node.log.waitsFor()).toBe("node 1 has not synced metadata offset 2")
      node.log.failed(new WalFailed({ reason: "EIO" }))
      yield* node.wal.awaitDurable
      node.log.durable()
      expect(yield* Effect.flip(Fiber.join(waiting))).toMatchObject({ reason: "stopped" })
      expect([node.log.quorum().committedOffset, node.store.image().topicCount]).toEqual([2, 0])
      yield* node.close
    })
  )

  it.live("that are waiting when the node stops are notified, and a stop is not a failure", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      let failed: string | undefined
      const watching = yield* Effect.forkChild(
        Effect.map(node.store.failure, (reason) => {
          failed = reason
        }),
        { startImmediately: true }
      )
      const waiting = yield* Effect.forkChild(Effect.exit(node.store.propose(creation("t", 1))), {
        startImmediately: true
      })
      yield* node.close
      expect(Exit.isExit(yield* Fiber.join(waiting))).toBe(true)
      expect(yield* Effect.flip(node.store.propose(creation("u", 2)))).toMatchObject({ reason: "stopped" })
      expect(failed).toBe(undefined)
      yield* Fiber.interrupt(watching)
    })
  )

  it.live("fail when the log fails, whether they are waiting or come later", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make())
      node.log.failed(new WalFailed({ reason: "EIO" }))
      const late = yield* Effect.flip(node.store.propose(creation("t", 1)))
      expect(late).toMatchObject({ _tag: "MetadataError", reason: "stopped" })
      expect(yield* node.store.failure).toContain("EIO")
      yield* node.close
    })
  )
})

describe("waiters", () => {
  it.effect("time out after 2 s when the log never commits, and leave nothing behind", () =>
    manual((store, log) =>
      Effect.gen(function* () {
        log.auto = false
        const waiting = yield* Effect.forkChild(Effect.flip(store.propose(creation("t", 1))), {
          startImmediately: true
        })
        yield* TestClock.adjust("1999 millis")
        expect(store.pending()).toBe(1)
        yield* TestClock.adjust("1 millis")
        expect(yield* Fiber.join(waiting)).toMatchObject({ _tag: "MetadataError", reason: "timeout" })
        expect(store.pending()).toBe(0)
        // The command did reach the log, so it is applied when the log resumes.
        log.commit()
        yield* store.awaitOffset(1)
        expect(store.image().topic("t")).toBeDefined()
        expect(store.pending()).toBe(0)
      })
    )
  )

  it.effect("that give up before the log has space are never proposed", () =>
    manual((store, log) =>
      Effect.gen(function* () {
        log.hasSpace = false
        const stays = yield* Effect.forkChild(store.propose(creation("b", 2), 60_000), { startImmediately: true })
        const givesUp = yield* Effect.forkChild(store.propose(creation("a", 1)), { startImmediately: true })
        yield* turns(6)
        yield* Fiber.interrupt(givesUp)
        log.makeSpace()
        expect(yield* Fiber.join(stays)).toEqual({ _tag: "Applied" })
        expect(log.proposed).toHaveLength(1)
        expect(store.image().topic("a")).toBe(undefined)
        expect(store.pending()).toBe(0)
      })
    )
  )

  it.effect("wake after the listeners, which are called in the order of the log", () =>
    manual((store) =>
      Effect.gen(function* () {
        const seen: Array<string> = []
        const end = store.subscribe((delta, image) => {
          for (const topic of delta.topicsCreated) seen.push(`${topic.name} ${image.offset} ${image.topicCount}`)
        })
        yield* Effect.forEach(
          ["a", "b", "c"],
          (name, n) => Effect.map(store.propose(creation(name, n)), () => seen.push(`${name} woke`)),
          { concurrency: "unbounded" }
        )
        expect(seen.slice(0, 3)).toEqual(["a 1 1", "b 2 2", "c 3 3"])
        expect(seen.slice(3).sort()).toEqual(["a woke", "b woke", "c woke"])
        end()
        yield* store.propose(creation("d", 9))
        expect(seen).toHaveLength(6)
      })
    )
  )

  it.effect("for an offset wake when it is applied, whichever node proposed it", () =>
    manual((store, log) =>
      Effect.gen(function* () {
        const waiting = yield* Effect.forkChild(store.awaitOffset(1), { startImmediately: true })
        log.inject(encodeCommand(creation("elsewhere", 1)))
        yield* Fiber.join(waiting)
        expect(store.image().topic("elsewhere")).toBeDefined()
        yield* store.awaitOffset(1)
        expect(store.pending()).toBe(0)
      })
    )
  )

  it.effect("are rejected at once when the command does not fit an entry", () =>
    manual((store) =>
      Effect.gen(function* () {
        const large = { ...creation("t", 1), configs: [["retention.ms", "1".repeat(1_100_000)]] as const }
        expect(yield* Effect.flip(store.propose(large))).toMatchObject({ reason: "too-large" })
        expect(store.pending()).toBe(0)
      })
    )
  )
})

describe("the owner fiber", () => {
  it.effect("continues when a listener throws", () =>
    manual((store) =>
      Effect.gen(function* () {
        const heard: Array<number> = []
        store.subscribe(() => {
          throw new Error("planted")
        })
        store.subscribe((_, image) => heard.push(image.offset))
        yield* store.propose(creation("a", 1))
        yield* store.propose(creation("b", 2))
        expect(heard).toEqual([1, 2])
      })
    )
  )

  it.effect("stops the node on an entry that cannot be applied, and never skips it", () =>
    manual((store, log) =>
      Effect.gen(function* () {
        log.inject(encodeCommand(creation("before", 1)))
        log.inject(pack([99, 1, null]))
        log.inject(encodeCommand(creation("after", 2)))
        const stopped = yield* Effect.forkChild(store.failure, { startImmediately: true })
        yield* TestClock.adjust("1 minute")
        expect(yield* Fiber.join(stopped)).toContain("contains command 99")
        expect(store.image().offset).toBe(1)
        expect(store.image().topic("before")).toBeDefined()
        expect(failureOf(yield* Effect.exit(store.propose(creation("x", 3))))).toContain("contains command 99")
      })
    )
  )
})

describe("the broker configuration", () => {
  it.effect("is the static config overridden by the log's per-broker and cluster-wide values", () => {
    const log = new ManualLog()
    const set = (resource: string, value: string) =>
      ({
        _tag: "AlterConfigs",
        resourceType: 4,
        resource,
        changes: [{ name: "log.retention.ms", op: 0, value }]
      }) as const
    return Effect.gen(function* () {
      const store = yield* MetadataStore
      expect(store.brokerConfig().integer("log.retention.ms")).toBe(3)
      expect(store.brokerConfig().integer("num.partitions")).toBe(4)
      yield* store.propose(set("", "2"))
      expect(store.brokerConfig().integer("log.retention.ms")).toBe(2)
      yield* store.propose(set("7", "1"))
      expect(store.brokerConfig().integer("log.retention.ms")).toBe(1)
      yield* store.propose(set("8", "9"))
      expect(store.brokerConfig().integer("log.retention.ms")).toBe(1)
      expect(store.brokerConfig()).toBe(store.brokerConfig())
    }).pipe(
      Effect.provide(
        layerManual(log, { nodeId: 7, defaultPartitions: 4, broker: new Map([["log.retention.ms", "3"]]) })
      )
    )
  })
})

describe("many topics", () => {
  it.live("10,000 creations are linear and leave nothing open", () =>
    Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make(), {
        wal: { chunkBytes: 4 << 20, segmentChunks: 4, blockBytesMax: 1 << 20 }
      })
      yield* node.store.propose(registration())
      const round = (from: number, count: number) =>
        Effect.forEach(
          Array.from({ length: count }, (_, n) => creation(`t${from + n}`, from + n)),
          (command) => node.store.propose(command, 60_000),
          { concurrency: 128, discard: true }
        )
      const callsOfRound = (from: number, count: number) =>
        Effect.suspend(() => Effect.map(round(from, count), startCountingCalls()))
      yield* round(0, 1_000)
      const early = yield* callsOfRound(1_000, 1_000)
      yield* round(2_000, 7_000)
      const late = yield* callsOfRound(9_000, 1_000)
      expect(node.store.image().topicCount).toBe(10_000)
      expect(late / early).toBeLessThan(1.5)
      expect(node.store.image().topicById(topicId(9_999))!.name).toBe("t9999")
      expect(node.store.pending()).toBe(0)
      expect(encodeSnapshot(node.store.image()).length).toBeLessThan(2_000_000)
      yield* node.close
    })
  )
})
