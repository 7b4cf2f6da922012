import { deleteDamaged } from "@chronik-effect/server/storage/directory/DamagedFiles.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { Disk, writeWhole } from "../../../src/io/disk/Disk.ts"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"

it("a finished rebuild deletes the broker's old files, and keeps strays and an operator's files", async () => {
  const disk = DiskMemory.make()
  const segment = `${"0".repeat(20)}.log`
  const replica = (number: number) => `/data/topics.id.damaged/t-${number}.${"A".repeat(22)}`
  const own = [
    [replica(0), segment],
    [replica(1), segment],
    ["/data/wal.id.damaged", "start"]
  ] as const
  const others = [
    [replica(1), `${segment}.stray`],
    [replica(1), "notes.txt"]
  ] as const
  for (const [folder, name] of [...own, ...others]) {
    disk.makeDirectory(folder)
    writeWhole(disk, folder, name, Uint8Array.of(1))
  }
  const kept = await Effect.runPromise(
    Effect.provideService(
      deleteDamaged("/data", "id", (name) => name.startsWith("t-")),
      Disk,
      disk
    )
  )
  expect(kept).toEqual(others.map((path) => path.join("/")))
  expect(["/data", "/data/topics.id.damaged", replica(1)].map((path) => disk.list(path).length)).toEqual([1, 1, 2])
})
