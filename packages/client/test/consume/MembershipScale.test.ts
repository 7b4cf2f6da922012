import { expect, it } from "vitest"
import { COMMIT_INTERVAL_MS, Membership } from "../../src/consume/Membership.ts"

const PARTITIONS = Array.from({ length: 10_000 }, (_, partition) => partition)
const positionsAt = (offset: number) => PARTITIONS.map((partition) => ({ partition, offset }))

function running(): Membership {
  const member = new Membership()
  member.heard({ epoch: 1, intervalMs: 5_000, assigned: PARTITIONS }, { owned: [], atMs: 0 }, 0)
  member.heard({ epoch: 1, intervalMs: 5_000, assigned: undefined }, { owned: PARTITIONS, atMs: 0 }, 0)
  member.located(positionsAt(0))
  member.takeOrders()
  return member
}

it("ends a wait once per commit, however many partitions finish a record", () => {
  const member = running()
  for (const offset of [1, 2]) {
    const nowMs = offset * COMMIT_INTERVAL_MS
    expect(PARTITIONS.filter((partition) => member.finish(partition, offset))).toEqual([0])
    expect(member.next(nowMs)).toEqual({ _tag: "Commit", epoch: 1, positions: positionsAt(offset) })
    member.committed(positionsAt(offset), nowMs)
  }
})

it("leaves with 10,000 partitions that are released one by one", () => {
  const member = running()
  member.leave()
  expect(member.takeOrders()).toHaveLength(PARTITIONS.length)
  const steps = PARTITIONS.map((partition) => {
    member.release(partition)
    return member.next(0)._tag
  })
  expect(steps).toEqual([...Array(PARTITIONS.length - 1).fill("Wait"), "Leave"])
})
