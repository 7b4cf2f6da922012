import * as fc from "fast-check"
import { expect, test } from "vitest"
import { hasPartition, partitionSet, union } from "../../src/transaction/PartitionSet.ts"

const topics = fc.array(fc.tuple(fc.constantFrom("a", "b", "c"), fc.array(fc.nat({ max: 20 }))))

test("a union holds the partitions of both sets in order, and is the same set if nothing is new", async () => {
  await fc.assert(
    fc.property(topics, topics, (some, others) => {
      const [set, added] = [partitionSet(some), partitionSet(others)]
      const both = union(set, added)
      expect(both).toEqual(partitionSet([...some, ...others]))
      expect(union(both, added)).toBe(both)
      for (const topic of ["a", "b", "d"]) {
        for (let partition = -1; partition <= 21; partition++) {
          expect(hasPartition(both, topic, partition)).toBe(both.get(topic)?.includes(partition) ?? false)
        }
      }
    })
  )
})

test("a million partitions join and are looked up, which would time out with a linear search", () => {
  const all = Array.from({ length: 1_000_000 }, (_, i) => i)
  const set = partitionSet([["t", all.filter((i) => i % 2 === 0)]])
  const both = union(set, partitionSet([["t", all]]))
  expect(both.get("t")?.length).toBe(1_000_000)
  expect(all.every((partition) => hasPartition(both, "t", partition))).toBe(true)
})
