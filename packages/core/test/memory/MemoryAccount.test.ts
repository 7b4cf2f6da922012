import { expect, test } from "vitest"
import { type AccountOptions, MemoryAccount, type Tenancy } from "../../src/memory/MemoryAccount.ts"
import { RecentAdders } from "../../src/memory/RecentAdders.ts"
import { textBytes } from "../../src/memory/StateKinds.ts"
import { ErrorCode } from "../../src/model/ErrorCode.ts"
import { anonymous, userPrincipal } from "../../src/security/Principal.ts"

const holding = (account: MemoryAccount, groups: number, tenancy: Tenancy = "fixed") => {
  const bytes = { groups: 0 }
  const ledger = account.open(() => tenancy)
  ledger.measure = () => bytes
  account.loaded(ledger)
  bytes.groups = groups
  return Object.assign(ledger, { bytes })
}

const accountOf = (options: Partial<AccountOptions> = {}) => new MemoryAccount({ limitBytes: 1_000, ...options })

test("an entry must fit below the limit, and growth below the ceiling", () => {
  const account = accountOf()
  holding(account, 900)
  expect([100, 101].map((bytes) => account.judge(bytes, "entry", "fixed"))).toEqual(["fits", "full"])
  expect([350, 351].map((bytes) => account.judge(bytes, "growth", "fixed"))).toEqual(["fits", "full"])
})

test("a low limit does not lower the ceiling below the usable heap", () => {
  const account = accountOf({ usableBytes: 5_000 })
  expect([5_000, 5_001].map((bytes) => account.judge(bytes, "growth", "fixed"))).toEqual(["fits", "full"])
})

test("admitted bytes count until the holder has measured them, and a rejection names the limit and its config", () => {
  const rejected: Array<string> = []
  const account = accountOf({ onRejected: (kind, caller) => rejected.push(`${kind} ${caller?.clientId}`) })
  const [first, second] = [holding(account, 0), holding(account, 0)]
  second.caller = { principal: anonymous, host: "h", clientId: "late" }
  expect(first.admit("groups", 600, "entry")).toBeUndefined()
  expect(second.admit("groups", 600, "entry")).toEqual([
    ErrorCode.POLICY_VIOLATION,
    expect.stringMatching(/no room for more groups.*the limit "memory".*stored\.state\.max\.bytes/)
  ])
  expect(rejected).toEqual(["groups late"])
  first.settle()
  expect(second.admit("groups", 600, "entry")).toBeUndefined()
  account.close(second)
  expect(account.chargedBytes).toBe(0)
})

test("a request that adds nothing passes above the ceiling", () => {
  expect(holding(accountOf(), 9_000).admit("groups", 0, "growth")).toBeUndefined()
})

test.for([
  [300, 0, 600],
  [300, 200, 600],
  [300, 300, 600],
  [300, 500, 800],
  [0, 500, 500]
])("with %d bytes of its own and %d inherited, a node is charged %d", ([own, inherited, charged]) => {
  const account = accountOf()
  holding(account, own!, "own")
  holding(account, inherited!, "inherited")
  expect([account.chargedBytes, account.chargedByKind().groups]).toEqual([charged, charged])
})

test("an own shard's entry needs room twice, and so does its growth", () => {
  const account = accountOf()
  expect([500, 501].map((bytes) => account.judge(bytes, "entry", "own"))).toEqual(["fits", "full"])
  expect([625, 626].map((bytes) => account.judge(bytes, "growth", "own"))).toEqual(["fits", "full"])
})

test("own shards that were loaded above the ceiling can still grow a little", () => {
  const account = accountOf()
  const large = Object.assign(
    account.open(() => "own"),
    { measure: () => ({ groups: 5_000 }) }
  )
  account.loaded(large)
  expect([100, 101].map((bytes) => account.judge(bytes, "growth", "own"))).toEqual(["fits", "full"])
})

test("while the heap is full, nothing fits, and the node reports no room", () => {
  let isFull = true
  const account = accountOf({ isHeapFull: () => isFull })
  const state = () => [account.judge(1, "entry", "fixed"), account.judge(1, "growth", "fixed"), account.freeBytes]
  expect(state()).toEqual(["full", "full", 0])
  expect(account.judge(0, "growth", "fixed")).toBe("fits")
  expect(account.open().admit("groups", 1, "entry")?.[1]).toContain("because the heap of the node is nearly full")
  isFull = false
  expect(state()).toEqual(["fits", "fits", 1_000])
})

test("a full cache drops only idle state, and a closed ledger leaves nothing in it", () => {
  const account = accountOf({ cacheBytes: 100 })
  const [first, second] = [account.open(), account.open()]
  const dropped: Array<string> = []
  const [a, b, c] = ["a", "b", "c"].map((name) => ({ drop: () => void dropped.push(name) }))
  expect([first.keep(a!, 50, 0), first.keep(b!, 50, 1), second.keep(c!, 1, 599_999)]).toEqual([true, true, false])
  // State that cannot grow keeps its place, and counts as used.
  expect([first.keep(a!, 51, 600_000), account.cache.bytes, dropped]).toEqual([false, 100, []])
  expect([second.keep(c!, 101, 600_001), dropped]).toEqual([false, []])
  expect([second.keep(c!, 30, 600_001), dropped]).toEqual([true, ["b"]])
  account.close(first)
  expect([account.cache.bytes, dropped]).toEqual([30, ["b"]])
  second.keep(c!, 0, 0)
  expect(account.cache.bytes).toBe(0)
})

test("while a shard loads, only an allowance is admitted, and the next load has a new one", () => {
  const account = accountOf()
  const serving = holding(account, 0)
  for (const end of ["loaded", "close"] as const) {
    const [slow, quick] = [account.open(), account.open()]
    account.loaded(quick)
    expect(serving.admit("groups", 20, "entry")).toBeUndefined()
    expect(serving.admit("groups", 1, "entry")?.[0]).toBe(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    account[end](slow)
    expect(serving.admit("groups", 100, "entry")).toBeUndefined()
  }
})

test("state that was loaded above the ceiling can still grow a little, and further loads add nothing to that", () => {
  const account = accountOf()
  const bytes = { groups: 5_000 }
  const large = account.open()
  large.measure = () => bytes
  expect(account.judge(1, "growth", "fixed")).toBe("loading")
  account.loaded(large)
  expect([account.judge(1, "entry", "fixed"), account.judge(100, "growth", "fixed")]).toEqual(["full", "fits"])
  bytes.groups += 100
  holding(account, 0)
  expect(account.judge(1, "growth", "fixed")).toBe("full")
})

test("a character outside Latin-1 doubles the size of a string", () => {
  expect(["", "café", "caf€", null].map(textBytes)).toEqual([0, 4, 8, 0])
})

const from = (clientId: string, host = "10.0.0.1", principal = anonymous) => ({ principal, host, clientId })

test("the largest adder is a client, unless many clients of one user or address have added more", () => {
  const adders = new RecentAdders(1e9)
  expect(adders.largest("groups")).toBeUndefined()
  adders.add("groups", from("shop\n"), 1_000)
  adders.add("acls", from("other"), 9_000)
  expect(adders.largest("groups")).toMatch(/^client "shop.+" of address 10\.0\.0\.1$/)
  for (let i = 0; i < 2_100; i++) adders.add("groups", from(`consumer-${i}-1`, "10.0.0.2"), 1)
  expect(adders.largest("groups")).toBe("address 10.0.0.2")
  for (let i = 0; i < 3_000; i++) adders.add("groups", from(`c${i}`, `h${i}`, userPrincipal("web")), 1)
  expect(adders.largest("groups")).toBe('user "web"')
})

test("a recent adder overtakes one that added more long ago", () => {
  const adders = new RecentAdders(1_000)
  for (let i = 0; i < 10_000; i++) adders.add("groups", from("old", "a"), 1)
  for (let i = 0; i < 400; i++) adders.add("groups", from("new", "b"), 1)
  expect(adders.largest("groups")).toBe('client "new" of address b')
})
