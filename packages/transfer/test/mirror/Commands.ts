/** Runs the work of the two commands in this process, with short pauses. */
import { Clock, Effect, Fiber } from "effect"
import { expect } from "vitest"
import { runningClock, waitingMs } from "../../../../test/support/Time.ts"
import { type CutoverOptions, cutover } from "../../src/mirror/cutover/Cutover.ts"
import { type FollowOptions, follow } from "../../src/mirror/Follow.ts"
import type { Mirror, Progress } from "../../src/mirror/state/Mirror.ts"
import { type Pair, run } from "./Pair.ts"

export const startMirror = (mirror: Mirror, options: Partial<FollowOptions> = {}) => {
  const reports: Array<Progress> = []
  const following = follow(mirror, { followers: [], tickMs: 30, report: (one) => reports.push(one), ...options })
  const fiber = Effect.runFork(Effect.provideService(following, Clock.Clock, runningClock(waitingMs)))
  const stop = () => run(Fiber.interrupt(fiber))
  const latest = () => fiber.pollUnsafe() ?? reports.at(-1)
  const until = (expected: object) => expect.poll(latest, { interval: 10 }).toMatchObject(expected)
  return {
    reports,
    stop,
    [Symbol.asyncDispose]: stop,
    until,
    caughtUp: () => until({ isCaughtUp: true, lag: 0, unverified: 0, problems: [] }),
    reported: (problem: RegExp) => until({ problems: expect.arrayContaining([expect.stringMatching(problem)]) })
  }
}

/** Runs a mirror until it has saved that everything is verified. */
export const mirrorOnce = async (pair: Pair) => {
  await using running = startMirror(await pair.open())
  await running.caughtUp()
}

export const cutOver = (mirror: Mirror, options: Partial<CutoverOptions> = {}) =>
  run(cutover(mirror, { followers: [], idleMs: 0, inform: () => {}, ...options }))

export const contents = async (broker: Pair["source"], topic: string) => ({
  records: await broker.topic(topic).records(),
  offsets: await broker.topic(topic).offsets()
})

export const expectSame = async ({ source, target }: Pair, topic: string) =>
  expect.poll(() => contents(target, topic), { interval: 10 }).toEqual(await contents(source, topic))

/** Writes each value as its own batch. */
export const write = async (broker: Pair["source"], topic: string, ...values: Array<string>) => {
  for (const value of values) await broker.produce(topic, { key: value, value, partition: 0 })
}
