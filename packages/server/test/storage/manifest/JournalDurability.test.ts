/** What a checkpoint and a proof guarantee, and when the journal writes them. */

import { expectedWalEnd } from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { TestClock } from "effect/testing"
import { Disk } from "../../../src/io/disk/Disk.ts"
import { append, DATA, makeBatch, openStream } from "../log/PartitionStoreWorld.ts"
import { LARGE, simulatedNode, turns, until } from "../SimulatedNode.ts"

it.effect("a node starts after a power failure during a checkpoint, however slow the WAL's sync is", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const { disk, wal } = node
    const store = openStream(node, 1)
    yield* node.put(store, 1)
    disk.manualSyncs = true
    append(store, makeBatch({ records: 1, bytes: 1 }))
    const address = wal.endAddress()
    const checkpoint = yield* Effect.forkChild(node.journal.checkpoint(), { startImmediately: true })
    for (let i = 0; i < 20; i++) {
      const other = disk.pendingSyncs.findIndex(({ path }) => !path.includes("/wal/"))
      if (other >= 0) disk.finishSync(other)
      yield* Effect.yieldNow
    }
    expect(openStream(yield* simulatedNode(disk.snapshot("lost", 1)), 1).logEndOffset).toBe(1)
    append(store, makeBatch({ records: 1, bytes: 1 }))
    node.resumeSyncs()
    yield* Fiber.join(checkpoint)
    yield* wal.awaitDurable
    const left = disk.snapshot("lost", 1)
    expect(yield* Effect.provideService(expectedWalEnd(DATA), Disk, left.service)).toBe(address)
    expect(openStream(yield* simulatedNode(left), 1).logEndOffset).toBe(3)
  })
)

it.effect("a proof is written once after each change to a log, and for nothing else", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const { journal, wal } = node
    const store = openStream(node, 1)
    const writesProof = Effect.fnUntraced(function* (change: () => unknown) {
      change()
      yield* turns(3)
      const before = wal.endAddress()
      yield* journal.proven
      return wal.durableAddress() > before
    })
    const batch = makeBatch({ records: 1, bytes: 1 })
    expect(yield* writesProof(() => {}), "for what recovery has replayed").toBe(true)
    for (const change of [
      () => append(store, batch),
      () => journal.relocate(1, batch),
      () => append(store, makeBatch({ records: 1, bytes: LARGE })),
      () => store.notePromise(1)
    ]) {
      expect([yield* writesProof(change), yield* writesProof(() => {})]).toEqual([true, false])
    }
    for (const _tag of ["Claim", "Release"] as const)
      expect(yield* writesProof(() => journal.record(0, { _tag, names: ["name"] }))).toBe(false)
  })
)

it.effect("an idle node proves a direct write, so that later damage is not taken for a torn write", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const store = openStream(node, 1)
    yield* node.put(store, LARGE)
    yield* turns(10)
    yield* node.put(store, LARGE)
    yield* TestClock.adjust(50)
    yield* node.wal.awaitDurable
    const left = node.disk.snapshot("lost", 1)
    left.service.remove(store.segments.files[0]!.logPath)
    expect(openStream(yield* simulatedNode(left), 1)).toMatchObject({ logEndOffset: 2, failure: { kind: "damaged" } })
  })
)

it.effect("edits that did not fit reach the WAL without another call", () =>
  Effect.gen(function* () {
    const { journal, wal, disk } = yield* simulatedNode()
    let count = 0
    while (journal.drain()) journal.record(0, { _tag: "Claim", names: [String(count++).repeat(20_000)] })
    const end = wal.endAddress()
    yield* until("the last edit is durable", () => wal.durableAddress() > end)
    expect((yield* simulatedNode(disk.snapshot("lost", 1))).journal.claims?.size).toBe(count)
  })
)

it.effect("the journal's idle fibers say what they wait for, and end quietly if the WAL fails", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const find = (search: string) => node.fibers.list({ limit: 1, search }).fibers[0]
    yield* turns(3)
    expect(find("journal")).toMatchObject({ part: "log", waitsFor: "an edit that did not fit" })
    expect(find("confirmer")?.waitsFor).toBe("a direct write")
    node.disk.manualSyncs = true
    append(openStream(node, 1), makeBatch({ records: 1, bytes: LARGE }))
    yield* Effect.andThen(turns(3), TestClock.adjust(50))
    expect(find("confirmer")?.waitsFor).toBe("the write-ahead log")
    while (node.disk.pendingSyncs.length > 0) node.disk.finishSync(0, "EIO")
    yield* until("the fiber has ended", () => find("confirmer") === undefined)
  })
)

it.effect("an edit that starts to wait for the WAL during a checkpoint is not lost", () =>
  Effect.gen(function* () {
    const { journal, disk, resumeSyncs } = yield* simulatedNode()
    disk.manualSyncs = true
    const checkpoint = yield* Effect.forkChild(journal.checkpoint())
    const sync = () => disk.pendingSyncs.findIndex(({ path }) => path.includes("checkpoint"))
    yield* until("the checkpoint is written", () => sync() >= 0)
    for (let i = 0; i < 10; i++) journal.record(0, { _tag: "Claim", names: [String(i).repeat(20_000)] })
    disk.finishSync(sync())
    yield* Fiber.join(checkpoint)
    resumeSyncs()
    yield* journal.durable
    expect((yield* simulatedNode(disk.snapshot("lost", 1))).journal.claims?.size).toBe(10)
  })
)
