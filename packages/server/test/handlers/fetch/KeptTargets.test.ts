/** The targets that connections keep without a session. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { assert, expect, it } from "vitest"
import { FetchSessions } from "../../../src/handlers/fetch/FetchSessions.ts"

/** The connections may keep ten targets in total. */
const make = (isHeapFull = () => false) => {
  const sessions = new FetchSessions(10, 1000, () => 1, 40, isHeapFull)
  const open = (connectionId: number, length: number, { topic = "a", fetchOffset = 0, epoch = -1 } = {}) => {
    const position = { fetchOffset, partitionMaxBytes: 1, currentLeaderEpoch: -1, lastFetchedEpoch: -1 }
    const partitions = Array.from({ length }, (_, partition) => ({ partition, ...position }))
    const context = sessions.open(0, epoch, [{ topic, topicId: ZERO_UUID, partitions }], [], false, 0, connectionId)
    assert(typeof context !== "number")
    expect(context.targets).toHaveLength(length)
    return context
  }
  const keeps = (...request: Parameters<typeof open>): boolean => {
    const context = open(...request)
    const { isHolder } = context
    context.release()
    return isHolder
  }
  return { sessions, open, keeps }
}

it("connections share one limit, and free their part if they shrink, close or open a session", () => {
  const { sessions, keeps } = make()
  expect([keeps(1, 6), keeps(1, 6), keeps(2, 5), keeps(2, 4)]).toEqual([true, true, false, true])
  expect([keeps(1, 5), keeps(2, 5), keeps(3, 1)]).toEqual([true, true, false])
  sessions.forgetConnection(1)
  keeps(2, 5, { epoch: 0 })
  expect([keeps(3, 10), keeps(4, 1)]).toEqual([true, false])
})

it("a name that is too long for a topic is not kept", () => {
  expect([249, 250].map((length) => make().keeps(1, 1, { topic: "a".repeat(length) }))).toEqual([true, false])
})

it("concurrent fetches on one connection keep their own offsets", () => {
  const { open } = make()
  const fetches = [5, 9].map((fetchOffset) => open(1, 1, { fetchOffset }))
  expect(fetches.map(({ targets }) => targets[0]!.fetchOffset)).toEqual([5, 9])
})

it("sessions, connections and waiting fetches share one budget, from which only idle sessions are evicted", () => {
  const { sessions, open, keeps } = make()
  expect([open(1, 20, { epoch: 0 }).sessionId, keeps(2, 5)]).toEqual([1, true])
  expect([sessions.hold(16, 0), sessions.hold(15, 0), keeps(3, 1), keeps(2, 5)]).toEqual([false, true, false, true])
  expect([sessions.hold(1, 999), sessions.size]).toEqual([false, 1])
  expect([sessions.hold(20, 1_000), sessions.size, sessions.hold(1, 1_000)]).toEqual([true, 0, false])
  expect(open(1, 1, { epoch: 0 }).sessionId).toBe(0)
  sessions.release(15)
  expect([sessions.hold(16, 0), sessions.hold(15, 0)]).toEqual([false, true])
})

it("while the heap is full, a connection keeps its targets, and nothing gains any", () => {
  let isFull = false
  const { sessions, open, keeps } = make(() => isFull)
  keeps(1, 5)
  isFull = true
  expect([keeps(1, 5), keeps(2, 1), sessions.hold(1, 0)]).toEqual([true, false, false])
  expect(open(3, 1, { epoch: 0 }).sessionId).toBe(0)
})
