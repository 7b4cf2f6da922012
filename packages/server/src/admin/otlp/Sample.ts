/** A random sample of all requests. Unlike the slowest and the newest requests, it shows typical latency. */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Recorded, Recorder } from "../../observe/Recorder.ts"

/** The maximum sample size per export. */
const KEPT_MAX = 1_000

export interface Sample {
  /** Returns the requests sampled since the last call. */
  readonly drain: () => ReadonlyArray<Recorded>
  readonly stop: () => void
}

export const sampleOf = (recorder: Pick<Recorder, "listen" | "last">, share: number, random: Prng): Sample => {
  const kept: Array<Recorded> = []
  let drawn = 0
  const stop = recorder.listen(() => {
    if (!random.chance(share)) return
    // Reservoir sampling: each request has the same chance to stay, so the start of a period is not overrepresented.
    const place = drawn++ < KEPT_MAX ? kept.length : random.below(drawn)
    if (place < KEPT_MAX) kept[place] = recorder.last(1)[0]!
  })
  return {
    stop,
    drain: () => {
      drawn = 0
      return kept.splice(0)
    }
  }
}
