/** Records that a fetch has acquired, while its response waits for a commit. */
import { expect, test } from "vitest"
import { LeaderDriver } from "./LeaderDriver.ts"

// A coordinator confirms an unchanged sequence from its memory, even if it is deposed together with the leader.
test("in a cluster, each delivery makes the coordinator append a record, which needs a quorum", () => {
  const driver = new LeaderDriver([1, 1])
  const member = driver.member("a")
  for (const range of ["0-0#1", "1-1#1"]) {
    const before = driver.log.sequence
    expect([member.take(1).text, driver.log.sequence]).toEqual([range, before + 1])
  }
})

test("a permission that is revoked before the commit returns the records, even on their last attempt", () => {
  const driver = new LeaderDriver([1], { deliveryCountMax: 1 })
  driver.held.add("Write")
  const response = driver.member("a").fetch()
  driver.mayRead = false
  driver.resume()
  expect([response.text, response.result?.partitions[0]?.records]).toEqual(["TOPIC_AUTHORIZATION_FAILED", []])
  driver.mayRead = true
  expect(driver.member("b").fetch().text).toBe("0-0#1")
})
