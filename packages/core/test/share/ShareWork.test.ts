import { describe, expect, test } from "vitest"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { AcknowledgeType } from "../../src/share/Acknowledgements.ts"
import { stateStartingAt } from "../../src/share/DeliveryState.ts"
import { setUp, WAIT } from "./LeaderDriver.ts"

const { ACCEPT, REJECT } = AcknowledgeType

describe("a claim", () => {
  test.each([
    ["GROUP_ID_NOT_FOUND", "UNKNOWN_SERVER_ERROR", 1_000],
    ["UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_SERVER_ERROR", 1_000],
    ["FENCED_LEADER_EPOCH", "NOT_LEADER_OR_FOLLOWER", 1_000],
    ["NOT_COORDINATOR", "ok", 100]
  ] as const)("that gets %s is reported as %s, and repeated after %i ms", (error, reported, delayMs) => {
    const { driver, a } = setUp([1])
    driver.claimError = ErrorCode[error]
    expect([a.fetch().text, driver.leader.nextDeadline]).toEqual([reported, delayMs])
    driver.claimError = undefined
    driver.run(delayMs - 1)
    expect(a.fetch().text).toBe(reported)
    driver.run(1)
    expect(a.fetch().text).toBe("0-0#1")
  })

  test("is repeated at once for a new member, which may have created the group", () => {
    const { driver, a, b } = setUp([1])
    driver.claimError = ErrorCode.GROUP_ID_NOT_FOUND
    a.fetch()
    driver.claimError = undefined
    expect(b.fetch().text).toBe("0-0#1")
  })

  test("is checked for a new member and every five seconds, so an offset reset is noticed", () => {
    const { driver, a, b, log } = setUp([])
    a.fetch()
    expect(driver.started.splice(0)).toEqual(["Claim 0"])
    b.fetch()
    expect(driver.started.splice(0)).toEqual(["Write 0"])
    driver.writeError = ErrorCode.FENCED_STATE_EPOCH
    driver.run(4_999)
    expect(driver.started).toEqual([])
    driver.run(1)
    expect([driver.started, log.calls.has("dropCache")]).toEqual([["Write 0", "Claim 0"], true])
  })

  test("waits until the leader is ready, and is void if the leader changes meanwhile", () => {
    const { driver, a, log } = setUp([1])
    log.isReady = false
    a.fetch()
    expect(driver.started).toEqual([])
    log.isReady = true
    driver.held.add("Claim")
    driver.run()
    driver.run()
    expect([driver.started, [...driver.leader.workInProgress]]).toEqual([["Claim 0"], ["Claim"]])
    log.isCurrent = false
    driver.run()
    expect(driver.leader.isUnused).toBe(false)
    driver.resume()
    expect(driver.statistics).toMatchObject({ loads: 0, unloads: 0 })
  })

  test("covers at most 64 partitions", () => {
    const { driver, a } = setUp([])
    for (let i = 0; i < 65; i++) driver.addLog()
    a.fetch()
    expect(driver.started.slice(1)).toEqual(["Claim 64,65"])
  })

  test("starts with the partition that has waited longest", () => {
    const { driver, a } = setUp([])
    const other = driver.addLog()
    other.isReady = false
    driver.claimError = ErrorCode.NOT_COORDINATOR
    a.fetch()
    other.isReady = true
    driver.run(100)
    expect(driver.started).toEqual(["Claim 0", "Claim 1,0"])
  })
})

describe("a coordinator that is out of reach", () => {
  test("fails the waiting delivery and later requests with an error that names it, and costs no attempt", () => {
    const { driver, a, b } = setUp([2])
    a.take(1)
    driver.held.add("Write")
    const waiting = b.take(1)
    driver.outage = { leader: 1, coordinator: 3 }
    driver.writeError = driver.claimError = ErrorCode.COORDINATOR_NOT_AVAILABLE
    driver.resume()
    const responses = [waiting, a.ack([0, 0, ACCEPT]), a.fetch(WAIT)]
    for (const { result } of responses) {
      const { fetchError, acknowledgeError } = result!.partitions[0]!
      expect(fetchError ?? acknowledgeError).toEqual({
        errorCode: ErrorCode.REPLICA_NOT_AVAILABLE,
        message: expect.stringContaining("node 1, cannot reach the group's coordinator, node 3")
      })
    }
    const repeated = a.fetch(WAIT)
    expect([repeated.text, driver.leader.nextDeadline]).toEqual(["waiting", 250])
    driver.run(250)
    expect(repeated.text).toBe("REPLICA_NOT_AVAILABLE")
    driver.outage = driver.claimError = undefined
    driver.run(1_000)
    expect(a.fetch().text).toBe("0-1#1")
  })
})

describe("a partition", () => {
  test("that changes its leader confirms the write in progress, and fails the later ones", () => {
    const { driver, a, log } = setUp([3])
    a.fetch()
    driver.held.add("Write")
    const responses = [a.ack([0, 0, ACCEPT]), a.ack([1, 1, ACCEPT])]
    log.isCurrent = false
    driver.logs[0] = setUp([3]).log
    a.fetch()
    driver.resume()
    expect(responses.map(({ text }) => text)).toEqual(["ok", "NOT_LEADER_OR_FOLLOWER"])
    expect(log.calls).toContain("close")
  })

  test("that no session uses is unloaded once it has no locks", () => {
    const { driver, a } = setUp([1])
    a.fetch()
    a.fetch({ forgotten: [{ topicId: "t", partition: 0 }] })
    driver.run(5_000)
    expect([driver.leader.isUnused, a.ack([0, 0, ACCEPT]).text]).toEqual([false, "ok"])
    driver.run(5_000)
    expect(driver.leader.partitions.size).toBe(0)
  })

  test("stays loaded after the last session until its state is committed", () => {
    const { driver, a } = setUp([1])
    a.fetch()
    driver.held.add("Write")
    a.disconnect()
    driver.run()
    expect(driver.leader.partitions.size).toBe(1)
    driver.resume()
    expect(driver.leader.isUnused).toBe(true)
  })

  test("that cannot be claimed is given up with the last session", () => {
    const { driver, a } = setUp([1])
    driver.claimError = ErrorCode.NOT_COORDINATOR
    a.fetch()
    a.disconnect()
    expect(driver.leader.isUnused).toBe(true)
  })

  test.each([
    ["without dead letters is given up", ACCEPT, ErrorCode.NOT_COORDINATOR, true],
    ["with dead letters is claimed again", REJECT, ErrorCode.NOT_COORDINATOR, false],
    ["of a deleted group is given up", REJECT, ErrorCode.GROUP_ID_NOT_FOUND, true]
  ])("%s if its last write fails", (_, type, claimError, isUnused) => {
    const { driver, a } = setUp([1], { deadLetterTopic: "dlq.jobs" })
    a.fetch()
    driver.writeError = ErrorCode.NOT_COORDINATOR
    driver.claimError = claimError
    a.fetch({ epoch: -1, acks: [[0, 0, type]] })
    expect(driver.leader.isUnused).toBe(isUnused)
  })
})

describe("a write of dead letters", () => {
  test("continues where it stopped, a second after a failure, even without sessions", () => {
    const { driver, a } = setUp([6], { deadLetterTopic: "dlq.jobs" })
    driver.deadLetterRoom = 2
    a.fetch()
    a.fetch({
      epoch: -1,
      acks: [
        [0, 0, REJECT],
        [1, 3, REJECT],
        [5, 5, REJECT]
      ]
    })
    expect([driver.deadLetters, driver.leader.nextDeadline]).toEqual([[0, 1], 1_000])
    driver.deadLetterRoom = 1
    driver.run(1_000)
    expect([driver.deadLetters, driver.statistics.deadLettered]).toEqual([[0, 1, 2], 3])
    driver.deadLetterRoom = 9
    driver.run(1_000)
    expect([driver.deadLetters, driver.leader.isUnused]).toEqual([[0, 1, 2, 3, 5], true])
  })

  test("leaves out the rejections that are not committed yet", () => {
    const { driver, a } = setUp([3], { deadLetterTopic: "dlq.jobs" })
    a.fetch()
    driver.held.add("DeadLetters")
    a.ack([0, 0, REJECT])
    a.ack([1, 1, REJECT])
    driver.held.add("Write").delete("DeadLetters")
    a.ack([2, 2, REJECT])
    expect(driver.deadLetters).toEqual([0, 1])
  })

  test("takes the partitions in turn, so one that keeps failing blocks no other", () => {
    const { driver, a } = setUp([1], { deadLetterTopic: "dlq.jobs" })
    driver.addLog(1)
    const dead = { firstOffset: 0, lastOffset: 0, deliveryCount: 1, cause: "rejected" } as const
    for (const log of driver.logs) log.stored = { ...stateStartingAt(1), deadLetters: [dead] }
    driver.deadLetterRoom = 0
    a.fetch()
    expect(driver.started).toEqual(["Claim 0,1", "DeadLetters 0", "DeadLetters 1"])
  })
})
