import { SCRUB_RATE } from "@chronik-effect/core/archive/ScrubPlan.ts"
import { SKIP_DAMAGED } from "@chronik-effect/core/config/TopicConfig.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { quickCheck } from "@chronik-effect/transfer/archive/QuickCheck.ts"
import { readWindow } from "@chronik-effect/transfer/archive/Windows.ts"
import { Context, Effect, Latch } from "effect"
import { describe, expect, test } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { FAST_SCRUB, KEEPS_TWO, setUp } from "./RotSite.ts"
import { LARGE, TIERED } from "./TieredNode.ts"

const run = Effect.runPromise

describe("records that are in a tier and still on disk", () => {
  test("are read again before they go, and only they are uploaded again", async () => {
    await using site = await setUp(KEEPS_TWO)
    await site.add("abcd", LARGE)
    site.flip(site.keys("packs")[0]!)
    await site.configure("local.retention.bytes", "0")
    await run(site.node.archive.trySync())
    expect([site.localStart(), site.kinds()]).toEqual([2, ["damage"]])
    await site.node.sync()
    expect([site.localStart(), await site.read(), (await site.verify()).problems]).toEqual([4, "abcd", []])
    expect(site.keys("packs").map((key) => Math.round(site.store.objects.get(key)!.length / LARGE))).toEqual([4, 2])
  })

  test("outlive their pack, whose other records return with it", async () => {
    await using site = await setUp(KEEPS_TWO)
    await site.add("abcd", LARGE)
    const key = site.keys("packs")[0]!
    const bytes = site.store.objects.get(key)!
    site.store.objects.delete(key)
    await site.configure("local.retention.bytes", "0")
    expect(await site.node.failedSync()).toContain("only copy of records in orders-0 (offsets 0 to 1), so")
    expect(site.localStart()).toBe(4)
    site.store.objects.set(key, bytes)
    await site.node.sync()
    expect(await site.read()).toBe("abcd")
  })
})

test("a read that hangs keeps the records on disk, and delays no point", async () => {
  await using site = await setUp(TIERED, { progressMs: 1 })
  const open = Latch.makeUnsafe()
  site.store.fault = ({ operation, key }, perform) =>
    operation === "get" && key.includes("packs") ? open.whenOpen(perform) : perform
  await site.add("a b c")
  site.store.fault = undefined
  expect([site.localStart(), await site.read()]).toEqual([0, "abc"])
  open.openUnsafe()
  await expect.poll(() => site.node.sync().then(site.localStart)).toBe(3)
})

describe("what verify reports", () => {
  test("fails doctor until the damaged extent is replaced", async () => {
    await using site = await setUp({})
    await site.add("a b c").then(site.node.sync)
    site.flip(site.keys("packs")[1]!)
    await site.report().then(site.report)
    expect(site.keys("damage")).toHaveLength(1)
    expect(await site.doctor()).toMatch(/not repaired yet.*orders-0 \(offsets 1 to 1\)/)
    expect((await site.offline()).problems.join()).toContain("orders-0 (offsets 1 to 1)")
    await site.node.sync()
    expect([await site.doctor(), await site.read(), site.keys("damage")]).toEqual(["", "abc", []])
    expect(new Set(site.keys("packs").map((key) => site.store.objects.get(key)!.length)).size).toBe(1)
  })

  test("is repaired after a compaction", async () => {
    await using site = await setUp({
      "cleanup.policy": "compact",
      "segment.bytes": "1048576",
      "min.cleanable.dirty.ratio": "0"
    })
    await site.add("a b c", LARGE)
    expect(await run(Context.get(site.node.services, LogCleaner).round)).toBe(1)
    site.flip(site.keys("packs")[0]!)
    await site.report().then(site.node.sync)
    expect(await site.read()).toBe("bc")
  })

  test.each(["put back", "deleted", "accepted"])("outlasts a restart until the only copy is %s", async (cure) => {
    await using site = await setUp(TIERED, { pageExtents: 2 })
    await site.add("a b c d e f")
    const key = site.keys("packs")[2]!
    site.flip(key)
    await site.report()
    expect(await site.node.failedSync()).toContain(`(offsets 2 to 2), so consumers stop there. Put ${key} back`)
    await site.restart()
    expect(await site.doctor()).toMatch(/reports of damage|offsets 2 to 2/)
    expect(await site.node.failedSync()).toContain(SKIP_DAMAGED)
    if (cure === "put back") site.flip(key)
    else await (cure === "deleted" ? site.node.deleteBelow(site.topic, 3) : site.configure(SKIP_DAMAGED, "true"))
    await site.node.sync()
    const { problems, warnings } = await site.offline()
    expect([await site.doctor(), problems]).toEqual(["", []])
    expect([site.kinds(), warnings.length, site.keys("damage").length]).toEqual(
      cure === "accepted" ? [["skipped"], 1, 1] : [[], 0, 0]
    )
  })

  test.each(["^timelines|^\\w+/(journal|checkpoints|pages)", "/spare/"])("includes the copies %s", async (pattern) => {
    await using site = await setUp(TIERED, { pageExtents: 2 })
    await site.add("a b c d e f")
    const keys = site.keys(pattern)
    for (const key of keys) site.flip(key)
    const { isPointIntact, problems } = await site.verify()
    expect([isPointIntact, keys.filter((key) => !problems.join().includes(key))]).toEqual([true, []])
    await site.report().then(site.node.sync)
    expect((await site.verify()).problems).toEqual([])
  })
})

describe("the scrub", () => {
  test("finds a pack below a page, and replaces lost and damaged copies", async () => {
    await using site = await setUp(TIERED, { pageExtents: 2 })
    await site.add("a b c d e f")
    const { timeline, catalog } = await pointOf(site.store)
    const page = catalog.logs[0]!.extents.find((one) => one.page)!
    const keys = [`${timeline}/pages/${page.pack}`, ...site.keys("spare/(journal|checkpoints)")]
    const contents = () => keys.map((key) => site.store.objects.get(key))
    const before = contents()
    site.store.pageObjects = 2
    await site.restart(FAST_SCRUB, () => {
      site.flip(site.keys("packs")[page.baseOffset]!)
      for (const [i, key] of keys.entries()) i % 2 === 0 ? site.flip(key) : site.store.objects.delete(key)
    })
    await expect.poll(site.kinds).toEqual(["tier"])
    await expect.poll(contents).toEqual(before)
  })

  test("continues after a restart, and reports an object that it may not read", async () => {
    await using site = await setUp({})
    await site.add("a b c d e")
    const packs = site.keys("packs")
    const deny = (index: number) => {
      site.store.fault = ({ key }, perform) => (key === packs[index] ? storeFailure("rejected") : perform)
    }
    deny(2)
    await site.restart(FAST_SCRUB)
    await expect.poll(site.kinds).toContain("scrub")
    expect(await site.doctor()).toContain("cannot read the archive")
    deny(3)
    const position = () => Context.get(site.node.services, MetadataStore).image().variables.get("archive-scrub") ?? ""
    await expect.poll(position).toContain(packs[2]!.slice(-16))
    await site.restart({ ...FAST_SCRUB, [SCRUB_RATE]: "10000000" }, () => void site.store.requests.splice(0))
    site.store.fault = undefined
    await expect.poll(position).toContain('"part":null')
    expect(packs.slice(1).filter((pack) => site.store.requests.some(({ key }) => key === pack))).toEqual(packs.slice(3))
  })

  test("sees every object once, whatever the size of its windows", async () => {
    await using site = await setUp(TIERED, { pageExtents: 2 })
    await site.add("a b c d e f g h i")
    const { timeline: owner, catalog } = await pointOf(site.store)
    const namesWith = async (size: number, after = ""): Promise<Array<string>> => {
      const { objects, hasMore } = await run(readWindow(site.store, owner, catalog.logs, { owner, after }, size))
      const names = objects.map(([use]) => use!.extent.pack)
      expect(names.length).toBeLessThanOrEqual(size)
      return hasMore ? [...names, ...(await namesWith(size, names.at(-1)))] : names
    }
    const all = await namesWith(100)
    expect(all.length).toBeGreaterThan(9)
    for (const size of [1, 2, 5]) expect(await namesWith(size)).toEqual(all)
  })
})

test.each(["get", "list"])("an idle node that may not %s fails doctor, sync and status", async (denied) => {
  await using site = await setUp({})
  await site.add("a")
  const point = await pointOf(site.store)
  site.store.fault = ({ operation, key }, perform) =>
    operation === denied && /packs|damage/.test(key) ? storeFailure("rejected") : perform
  expect(await site.doctor()).toMatch(/Node 1 cannot read the archive.*\(rejected\)/)
  expect(await site.node.failedSync()).toContain("(rejected)")
  await expect(run(quickCheck(site.store, point))).rejects.toThrow("(rejected)")
  site.store.fault = undefined
  expect(await site.doctor()).toBe("")
})

test("the search for a missing pack is bounded, and says so", async () => {
  await using site = await setUp({}, { mergeInterval: 1_000 })
  await site.add(Array(60).fill("a").join(" "))
  site.store.objects.delete(site.keys("packs")[3]!)
  const point = await pointOf(site.store)
  site.store.pageObjects = 1
  site.store.requests.length = 0
  expect(await run(quickCheck(site.store, point))).toEqual({
    problems: [expect.stringContaining("orders-0 (offsets 3 to 3)")],
    warnings: [expect.stringContaining("Only a part")],
    findings: [
      expect.objectContaining({ level: "problem", reason: expect.objectContaining({ _tag: "records-damaged" }) }),
      expect.objectContaining({ level: "unknown", reason: { _tag: "search-partial" } })
    ]
  })
  expect(site.store.requests.filter(({ key }) => key.endsWith("packs/"))).toHaveLength(40)
})

test("a sync replaces a new upload that is damaged", async () => {
  await using site = await setUp({})
  await site.add("a")
  site.flip(site.keys("packs")[0]!)
  await site.node.sync()
  expect(await site.read()).toBe("a")
})

test("a merged extent that is on no disk is repaired from the packs that it has replaced", async () => {
  await using site = await setUp(TIERED, { mergeInterval: 4 })
  await site.add("a b c d e f g h")
  const { timeline, catalog } = await pointOf(site.store)
  const merged = catalog.logs[0]!.extents.find(({ baseOffset, endOffset }) => endOffset > baseOffset + 1)!
  expect(site.store.objects.delete(`${timeline}/packs/${merged.pack}`)).toBe(true)
  await site.node.sync()
  expect([site.localStart(), await site.read()]).toEqual([8, "abcdefgh"])
})

test("a restored cluster scrubs what it has inherited, and repairs it from its own disk", async () => {
  await using site = await setUp(KEEPS_TWO)
  await site.add("a b c d", LARGE)
  await site.node.stop()
  const packs = site.keys("packs")
  site.node = await startNode(site.store, FAST_SCRUB, newDisk(), { restore: { from: site.store.location } })
  await site.node.sync()
  for (const index of [0, 3]) site.flip(packs[index]!)
  await expect.poll(site.kinds).toContain("tier")
  site.flip(packs[0]!)
  await expect.poll(async () => (await site.verify()).isPointIntact).toBe(true)
})
