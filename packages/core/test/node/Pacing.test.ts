import { expect, it } from "vitest"
import { FAST_MS, INFLIGHT_MAX, Pacing, WAIT_MS_MAX } from "../../src/node/Pacing.ts"

const LOAD_BATCHES_MIN = 8

/** In-flight requests to node 2, for one log that node 2 has confirmed up to `confirmed`. */
class Sender {
  confirmed = 0
  readonly flights = new Pacing<number>((offset) => this.confirmed < offset, LOAD_BATCHES_MIN)

  /** Sends one request with records up to `offset`, if the window allows it. */
  send(nowMs: number, offset: number, batches = 1): boolean {
    this.flights.settle(nowMs)
    if (this.flights.opensMs(nowMs, true, false) > nowMs) return false
    this.flights.sent(offset, batches)
    this.flights.endRequest(nowMs)
    return true
  }
}

it("sends immediately to an idle peer, and batches while requests are in flight", () => {
  const sender = new Sender()
  for (let i = 1; i <= INFLIGHT_MAX; i++) expect(sender.send(0, i)).toBe(true)
  expect(sender.send(0, 10)).toBe(false)
  sender.confirmed = 1
  expect(sender.send(0, 10)).toBe(true)
  expect(sender.send(0, 11)).toBe(false)
})

it("counts everything sent before it ends as one in-flight request", () => {
  const { flights } = new Sender()
  for (let offset = 1; offset < 100; offset++) {
    expect(flights.opensMs(0, true, false)).toBe(0)
    flights.sent(offset, 1)
  }
  flights.endRequest(0)
  expect(flights.opensMs(0, true, false)).toBe(0)
})

it("waits for a response no longer than its timeout", () => {
  const sender = new Sender()
  for (let i = 0; i < INFLIGHT_MAX; i++) sender.send(i, i + 1)
  expect(sender.flights.opensMs(0, true, false)).toBe(WAIT_MS_MAX)
  expect(sender.send(WAIT_MS_MAX - 1, 10)).toBe(false)
  expect(sender.send(WAIT_MS_MAX, 10)).toBe(true)
})

it("counts only requests with records", () => {
  const { flights } = new Sender()
  for (let i = 0; i < 100; i++) {
    expect(flights.opensMs(0, true, false)).toBe(0)
    flights.endRequest(0)
  }
})

it.each([
  { roundTripMs: FAST_MS - 1, batches: LOAD_BATCHES_MIN, mayGrow: true, isOpen: false },
  { roundTripMs: FAST_MS, batches: LOAD_BATCHES_MIN, mayGrow: true, isOpen: true },
  { roundTripMs: FAST_MS - 1, batches: LOAD_BATCHES_MIN - 1, mayGrow: true, isOpen: true },
  { roundTripMs: FAST_MS - 1, batches: LOAD_BATCHES_MIN, mayGrow: false, isOpen: true }
])(
  "holds a second request only if it is small, for a fast peer, under load: %j",
  ({ roundTripMs, batches, mayGrow, isOpen }) => {
    const sender = new Sender()
    sender.send(0, 1)
    sender.confirmed = 1
    sender.send(roundTripMs, 2, batches)
    expect(sender.flights.opensMs(roundTripMs, mayGrow, false) <= roundTripMs).toBe(isOpen)
  }
)
