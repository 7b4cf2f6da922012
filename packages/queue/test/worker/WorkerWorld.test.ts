import { expect, it } from "vitest"
import { WorkerWorld } from "./WorkerWorld.ts"

it("workers lose no job, start none early and bound their repeats, with a fault at any step", () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 1_000; seed++) {
    const world = new WorkerWorld(seed)
    expect(() => world.run(), `seed ${seed}`).not.toThrow()
    for (const event of world.seen) seen.add(event)
  }
  expect([...seen]).toEqual(
    expect.arrayContaining([
      "Hold",
      "StoreLetter",
      "StoreRetry",
      "blocked",
      "declined",
      "declined for free",
      "failed stream",
      "read ahead",
      "repeated",
      "rescued",
      "postponed at a stop"
    ])
  )
})
