import { expect, it } from "vitest"
import { INFLIGHT_MAX, InflightWindow, WAIT_MS_MAX } from "../../src/node/InflightWindow.ts"

const end = (offset: number) => ({ epoch: 0, offset })

/** In-flight requests to node 2, for one log that node 2 has confirmed up to `confirmed`. */
class Sender {
  confirmed = 0
  readonly flights = new InflightWindow<string>((_sender, _peer, { offset }) => this.confirmed < offset)

  /** Sends one request with records up to `offset`, if the window allows it. */
  send(nowMs: number, offset: number): boolean {
    if (!this.flights.maySend(nowMs, 2)) return false
    this.flights.sent(2, "log", end(offset))
    this.flights.endRequests(nowMs)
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
  // Each peer has its own window.
  expect(sender.flights.maySend(0, 3)).toBe(true)
})

it("counts everything sent before it ends as one in-flight request", () => {
  const { flights } = new Sender()
  for (let offset = 1; offset < 100; offset++) {
    expect(flights.maySend(0, 2)).toBe(true)
    flights.sent(2, "log", end(offset))
  }
  flights.endRequests(0)
  expect(flights.maySend(0, 2)).toBe(true)
})

it("waits for a response no longer than its timeout", () => {
  const sender = new Sender()
  for (let i = 0; i < INFLIGHT_MAX; i++) sender.send(i, i + 1)
  expect(sender.flights.unblocksAtMs(2)).toBe(WAIT_MS_MAX)
  expect(sender.send(WAIT_MS_MAX - 1, 10)).toBe(false)
  expect(sender.send(WAIT_MS_MAX, 10)).toBe(true)
})

it("counts only requests with records", () => {
  const { flights } = new Sender()
  for (let i = 0; i < 100; i++) {
    expect(flights.maySend(0, 2)).toBe(true)
    flights.endRequests(0)
  }
})
