/** A node with a full disk can still record the edit that deletes data. */
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import { recoveredOf, startNode, turns, until, type WalNode, write } from "./WalHarness.ts"

const { Batch, Metadata, Vote, Mark, Edit } = WalRecordKind
const MIB = 1 << 20
const SMALL_RESERVE = { metadataReserveBytes: 4096 }
/** A new head has one slice of 1 MiB, so it runs out of preallocated space long before its end. */
const GROWING_HEAD = { chunkBytes: MIB, segmentChunks: 4, blockBytesMax: MIB, metadataReserveBytes: 65_536 }

/** Writes ever smaller records of one kind, until not even the smallest fits. */
const exhaust = Effect.fnUntraced(function* (node: WalNode, kind: number) {
  for (const length of [node.wal.recordBytesMax >> 3, 512, 8]) {
    do {
      while (write(node, 1, length, kind));
      yield* node.wal.awaitDurable
      yield* turns(10)
    } while (write(node, 1, length, kind))
  }
})

/** Writes an edit and a later block, stops the node, and expects both records and a clean stop on the disk. */
const expectDeletion = Effect.fnUntraced(function* (node: WalNode, disk: SimulatedDisk, options: typeof SMALL_RESERVE) {
  for (const kind of [Batch, Metadata, Vote, Mark]) expect(write(node, 1, 8, kind)).toBe(false)
  expect(node.wal.relocate(1, 8)).toBe(-1)
  expect(node.wal.canReserveDirect(1_000, 8)).toBe(false)
  for (const number of [2, 3]) {
    expect(write(node, number, 100, Edit)).toBe(true)
    // The block that the edit opened has no space for other records either.
    expect(write(node, 1, 8, Metadata)).toBe(false)
    expect(node.wal.canReserveDirect(1_000, 8)).toBe(false)
    yield* node.wal.awaitDurable
  }
  yield* exhaust(node, Edit)
  yield* node.close
  disk.capacityBytes = 16 * MIB
  const next = yield* startNode(disk.service, options)
  expect(next.wal.recovered.cleanStop).toBe(true)
  expect(recoveredOf(next).filter((number) => number > 1)).toEqual([2, 3])
  yield* next.close
})

it.effect.each([
  ["at the end of a segment", SMALL_RESERVE, 16_384],
  ["in the middle of a segment", GROWING_HEAD, MIB]
] as const)("edits have space after batches and metadata have filled the disk %s", ([, options, capacityBytes]) =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    disk.capacityBytes = capacityBytes + 100
    const node = yield* startNode(disk.service, options)
    yield* exhaust(node, Batch)
    expect(node.wal.full()).toBe(true)
    yield* exhaust(node, Metadata)
    yield* expectDeletion(node, disk, options)
  })
)

it.effect.each([Batch, Metadata])(
  "edits have space if kind %i used up the rest before the disk reported ENOSPC",
  (kind) =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      disk.capacityBytes = MIB + 100
      const node = yield* startNode(disk.service, GROWING_HEAD)
      // All of this happens in one event-loop tick, before the first attempt to grow the head.
      for (const length of [65_536, 512, 8]) while (write(node, 1, length, kind));
      expect(node.wal.full()).toBe(false)
      yield* exhaust(node, Metadata)
      yield* until("the shortage is known", () => !write(node, 1, 8, Metadata) && node.wal.full())
      yield* expectDeletion(node, disk, GROWING_HEAD)
    })
)

it.effect("edits have space in a segment that was created from the disk reserve", () =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(1)
    disk.capacityBytes = 2.5 * 16_384 + 100
    const node = yield* startNode(disk.service, SMALL_RESERVE)
    yield* exhaust(node, Batch)
    while (node.wal.segments().at(-1)!.sequence < 2) if (!write(node, 1, 900, Metadata)) yield* node.wal.awaitSpace
    yield* exhaust(node, Metadata)
    yield* expectDeletion(node, disk, SMALL_RESERVE)
  })
)
