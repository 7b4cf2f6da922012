import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { assert, describe, expect, it } from "vitest"
import type { FetchContext } from "../../../src/handlers/fetch/FetchContext.ts"
import { FetchSessions } from "../../../src/handlers/fetch/FetchSessions.ts"

const asked = (topic: string, ...partitions: Array<number>) => ({
  topic,
  topicId: ZERO_UUID,
  partitions: partitions.map((partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 1024,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1
  }))
})
const make = (slots = 10, targetsMax = 1_000_000) => {
  let id = 100
  return new FetchSessions(
    slots,
    1000,
    () => ++id,
    targetsMax,
    () => false
  )
}
const context = (opened: FetchContext | ErrorCode): FetchContext => {
  assert(typeof opened !== "number", `expected a context, got error ${opened}`)
  return opened
}
const names = (c: FetchContext) => c.targets.map((t) => `${t.topic}-${t.partition}`)

describe("FetchSessions", () => {
  it("evicts an abandoned session instead of a live one that grows", () => {
    const sessions = make(10, 3)
    sessions.open(0, 0, [asked("a", 0, 1)], [], false, 0)
    sessions.open(0, 0, [asked("b", 0)], [], false, 0)
    expect(names(context(sessions.open(102, 1, [asked("b", 1)], [], false, 1000)))).toEqual(["b-0", "b-1"])
    expect(sessions.open(101, 1, [], [], false, 1000)).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
  })

  it("still paces a connection whose partitions are too many to keep, and leaves their room to others", () => {
    const sessions = make(10, 400)
    const fetch = (connectionId: number, partitions: number) =>
      context(sessions.open(0, -1, [asked("a", ...Array(partitions).keys())], [], false, 0, connectionId))
    const first = fetch(1, 640)
    first.avoidableMs(1)
    first.gathered(2, false)
    first.release()
    const second = fetch(1, 640)
    expect(second.avoidableMs(1)).toBeGreaterThan(0)
    expect([second.isHolder, second.due([], 0).length]).toEqual([false, 640])
    sessions.forgetConnection(1)
    expect([fetch(2, 100).isHolder, fetch(3, 1).isHolder]).toEqual([true, false])
  })

  it("opens a session on epoch 0 and continues incrementally", () => {
    const sessions = make()
    const first = context(sessions.open(0, 0, [asked("a", 0, 1)], [], false, 0))
    expect([first.sessionId, first.incremental, names(first)]).toEqual([101, false, ["a-0", "a-1"]])
    const second = context(
      sessions.open(101, 1, [asked("b", 7)], [{ topic: "a", topicId: ZERO_UUID, partitions: [0] }], false, 0)
    )
    expect([second.sessionId, second.incremental, names(second)]).toEqual([101, true, ["a-1", "b-7"]])
  })

  it("rejects unknown sessions, wrong epochs and a change between names and ids", () => {
    const sessions = make()
    context(sessions.open(0, 0, [asked("a", 0)], [], false, 0))
    expect(sessions.open(999, 1, [], [], false, 0)).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    expect(sessions.open(101, 2, [], [], false, 0)).toBe(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    expect(sessions.open(101, 1, [], [], true, 0)).toBe(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
    context(sessions.open(101, 1, [], [], false, 0))
    expect(sessions.open(101, 1, [], [], false, 0)).toBe(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
  })

  it("ends a session on epoch -1, when a new one replaces it, and when nothing is left to fetch", () => {
    const sessions = make()
    context(sessions.open(0, 0, [asked("a", 0)], [], false, 0))
    expect(context(sessions.open(101, -1, [asked("a", 0)], [], false, 0)).sessionId).toBe(0)
    expect(sessions.size).toBe(0)
    context(sessions.open(0, 0, [asked("a", 0)], [], false, 0))
    context(sessions.open(102, 0, [asked("a", 0)], [], false, 0))
    expect(sessions.size).toBe(1)
    const emptied = context(sessions.open(103, 1, [], [{ topic: "a", topicId: ZERO_UUID, partitions: [0] }], false, 0))
    expect([emptied.sessionId, emptied.incremental, sessions.size]).toEqual([0, false, 0])
  })

  it("is bounded: a full cache responds without a session until one has been idle for long", () => {
    const sessions = make(2)
    for (let i = 0; i < 2; i++) context(sessions.open(0, 0, [asked("a", i)], [], false, i))
    expect(context(sessions.open(0, 0, [asked("a", 2)], [], false, 999)).sessionId).toBe(0)
    context(sessions.open(101, 1, [], [], false, 999))
    const late = context(sessions.open(0, 0, [asked("a", 3)], [], false, 1500))
    expect([late.sessionId, sessions.size]).toEqual([103, 2])
    expect(sessions.open(102, 1, [], [], false, 1500)).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
  })

  it("rotates every partition to the front of the response", () => {
    const sessions = make()
    context(sessions.open(0, 0, [asked("a", 0, 1, 2)], [], false, 0))
    const second = context(sessions.open(101, 1, [], [], false, 0))
    second.served(second.targets[0]!)
    expect(names(context(sessions.open(101, 2, [], [], false, 0)))).toEqual(["a-1", "a-2", "a-0"])
  })

  it("ends a session that grows beyond the total capacity, request by request", () => {
    const sessions = make(10, 5)
    context(sessions.open(0, 0, [asked("a", 0, 1)], [], false, 0))
    context(sessions.open(0, 0, [asked("b", 0)], [], false, 0))
    expect(context(sessions.open(101, 1, [asked("a", 1, 2, 3)], [], false, 0)).targets).toHaveLength(4)
    expect(sessions.targets).toBe(5)
    expect(sessions.open(101, 2, [asked("a", 4)], [], false, 0)).toBe(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    expect([sessions.size, sessions.targets]).toEqual([1, 1])
    // The other session continues.
    expect(names(context(sessions.open(102, 1, [], [], false, 0)))).toEqual(["b-0"])
  })

  it("responds without a session if its partitions do not fit, until idle sessions free capacity", () => {
    const sessions = make(10, 3)
    context(sessions.open(0, 0, [asked("a", 0)], [], false, 0))
    context(sessions.open(0, 0, [asked("b", 0)], [], false, 500))
    const rejected = context(sessions.open(0, 0, [asked("c", 0, 1, 2)], [], false, 1000))
    expect([rejected.sessionId, rejected.targets.length]).toEqual([0, 3])
    expect(context(sessions.open(0, 0, [asked("c", 0, 1, 2)], [], false, 2000)).sessionId).toBeGreaterThan(0)
    expect([sessions.size, sessions.targets]).toEqual([1, 3])
    expect(context(sessions.open(0, 0, [asked("d", 0, 1, 2, 3)], [], false, 9000)).sessionId).toBe(0)
  })
})
