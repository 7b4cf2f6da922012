import { randomBytes } from "node:crypto"
import { gzipSync } from "node:zlib"
import {
  fillReserve,
  freeSpaceForStartup,
  leavesSpace,
  makeSpaceCheck,
  openReserve,
  START_BYTES
} from "@chronik-effect/server/storage/directory/Reserve.ts"
import { expect, it } from "vitest"
import { type Disk, readWhole } from "../../../src/io/disk/Disk.ts"
import { make } from "../../../src/io/disk/DiskMemory.ts"

const MIB = 1 << 20
const WHOLE = 12 * MIB

/** A disk that has `free` bytes in addition to the reserve. */
const diskWith = (free: () => number): Disk["Service"] => ({
  ...make(),
  space: () => ({ totalBytes: 1000 * MIB, usableBytes: free() })
})

it("the reserve grows while there is space, and successive starts on a full disk draw on it", () => {
  let free = 100 * MIB
  const disk = diskWith(() => free)
  const grow = () => {
    const slice = openReserve(disk, "/data/wal", MIB, WHOLE)
    slice?.file.allocate(slice.position, slice.length)
    slice?.file.close()
    return slice !== undefined
  }
  let slices = 0
  while (grow()) slices++
  expect(slices).toBe(12)
  expect(freeSpaceForStartup(disk, "/data/wal")).toBe(0)
  free = 0
  expect(leavesSpace(disk, "/data/wal", 1)).toBe(false)
  expect([1, 2, 3, 4].map(() => freeSpaceForStartup(disk, "/data/wal"))).toEqual([
    START_BYTES,
    START_BYTES,
    START_BYTES,
    0
  ])
  expect(grow()).toBe(false)
  free = START_BYTES + MIB
  expect(grow()).toBe(true)
})

it("a directory without a reserve starts as it is", () => {
  const disk = diskWith(() => 0)
  expect(freeSpaceForStartup(disk, "/data/wal")).toBe(0)
  expect(disk.exists("/data/wal/reserve")).toBe(false)
})

it("the space check trusts an earlier answer only briefly, and only if there was plenty of space", () => {
  let [free, micros] = [100 * MIB, 0]
  const check = makeSpaceCheck({ ...diskWith(() => free), nowMicros: () => micros }, "/data")
  expect(check(MIB)).toBe(true)
  free = START_BYTES
  expect(check(MIB)).toBe(false)
  free = 4096 * MIB
  expect(check(MIB)).toBe(true)
  free = START_BYTES
  expect(check(MIB)).toBe(true)
  micros = 100_000
  expect(check(MIB)).toBe(false)
})

it.each([0, 2.5 * MIB, 4 * MIB])("a reserve with %i bytes of zeros ends up incompressible", async (zeroBytes) => {
  const disk = { ...diskWith(() => 100 * MIB), incompressible: (length: number) => randomBytes(length) }
  disk.open("/data/wal/reserve", "create").allocate(0, zeroBytes)
  const next = () => openReserve(disk, "/data/wal", MIB, 4 * MIB)
  for (let slice = next(); slice !== undefined; slice = next()) {
    const { promise, resolve } = Promise.withResolvers()
    fillReserve(disk, slice, resolve)
    expect(await promise).toBeUndefined()
  }
  const bytes = readWhole(disk, "/data/wal/reserve")
  expect(bytes.length).toBe(4 * MIB)
  expect(gzipSync(bytes).length).toBeGreaterThan(4 * MIB)
})
