/** A share of all requests, drawn by chance: unlike the slowest and the newest, they show how requests usually go. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Recorded, Recorder } from "../../observe/Recorder.ts"

/** Between two deliveries. */
const KEPT_MAX = 1_000

export interface Sample {
  /** Those since the last time. */
  readonly take: () => ReadonlyArray<Recorded>
  readonly stop: () => void
}

export const sampleOf = (recorder: Pick<Recorder, "listen" | "last">, share: number, random: Prng): Sample => {
  const kept: Array<Recorded> = []
  let drawn = 0
  const stop = recorder.listen(() => {
    if (!random.chance(share)) return
    // Of too many each has the same chance to stay, so that the first moments of a period do not stand for all of it.
    const place = drawn++ < KEPT_MAX ? kept.length : random.below(drawn)
    if (place < KEPT_MAX) kept[place] = recorder.last(1)[0]!
  })
  return {
    stop,
    take: () => {
      drawn = 0
      return kept.splice(0)
    }
  }
}
