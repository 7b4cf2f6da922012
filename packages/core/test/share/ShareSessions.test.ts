import { expect, test } from "vitest"
import { AcknowledgeType } from "../../src/share/Acknowledgements.ts"
import { leaderBytes } from "../../src/share/ShareLeader.ts"
import { setUp, WAIT } from "./LeaderDriver.ts"

const BATCHES = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [AcknowledgeType.ACCEPT] }]
const listed = (partition: number, batches: typeof BATCHES = []) => ({ topicId: "t", partition, batches })

test("epoch 0 replaces the member's session, even at the limit of sessions, and forgets nothing", () => {
  const { driver, a, b } = setUp([])
  for (const member of [a, b, driver.member("c")]) member.fetch()
  b.fetch()
  driver.addLog(1)
  expect(a.fetch({ epoch: 0, partitions: [listed(1)], forgotten: [listed(1)] }).text).toBe("p1:0-0#1")
  expect(driver.statistics).toMatchObject({ sessions: 3, sessionPartitions: 3 })
})

test("acknowledgements are rejected in an opening request, and if they list a partition twice", () => {
  const { a } = setUp([1])
  a.fetch()
  const errorOf = (epoch: number, ...partitions: Array<ReturnType<typeof listed>>) =>
    a.fetch({ epoch, partitions }).result!.error?.message
  expect(errorOf(0, listed(0, BATCHES), listed(1))).toContain("cannot acknowledge")
  expect(errorOf(1, listed(0, BATCHES), listed(0, BATCHES))).toContain("in one place")
  expect(errorOf(1, listed(0, BATCHES), listed(0))).toBeUndefined()
})

test("at the limit of partitions, a member can still acknowledge any partition and close its session", () => {
  const { driver, a } = setUp([])
  a.fetch()
  driver.addLog()
  driver.statistics.sessionPartitions = 250_000
  const partitions = [listed(1)]
  expect(a.fetch({ epoch: 1, partitions }).text).toBe("SHARE_SESSION_LIMIT_REACHED")
  expect([a.send(false, { partitions }).text, a.fetch({ epoch: -1, partitions }).text]).toEqual(["ok", "ok"])
})

test("one session cannot grow beyond 20,000 partitions", () => {
  const { a } = setUp([])
  a.fetch()
  const partitions = Array.from({ length: 20_000 }, (_, i) => listed(i + 1))
  expect(a.fetch({ partitions }).result?.error?.message).toContain("can have 20000 partitions")
})

test("closing a session fetches nothing, and waits for a commit only if it releases records", () => {
  const { driver, a, b } = setUp([2])
  a.take(1)
  b.take(0)
  driver.held.add("Write")
  expect([b.fetch({ epoch: -1 }).text, a.fetch({ epoch: -1 }).text]).toEqual(["ok", "waiting"])
})

test("a closed connection ends its waiting fetch", () => {
  const { a } = setUp([])
  const response = a.fetch(WAIT)
  a.disconnect()
  expect(response.text).toBe("ok")
})

test("a shutdown uses up no attempt, and frees the sessions and logs", () => {
  const { driver, a, b, log } = setUp([1])
  for (const member of [a, b]) member.fetch()
  driver.isStopping = true
  a.disconnect()
  driver.failOver()
  expect([driver.statistics.sessions, log.calls.has("close")]).toEqual([0, true])
  expect(driver.member("a").fetch().text).toBe("0-0#1")
})

test("a session needs room for its partitions, and less if another member has opened them", () => {
  const { driver, a, b } = setUp([])
  driver.freeBytes = 1_000
  expect([a.fetch({ epoch: 0 }).text, leaderBytes(driver.statistics)]).toEqual(["SHARE_SESSION_LIMIT_REACHED", 0])
  driver.freeBytes = 5_000
  expect([a.fetch({ epoch: 0 }).text, leaderBytes(driver.statistics)]).toEqual(["ok", 4_900])
  driver.freeBytes = 1_000
  expect([b.fetch({ epoch: 0 }).text, leaderBytes(driver.statistics)]).toEqual(["ok", 5_300])
  driver.freeBytes = 0
  expect([b.fetch({ epoch: 0 }).text, b.fetch().text]).toEqual(["ok", "ok"])
  driver.failOver()
  expect(leaderBytes(driver.statistics)).toBe(0)
})
