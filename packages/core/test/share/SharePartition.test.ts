import { describe, expect, test } from "vitest"
import { AcknowledgeType, acknowledgementsOf, STANDS_FOR } from "../../src/share/Acknowledgements.ts"
import { lagOf, NO_OFFSET, stateStartingAt } from "../../src/share/DeliveryState.ts"
import { UNFINISHED_MAX } from "../../src/share/SharePartition.ts"
import { type LeaderDriver, setUp } from "./LeaderDriver.ts"

const { GAP, ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType
const range = (firstOffset: number, lastOffset: number, deliveryCount: number) => ({
  firstOffset,
  lastOffset,
  deliveryCount
})

describe("acknowledgements", () => {
  test("with one type per offset become one range per run of equal types", () => {
    const batch = { firstOffset: 5, lastOffset: 8, acknowledgeTypes: [ACCEPT, ACCEPT, RENEW, RENEW] }
    expect(acknowledgementsOf([batch], true)).toEqual([
      { firstOffset: 5, lastOffset: 6, type: ACCEPT },
      { firstOffset: 7, lastOffset: 8, type: RENEW }
    ])
    expect(acknowledgementsOf([batch], false)).toContain("IsRenewAck")
    expect(acknowledgementsOf([batch, batch], true)).toContain("must not overlap")
  })

  test("may span fetches, but not a finished record", () => {
    const { a } = setUp([6])
    for (let i = 0; i < 3; i++) a.take(2)
    expect(a.ack([1, 2, ACCEPT], [5, 5, ACCEPT]).text).toBe("ok")
    expect(a.ack([0, 3, ACCEPT]).text).toBe("INVALID_RECORD_STATE")
    expect(a.ack([4, 5, ACCEPT]).text).toBe("INVALID_RECORD_STATE")
    expect(a.ack([0, 0, ACCEPT], [3, 4, ACCEPT]).text).toBe("ok")
    expect(a.ack([6, 6, ACCEPT]).text).toBe("INVALID_RECORD_STATE")
  })

  test("wait for a commit unless they only renew locks", () => {
    const { driver, a } = setUp([2, 1])
    a.take(2)
    driver.held.add("Write")
    expect(a.fetch({ isRenewal: true, acks: [[0, 1, RENEW]] }).text).toBe("ok")
    expect(a.ack([0, 1, RENEW, ACCEPT]).text).toBe("waiting")
  })

  test("need the permission to read, and the leader that granted the lock", () => {
    const { driver, a, log } = setUp([2])
    a.fetch()
    driver.mayRead = false
    expect(a.ack([0, 0, ACCEPT]).text).toBe("TOPIC_AUTHORIZATION_FAILED")
    driver.mayRead = true
    log.isCurrent = false
    expect(a.ack([0, 0, ACCEPT]).text).toBe("NOT_LEADER_OR_FOLLOWER")
    log.isCurrent = true
    expect(a.ack([0, 0, ACCEPT]).text).toBe("INVALID_RECORD_STATE")
  })
})

describe("the stored state", () => {
  test("joins adjacent ranges with the same delivery count", () => {
    const { a, b, log } = setUp([6])
    for (const member of [a, b, a]) member.take(2)
    a.ack([5, 5, RELEASE])
    expect(log.stored.unfinished).toEqual([range(0, 4, 0), range(5, 5, 1)])
  })

  test("follows the log start", () => {
    const { driver, a, log } = setUp([4, 4])
    a.take(4)
    a.ack([0, 3, RELEASE])
    log.startOffset = 2
    driver.run()
    expect(log.stored.unfinished).toEqual([range(2, 3, 1)])
    a.take(2)
    log.startOffset = 7
    driver.run()
    expect(log.stored.nextOffset).toBe(7)
  })

  test("says why each dead letter failed", () => {
    const { driver, a, log } = setUp([2], { deliveryCountMax: 1, deadLetterTopic: "dlq.jobs" })
    driver.held.add("DeadLetters")
    a.fetch()
    a.ack([0, 1, REJECT, RELEASE])
    expect(log.stored.deadLetters.map(({ cause }) => cause)).toEqual(["rejected", "exhausted"])
  })

  test("has no leader epoch and no lag before the first fetch", () => {
    const state = stateStartingAt(NO_OFFSET)
    expect([state.leaderEpoch, lagOf(state, 0, 9)]).toEqual([-1, -1])
  })

  test("is not rewritten for a delivery on a standalone node, which only checks its claim", () => {
    const { driver, a, log } = setUp([1])
    driver.failOver(false)
    expect([a.fetch().text, log.sequence, driver.started]).toEqual(["0-0#1", 0, ["Claim 0", "Write 0"]])
  })
})

describe("locks", () => {
  test("can be aged by the test kit, which waits until their expiry is committed", () => {
    const { driver, a, b } = setUp([1], { lockDurationMs: 1_000 })
    driver.addLog().isReady = false
    a.fetch()
    expect(driver.leader.nextDeadline).toBe(1_000)
    const done: Array<number> = []
    for (const ms of [999, 1]) driver.leader.ageLocks(ms, 0, () => done.push(ms))
    expect(done).toEqual([999])
    driver.run()
    expect([done, b.fetch().text]).toEqual([[999, 1], "0-0#2"])
  })

  test("of an unsent response survive the expiry of other locks", () => {
    const { driver, a, b } = setUp([2])
    a.take(1)
    driver.held.add("Write")
    b.take(1)
    driver.run(30_000)
    driver.resume()
    expect([a.fetch().text, b.ack([1, 1, ACCEPT]).text]).toEqual(["0-0#2", "ok"])
  })

  test("of an unsent response end with its session, and other members keep theirs", () => {
    const { driver, a, b } = setUp([2])
    a.take(1)
    driver.held.add("Write")
    const response = b.take(1)
    b.send(false, { epoch: -1 })
    driver.resume()
    expect([response.text, a.fetch().text]).toEqual(["ok", "1-1#1"])
  })

  test.each(["expiry", "disconnect"])("of a last attempt finish the record on %s", (end) => {
    const { driver, a, log } = setUp([1], { deliveryCountMax: 1 })
    a.fetch()
    if (end === "expiry") driver.run(30_000)
    else a.disconnect()
    expect(log.stored).toMatchObject({ unfinished: [], discarded: 1 })
  })

  test("of all members count toward the limit of unfinished records", () => {
    const { a, b } = setUp([5, UNFINISHED_MAX])
    a.take(5)
    expect(b.fetch().text).toBe("5-19999#1")
  })
})

test.each([
  ["is not added to healthy ones", [range(0, 1, 1), range(2, 9, 3)], "0-1#2"],
  ["is not followed by a last attempt", [range(0, 3, 3), range(4, 4, 4)], "0-1#4"]
])("a record that failed repeatedly %s", (_, unfinished, expected) => {
  const { a, log } = setUp([12])
  log.stored = { ...stateStartingAt(10), unfinished }
  expect(a.fetch().text).toBe(expected)
})

test("suspects share a fetch with each other, but not with new records", () => {
  const { a, log } = setUp([12])
  log.stored = { ...stateStartingAt(10), unfinished: [range(0, 9, 2)] }
  a.take(10)
  a.ack([0, 2, RELEASE, ACCEPT, RELEASE], [3, 9, ACCEPT])
  expect(a.fetch().text).toBe("0-0#4 2-2#4")
})

test("the statistics count records by outcome", () => {
  const { driver, a, log } = setUp([21])
  a.fetch()
  a.ack([0, 0, GAP], [1, 2, ACCEPT], [3, 5, REJECT], [6, 9, RELEASE], [10, 14, RENEW])
  driver.run(30_000)
  a.take(6)
  expect(driver.leader.partitions.get("t:0")?.records?.redelivered).toBe(6)
  a.disconnect()
  expect(driver.statistics).toMatchObject({ acquired: 27, accepted: 2, rejected: 3, released: 10, renewed: 5 })
  expect(driver.statistics).toMatchObject({ expired: 11, redelivered: 6, discarded: 3, loads: 1, unloads: 1 })
  expect(log.stored).toMatchObject({ redelivered: 6, discarded: 3 })
})

test.each([
  [STANDS_FOR.retried, { released: 2 }, { redelivered: 2 }],
  [STANDS_FOR.rejected, { rejected: 3 }, { deadLettered: 3 }],
  [STANDS_FOR.exhausted, { released: 2 }, { deadLettered: 3 }],
  [99, { accepted: 2 }, {}]
])(
  "an accept that stands for %i changes only counters, even during a dead-letter write",
  (standsFor, events, changed) => {
    const { driver, a, log } = setUp([3], { deadLetterTopic: "dlq.x" })
    a.fetch()
    driver.held.add("DeadLetters")
    a.ack([0, 0, REJECT])
    const batches = [{ firstOffset: 1, lastOffset: 2, acknowledgeTypes: [ACCEPT], standsFor }]
    expect(a.fetch({ partitions: [{ topicId: "t", partition: 0, batches }] }).text).toBe("ok")
    driver.resume()
    const totals = { redelivered: 0, deadLettered: 1, discarded: 0, ...changed }
    expect(driver.statistics).toMatchObject({ accepted: 0, released: 0, rejected: 1, ...events, ...totals })
    expect(log.stored).toMatchObject({ ...totals, unfinished: [], deadLetters: [] })
    expect(driver.deadLetters).toEqual([0])
  }
)

test("a release that stands for a declined record is no attempt", () => {
  const { a, log } = setUp([2])
  a.take(2)
  const batches = [
    { firstOffset: 0, lastOffset: 0, acknowledgeTypes: [RELEASE], standsFor: STANDS_FOR.declined },
    { firstOffset: 1, lastOffset: 1, acknowledgeTypes: [RELEASE] }
  ]
  a.fetch({ partitions: [{ topicId: "t", partition: 0, batches }] })
  expect(log.stored).toMatchObject({ unfinished: [range(0, 0, 0), range(1, 1, 1)] })
})

test("deleted records are counted once, unless they are finished or their holder accepts them", () => {
  const { driver, a, log } = setUp([-2, 10])
  a.take(4)
  a.ack([2, 3, ACCEPT, RELEASE])
  log.startOffset = 9
  driver.run()
  a.ack([4, 5, ACCEPT, RELEASE])
  driver.failOver()
  expect(driver.member("b").fetch().text).toBe("9-11#1")
  expect([driver.deletions, log.stored.deleted]).toEqual([[4, 1], 5])
})

describe("an embedded broker", () => {
  const restarted = (driver: LeaderDriver) => {
    driver.isStopping = false
    driver.failOver(false, true)
    return driver.member("a")
  }

  test("counts a crash as an attempt, until the record is a dead letter", () => {
    const { driver } = setUp([2], { deliveryCountMax: 3, deadLetterTopic: "dlq.x" })
    const starts = Array.from({ length: 4 }, () => restarted(driver).take(1).text)
    expect([starts, driver.deadLetters]).toEqual([["0-0#1", "0-0#2", "0-0#3", "1-1#1"], [0]])
  })

  test("refunds even a last attempt in a graceful shutdown, and waits for that write", () => {
    const { driver } = setUp([1], { deliveryCountMax: 2 })
    for (let start = 0; start < 2; start++) restarted(driver).fetch()
    const stored: Array<unknown> = []
    driver.isStopping = true
    driver.leader.refundAttempts(() => stored.push(...driver.log.stored.unfinished))
    driver.run()
    expect([stored, restarted(driver).fetch().text]).toEqual([[range(0, 0, 1)], "0-0#2"])
  })

  test("does not count a delivery that was never sent", () => {
    const { driver } = setUp([1])
    const a = restarted(driver)
    driver.held.add("Write")
    a.fetch()
    a.disconnect()
    driver.resume()
    expect(restarted(driver).fetch().text).toBe("0-0#1")
  })
})
