/**
 * Measures the longest event-loop tick of a broker, which loads this module with `node --import`. It records the CPU
 * time that the event loop uses between two calls of a 1 ms timer, so the result is up to 1 ms too high. Time spent
 * waiting for a core does not count. Some kernels count CPU time in steps of 4 ms.
 *
 * The output goes to the file named by `LONGEST_TURN_FILE`, one line per second: the time in ms, and the longest tick
 * in ms.
 */
import { appendFileSync } from "node:fs"

export interface SecondOfTicks {
  readonly at: number
  readonly longestMs: number
}

export const readTicks = (text: string): ReadonlyArray<SecondOfTicks> =>
  text
    .trim()
    .split("\n")
    .map((line) => {
      const [at, longestMs] = line.split(" ").map(Number)
      return { at: at!, longestMs: longestMs! }
    })

export const usedMs = (): number => {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

const file = process.env.LONGEST_TURN_FILE
if (file !== undefined) {
  // The broker's worker threads and child processes must not measure themselves.
  delete process.env.LONGEST_TURN_FILE
  let last = usedMs()
  let longest = 0
  setInterval(() => {
    const now = usedMs()
    longest = Math.max(longest, now - last)
    last = now
  }, 1).unref()
  setInterval(() => {
    appendFileSync(file, `${Date.now()} ${longest.toFixed(2)}\n`)
    longest = 0
    last = usedMs()
  }, 1_000).unref()
}
