import * as fc from "fast-check"
import { expect, it } from "vitest"
import type { Assignment } from "../../../src/group/assignor/Assignor.ts"
import { simpleAssignor } from "../../../src/group/assignor/SimpleAssignor.ts"

type Members = ReadonlyArray<readonly [id: number, topics: ReadonlyArray<number>]>

const assign = (counts: ReadonlyArray<number>, members: Members, last: Assignment = new Map()): Assignment =>
  simpleAssignor({
    topics: new Map(counts.map((partitions, at) => [`t${at}`, { topicId: `t${at}`, name: `t${at}`, partitions }])),
    members: members.map(([id, topics]) => ({
      memberId: `m${id}`,
      instanceId: null,
      topicIds: new Set(topics.map((at) => `t${at}`)),
      last: last.get(`m${id}`) ?? new Map()
    }))
  })

const sharesOf = (assignment: Assignment): Array<Array<string>> =>
  Array.from(assignment.values(), (topics) => [...topics].flatMap(([id, numbers]) => numbers.map((n) => `${id}-${n}`)))

const partitionsOf = (counts: ReadonlyArray<number>): Array<string> =>
  counts.flatMap((length, at) => Array.from({ length }, (_, n) => `t${at}-${n}`))

const count = fc.integer({ min: 1, max: 7 })
const ids = fc.uniqueArray(fc.nat(30), { minLength: 1, maxLength: 25, size: "max" })

it("balances members and partitions after any change, and then keeps the result", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.array(count, { minLength: 1, maxLength: 3 }), ids)), (history) => {
      let last: Assignment = new Map()
      for (const [counts, present] of history) {
        const members: Members = present.map((id) => [id, [...counts.keys()]])
        last = assign(counts, members, last)
        const all = partitionsOf(counts)
        const shares = sharesOf(last)
        const sizes = shares.map((share) => new Set(share).size)
        expect(shares.map((share) => share.length)).toEqual(sizes)
        expect(shares.flat().sort()).toEqual(
          all.flatMap((one) => Array(Math.ceil(members.length / all.length)).fill(one))
        )
        expect(Math.min(...sizes)).toBeGreaterThanOrEqual(Math.max(1, Math.max(...sizes) - 1))
        expect(assign(counts, members.toReversed(), last)).toEqual(last)
      }
    })
  )
})

it("moves partitions only to a new member, while there are enough for everyone", () => {
  let last: Assignment = new Map()
  for (let length = 1; length <= 17; length++) {
    const before = sharesOf(last)
    last = assign(
      [8, 9],
      Array.from({ length }, (_, id) => [10 + id, [0, 1]]),
      last
    )
    for (const [at, share] of before.entries()) expect(share).toEqual(expect.arrayContaining(sharesOf(last)[at]!))
  }
})

it("gives members with different subscriptions a part of each of their topics, and nothing else", async () => {
  await fc.assert(
    fc.property(fc.tuple(count, count, count), fc.array(fc.array(fc.subarray([0, 1, 2]))), (counts, history) => {
      let last: Assignment = new Map()
      for (const subscriptions of history) {
        const members = [...[[0, 1], [2], ...subscriptions].entries()]
        last = assign(counts, members, last)
        expect([...new Set(sharesOf(last).flat())].sort()).toEqual(partitionsOf(counts))
        expect(members.map(([id]) => [...last.get(`m${id}`)!.keys()])).toEqual(
          members.map(([, topics]) => topics.map((at) => `t${at}`))
        )
      }
    })
  )
})
