import { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { expect, it } from "vitest"
import { connectionRatesOf } from "../../src/network/ConnectionLimits.ts"
import { ConnectionRate } from "../../src/network/ConnectionRate.ts"

const RATE = "max.connection.creation.rate"

function rig(config: Record<string, string>, names = ["A", "B"]) {
  const listeners = names.map((name) => ({ name, protocol: "PLAINTEXT" }))
  const values = new Map(Object.entries({ "quota.window.num": "2", ...config }))
  const timers: Array<{ atMs: number; callback: () => void }> = []
  const events: Array<string> = []
  let nowMs = 0
  const rate = new ConnectionRate(() => connectionRatesOf(new BrokerConfig("standalone", values), listeners), {
    nowMs: () => nowMs,
    after: (delayMs, callback) => void timers.push({ atMs: nowMs + delayMs, callback })
  })
  const connect = (arrivals: string) =>
    [...arrivals].map((name) =>
      rate.offer(name, { start: () => events.push(`${name}@${nowMs}`), destroy: () => events.push(`${name} closed`) })
    )
  const run = () => {
    while (timers.length > 0) {
      const { atMs, callback } = timers.sort((a, b) => a.atMs - b.atMs).shift()!
      nowMs = atMs
      callback()
    }
    return events.join(" ")
  }
  return { rate, values, connect, run }
}

it.each([
  [{}, "AAAB", "A@0 A@0 A@0 B@0"],
  [{ [RATE]: "2" }, "AAABA", "A@0 A@0 A@500 B@1000 A@1500"],
  [{ [RATE]: "0" }, "AAA", "A@0 A@1000 A@2000"],
  [{ [`listener.name.a.${RATE}`]: "1" }, "AABB", "A@0 B@0 B@0 A@1000"],
  [{ [RATE]: "1", "inter.broker.listener.name": "b" }, "AABB", "A@0 B@0 B@0 A@1000"]
])("delays connections over the rate of %j", (config, arrivals, expected) => {
  const { connect, run } = rig(config)
  connect(arrivals)
  expect(run()).toBe(expected)
})

it("limits the inter-broker listener if it is the only one", () => {
  const { connect, run } = rig({ [RATE]: "1", "inter.broker.listener.name": "A" }, ["A"])
  connect("AA")
  expect(run()).toBe("A@0 A@1000")
})

it("applies a new rate to the connections that wait", () => {
  const { connect, run, values } = rig({ [RATE]: "1" })
  connect("AAAA")
  values.set(RATE, "10")
  expect(run()).toBe("A@0 A@1000 A@1100 A@1200")
})

it("keeps at most a backlog of connections waiting, and closes them at shutdown", () => {
  const { rate, connect, run } = rig({ [RATE]: "1", "socket.listen.backlog.size": "2" })
  expect([connect("AAAA"), rate.waiting]).toEqual([[true, true, true, false], 2])
  rate.destroyWaiting()
  expect([run(), rate.waiting]).toEqual(["A@0 A closed A closed", 0])
})
