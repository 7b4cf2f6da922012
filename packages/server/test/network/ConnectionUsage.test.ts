import { expect, it } from "vitest"
import { type ConnectionLimits, connectionUsage } from "../../src/network/ConnectionUsage.ts"

const OPEN = {
  open: 10,
  byAddress: new Map(Object.entries({ "10.0.0.1": 2, "10.0.0.2": 7, "10.0.0.3": 1 })),
  byListener: new Map(Object.entries({ a: 4, b: 6 })),
  isExhausted: false
}
const AMPLE = { connectionsMax: 100, connectionsPerIpMax: 100 }

it.each<[string, Partial<ConnectionLimits>, number, number]>([
  ["max.connections.", {}, 10, 100],
  ["max.connections.", { connectionsPerIpMax: 0 }, 10, 100],
  ["the limit of open files", { descriptors: { limit: 120, connections: 12 } }, 10, 12],
  ["max.connections of listener a", { listenerMax: (name) => (name === "a" ? 5 : 50) }, 4, 5],
  ["max.connections.per.ip for 10.0.0.2", { connectionsPerIpMax: 8 }, 7, 8],
  ["max.connections.per.ip for 10.0.0.1", { overrides: new Map([["10.0.0.1", 2]]) }, 2, 2]
])("reports the fullest limit, and the address that holds the most: %s", (name, limits, used, max) => {
  const usage = connectionUsage({ ...AMPLE, ...limits }, OPEN)
  expect(usage).toEqual(["connections", used, max, expect.stringContaining(`raise ${name}`)])
  expect(usage[3]).toContain("The address 10.0.0.2 holds the most connections (7).")
})

it("is full while the process has no descriptor", () => {
  expect(connectionUsage(AMPLE, { ...OPEN, isExhausted: true }).slice(1, 3)).toEqual([10, 10])
})
