import { describe, expect, it } from "vitest"
import { type Participant, Traffic } from "../../src/network/Traffic.ts"

const LIMITS = {
  requestBytesMax: 1000,
  unauthenticatedBytesMax: 1024,
  requestsInFlightMax: 10,
  requestsInFlightTotalMax: 100,
  inFlightBytesMax: 100,
  tickBytesMax: 1000,
  outputBytesMax: 1000,
  outputBytesTotalMax: 1000,
  idleSweepsMax: 10,
  stuckSweepsMax: 10
}
class Sender implements Participant {
  mayRead = true
  hasBacklog = false
  resumed = 0
  readonly pauseReading = () => {}
  readonly shed = () => {}
  readonly resume = () => void this.resumed++
}

describe("half-received frames that fill the memory", () => {
  it("are finished one after the other, but never wait for a sender that is muted", () => {
    const traffic = new Traffic(LIMITS, () => {})
    const [first, second] = [new Sender(), new Sender()]
    first.mayRead = false
    traffic.setAssemblyBytes(first, 80)
    traffic.setAssemblyBytes(second, 80)
    expect(traffic.mustWait(first)).toBe(true)
    expect([traffic.isPrivileged(first), traffic.isPrivileged(second), second.resumed]).toEqual([false, true, 1])
  })

  it("continue with the chosen sender after complete frames have paused all senders", async () => {
    const traffic = new Traffic(LIMITS, () => {})
    const [chosen, other] = [new Sender(), new Sender()]
    traffic.participants.add(chosen).add(other)
    traffic.setAssemblyBytes(chosen, traffic.slabs.acquire(200).bytes.length)
    expect([traffic.mustWait(chosen), chosen.resumed]).toEqual([false, 1])
    const complete = traffic.slabs.acquire(200)
    expect(traffic.mustWait(other)).toBe(true)
    complete.release()
    await expect.poll(() => other.resumed).toBe(1)
    expect(chosen.resumed).toBe(2)
  })

  it("continue with the next one if the chosen sender is muted", () => {
    const traffic = new Traffic(LIMITS, () => {})
    const [first, second] = [new Sender(), new Sender()]
    traffic.setAssemblyBytes(first, 80)
    traffic.setAssemblyBytes(second, 80)
    expect([traffic.mustWait(second), traffic.isPrivileged(first)]).toEqual([true, true])
    first.mayRead = false
    traffic.releasePrivilege(second)
    expect(traffic.isPrivileged(first)).toBe(true)
    traffic.releasePrivilege(first)
    expect([traffic.isPrivileged(second), second.resumed]).toEqual([true, 1])
  })
})
