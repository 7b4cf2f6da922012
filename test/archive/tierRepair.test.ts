/** The archive has the only copy of a tier, so no repair may replace it or drop it. */

import { gunzipSync, gzipSync } from "node:zlib"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import * as DiskMemory from "@chronik-effect/server/io/disk/DiskMemory.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { repairLastReplica } from "@chronik-effect/server/replication/LastReplicaRepair.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { salvage } from "@chronik-effect/server/salvage/Salvage.ts"
import { GEOMETRY } from "@chronik-effect/server/storage/wal/WalLayer.ts"
import { Context, Effect } from "effect"
import { describe, expect, test } from "vitest"
import { MemoryStore, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { fetchAll } from "../durability/SalvageWorld.ts"
import { createTopic, deleteTopic } from "../support/raw/Requests.ts"
import { archived, keysIn, newDisk, startNode } from "./ArchivingNode.ts"
import { sweepOnce } from "./Sweeps.ts"
import { LARGE, startTieredNode } from "./TieredNode.ts"

const run = Effect.runPromise

const setUp = async (values = "ab", configs = {}, broker = {}) => {
  const { store, disk, topic, log: _log, ...node } = await startTieredNode(configs, broker)
  const site = {
    store,
    disk,
    node,
    topic,
    [Symbol.asyncDispose]: (): Promise<void> => site.node.stop(),
    log: () => Context.get(site.node.services, Partitions).find("orders", 0)!,
    propose: (command: Command) => run(Context.get(site.node.services, MetadataStore).propose(command, 10_000)),
    add: (value: string) => site.node.write(topic, value).then(site.node.sync),
    warnings: () => site.node.archive.status().warnings?.map(({ kind }) => kind) ?? [],
    keys: (pattern: string) => [...store.objects.keys()].filter((key) => key.match(pattern)).sort(),
    lose: (pattern: string) => expect(site.keys(pattern).map((key) => store.objects.delete(key))).toContain(true),
    restart: async (meanwhile: () => unknown, next = store, settings = {}) => {
      await site.node.stop()
      await meanwhile()
      site.node = await startNode(next, broker, disk, settings)
    },
    /** Returns what a consumer reads. */
    read: async (from?: number): Promise<string> =>
      (await fetchAll(site.node.peer, topic, 0, from ?? site.log().logStartOffset, site.log().highWatermark))
        .flatMap((batch) => readAllRecords(batch, 0, decompress, batch.length)!)
        .map(({ offset, value }) => `${offset}${String.fromCharCode(value![0]!)}`)
        .join(" "),
    expire: async () => {
      const journal = await site.node.takeOver()
      await run(Effect.gen(() => journal.writeCheckpoint()))
      await sweepOnce(store, site.node, journal)
    }
  }
  for (const value of values) await site.add(value)
  return site
}
type Site = Awaited<ReturnType<typeof setUp>>

const salvaged = async (site: Site, damage = () => {}) => {
  const geometry = { ...GEOMETRY, chunkBytes: 2 * 1024 * 1024, segmentChunks: 2 }
  const command = Effect.tap(salvage({ directory: "/data", target: "/new", geometry }), ({ losses }) =>
    Effect.sync(() => expect(losses).toEqual([]))
  )
  const copy = () => {
    damage()
    return run(Effect.provideService(command, Disk, DiskMemory.make(site.disk)))
  }
  await site.restart(copy, site.store, { dataDir: "/new" })
}

describe("a standalone node", () => {
  test.each([
    [0, "0a 1b 2c"],
    [2, "2c"]
  ])("whose log has lost its end continues the tier that starts at %i", async (start, expected) => {
    await using site = await setUp()
    await site.node.deleteBelow(site.topic, start).then(site.node.sync)
    site.log().store.reset(1, 0, false, undefined)
    await site.restart(() => {})
    await site.add("c")
    expect(await site.read()).toBe(expected)
  })

  test.each(["a round", "a repair", "salvage"])("serves lost files from the tier after %s", async (cure) => {
    await using site = await setUp("", { "local.retention.bytes": String(2 * LARGE) })
    for (const value of "ab") await site.node.write(site.topic, value.padEnd(LARGE))
    await site.node.sync()
    await site.add("c".padEnd(LARGE))
    expect([site.log().localStartOffset, site.log().tier?.endOffset]).toEqual([1, 2])
    const { logPath } = site.log().store.segments.find(1)!
    const damage = () => {
      site.disk.files.delete(logPath)
      site.store.fault = () => storeFailure("unavailable")
    }
    await (cure === "salvage" ? salvaged(site, damage) : site.restart(damage))
    if (cure === "a repair")
      expect((await run(repairLastReplica(site.log(), true)))?.message).toContain("No record is lost")
    site.store.fault = undefined
    await site.node.sync()
    expect(await site.read(1)).toBe("1b 2c")
  })

  test("whose recovered metadata has a shorter tier extends it again", async () => {
    await using site = await setUp()
    await rollBack(site, 1)
    await site.node.sync()
    expect([site.log().tier?.endOffset, await site.read()]).toEqual([3, "0a 1b 2c"])
  })

  test("whose recovered metadata has no tier gets it back from the archive", async () => {
    await using site = await setUp()
    await rollBack(site, 0)
    await site.node.sync()
    expect([await site.read(), await archived(site.store, site.topic)]).toEqual(["0a 1b 2c", ["0 a", "1 b", "2 c"]])
  })

  const rollBack = async (site: Site, endOffset: number) => {
    const { tier, topicId } = site.log()
    const [expected, value] = [JSON.stringify(tier), JSON.stringify({ ...tier, endOffset })]
    site.store.fault = () => storeFailure("unavailable")
    await site.node.write(site.topic, "c")
    await site.propose({ _tag: "CompareAndSet", name: `tier/${topicId}/0`, expected, value })
    await salvaged(site, () => {
      site.store.fault = undefined
    })
  }
})

describe("the journal of a tier", () => {
  test("stays where it is, or moves to a complete copy", async () => {
    await using site = await setUp()
    const copy = new MemoryStore("s3://copy")
    await site.restart(() => {}, copy)
    expect(await site.node.failedSync()).toMatch(/orders-0 \(offsets 0 to 1\).*complete copy.*back.*DeleteRecords/)
    expect(copy.objects.size).toBe(0)
    for (const [key, bytes] of site.store.objects) copy.objects.set(key, bytes)
    await site.add("c")
    expect([await site.read(), keysIn(copy, "timelines").length]).toEqual(["0a 1b 2c", 1])
  })

  test("is replaced only after the records are given up, and an older timeline is not resumed", async () => {
    await using site = await setUp()
    const older = [...site.store.objects]
    site.store.objects.clear()
    expect(await site.node.failedSync()).toContain("lacks the journal")
    expect(site.store.objects.size).toBe(0)
    await site.node.deleteBelow(site.topic, 2)
    await site.add("c")
    expect(await site.read()).toBe("2c")
    const old = new MemoryStore("s3://old")
    for (const [key, bytes] of older) old.objects.set(key, bytes)
    await site.restart(() => {}, old)
    expect(await site.node.failedSync()).toContain("orders-0 (offsets 2 to 2)")
    expect([...old.objects]).toEqual(older)
  })

  test.each([
    ["^\\w+/journal/", 0, "missing"],
    ["^\\w+/journal/", -2, "damaged"],
    ["^\\w+/journal/", -1, "missing"],
    ["^\\w+/checkpoints/", 0, "damaged"],
    ["^timelines/", 0, "missing"]
  ])("survives a restart with %s number %i %s", async (pattern, index, fault) => {
    await using site = await setUp()
    await site.expire()
    for (const value of "cd") await site.add(value)
    const key = site.keys(pattern).at(index)!
    const { objects } = site.store
    await site.restart(() => (fault === "missing" ? objects.delete(key) : objects.set(key, new Uint8Array(9))))
    await site.node.sync()
    site.lose("/spare/")
    expect([await site.read(), (await archived(site.store, site.topic)).length]).toEqual(["0a 1b 2c 3d", 4])
  })

  test("has a spare copy from the first offload on", async () => {
    await using site = await setUp("a")
    await site.restart(() => site.lose("^\\w+/(journal|checkpoints)/"))
    await site.node.sync()
    expect(await site.read()).toBe("0a")
  })

  test("may have begun in format 1", async () => {
    await using site = await setUp("")
    const { objects } = site.store
    await site.restart(() => {
      for (const [key, bytes] of objects)
        objects.set(key, gzipSync(String(gunzipSync(bytes)).replace(/"format":\d+/, '"format":1')))
    })
    await site.add("a")
    expect([await archived(site.store, site.topic), site.keys("timelines").length]).toEqual([["0 a"], 1])
  })

  test("is written again from memory", async () => {
    await using site = await setUp()
    site.lose("journal|checkpoints")
    await site.node.sync()
    await site.restart(() => {})
    await site.add("c")
    expect(await site.read()).toBe("0a 1b 2c")
  })

  test("continues from its intact part, which does not become a point", async () => {
    await using site = await setUp()
    const other = await createTopic(site.node.peer, "other")
    await site.node.write(other, "x").then(site.node.sync)
    await site.restart(() => site.lose(site.keys("/journal/").at(-1)!.split("/").at(-1)!))
    await site.node.sync()
    expect(site.keys("^\\w+/checkpoints/").at(-1)).toContain("progress")
    expect([await site.read(), await archived(site.store, other), site.warnings()]).toEqual([
      "0a 1b",
      ["0 x"],
      ["points"]
    ])
  })
})

describe("the packs of a tier", () => {
  test("are reported while they are missing, and stop nothing else", async () => {
    await using site = await setUp("a")
    const { node, store } = site
    const other = await createTopic(node.peer, "other")
    await node.write(other, "x")
    await site.add("b")
    const key = keysIn(store, "packs").at(-1)!
    const bytes = store.objects.get(key)!
    site.lose(key)
    expect(await node.failedSync()).toMatch(new RegExp(`orders-0 \\(offsets 1 to 1\\).*Put ${key} back`))
    expect(await archived(store, other)).toEqual(["0 x"])
    const rounds = Tuning.defaultValue().mergeInterval
    for (let i = 0; i < rounds; i++) {
      await node.write(site.topic, "c").then(() => run(node.archive.trySync()))
      expect([node.archive.status().problem, site.warnings().includes("tier")]).toEqual([null, true])
    }
    store.requests.length = 0
    await node.failedSync()
    expect([site.log().localStartOffset, store.requests.filter(({ operation }) => operation === "put")]).toEqual([
      rounds + 2,
      []
    ])
    await site.expire()
    expect(site.keys("/journal/")).toHaveLength(2)
    expect(await node.failedSync()).toContain(key)
    store.objects.set(key, bytes)
    await node.sync()
    // The warning of earlier points outlasts the takeover in `expire`, because the metadata has it.
    expect([site.warnings(), (await site.read()).slice(0, 8)]).toEqual([["points"], "0a 1b 2c"])
  })

  test("outlive all points, and go with their records or their topic", async () => {
    await using site = await setUp()
    const packsLeft = () =>
      site.node
        .sync()
        .then(site.expire)
        .then(() => keysIn(site.store, "packs").length)
    expect([await packsLeft(), await site.read()]).toEqual([2, "0a 1b"])
    await site.node.deleteBelow(site.topic, 1)
    expect(await packsLeft()).toBe(1)
    await deleteTopic(site.node.peer, site.topic)
    expect(await packsLeft()).toBe(0)
  })
})

describe("the status warns", () => {
  test("while sweeps fail", async () => {
    await using site = await setUp("", {}, { "archive.lag.max.ms": "100", "archive.retention.ms": "1000" })
    site.store.fault = ({ operation }, perform) => (operation === "remove" ? storeFailure("rejected") : perform)
    await site.add("a")
    await expect.poll(site.warnings).toEqual(["sweep"])
    site.store.fault = undefined
    await expect.poll(site.warnings).toEqual([])
    expect(await site.read()).toBe("0a")
  })

  test("while the archive has a rehearsal", async () => {
    await using site = await setUp("")
    await using rehearsal = await startNode(site.store, {}, newDisk(), { restore: { from: site.store.location } })
    const { timeline } = await rehearsal.sync()
    await rehearsal.stop()
    expect((await site.node.sync()).warnings).toMatchObject([{ kind: "rehearsal" }])
    site.lose(timeline!)
    expect((await site.node.sync()).warnings).toBeUndefined()
  })
})
