import { expect, it } from "vitest"
import { Backlog, Lane, SEND_BYTES } from "../../src/sender/Backlog.ts"

const HEAP_SENDS = 2_400

function stalled(sends: number, ticks: number, usedShare = 0) {
  const backlog = new Backlog(HEAP_SENDS * SEND_BYTES)
  const lane = new Lane()
  for (let sent = 0; sent < sends; sent++) backlog.admit(lane, 0)
  expect(lane.count).toBe(sends)
  for (let tick = 0; tick < ticks; tick++) backlog.tick(usedShare * HEAP_SENDS * SEND_BYTES)
  return { backlog, lane }
}

it.each([
  [299, 1_000, 0, true],
  [300, 49, 0, true],
  [300, 50, 0, false],
  [800, 10, 0, false],
  [10_000, 9, 1, true],
  [40, 10, 0.8, false],
  [30, 1_000, 0.8, true]
])("%i sends that stall for %i ticks with %f of the heap used admit another: %s", (sends, ticks, used, admits) => {
  const { backlog, lane } = stalled(sends, ticks, used)
  expect(backlog.admit(lane, 0)).toBe(admits)
})

it("takes only a stored job of the same topic for progress", () => {
  const { backlog, lane } = stalled(1_000, 50)
  const other = new Lane()
  expect(backlog.admit(other, 0)).toBe(true)
  backlog.end(other, 0, true)
  backlog.end(lane, 0, false)
  expect(backlog.admit(lane, 0)).toBe(false)
  backlog.end(lane, 0, true)
  expect(backlog.admit(lane, 0)).toBe(true)
})

it("counts payloads", () => {
  const { backlog, lane } = stalled(1, 50)
  expect([backlog.admit(lane, 300 * SEND_BYTES), backlog.admit(lane, 0)]).toEqual([true, false])
})

it.each([
  ["a slow link", 1, 0, HEAP_SENDS],
  ["a dead partition", 30, 0, HEAP_SENDS],
  ["a slow link with large callers", 1, 4, HEAP_SENDS / 5]
])("bounds the sends to %s, while other topics and later bursts succeed", (_, ticksPerStore, heapPerSend, bound) => {
  const { backlog, lane } = stalled(0, 0)
  const other = new Lane()
  for (let tick = 1; tick <= 3_000; tick++) {
    for (let sent = 0; sent < 20; sent++) backlog.admit(lane, 0)
    if (tick % ticksPerStore === 0) backlog.end(lane, 0, true)
    backlog.tick(lane.bytes * heapPerSend)
    expect(backlog.admit(other, 0)).toBe(true)
    backlog.end(other, 0, true)
  }
  expect(lane.count).toBeLessThan(bound + 40)
  while (lane.count > 0) backlog.end(lane, 0, true)
  for (let sent = 0; sent < 10_000; sent++) backlog.admit(lane, 0)
  expect(lane.count).toBe(10_000)
})
