import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Batches } from "@chronik-effect/core/proposer/Batches.ts"
import { type Waiter, WaiterQueue } from "@chronik-effect/core/proposer/WaiterQueue.ts"
import { describe, expect, it } from "vitest"

class Told {
  readonly calls: Array<readonly [endOffset: number, errorCode: number]> = []
  readonly #batches = new Batches()
  readonly queue = new WaiterQueue<Waiter>(this.#batches)

  constructor() {
    this.#batches.open(1, 0)
  }

  append(endOffset: number, complete = (errorCode: ErrorCode) => void this.calls.push([endOffset, errorCode])): Waiter {
    this.#batches.add()
    return { endOffset, isPatient: false, batch: undefined, complete }
  }
}

describe("WaiterQueue", () => {
  it("completes in order of offsets, up to the one given and no further", () => {
    const told = new Told()
    const { queue } = told
    for (const end of [1, 3, 7]) queue.push(told.append(end))
    queue.completeBelow(2)
    expect(told.calls).toEqual([[1, 0]])
    queue.completeBelow(7)
    expect(told.calls).toEqual([
      [1, 0],
      [3, 0],
      [7, 0]
    ])
    expect(queue.size).toBe(0)
  })

  it("lets a duplicate wait for its neighbor, and completes it with the neighbor", () => {
    const told = new Told()
    const { queue } = told
    for (const end of [5, 9]) queue.push(told.append(end))
    queue.pushDuplicate(told.append(5))
    queue.completeBelow(5)
    expect(told.calls).toEqual([[5, 0]])
    queue.completeBelow(9)
    expect(told.calls).toEqual([
      [5, 0],
      [9, 0],
      [5, 0]
    ])
  })

  it("gives the error of a commit to the appends below it, duplicates included, and not to later ones", () => {
    const told = new Told()
    const { queue } = told
    queue.push(told.append(1))
    queue.pushDuplicate(told.append(1))
    queue.push(told.append(2))
    queue.completeBelow(1, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
    queue.completeBelow(2)
    expect(told.calls).toEqual([
      [1, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND],
      [1, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND],
      [2, ErrorCode.NONE]
    ])
  })

  it("fails all that wait, once", () => {
    const told = new Told()
    const { queue } = told
    for (const end of [1, 2]) queue.push(told.append(end))
    queue.failAll(ErrorCode.KAFKA_STORAGE_ERROR)
    queue.failAll(ErrorCode.KAFKA_STORAGE_ERROR)
    queue.completeBelow(10)
    expect(told.calls).toEqual([
      [1, ErrorCode.KAFKA_STORAGE_ERROR],
      [2, ErrorCode.KAFKA_STORAGE_ERROR]
    ])
  })

  it("fails the current waiters, but not those that start waiting as a result", () => {
    const told = new Told()
    const { queue } = told
    // A leader that has started its next epoch accepts the same records again immediately.
    const again = told.append(1, () => void queue.push(told.append(8)))
    queue.push(again)
    queue.push(told.append(7))
    queue.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect(told.calls).toEqual([[7, ErrorCode.NOT_LEADER_OR_FOLLOWER]])
    queue.completeBelow(8)
    expect(told.calls.at(-1)).toEqual([8, ErrorCode.NONE])
  })

  it("can be failed again by a waiter that is being failed", () => {
    const told = new Told()
    const { queue } = told
    queue.push(told.append(1, () => void queue.failAll(ErrorCode.KAFKA_STORAGE_ERROR)))
    queue.push(told.append(2))
    queue.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect(told.calls).toEqual([[2, ErrorCode.KAFKA_STORAGE_ERROR]])
  })

  it("keeps its order while its ring grows and wraps", () => {
    const random = new Prng(5)
    const told = new Told()
    const { queue } = told
    let pushed = 0
    let completed = 0
    for (let round = 0; round < 500; round++) {
      for (let i = random.below(20); i > 0; i--) queue.push(told.append(++pushed))
      completed = Math.min(pushed, completed + random.below(20))
      queue.completeBelow(completed)
      expect(queue.size).toBe(pushed - completed)
    }
    expect(told.calls.map(([end]) => end)).toEqual(Array.from({ length: completed }, (_, i) => i + 1))
  })

  it("accepts a push from a waiter that is being notified", () => {
    const told = new Told()
    const { queue } = told
    const again = told.append(1, () => void queue.push(told.append(2)))
    queue.push(again)
    queue.completeBelow(2)
    expect(told.calls).toEqual([[2, 0]])
  })
})
