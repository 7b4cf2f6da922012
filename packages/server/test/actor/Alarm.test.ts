import { Alarm } from "@chronik-effect/server/actor/Alarm.ts"
import type { Deadline, Deadlines } from "@chronik-effect/server/actor/Deadlines.ts"
import { expect, it } from "vitest"

/** A clock whose single deadline fires when the test triggers it. */
const makeClock = () => {
  const clock = { nowMs: 0, goOff: () => {} }
  const deadlines = {
    add: (_: number, expired: () => void) => {
      clock.goOff = expired
      return {} as Deadline
    },
    remove: () => {
      clock.goOff = () => {}
    }
  } as unknown as Deadlines["Service"]
  return { clock, deadlines }
}

it("fires immediately if on time, and after pending events if late", async () => {
  const { clock, deadlines } = makeClock()
  const told: Array<string> = []
  const alarm = new Alarm(
    deadlines,
    () => clock.nowMs,
    () => told.push(`rings at ${clock.nowMs}`)
  )
  alarm.set(100)
  clock.nowMs = 101
  clock.goOff()
  expect(told).toEqual(["rings at 101"])

  alarm.set(200)
  clock.nowMs = 900
  clock.goOff()
  // An owner that receives a message in between resets the alarm as usual, and the alarm is still checked.
  alarm.set(1_000)
  told.push("a message")
  await new Promise((next) => setImmediate(next))
  expect(told.slice(1)).toEqual(["a message", "rings at 900"])
})

it("does not fire after a stop, however late it was", async () => {
  const { clock, deadlines } = makeClock()
  const alarm = new Alarm(
    deadlines,
    () => clock.nowMs,
    () => expect.unreachable("it was stopped")
  )
  alarm.set(100)
  clock.nowMs = 900
  clock.goOff()
  alarm.stop()
  await new Promise((next) => setImmediate(next))
})
