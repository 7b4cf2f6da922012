import { Sender, WINDOW_BYTES } from "@chronik-effect/core/proposer/Sender.ts"
import { expect, it } from "vitest"

const BYTES = 100

/** Sends requests at the given times, answers all of them 300 µs after the last, and marks the patient ones with "+". */
const round = (sender: Sender, timesMicros: ReadonlyArray<number>, bytes = BYTES): string => {
  const marks = timesMicros.map((micros) => (sender.requested(micros, bytes) ? "+" : "-"))
  for (const _ of timesMicros) sender.answered(timesMicros.at(-1)! + 300, bytes)
  return marks.join("")
}

/** Returns a sender that has had its last response at time 0. */
const known = (): Sender => {
  const sender = new Sender()
  round(sender, [-300])
  return sender
}

it("a sender that waits for each response never lets a batch wait, however long it pauses", () => {
  const sender = known()
  expect([10, 500, 3_000, 50_000].map((micros) => round(sender, [micros])).join("")).toBe("----")
})

it("neither do senders that share a connection and react to their responses", () => {
  const sender = known()
  for (const from of [0, 1_000, 2_000])
    expect(round(sender, [from + 100, from + 200, from + 300, from + 500, from + 700])).toBe("-----")
})

it("neither do they if their window never empties", () => {
  const sender = known()
  for (let i = 0; i < 3; i++) sender.requested(0, BYTES)
  for (let micros = 300; micros < 6_000; micros += 300) {
    expect(sender.requested(micros, BYTES), `at ${micros} µs`).toBe(false)
    sender.answered(micros + 100, BYTES)
  }
})

it("a burst after a pause is no stream", () => {
  expect(round(known(), [5_000, 5_010, 5_020, 5_030])).toBe("----")
})

it("neither is a burst whose rest the node reads after pausing the connection", () => {
  const sender = known()
  sender.requested(100, BYTES)
  expect([5_000, 5_010, 5_020].map((micros) => sender.requested(micros, BYTES, 5_000))).toEqual([false, false, false])
})

it("a few overlapping requests are no stream", () => {
  expect(round(known(), [1_000, 2_000, 3_000])).toBe("---")
})

it("a streaming sender lets batches wait until its window is full", () => {
  const sender = known()
  expect(round(sender, [600, 800, 1_200, 1_600])).toBe("---+")
  expect(round(sender, [2_000, 2_400, 2_800, 3_200, 3_600, 4_000])).toBe("++++--")
  expect(round(sender, [4_400, 4_800, 5_200], WINDOW_BYTES / 2)).toBe("+--")
})

it("a sender is held for 20 ms after it has stopped streaming", () => {
  const sender = known()
  round(sender, [400, 800, 1_200, 1_600])
  expect(round(sender, [21_000]) + round(sender, [21_600])).toBe("+-")
})

it("rejects a response without a request", () => {
  expect(() => new Sender().answered(0, BYTES)).toThrow("each request must be answered once")
})
