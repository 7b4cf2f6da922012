/** Slices that end after a number of steps, so that they are the same on every host. */

import { SLICE_MICROS_MIN, SliceQueue } from "@chronik-effect/core/base/SliceQueue.ts"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"

/** The clock advances only when it is read, and a step reads it once. A slice has about `steps` steps. */
export const countedSlices = (steps: number, afterNextPoll: (callback: () => void) => void): SliceQueue => {
  let reads = 0
  return new SliceQueue(() => (reads++ * SLICE_MICROS_MIN) / steps, afterNextPoll)
}

/** Gives this process such slices, and calls `betweenSlices` after each. Returns a function that undoes it. */
export const installCountedSlices = (steps: number, betweenSlices: () => void = () => {}): (() => void) => {
  const slices = countedSlices(steps, (callback) =>
    setImmediate(() => {
      betweenSlices()
      callback()
    })
  )
  const before = installRuntime({ ...runtime, slices: () => slices })
  return () => void installRuntime(before)
}
