import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { scrubStart } from "@chronik-effect/core/log/ScrubStart.ts"
import { expect, it } from "vitest"

const MINUTE_MS = 60_000

it("the scrub reads everything within four times the length of a pass, however often the node restarts", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Prng(seed)
    // Each file takes a minute.
    const files = 61 + random.below(2_000)
    const read = new Set<number>()
    const first = 30_000_000 + random.below(100_000)
    for (let minute = first; minute < first + 4 * files;) {
      const start = Math.floor(files * scrubStart(files * MINUTE_MS, minute * MINUTE_MS))
      const upMinutes = 5 + random.below(55)
      for (let i = 0; i < upMinutes; i++) read.add((start + i) % files)
      minute += upMinutes + random.below(upMinutes)
    }
    expect(read.size, `seed ${seed}`).toBe(files)
  }
})
