/** The targets that connections keep without a session. */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { assert, expect, it } from "vitest"
import { FetchSessions } from "../../../src/handlers/fetch/FetchSessions.ts"

/** The connections may keep ten targets in total. */
const make = () => {
  const sessions = new FetchSessions(10, 1000, () => 1, 80)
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
