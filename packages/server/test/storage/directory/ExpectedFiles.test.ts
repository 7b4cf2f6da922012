import { Disk, writeWhole } from "@chronik-effect/server/io/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/DiskMemory.ts"
import { expectedWalEnd, expectFiles, expectNoFiles } from "@chronik-effect/server/storage/directory/ExpectedFiles.ts"
import { CHECKPOINT_FILE, encodeCheckpoint } from "@chronik-effect/server/storage/log/Checkpoint.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { append, DATA, makeBatch, openStream, start } from "../log/PartitionStoreWorld.ts"

it.effect.each([0, 512])("an older release's checkpoint is evidence only if the log reaches it (%i ahead)", (ahead) => {
  const disk = DiskMemory.make()
  return Effect.gen(function* () {
    const old = yield* start(disk)
    append(openStream(old, 1), makeBatch({ records: 1, bytes: 20 }))
    yield* old.close
    const { wal, close } = yield* start(disk)
    const address = wal.segments()[0]!.endAddress + ahead
    writeWhole(disk, DATA, CHECKPOINT_FILE, encodeCheckpoint({ address, clean: false, partitions: [] }, disk.crc32))
    yield* expectFiles(DATA, wal)
    expect(yield* expectedWalEnd(DATA)).toBe(ahead === 0 ? address : 0)
    yield* close
  }).pipe(Effect.provideService(Disk, disk))
})

it.effect("a checkpoint that was written without fsync is no evidence of the log's end", () => {
  const disk = DiskMemory.make()
  return Effect.gen(function* () {
    const { wal, close } = yield* start(disk)
    yield* expectFiles(DATA, wal)
    const ahead = encodeCheckpoint({ address: 4096, clean: false, partitions: [] }, disk.crc32)
    writeWhole(disk, DATA, CHECKPOINT_FILE, ahead)
    expect(yield* expectedWalEnd(DATA)).toBe(4096)
    yield* expectNoFiles(DATA)
    expect(yield* expectedWalEnd(DATA)).toBe(0)
    yield* close
  }).pipe(Effect.provideService(Disk, disk))
})
