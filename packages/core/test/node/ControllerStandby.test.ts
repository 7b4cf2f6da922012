import { expect, test } from "vitest"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { ControllerStandby } from "../../src/node/ControllerStandby.ts"

const NODE = { nodeId: 1, incarnation: 5, directoryId: "a" }
const { image } = replay(emptyImage("c"), { _tag: "RegisterNode", ...NODE, endpoints: [], rack: null }, 1)
const HEARTBEAT = { ...NODE, askedMs: 0, appliedOffset: 1, wantsToStop: false, partitions: [] }

test("the delay doubles up to 30 s, and starts over once the controller has run for 30 s", () => {
  const standby = new ControllerStandby()
  let nowMs = 0
  const failAndRetry = (): number => {
    const failedMs = nowMs
    standby.failed(nowMs)
    while (standby.holdsBack(nowMs)) nowMs += 250
    standby.running(nowMs)
    return nowMs - failedMs
  }
  expect(Array.from({ length: 9 }, failAndRetry)).toEqual([250, 500, 1e3, 2e3, 4e3, 8e3, 16e3, 30e3, 30e3])
  standby.running(nowMs + 29_999)
  expect(standby.hasFailed).toBe(true)
  nowMs += 30_000
  standby.running(nowMs)
  expect([standby.hasFailed, failAndRetry()]).toEqual([false, 250])
})

test("it confirms only the registered process, and asks it once for its reports afterward", () => {
  const standby = new ControllerStandby()
  const respond = (change = {}) => standby.heartbeat(image, { ...HEARTBEAT, ...change })
  const notController = { _tag: "Refused", reason: "not-controller" }
  expect(respond()).toBeUndefined()
  standby.failed(0)
  expect(respond()).toEqual({ _tag: "Accepted", fenced: false, mayStop: false })
  expect(respond({ incarnation: 4 })).toEqual({ _tag: "Refused", reason: "newer-incarnation" })
  for (const change of [{ incarnation: 6 }, { directoryId: "b" }, { nodeId: 2 }])
    expect(respond(change)).toEqual(notController)
  standby.running(250)
  expect([respond(), respond()]).toEqual([notController, undefined])
})
