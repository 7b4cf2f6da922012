/** The manifest that recovery builds from a checkpoint and each kind of WAL record. */
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { CHECKPOINT_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import { encodeCheckpoint, readCheckpoint } from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import { recover } from "@chronik-effect/server/storage/manifest/Recovery.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { expect } from "@effect/vitest"
import { Effect } from "effect"
import { Disk, readWhole, writeWhole } from "../../../src/io/disk/Disk.ts"
import { it } from "../../Ambient.ts"
import { append, CHUNK_BYTES, DATA, makeBatch, openStream } from "../log/PartitionStoreWorld.ts"
import { LARGE, SimulatedDisk, simulatedNode } from "../SimulatedNode.ts"

const CHECKPOINT = `${DATA}/${CHECKPOINT_FILE}`
const SEGMENT_BYTES = 4 * CHUNK_BYTES

const putCheckpoint = ({ service }: SimulatedDisk, address: number, wasSynced: boolean, manifest = new Manifest()) =>
  writeWhole(service, DATA, CHECKPOINT_FILE, encodeCheckpoint({ address, wasSynced, manifest }, service))
const startError = (disk: SimulatedDisk) => Effect.map(Effect.flip(simulatedNode(disk)), String)

it.effect("batches and their copies are replayed with their headers, and other records are passed over", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const store = openStream(node, 1)
    const batches = [1, 2].map((bytes) => append(store, makeBatch({ records: 1, bytes }))!)
    expect([node.journal.relocate(1, batches[0]!), store.mark(1)]).toEqual([true, true])
    const vote = node.wal.reserve(WalRecordKind.Vote, 0, 0, 0)
    yield* node.journal.durable
    const disk = node.disk.snapshot("lost", 1)
    const { wal } = yield* simulatedNode(disk)
    const recovery = recover({ wal, disk: disk.service, dataDirectory: DATA, syncs: true })
    const { journal, headers } = yield* Effect.provideService(recovery, Disk, disk.service)
    const header = new Uint8Array(HEADER_BYTES)
    for (const [i, batch] of batches.entries()) {
      expect(journal.log(1).index.address(i)).toBe(store.index.address(i))
      headers.copyTo(store.index.address(i), header)
      expect([...header]).toEqual([...batch.subarray(0, HEADER_BYTES)])
    }
    expect([headers.copyTo(vote, header), disk.service.exists(CHECKPOINT)]).toEqual([false, false])
  })
)

it.effect("a direct write that extends a file, and a flush, are replayed from the last block", () =>
  Effect.gen(function* () {
    const node = yield* simulatedNode()
    const store = openStream(node, 1)
    const filesAfterCrash = () =>
      Effect.map(simulatedNode(node.disk.snapshot("lost", 1)), ({ journal }) => journal.log(1).state.files)
    yield* node.put(store, LARGE, LARGE)
    expect(yield* filesAfterCrash()).toMatchObject([{ endOffset: 2 }])
    yield* node.put(store, 1)
    node.flusher.start()
    yield* Effect.andThen(node.flusher.flushNow(store), node.journal.durable)
    expect(yield* filesAfterCrash()).toMatchObject([{ endOffset: 3 }])
  })
)

it.effect("a record of an older format stops the start", () =>
  Effect.gen(function* () {
    const { wal, disk } = yield* simulatedNode()
    wal.reserve(WalRecordKind.Vote + 1, 1, 0, 0)
    yield* wal.awaitDurable
    expect(yield* startError(disk.snapshot("lost", 1))).toContain("records of an older format")
  })
)

it.effect("a WAL without its first segment needs a checkpoint past it, and loses exactly that segment's batches", () =>
  Effect.gen(function* () {
    const first = yield* simulatedNode()
    const { disk } = first
    yield* Effect.andThen(first.put(openStream(first, 1), 1, 1, 1), first.close)
    const { manifest } = (yield* Effect.provideService(readCheckpoint(DATA), Disk, disk.service))!
    const second = yield* simulatedNode(disk)
    yield* Effect.andThen(second.put(openStream(second, 1), 1), second.close)
    for (const path of [CHECKPOINT, `${DATA}/wal/${liveName(0)}`]) disk.service.remove(path)
    expect(yield* startError(disk)).toContain("is missing")
    putCheckpoint(disk, SEGMENT_BYTES, true, manifest)
    const before = readWhole(disk.service, CHECKPOINT)
    expect((yield* simulatedNode(disk)).journal.log(1).index).toMatchObject({ firstOffset: 3, endOffset: 4 })
    expect(readWhole(disk.service, CHECKPOINT), "the loss is saved").not.toEqual(before)
  })
)

it.effect.each([
  { address: 9 * SEGMENT_BYTES + 100, wasSynced: false },
  { address: 9 * SEGMENT_BYTES, wasSynced: true }
])(
  "a checkpoint that is ahead of the WAL and proves no block hides no later batch (synced: $wasSynced)",
  ({ address, wasSynced }) =>
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      putCheckpoint(disk, address, wasSynced)
      const node = yield* simulatedNode(disk)
      yield* node.put(openStream(node, 1), 1)
      expect(openStream(yield* simulatedNode(disk.snapshot("lost", 1)), 1).logEndOffset).toBe(1)
    })
)

it.effect("a WAL that has lost every block truncates its logs, unless it was synced", () =>
  Effect.gen(function* () {
    const manifest = new Manifest()
    const batch = makeBatch({ records: 1, bytes: 1 })
    manifest.apply(1, { _tag: "BeginEpoch", epoch: 1, isUnclean: false })
    manifest.log(1).append(batch, 0, 100, batch.length)
    const [synced, unsynced] = [new SimulatedDisk(1), new SimulatedDisk(1)]
    for (const disk of [synced, unsynced]) putCheckpoint(disk, 1_000, disk === synced, manifest)
    expect(yield* startError(synced)).toContain("/data/wal: It ends before the checkpoint")
    expect((yield* simulatedNode(unsynced)).journal.log(1).isBlank).toBe(true)
  })
)
