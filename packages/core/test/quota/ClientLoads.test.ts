import { clientRates, pairsOf } from "@chronik-effect/core/admin/ClientRates.ts"
import { CLIENT_LOADS_MAX, ClientLoads, type LoadSource } from "@chronik-effect/core/quota/ClientLoads.ts"
import { anonymous, userPrincipal } from "@chronik-effect/core/security/Principal.ts"
import { expect, it } from "vitest"

const client = (clientId: string | null, principal = anonymous): LoadSource => ({ clientId, connection: { principal } })

class Node {
  nowMs = 0
  readonly loads = new ClientLoads(() => this.nowMs)
  #oneOffs = 0

  read = () => ({ node: 1, run: 1, ...this.loads.read() })

  write(source: LoadSource, bytes: number, pauseMs = 0, topic = "t"): void {
    this.loads.received(source, topic, bytes)
    this.loads.requested(source, topic, pauseMs)
  }

  oneOffs(count: number): void {
    for (let i = 0; i < count; i++) this.write(client(`once-${this.#oneOffs++}`), 100)
  }

  /** Runs `step` every 10 ms of one second, and returns the rates. */
  second(rows: number, step: (tick: number) => void) {
    const before = this.read()
    for (let tick = 0; tick < 100; tick++) {
      step(tick)
      this.nowMs += 10
    }
    return clientRates([[before, this.read()]], rows)
  }
}

it("finds the clients with huge, many and throttled requests among 10,000 one-off IDs per second", () => {
  const node = new Node()
  for (let i = 0; i < CLIENT_LOADS_MAX; i++) node.write(client(`formerly-busy-${i}`), 1e9)
  node.nowMs += 600_000
  node.oneOffs(5_000)
  const [huge, tiny, slowed] = [client("huge"), client("tiny"), client("slowed")]
  const { busiest, others } = node.second(3, (tick) => {
    if (tick === 0) node.write(huge, 14e6)
    if (tick === 0) node.write(slowed, 1, 500)
    for (let i = 0; i < 10; i++) node.write(tiny, 1)
    node.oneOffs(100)
  })
  expect(busiest).toMatchObject([
    { clientId: "huge", requestsPerSecond: 1, bytesInPerSecond: 14e6 },
    { clientId: "tiny", requestsPerSecond: 1_000 },
    { clientId: "slowed", throttledShare: 0.5 }
  ])
  expect(others).toEqual({ requestsPerSecond: 10_000, bytesInPerSecond: 1e6, bytesOutPerSecond: 0 })
  expect(node.read().entries.length).toBeLessThanOrEqual(CLIENT_LOADS_MAX)
})

it("never overstates a client that is dropped and added again, and loses nothing from the total", () => {
  const node = new Node()
  const clients = Array.from({ length: 3 * CLIENT_LOADS_MAX }, (_, i) => client(`c${i}`))
  const round = () => clients.map((one) => node.write(one, 10))
  round()
  const { busiest, others } = node.second(10_000, (tick) => tick % 50 === 0 && round())
  expect(Math.max(...busiest.map((one) => one.requestsPerSecond))).toBeLessThanOrEqual(2)
  expect(busiest.reduce((sum, one) => sum + one.requestsPerSecond, others.requestsPerSecond)).toBe(2 * clients.length)
})

it("spreads a long pause over its time, and counts the overlapping pauses of two connections once", () => {
  const node = new Node()
  for (const connection of [client("slowed"), client("slowed")]) node.write(connection, 1, 2_500)
  const shares = [0, 1, 2, 3].map(() => node.second(1, () => {}).busiest[0]?.throttledShare)
  expect(shares).toEqual([1, 1, 0.5, undefined])
})

it("separates users, topics and the IDs of one connection, shortens names, and keeps its cursor", () => {
  const node = new Node()
  const shop = client("shop", userPrincipal("alice"))
  for (const topic of ["a", "b"]) node.write(shop, 1, 0, topic)
  const cursor = shop.connection.load
  node.loads.sent(shop, "a", 7)
  expect(shop.connection.load).toBe(cursor)
  node.write({ ...shop, clientId: "x".repeat(30_000) }, 1)
  node.loads.requested(client("shop"), null, 0)
  expect(node.read().entries).toMatchObject([
    { clientId: "shop", user: "alice", topic: "a", requests: 1, bytesOut: 7 },
    { clientId: "shop", user: "alice", topic: "b", requests: 1, bytesOut: 0 },
    { clientId: `${"x".repeat(127)}…` },
    { clientId: "shop", user: null, topic: null }
  ])
})

it("adds up the nodes, and has no rates for one that has restarted", () => {
  const node = new Node()
  const before = node.read()
  node.write(client("shop"), 10, 400)
  node.nowMs += 1_000
  const now = node.read()
  const { nodes, missing } = pairsOf(
    { nodes: [1, 2, 3].map((id) => ({ ...before, node: id })), missing: [] },
    { nodes: [now, { ...now, node: 2 }, { ...now, node: 3, run: 2 }], missing: [] }
  )
  expect(missing).toMatchObject([{ node: 3 }])
  expect(clientRates(nodes, 5).busiest).toMatchObject([{ bytesInPerSecond: 20, throttledShare: 0.4 }])
})
