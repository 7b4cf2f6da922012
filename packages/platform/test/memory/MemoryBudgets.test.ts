import { expect, it } from "vitest"
import { divideHeap, divideMemory } from "../../src/memory/MemoryBudgets.ts"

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

it.for([
  [64, 32, 32_768],
  [1024, 512, 131_072],
  [1024, 4096, 131_072],
  [24_576, 4096, 1_048_576]
] as const)("with %d MiB and a heap of %d MiB, fetches may keep %d partitions", ([mib, heapMib, count]) => {
  expect(divideHeap(mib * MIB, heapMib * MIB, false).fetchTargets).toBe(count)
})
