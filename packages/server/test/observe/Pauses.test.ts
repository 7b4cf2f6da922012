import { LoopWatch } from "@chronik-effect/server/observe/LoopWatch.ts"
import { PauseRing, Pauses } from "@chronik-effect/server/observe/Pauses.ts"
import { expect, it, vi } from "vitest"
import { IN_TIME } from "../../../../test/support/Time.ts"

const MS = 1_000

it("names what overlaps a time, in order, and forgets the oldest", () => {
  const ring = new PauseRing()
  const pauses = new Pauses(ring)
  ring.add("garbage-collection", 100 * MS, 110 * MS)
  ring.add("event-loop", 100 * MS, 104 * MS)
  pauses.disk(50 * MS, 90 * MS)
  expect(pauses.between(0, 1_000 * MS)).toEqual([
    { kind: "disk", fromMicros: 50 * MS, toMicros: 90 * MS },
    { kind: "garbage-collection", fromMicros: 100 * MS, toMicros: 110 * MS }
  ])
  expect(pauses.between(90 * MS, 100 * MS)).toEqual([])
  for (let i = 0; i < 2_000; i++) ring.add("garbage-collection", i * 1_000 * MS, (i * 1_000 + 10) * MS)
  expect(pauses.between(99 * MS, 100_000 * MS)).toEqual([])
  expect(pauses.between(1_999_000 * MS, 2_000_000 * MS)).toHaveLength(1)
})

it("a disk that responded while the event loop was stalled is not blamed for the stall", () => {
  const ring = new PauseRing()
  const pauses = new Pauses(ring)
  ring.add("event-loop", 103 * MS, 300 * MS)
  pauses.disk(100 * MS, 301 * MS)
  expect(pauses.between(0, 400 * MS).map(({ kind }) => kind)).toEqual(["event-loop"])
  ring.add("event-loop", 700 * MS, 800 * MS)
  pauses.disk(500 * MS, 800 * MS)
  expect(pauses.between(450 * MS, 900 * MS)).toEqual([
    { kind: "disk", fromMicros: 500 * MS, toMicros: 700 * MS },
    { kind: "event-loop", fromMicros: 700 * MS, toMicros: 800 * MS }
  ])
})

it("the event loop is monitored while there is work, and a stall is detected", async () => {
  const watch = new LoopWatch()
  expect(watch.isRunning).toBe(false)
  watch.touch()
  await vi.waitFor(() => expect(watch.delays.count).toBeGreaterThan(0), IN_TIME)
  const from = performance.now()
  while (performance.now() - from < 60);
  await vi.waitFor(() => {
    const [pause] = watch.pauses.between(from * MS, (from + 60) * MS).filter(({ kind }) => kind === "event-loop")
    expect(pause!.toMicros - pause!.fromMicros).toBeGreaterThan(50 * MS)
  }, IN_TIME)
  await vi.waitFor(() => expect(watch.isRunning).toBe(false), IN_TIME)
})
