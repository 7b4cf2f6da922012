/** Damage that leaves one good copy or none: in memory, on a disk, or in the packs that a merge has replaced. */
import { visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import { packKey, pageKeys } from "@chronik-effect/core/archive/Names.ts"
import { SCRUB_RATE } from "@chronik-effect/core/archive/ScrubPlan.ts"
import { SKIP_DAMAGED } from "@chronik-effect/core/config/TopicConfig.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { writeReport } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { Context, Effect } from "effect"
import { describe, expect, test } from "vitest"
import { storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { fetchOne, NOW, produce, utf8 } from "../support/raw/Requests.ts"
import { newDisk, pointOf, startNode } from "./ArchivingNode.ts"
import { KEEPS_TWO, setUp } from "./RotSite.ts"
import { LARGE, TIERED } from "./TieredNode.ts"

type Site = Awaited<ReturnType<typeof setUp>>

const logOf = (site: Site) => Context.get(site.node.services, Partitions).find("orders", 0)!

const extentsOf = async (site: Site) => {
  const { timeline, catalog } = await pointOf(site.store)
  return catalog
    .log(logOf(site))
    .extents.map((one) => ({ ...one, keys: one.page ? pageKeys(timeline, one) : [packKey(timeline, one)] }))
}

/** Returns the offsets that a consumer gets. */
const consume = async (site: Site, from: number, end: number): Promise<ReadonlyArray<number>> => {
  const seen: Array<number> = []
  const note = (bytes: Uint8Array, pos: number) => void seen.push(RecordBatch.baseOffset(bytes, pos))
  for (let offset = from; offset < end;)
    offset = visitBatches(
      await fetchOne(site.node.peer, site.topic, { offset, maxWaitMs: 100 }),
      offset,
      note
    ) as number
  return seen
}

const raiseEpoch = async (site: Site): Promise<void> => {
  const metadata = Context.get(site.node.services, MetadataStore)
  const { topicId } = site.topic
  const { configVersion } = metadata.image().topicById(topicId)!.partitions[0]!
  const { directoryId } = metadata.image().brokers.get(1)!
  const election = { leader: 1, leaderEpoch: 1, unclean: false, directoryId }
  const place = { topicId, partition: 0, expectedEpoch: 0, expectedConfigVersion: configVersion }
  const ops = [{ ...place, election, isr: [1], replicas: null, adding: null, removing: null }]
  await Effect.runPromise(metadata.propose({ _tag: "PartitionOps", ops }))
  await site.restart()
  expect(logOf(site).leaderEpoch).toBeGreaterThan(0)
}

const restore = async (site: Site, tuning = {}): Promise<void> => {
  await site.node.stop()
  site.node = await startNode(site.store, {}, newDisk(), { restore: { from: site.store.location } }, tuning)
  Object.assign(site.topic, { topicId: logOf(site).topicId })
  await site.node.sync()
}

describe("documents that have lost both copies are written from memory", () => {
  const damageAll = (site: Site): void => {
    for (const key of site.keys("journal|checkpoints")) site.store.objects.set(key, new Uint8Array(9))
  }

  test("before a sync succeeds, also if the warning is no news", async () => {
    await using site = await setUp({})
    for (const expected of ["a", "aa"]) {
      await site.add("a")
      damageAll(site)
      await site.node.sync()
      expect(await site.read()).toBe(expected)
    }
  })

  test("before further records leave the disk, once their proof is old", async () => {
    await using site = await setUp(TIERED, { proofMs: 0 })
    await site.add("a b")
    damageAll(site)
    await site.add("c")
    expect(site.localStart()).toBe(2)
    await site.add("d")
    expect([site.localStart(), await site.read()]).toEqual([4, "abcd"])
  })

  test("after verify has reported them", async () => {
    await using site = await setUp({})
    await site.add("a b")
    await site.restart({ "archive.lag.max.ms": "100", [SCRUB_RATE]: "0" })
    const { timeline } = await site.node.sync()
    damageAll(site)
    const documents = site.keys("^\\w+/(journal|checkpoints)")
    await Effect.runPromise(writeReport(site.store, timeline!, { ranges: [], documents }))
    await site.doctor()
    await expect.poll(site.read).toBe("ab")
  })
})

test("a merge that cannot be read back does not replace the only copy", async () => {
  await using site = await setUp(TIERED, { mergeInterval: 4 })
  await site.add("a")
  const sizeOf = (key: string): number => site.store.objects.get(key)?.length ?? 0
  const isMerged = (key: string): boolean => key.includes("/packs/") && sizeOf(key) > sizeOf(site.keys("packs")[0]!)
  site.store.fault = ({ operation, key }, perform) =>
    operation === "get" && isMerged(key) ? storeFailure("unavailable") : perform
  await site.add("b c d e f g h")
  expect([site.keys("packs").some(isMerged), await site.read()]).toEqual([true, "abcdefgh"])
})

test("a leader that has just started deletes no record before its first proof", async () => {
  await using site = await setUp(KEEPS_TWO)
  await site.add("abcd", LARGE)
  site.store.fault = ({ operation, key }, perform) =>
    operation === "get" && key.includes("/packs/") ? storeFailure("rejected") : perform
  await site.configure("local.retention.bytes", "0")
  await site.restart()
  expect(await site.node.failedSync()).toContain("(rejected)")
  expect(site.localStart()).toBe(2)
})

test.each(["put back", "deleted", "accepted"])("a lost page costs only its records until it is %s", async (cure) => {
  await using site = await setUp(TIERED, { pageExtents: 2 })
  await site.add("a b c d e f")
  const { keys, baseOffset, endOffset } = (await extentsOf(site)).find(({ page }) => page)!
  await site.restart({}, () => keys.map((key) => site.flip(key)))
  await site.add("g h i j k l")
  const all = Array.from({ length: 12 }, (_, offset) => offset)
  const [before, after] = [all.slice(0, baseOffset), all.slice(endOffset)]
  expect(await site.node.failedSync()).toContain(
    `(offsets ${baseOffset} to ${endOffset - 1}), so consumers stop there. Put ${keys[0]} back`
  )
  expect([site.localStart(), (await site.verify()).isPointIntact]).toEqual([12, false])
  expect(await site.doctor()).toContain("lost the only copy")
  expect([await consume(site, 0, baseOffset), await consume(site, endOffset, 12)]).toEqual([before, after])
  expect((await fetchOne(site.node.peer, site.topic, { offset: baseOffset })).records ?? []).toHaveLength(0)

  if (cure === "put back") site.flip(keys[1]!)
  else await (cure === "deleted" ? site.node.deleteBelow(site.topic, endOffset) : site.configure(SKIP_DAMAGED, "true"))
  await site.node.sync()
  const expected = cure === "put back" ? all : cure === "deleted" ? after : [...before, ...after]
  expect([await consume(site, expected[0]!, 12), site.kinds().includes("tier")]).toEqual([expected, false])
})

describe("in a restored cluster", () => {
  const MERGES = { mergeInterval: 4 }

  test.each([
    ["its parent has merged in the store", TIERED, MERGES, {}],
    ["its parent has merged from a disk", KEEPS_TWO, MERGES, {}],
    ["it has merged from inherited ones", TIERED, {}, MERGES]
  ])("an extent that %s is repaired from the older packs", async (_, configs, parentTuning, tuning) => {
    await using site = await setUp(configs, parentTuning)
    await raiseEpoch(site)
    await site.add("a b c d e f g h")
    await site.configure("local.retention.bytes", "0")
    await restore(site, tuning)
    await site.add("i j k")
    const { keys, endOffset, timeline } = (await extentsOf(site))[0]!
    expect([endOffset > 1, timeline === undefined]).toEqual([true, tuning === MERGES])
    site.flip(keys[0]!, RecordBatch.HEADER_BYTES)
    await site.report().then(site.node.sync)
    site.store.objects.delete(keys[0]!)
    const [repaired] = await extentsOf(site)
    expect(RecordBatch.partitionLeaderEpoch(site.store.objects.get(repaired!.keys[0]!)!, 0)).toBe(0)
    expect([await site.read(), (await site.verify()).isPointIntact]).toEqual(["abcdefghijk", true])
  })

  /** Returns the extent whose last record is on disk, where it lacks its producer id. Replaced packs are gone. */
  const partlyImported = async (site: Site, mergeInterval: number) => {
    await site.configure("local.retention.bytes", "9000000")
    for (const [baseSequence, letter] of [..."abcde"].entries()) {
      const record = { timestamp: NOW, key: null, value: utf8(letter.padEnd(250_000)) }
      await produce(site.node.peer, site.topic, buildBatch([record], { producerId: 7, producerEpoch: 0, baseSequence }))
      if (letter !== "d") await site.node.sync()
    }
    await restore(site, { mergeInterval })
    await site.configure("local.retention.bytes", "250000")
    await site.add("f g h i j k")
    expect(site.localStart()).toBe(4)
    const extents = await extentsOf(site)
    for (const key of site.keys("packs"))
      if (!extents.some(({ keys }) => keys[0] === key)) site.store.objects.delete(key)
    return extents.find(({ endOffset }) => endOffset === 5)!
  }

  test.each([
    ["inherited", 1_000],
    ["merged", 8]
  ])("a split keeps the intact head of an imported extent that is %s", async (kind, mergeInterval) => {
    await using site = await setUp()
    const { keys, timeline, position, bytes } = await partlyImported(site, mergeInterval)
    expect(timeline === undefined).toBe(kind === "merged")
    site.flip(keys[0]!, position + bytes - 6)
    await site.report().then(site.node.sync)
    expect(await site.read()).toBe("abcdefghijk")
  })

  test.each([
    ["an inherited", 1_000],
    ["a merged", 8]
  ])("%s pack with a damaged head can be put back", async (_, mergeInterval) => {
    await using site = await setUp()
    const { keys, position } = await partlyImported(site, mergeInterval)
    const flip = () => site.flip(keys[0]!, position + RecordBatch.HEADER_BYTES)
    flip()
    expect(await site.report().then(site.node.failedSync)).toContain(`Put ${keys[0]} back`)
    flip()
    await site.node.sync()
    expect(await site.read()).toBe("abcdefghijk")
  })
})
