import { expect, it } from "@effect/vitest"
import { Effect, Fiber } from "effect"
import { NextRound, WITHDRAWN, Withdrawals } from "../../src/produce/Withdrawals.ts"

it("a round that is never taken forgets its withdrawn items, and keeps the order of the others", () => {
  let lengthMax = 0
  const round = new NextRound<{ readonly index: number; readonly isWithdrawn: boolean }>((items) => {
    lengthMax = Math.max(lengthMax, items.length)
    return items.filter(({ isWithdrawn }) => !isWithdrawn)
  })
  for (let index = 0; index < 100_000; index++) round.add({ index, isWithdrawn: index % 100 !== 0 })
  expect(round.take().map(({ index }) => index)).toEqual(Array.from({ length: 1_000 }, (_, index) => 100 * index))
  expect(lengthMax).toBeLessThanOrEqual(2_000)
  expect(round.isEmpty).toBe(true)
})

it("sweeps seldom while all items are wanted, and keeps an item that a sweep adds", () => {
  let sweeps = 0
  const round = new NextRound<{ readonly index: number; readonly isWithdrawn: boolean }>((items) => {
    if (sweeps++ === 0) round.add({ index: -1, isWithdrawn: false })
    return [...items]
  })
  for (let index = 0; index < 5_000; index++) round.add({ index, isWithdrawn: false })
  expect([sweeps, round.isEmpty]).toEqual([3, false])
  expect(round.take().findIndex(({ index }) => index === -1)).toBe(1_024)
})

it.effect("ends each piece of work once all of its items are withdrawn, but never inside the withdrawal", () =>
  Effect.gen(function* () {
    const withdrawals = new Withdrawals()
    withdrawals.note()
    const items = [{ isWithdrawn: false }, { isWithdrawn: false }]
    const start = (own: typeof items) =>
      Effect.forkChild(Effect.flip(withdrawals.whileWanted(own, Effect.never)), { startImmediately: true })
    const [one, both] = [yield* start(items.slice(1)), yield* start(items)]
    const withdraw = (at: number): void => {
      items[at]!.isWithdrawn = true
      withdrawals.note()
    }
    withdraw(1)
    expect(one.pollUnsafe()).toBeUndefined()
    expect(yield* Fiber.join(one)).toBe(WITHDRAWN)
    expect(yield* withdrawals.whileWanted(items, Effect.succeed("sent"))).toBe("sent")
    expect(both.pollUnsafe()).toBeUndefined()
    withdraw(0)
    expect(yield* Fiber.join(both)).toBe(WITHDRAWN)
  })
)
