import { expect, it } from "vitest"
import { divideMemory } from "../../src/memory/MemoryBudgets.ts"

const MIB = 2 ** 20

it("gives a host with 2 GiB the full budgets", () => {
  expect(divideMemory(2048 * MIB)).toMatchObject({
    requestBytes: 256 * MIB,
    responseBytes: 256 * MIB,
    registryBodyBytes: 64 * MIB,
    ringChunks: 5,
    leasedRingChunks: 4,
    readBuffers: 16,
    indexBytes: 24 * MIB,
    cleanerBytes: 128 * MIB,
    replicationBytes: 64 * MIB,
    garbageBytes: Number.POSITIVE_INFINITY
  })
})

it.each([64, 256])("leaves room for the largest batch with %d MiB", (mib) => {
  const budgets = divideMemory(mib * MIB)
  expect(budgets).toMatchObject({ requestBytes: 32 * MIB, responseBytes: 32 * MIB, ringChunks: 2 })
  expect(budgets.replicationBytes).toBeGreaterThan(16 * MIB)
})

it("limits the partitions of fetches by memory", () => {
  expect([256, 1024, 4096].map((mib) => divideMemory(mib * MIB).fetchTargets)).toEqual([32_768, 131_072, 262_144])
})
