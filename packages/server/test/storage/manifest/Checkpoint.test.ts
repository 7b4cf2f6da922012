import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import { CHECKPOINT_FILE } from "@chronik-effect/server/storage/directory/Entries.ts"
import { encodeCheckpoint, expectedWalEnd, readCheckpoint } from "@chronik-effect/server/storage/manifest/Checkpoint.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { Disk, writeWhole } from "../../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"

const setUp = (wasSynced = true) => {
  const disk = DiskMemory.make()
  disk.makeDirectory("/data")
  const manifest = new Manifest()
  manifest.apply(7, { _tag: "Promise", epoch: 3 })
  return {
    disk,
    bytes: encodeCheckpoint({ address: 2 ** 40, wasSynced, manifest }, disk),
    write: (bytes: Uint8Array) => writeWhole(disk, "/data", CHECKPOINT_FILE, bytes),
    run: <A, E>(effect: Effect.Effect<A, E, Disk>) => Effect.runSync(Effect.provideService(effect, Disk, disk))
  }
}

it.each([true, false])("reads back what was written (synced: %s)", (wasSynced) => {
  const { bytes, write, run } = setUp(wasSynced)
  expect(run(readCheckpoint("/data"))).toBeUndefined()
  write(bytes)
  const found = run(readCheckpoint("/data"))!
  expect(found).toMatchObject({ address: 2 ** 40, wasSynced })
  expect([found.manifest.sequence, found.manifest.log(7).state.promised]).toEqual([1, 3])
})

it("keeps its header format", () => {
  const { disk, bytes } = setUp()
  const header = Buffer.from(bytes.subarray(0, 20))
  expect(header.toString("latin1", 0, 4)).toBe("CKPM")
  expect(header.readUint32LE(4)).toBe(disk.crc32(bytes.subarray(8)))
  expect(header.toString("hex", 8)).toBe("000000000000704201000000")
})

it("rejects a file with any flipped bit or a missing end", () => {
  const { bytes, write, run } = setUp()
  for (let at = 0; at < bytes.length; at++) {
    const flipped = Array.from({ length: 8 }, (_, bit) => bytes.with(at, bytes[at]! ^ (1 << bit)))
    for (const damaged of [bytes.subarray(0, at), ...flipped]) {
      write(damaged)
      expect(run(Effect.flip(readCheckpoint("/data")))._tag).toBe("CheckpointLost")
    }
  }
})

it("is evidence of the WAL's end only if it was written with fsync", () => {
  const { disk, bytes, write, run } = setUp()
  expect(run(expectedWalEnd("/data"))).toBeUndefined()
  disk.makeDirectory("/data/topics")
  expect(run(expectedWalEnd("/data"))).toBe(0)
  write(bytes)
  expect(run(expectedWalEnd("/data"))).toBe(2 ** 40)
  write(setUp(false).bytes)
  expect(run(expectedWalEnd("/data"))).toBe(0)
})

it("tells damage from a checkpoint that another version may be able to read", () => {
  const { bytes, write, run } = setUp()
  const damage = "The checkpoint /data/partitions.checkpoint has an invalid checksum."
  write(bytes.with(8, 1))
  expect(run(Effect.flip(readCheckpoint("/data")))).toMatchObject({
    damage,
    message: expect.stringContaining(`${damage} Do not replace it with an older copy.`)
  })
  write(bytes.with(0, 1))
  expect(run(Effect.flip(readCheckpoint("/data")))).toMatchObject({
    damage: undefined,
    message: expect.stringContaining("was written by another version")
  })
})
