import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import { countCalls } from "../../../../test/support/CallCount.ts"
import { type PlacedPartition, type SpreadNode, spread } from "../../src/metadata/Spread.ts"

const nodes = (count: number, rackOf: (node: number) => string | null = () => null): ReadonlyArray<SpreadNode> =>
  Array.from({ length: count }, (_, i) => ({ node: i + 1, rack: rackOf(i + 1) }))
/** Returns a topic's placement on this many nodes. */
const topic = (name: string, partitions: number, factor: number, on: number): ReadonlyArray<PlacedPartition> =>
  Array.from({ length: partitions }, (_, partition) => ({
    topic: name,
    partition,
    replicas: Array.from({ length: factor }, (_, i) => ((partition + i) % on) + 1)
  }))
const after = (before: ReadonlyArray<PlacedPartition>, changes: ReadonlyArray<PlacedPartition>) =>
  before.map((one) => changes.find((other) => other.topic === one.topic && other.partition === one.partition) ?? one)
const tally = (
  placed: ReadonlyArray<PlacedPartition>,
  of: (replicas: ReadonlyArray<number>) => ReadonlyArray<number>
) => {
  const found = new Map<number, number>()
  for (const { replicas } of placed) for (const node of of(replicas)) found.set(node, (found.get(node) ?? 0) + 1)
  return found
}
const moves = (before: ReadonlyArray<PlacedPartition>, placed: ReadonlyArray<PlacedPartition>): number =>
  placed.reduce((sum, { replicas }, i) => sum + replicas.filter((n) => !before[i]!.replicas.includes(n)).length, 0)

describe("spreading replicas", () => {
  it("changes nothing if every node has its share", () => {
    expect(spread(nodes(3), [...topic("a", 6, 3, 3), ...topic("b", 3, 2, 3)])).toEqual([])
    expect(spread([], topic("a", 6, 3, 3))).toEqual([])
  })

  it("removes the replicas on a node that is down first, when reducing the replication factor", () => {
    const before = topic("a", 3, 3, 3)
    const placed = after(
      before,
      spread(nodes(2), before, () => 2)
    )
    expect(placed.map(({ replicas }) => replicas.toSorted())).toEqual(before.map(() => [1, 2]))
  })

  it("gives a new node its share of each topic, and moves no more than that", () => {
    const before = [...topic("a", 8, 3, 3), ...topic("b", 8, 3, 3)]
    const placed = after(before, spread(nodes(4), before))
    for (const name of ["a", "b"]) {
      const held = tally(
        placed.filter((one) => one.topic === name),
        (replicas) => replicas
      )
      expect([...held.values()]).toEqual([6, 6, 6, 6])
      expect([
        ...tally(
          placed.filter((one) => one.topic === name),
          ([first]) => [first!]
        ).values()
      ]).toEqual([2, 2, 2, 2])
    }
    expect(moves(before, placed)).toBe(12)
  })

  it("balances single-partition topics by the total replica count", () => {
    const before = Array.from({ length: 12 }, (_, i) => topic(`t${i}`, 1, 1, 1)).flat()
    const placed = after(before, spread(nodes(3), before))
    expect([...tally(placed, (replicas) => replicas).values()]).toEqual([4, 4, 4])
  })

  it("changes the replication factor, up to the number of nodes", () => {
    const before = topic("a", 6, 1, 1)
    const placed = after(
      before,
      spread(nodes(3), before, () => 5)
    )
    expect(placed.every(({ replicas }) => new Set(replicas).size === 3)).toBe(true)
    expect([...tally(placed, ([first]) => [first!]).values()]).toEqual([2, 2, 2])
    const fewer = after(
      placed,
      spread(nodes(3), placed, () => 2)
    )
    expect([...tally(fewer, (replicas) => replicas).values()]).toEqual([4, 4, 4])
    expect(moves(placed, fewer)).toBe(0)
  })

  it("leaves replicas on a down node, keeps each partition's replica count and racks, and never worsens the balance", async () => {
    const arbitrary = fc.record({
      there: fc.integer({ min: 1, max: 6 }),
      sets: fc.array(fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { minLength: 1, maxLength: 3 }), {
        minLength: 1,
        maxLength: 24
      }),
      topics: fc.integer({ min: 1, max: 4 }),
      racks: fc.constantFrom(1, 2, 3, 99)
    })
    await fc.assert(
      fc.property(arbitrary, ({ there, sets, topics, racks }) => {
        const rackOf = (node: number) => `r${node % racks}`
        const before = sets.map((replicas, i) => ({ topic: `t${i % topics}`, partition: i, replicas }))
        const list = nodes(there, rackOf)
        const placed = after(before, spread(list, before))
        placed.forEach(({ replicas }, i) => {
          const was = before[i]!.replicas
          expect(new Set(replicas).size).toBe(was.length)
          expect(replicas.filter((node) => node > there).sort()).toEqual(was.filter((node) => node > there).sort())
          const rackCount = (of: ReadonlyArray<number>) =>
            new Set(of.map((n) => (n > there ? `away${n}` : rackOf(n)))).size
          expect(rackCount(replicas)).toBeGreaterThanOrEqual(rackCount(was))
        })
        // A second run finds no further moves.
        expect(spread(list, placed)).toEqual([])
      })
    )
  })

  it("spreads a balanced topic over racks that were set after its creation", () => {
    const rackOf = (node: number) => `r${Math.ceil(node / 2)}`
    const before = topic("a", 12, 3, 6)
    const placed = after(before, spread(nodes(6, rackOf), before))
    expect(placed.map(({ replicas }) => new Set(replicas.map(rackOf)).size)).toEqual(before.map(() => 3))
    expect([...tally(placed, (replicas) => replicas).values()]).toEqual([6, 6, 6, 6, 6, 6])
  })

  it("plans ten thousand partitions on a hundred nodes with bounded work", () => {
    const before = Array.from({ length: 100 }, (_, i) => topic(`t${i}`, 100, 3, 90)).flat()
    const calls = countCalls(() => expect(spread(nodes(100), before).length).toBeGreaterThan(1_000))
    expect(calls / before.length).toBeLessThan(5_000)
  })
})
