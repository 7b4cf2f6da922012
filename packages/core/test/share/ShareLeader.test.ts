import { describe, expect, test } from "vitest"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { AcknowledgeType } from "../../src/share/Acknowledgements.ts"
import { DEAD_LETTERS_MAX } from "../../src/share/DeadLetterQueue.ts"
import { lagOf, startOffsetOf, stateStartingAt, truncatedTo } from "../../src/share/DeliveryState.ts"
import { UNFINISHED_MAX } from "../../src/share/SharePartition.ts"
import { SESSION_PARTITIONS_MAX } from "../../src/share/ShareSessions.ts"
import { type Ack, MemoryLog, setUp, WAIT } from "./LeaderDriver.ts"

const { GAP, ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType

describe("acquiring", () => {
  test("finishes a batch in batch-optimized mode, and cuts ranges by BatchSize", () => {
    const { a, b } = setUp([4, 4, 4, 4])
    expect(a.fetch({ maxRecords: 9, batchSize: 5 }).text).toBe("0-7#1 8-11#1")
    expect(b.take(3).text).toBe("12-14#1")
  })

  test.each(["maxBytes", "maxRecords"])("a fetch with %s 0 acquires nothing", (limit) => {
    expect(setUp([1]).a.fetch({ ...WAIT, [limit]: 0 }).text).toBe("ok")
  })

  test("a hung member delays only its own record", () => {
    const { a, b, log } = setUp([1, 10, 10], { recordLocksMax: 11 })
    a.take(1)
    expect(b.take(100).text).toBe("1-10#1")
    expect(b.take(100).text).toBe("ok")
    expect(b.fetch({ acks: [[1, 10, ACCEPT]] }).text).toBe("11-20#1")
    expect([startOffsetOf(log.stored), lagOf(log.stored, 0, 21)]).toEqual([0, 11])
  })

  test("a huge batch is acquired in parts, and a marker behind it skips none of it", () => {
    const { a } = setUp([UNFINISHED_MAX + 5, -1])
    expect(a.fetch({ maxRecords: 1e6 }).text).toBe("0-19999#1")
    expect(a.fetch({ acks: [[0, 19_999, ACCEPT]] }).text).toBe("20000-20004#1")
  })

  test("a poison record is isolated, and no other record reaches the limit with it", () => {
    const { driver, a } = setUp([8], { deadLetterTopic: "dlq.jobs" })
    const deliveries = []
    for (let response = a.fetch(); response.text !== "ok"; response = a.fetch()) {
      deliveries.push(response.text)
      const { firstOffset, lastOffset } = response.result!.partitions[0]!.acquired[0]!
      a.ack([firstOffset, lastOffset, firstOffset <= 1 && lastOffset >= 1 ? RELEASE : ACCEPT])
    }
    expect(deliveries.join(" ")).toBe("0-7#1 0-7#2 0-7#3 0-3#4 0-0#5 1-1#5 2-2#5 3-3#5 4-7#4")
    expect(driver.deadLetters).toEqual([1])
  })

  test.each<[string, (world: ReturnType<typeof setUp>) => unknown, string]>([
    ["a release", ({ a }) => a.ack([0, 0, RELEASE]), "0-0#2"],
    ["an expired lock", ({ driver }) => driver.run(30_000), "0-1#2"],
    ["room below the lock limit", ({ a }) => a.ack([1, 1, ACCEPT]), "2-2#1"],
    ["a closed connection", ({ a }) => a.disconnect(), "0-1#2"],
    ["a closed session", ({ a }) => a.fetch({ epoch: -1, acks: [[0, 0, ACCEPT]] }), "1-1#2 2-2#1"],
    ["the member's next request", ({ b }) => b.ack(), "ok"]
  ])("a waiting fetch ends on %s", (_, act, expected) => {
    const world = setUp([2, 1], { recordLocksMax: 2 })
    world.a.take(2)
    const response = world.b.fetch(WAIT)
    expect(response.text).toBe("waiting")
    act(world)
    expect(response.text).toBe(expected)
  })

  test("a last attempt shares its fetch with no record of another partition", () => {
    const { driver, a } = setUp([])
    driver.logs.push(new MemoryLog(), new MemoryLog())
    for (const log of driver.logs) log.append(2)
    driver.logs[1]!.stored = {
      ...stateStartingAt(2),
      unfinished: [{ firstOffset: 0, lastOffset: 0, deliveryCount: 4 }]
    }
    expect(a.fetch().text).toBe("0-1#1 p2:0-1#1")
    expect(a.fetch({ acks: [[0, 1, RELEASE]] }).text).toBe("p1:0-0#5")
  })

  test("a last attempt stays alone if the next record has also failed repeatedly", () => {
    const { driver, a, log } = setUp([2])
    driver.logs.push(new MemoryLog())
    driver.logs[1]!.append(2)
    const unfinished = [4, 3].map((deliveryCount, at) => ({ firstOffset: at, lastOffset: at, deliveryCount }))
    log.stored = { ...stateStartingAt(2), unfinished }
    expect(a.fetch().text).toBe("0-0#5")
  })

  test("a stalled write uses up neither attempts nor lock time", () => {
    const { driver, a, b } = setUp([1])
    b.take(0)
    driver.held.add("Write")
    a.fetch()
    a.disconnect()
    driver.resume()
    driver.held.add("Write")
    const response = b.fetch()
    driver.run(60_000)
    driver.resume()
    driver.run(29_999)
    expect([response.text, b.ack([0, 0, ACCEPT]).text]).toEqual(["0-0#1", "ok"])
  })

  test("fetches that wait for MinBytes read each batch once", () => {
    const { driver, a, b, log } = setUp([])
    for (const member of [a, b]) member.fetch({ ...WAIT, minBytes: 5_000 })
    for (let i = 0; i < 100; i++) {
      log.append(1)
      driver.run()
    }
    expect(log.batchesRead).toBe(100)
  })

  test("one fetch reads only a few partitions from disk at a time", () => {
    const { driver, a } = setUp([])
    const reading = new Set<number>()
    for (let i = 0; i < 20; i++)
      driver.logs.push(Object.assign(new MemoryLog(), { read: () => reading.add(i) && "pending" }))
    for (const log of driver.logs.slice(1)) log.append(1)
    expect([a.fetch().text, reading.size]).toEqual(["waiting", 4])
  })

  test("waits for MinBytes, but not beyond MaxWaitMs", () => {
    const { driver, a, log } = setUp([2])
    const first = a.fetch({ ...WAIT, minBytes: 30 })
    expect(first.text).toBe("waiting")
    log.append(1)
    driver.run()
    expect(first.text).toBe("0-2#1")
    log.append(1)
    const second = a.fetch({ maxWaitMs: 10, minBytes: 30 })
    driver.run(10)
    expect(second.text).toBe("3-3#1")
  })

  test("a permission that is revoked during the wait yields no records", () => {
    const { driver, a, log } = setUp([])
    const response = a.fetch(WAIT)
    driver.mayRead = false
    log.append(1)
    driver.run()
    expect(response.text).toBe("TOPIC_AUTHORIZATION_FAILED")
  })
})

describe("acknowledging", () => {
  test.each<[Ack, string]>([
    [[3, 2, ACCEPT], "INVALID_REQUEST"],
    [[0, 1, ACCEPT], "INVALID_REQUEST"],
    [[1, 3, ACCEPT, ACCEPT], "INVALID_REQUEST"],
    [[1, 1], "INVALID_REQUEST"],
    [[1, 1, 5], "INVALID_REQUEST"],
    [[1, 1, -1], "INVALID_REQUEST"],
    [[8, 8, ACCEPT], "INVALID_REQUEST"],
    [[1, 2 ** 53, ACCEPT], "INVALID_REQUEST"],
    [[3, 4, ACCEPT], "INVALID_RECORD_STATE"],
    [[1, 1, RENEW], "INVALID_RECORD_STATE"]
  ])("%j gets %s, and the valid range before it is not applied", (ack, expected) => {
    const { driver, a, b } = setUp([4, 4], { allowsRenewal: false })
    a.take(4)
    b.take(4)
    expect(a.ack([0, 0, ACCEPT], ack).text).toBe(expected)
    expect(driver.statistics.accepted).toBe(0)
  })

  test("RENEW restarts the lock of its offsets only, without a write", () => {
    const { driver, a, b, log } = setUp([2])
    a.fetch()
    driver.run(20_000)
    const { sequence } = log
    expect([a.ack([0, 0, RENEW]).text, log.sequence]).toEqual(["ok", sequence])
    driver.run(29_999)
    expect(b.fetch().text).toBe("1-1#2")
    driver.run(1)
    expect(b.fetch().text).toBe("0-0#2")
  })

  test("a failed write confirms nothing and delivers nothing", () => {
    const { driver, a } = setUp([1, 1])
    a.take(1)
    driver.writeError = ErrorCode.FENCED_STATE_EPOCH
    expect(a.fetch({ acks: [[0, 0, ACCEPT]] }).text).toBe("NOT_LEADER_OR_FOLLOWER")
    expect(a.fetch().text).toBe("0-1#1")
  })

  test("a repeated acknowledgement waits for the commit of the first", () => {
    const { driver, a } = setUp([1])
    a.fetch()
    driver.held.add("Write")
    const responses = [a.ack([0, 0, ACCEPT]), a.ack([0, 0, ACCEPT])]
    driver.writeError = ErrorCode.NOT_COORDINATOR
    driver.resume()
    expect(responses.map(({ text }) => text)).toEqual(["REQUEST_TIMED_OUT", "REQUEST_TIMED_OUT"])
  })
})

describe("sessions", () => {
  test("rejects wrong epochs and too many sessions, and frees everything at the end", () => {
    const { driver, a, b } = setUp([1])
    expect(a.fetch({ epoch: 1 }).text).toBe("SHARE_SESSION_NOT_FOUND")
    const members = [a, b, driver.member("c")]
    for (const member of members) member.fetch()
    expect(a.fetch({ epoch: 7 }).text).toBe("INVALID_SHARE_SESSION_EPOCH")
    expect(a.send(false, { epoch: 0 }).text).toBe("INVALID_SHARE_SESSION_EPOCH")
    expect(driver.member("d").fetch().text).toBe("SHARE_SESSION_LIMIT_REACHED")
    for (const member of members) member.disconnect()
    expect(driver.statistics).toMatchObject({ sessions: 0, sessionPartitions: 0, ledPartitions: 0 })
    expect(driver.leader.isUnused).toBe(true)
  })

  test("at the node's limit of partitions, open sessions keep working", () => {
    const { driver, a, b } = setUp([1])
    a.fetch()
    driver.statistics.sessionPartitions = SESSION_PARTITIONS_MAX
    expect(b.fetch().text).toBe("SHARE_SESSION_LIMIT_REACHED")
    expect(a.fetch({ acks: [[0, 0, ACCEPT]] }).text).toBe("ok")
  })

  test("a closed connection releases nothing after a newer one has taken over", () => {
    const { driver, a, b } = setUp([1])
    a.fetch()
    driver.member("a").fetch()
    a.disconnect()
    expect(b.fetch().text).toBe("ok")
  })
})

describe("dead letters", () => {
  test("are written only after the rejection is committed, and survive a failover", () => {
    const { driver, a, log } = setUp([3], { deadLetterTopic: "dlq.jobs" })
    a.fetch()
    driver.held.add("Write")
    a.ack([0, 2, REJECT, GAP, REJECT])
    expect(driver.deadLetters).toEqual([])
    driver.held.add("DeadLetters").delete("Write")
    driver.run()
    driver.failOver()
    driver.resume()
    expect(driver.member("a").fetch().text).toBe("ok")
    expect(driver.deadLetters).toEqual([0, 2])
    expect(log.stored).toMatchObject({ deadLetters: [], deadLettered: 2 })
  })

  test("stop new deliveries only at their limit", () => {
    const { driver, a } = setUp([DEAD_LETTERS_MAX - 1, 1, 1], { deadLetterTopic: "dlq.jobs" })
    driver.held.add("DeadLetters")
    a.fetch()
    expect(a.fetch({ maxRecords: 1, acks: [[0, 9_998, REJECT]] }).text).toBe("9999-9999#1")
    const response = a.fetch({ ...WAIT, acks: [[9_999, 9_999, REJECT]] })
    expect(response.text).toBe("waiting")
    driver.resume()
    expect(response.text).toBe("10000-10000#1")
  })

  test.each([undefined, "jobs"])("are discarded if the dead-letter topic is %s", (deadLetterTopic) => {
    const { driver, a, log } = setUp([1], { deadLetterTopic })
    a.fetch()
    a.ack([0, 0, REJECT])
    expect([driver.deadLetters, log.stored.discarded]).toEqual([[], 1])
  })
})

describe("bugs that other implementations had", () => {
  test("KAFKA-18494: records that were acquired but never acknowledged come again after a failover", () => {
    const { driver, a } = setUp([3, 3, 3])
    a.fetch()
    a.ack([3, 5, ACCEPT], [7, 7, RELEASE])
    driver.failOver()
    expect(driver.member("a").fetch().text).toBe("0-2#1 6-6#1 7-7#2 8-8#1")
  })

  test("KAFKA-19954: a restored start offset inside a batch gives no overlapping ranges", () => {
    const { a, b, log } = setUp([10])
    log.stored = { ...stateStartingAt(7), unfinished: [{ firstOffset: 4, lastOffset: 5, deliveryCount: 1 }] }
    expect([a.fetch().text, b.fetch().text]).toEqual(["4-5#2 7-9#1", "ok"])
  })

  test("KAFKA-19808: a smaller fetch at the lock limit acquires only the batches that it returns", () => {
    const { a } = setUp([5, 5, 5], { recordLocksMax: 10 })
    expect(a.fetch().text).toBe("0-9#1")
    expect(a.fetch({ maxBytes: 60, acks: [[0, 9, RELEASE]] }).text).toBe("0-4#2")
    expect(a.fetch().text).toBe("5-9#2")
  })

  test("KAFKA-18084, KAFKA-19463: a fetch and a lock timer meet records whose state is being written", () => {
    const { driver, a, b } = setUp([2])
    a.fetch()
    driver.held.add("Write")
    const acknowledged = a.ack([0, 1, ACCEPT, RELEASE])
    driver.run(30_000)
    const fetched = b.fetch()
    expect([acknowledged.text, fetched.text]).toEqual(["waiting", "waiting"])
    driver.resume()
    expect([acknowledged.text, fetched.text]).toEqual(["ok", "1-1#2"])
  })

  test("KAFKA-19859, KAFKA-19476: retention passes acquired records before their acknowledgement", () => {
    const { driver, a, log } = setUp([4, 4])
    a.take(4)
    log.startOffset = 6
    driver.run()
    expect(a.fetch({ acks: [[0, 1, ACCEPT, RELEASE]] }).text).toBe("6-7#1")
    driver.run(30_000)
    expect(a.fetch().text).toBe("6-7#2")
  })

  test("KAFKA-19953: closing a session releases the rest of a partly acknowledged batch", () => {
    const { a, b } = setUp([5])
    a.take(4)
    b.take(1)
    a.ack([1, 2, ACCEPT, REJECT])
    a.send(false, { epoch: -1 })
    expect(b.fetch().text).toBe("0-0#2 3-3#2")
  })

  test("KAFKA-18936, KAFKA-19823: with fewer bytes than partitions, each fetch gets one batch, in rotation", () => {
    const { driver, a } = setUp([])
    driver.logs.push(new MemoryLog(), new MemoryLog())
    for (const log of driver.logs) log.append(2, 2)
    const fetched = Array.from({ length: 4 }, () => a.fetch({ maxBytes: 2 }).text)
    expect(fetched).toEqual(["0-1#1", "p1:0-1#1", "p2:0-1#1", "2-3#1"])
  })

  test("librdkafka 5393: a malformed opening request keeps the session, and forgotten partitions are acknowledged", () => {
    const { a, log } = setUp([2, 1])
    a.take(2)
    expect(a.fetch({ epoch: 0, acks: [[0, 0, ACCEPT]] }).text).toBe("INVALID_REQUEST")
    expect(a.fetch({ acks: [[0, 1, ACCEPT]], forgotten: [{ topicId: "t", partition: 0 }] }).text).toBe("ok")
    expect(startOffsetOf(log.stored)).toBe(2)
  })
})

test("a state beyond the log's end is truncated, so that new records at those offsets are delivered", () => {
  const range = (firstOffset: number, lastOffset: number) => ({ firstOffset, lastOffset, deliveryCount: 1 })
  const state = { ...stateStartingAt(10), unfinished: [range(2, 5), range(8, 8)] }
  expect(truncatedTo(state, 4)).toEqual({ ...stateStartingAt(4), unfinished: [range(2, 3)] })
  expect(truncatedTo(state, 8).unfinished).toEqual([range(2, 5)])
})
