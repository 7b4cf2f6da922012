import { describe, expect, test } from "vitest"
import { AcknowledgeType } from "../../src/share/Acknowledgements.ts"
import { setUp, WAIT } from "./LeaderDriver.ts"

const { RELEASE } = AcknowledgeType
const MIB = 1024 * 1024

describe("a response", () => {
  test("has only the batches with acquired records", () => {
    const { a, log } = setUp([1, 1, -1, 1])
    a.fetch()
    const { records } = a.fetch({
      acks: [
        [0, 0, RELEASE],
        [3, 3, RELEASE]
      ]
    }).result!.partitions[0]!
    expect(Buffer.concat(records)).toEqual(Buffer.concat([log.batches[0]!.bytes, log.batches[3]!.bytes]))
    expect(log.unreleased).toBe(0)
  })

  test.each([
    [{ maxBytes: 60 }, "0-3#1 p1:0-1#1"],
    [{ maxBytes: 59 }, "0-3#1"],
    [{ maxRecords: 5 }, "0-3#1 p1:0-1#1"],
    [{ maxRecords: 7, isRecordLimit: true }, "0-3#1 p1:0-2#1"],
    [{ maxRecords: 4, batchSize: 2 }, "0-1#1 2-3#1"]
  ])("obeys %j across partitions", (limits, expected) => {
    const { driver, a } = setUp([2, 2])
    driver.addLog(2, 2)
    expect(a.fetch(limits).text).toBe(expected)
  })

  test("lists an empty partition only when it is new, has an error, or has recovered", () => {
    const { driver, a } = setUp([])
    const partitions = [{ topicId: "t", partition: 0, batches: [] }]
    const listed = [true, true, false, false, true, true].map((mayRead) => {
      driver.mayRead = mayRead
      return a.fetch({ partitions }).result!.partitions.length
    })
    expect(listed).toEqual([1, 0, 1, 1, 1, 0])
    expect(a.send(false, { partitions }).result!.partitions).toHaveLength(1)
  })

  test("has one entry for a partition's acknowledgements and records", () => {
    const { a } = setUp([1])
    a.fetch()
    expect(a.fetch({ acks: [[0, 0, RELEASE]] }).result!.partitions).toHaveLength(1)
  })
})

describe("reading", () => {
  test("asks for the expected size of the wanted records, within the limits", () => {
    const { a, log } = setUp([2, 2, 2, 2, 2, 2])
    a.take(2)
    a.take(4)
    a.fetch({ maxBytes: 30 })
    a.fetch({ maxRecords: 1e6, maxBytes: 1e9 })
    expect(log.reads).toEqual([512, 40, 30, 10, MIB])
  })

  test("starts behind the records that are locked", () => {
    const { a, log } = setUp([1, 1])
    a.fetch()
    expect([a.fetch({ acks: [[1, 1, RELEASE]] }).text, log.batchesRead]).toEqual(["1-1#2", 3])
  })

  test("does not touch a partition when the response is full or the lock limit is reached", () => {
    const { driver, a, log } = setUp([2, 2], { recordLocksMax: 2 })
    const other = driver.addLog(2)
    a.fetch({ maxBytes: 20 })
    expect(other.reads).toEqual([])
    a.fetch()
    expect(log.reads).toEqual([20])
  })

  test("skips aborted records in large reads, and pauses after eight", () => {
    const { driver, a, log } = setUp([...Array(8).fill(-110_000), 1])
    driver.held.add("Write")
    const response = a.take(1)
    expect([log.reads, driver.leader.nextDeadline]).toEqual([[256, 256, ...Array(6).fill(MIB)], 1])
    driver.resume()
    expect(response.text).toBe("880000-880000#1")
  })

  test.each([1, 50])("reports an unreadable log at once, with MinBytes %i", (minBytes) => {
    const { a, log } = setUp([1])
    log.obstacle = "failed"
    expect(a.fetch({ ...WAIT, minBytes }).text).toBe("KAFKA_STORAGE_ERROR")
  })

  test("from disk may extend the wait by two seconds", () => {
    const { driver, a, log } = setUp([1])
    log.obstacle = "pending"
    const response = a.fetch()
    expect(driver.leader.nextDeadline).toBe(2_000)
    driver.run(1_999)
    expect(response.text).toBe("waiting")
    driver.run(1)
    expect(response.text).toBe("ok")
  })

  test("from memory is not limited to a few partitions", () => {
    const { driver, a } = setUp([1])
    for (let i = 0; i < 5; i++) driver.addLog(1)
    expect(a.fetch().text.split(" ")).toHaveLength(6)
  })
})

describe("waiting", () => {
  test("watches the log and sets a deadline, but only while a fetch waits", () => {
    const { driver, a, log } = setUp([-1])
    expect(a.fetch().text).toBe("ok")
    log.calls.clear()
    driver.run()
    expect([[...log.calls], driver.leader.nextDeadline]).toEqual([[], 5_000])
    a.fetch({ maxWaitMs: 300 })
    expect([[...log.calls], driver.leader.nextDeadline]).toEqual([["watch"], 300])
  })

  test("fetches share new records, and one write", () => {
    const { driver, a, b, log } = setUp([])
    const responses = [a, b].map((member) => member.fetch({ ...WAIT, maxRecords: 1 }))
    log.append(1, 1)
    driver.run()
    expect([...responses.map(({ text }) => text), log.sequence]).toEqual(["0-0#1", "1-1#1", 1])
  })

  test("ends for a new error, and for a known one only if no partition is left", () => {
    const { driver, a, log } = setUp([])
    const other = driver.addLog()
    const response = a.fetch(WAIT)
    log.isCurrent = false
    driver.run()
    expect(response.text).toBe("NOT_LEADER_OR_FOLLOWER")
    expect(a.fetch({ ...WAIT, minBytes: 50 }).text).toBe("waiting")
    other.isCurrent = false
    a.fetch()
    expect(a.fetch(WAIT).text).toBe("NOT_LEADER_OR_FOLLOWER NOT_LEADER_OR_FOLLOWER")
  })

  test("for MinBytes does not count delivered records, and reads only what is missing", () => {
    const { driver, a, log } = setUp([2, 2, 2])
    a.fetch({ ...WAIT, minBytes: 40, maxRecords: 4 })
    expect(log.reads.splice(0)).toEqual([40, 1_024])
    const response = a.fetch({ ...WAIT, minBytes: 35 })
    log.append(1)
    driver.run()
    expect([response.text, log.reads, log.unreleased]).toEqual(["waiting", [35, 15], 0])
  })

  test("for memory tries again after 20 ms", () => {
    const { driver, a, b } = setUp([1, 1])
    driver.roomBytes = 10
    driver.held.add("Write")
    a.take(1)
    const response = b.fetch(WAIT)
    expect([driver.leader.heldBytes, driver.leader.nextDeadline]).toEqual([10, 20])
    driver.resume()
    expect([response.text, driver.leader.heldBytes]).toEqual(["1-1#1", 0])
  })
})
