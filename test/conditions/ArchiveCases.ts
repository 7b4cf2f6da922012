/** The cases of `core/conditions/ArchiveConditions.ts`. */
import { join } from "node:path"
import type { ArchiveReason } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import { SKIP_DAMAGED } from "@chronik-effect/core/config/TopicConfig.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect, Latch } from "effect"
import { expect } from "vitest"
import { MemoryStore, type StoreRequest, storeFailure } from "../../packages/transfer/test/objects/MemoryStore.ts"
import { TIERED } from "../archive/TieredNode.ts"
import { commandLine } from "../support/CommandLine.ts"
import type { NodeOptions, Site } from "../support/Site.ts"
import type { Cases } from "./Cases.ts"
import { shiftClock } from "./StorageCases.ts"

const TOPIC = "orders"
const FREQUENT = { "archive.lag.max.ms": 200 }
const SHORT_LIVED = { ...FREQUENT, "archive.retention.ms": 1_000 }
const REJECTED = expect.stringContaining("(rejected)")
const FIRST_RECORD = { first: [{ topic: TOPIC, partition: 0, baseOffset: 0, endOffset: 1 }], more: 0 }

const archivingTo = (store: MemoryStore, config: NodeOptions["config"] = FREQUENT): NodeOptions => ({
  archive: store.location,
  platform: { objectStore: () => store },
  config
})

const write = (site: Site) => site.node().admin.produce({ topic: TOPIC, records: [{ value: "book" }] })
const sync = (site: Site) => site.node().admin.syncArchive()

/** Starts a node whose archive has one record, in the pack that this returns. */
async function startArchiving(site: Site, topicConfigs: Record<string, string> = {}, config = FREQUENT) {
  const store = new MemoryStore()
  const { admin } = await site.start(archivingTo(store, config))
  await admin.createTopic({ topic: TOPIC, configs: topicConfigs })
  await write(site)
  await sync(site)
  return { store, pack: [...store.objects.keys()].find((key) => key.includes("/packs/"))! }
}

/** Like `startArchiving`, but the record has left the disk. */
async function startTiered(site: Site, configs: Record<string, string> = {}) {
  const started = await startArchiving(site, { ...TIERED, ...configs })
  const log = Context.getUnsafe(site.node().services, Partitions).find(TOPIC, 0)!
  await expect.poll(() => log.localStartOffset).toBe(1)
  return started
}

/** Makes the store reject the matching requests, until the returned function is called. */
const reject = (store: MemoryStore, matches: (request: StoreRequest) => boolean): (() => void) => {
  store.fault = (request, perform) => (matches(request) ? storeFailure("rejected") : perform)
  return () => {
    store.fault = undefined
  }
}

const isPut = ({ operation }: StoreRequest): boolean => operation === "put"

/** Makes the store's uploads hang, until the returned function is called. */
const stallUploads = (store: MemoryStore): (() => void) => {
  const resumed = Latch.makeUnsafe(false)
  store.fault = (request, perform) => (isPut(request) ? Effect.andThen(resumed.await, perform) : perform)
  return () => void resumed.openUnsafe()
}

/** Deletes the only copy of a tiered record. The remedy puts it back. */
async function loseTier(site: Site, configs: Record<string, string>) {
  const { store, pack } = await startTiered(site, configs)
  const bytes = store.objects.get(pack)!
  store.objects.delete(pack)
  return {
    reason: { location: store.location, ranges: FIRST_RECORD, objects: { first: [pack], more: 0 } },
    remedy: () => {
      store.objects.set(pack, bytes)
      return sync(site)
    }
  }
}

export const ARCHIVE_CASES: Cases<ArchiveReason> = {
  "archive-not-configured": async (site) => {
    const archiving = archivingTo(new MemoryStore(), {})
    await site.startCluster(3)
    for (const nodeId of [1, 2]) await site.restart({ ...archiving, nodeId })
    return { reason: { node: 3 }, remedy: () => site.restart({ ...archiving, nodeId: 3 }) }
  },
  "archive-settings-differ": async (site) => {
    const store = new MemoryStore()
    const usual = archivingTo(store, {})
    await site.startCluster(3, (id) => (id === 3 ? archivingTo(store, { "archive.retention.ms": 3_600_000 }) : usual))
    return { reason: { setting: "terms" }, remedy: () => site.restart({ ...usual, nodeId: 3 }) }
  },
  "archive-failing": async (site) => {
    const { store } = await startArchiving(site)
    const remedy = reject(store, isPut)
    await write(site)
    return { reason: { cause: REJECTED }, remedy }
  },
  "archive-behind": async (site) => {
    const { store } = await startArchiving(site, {}, { "archive.lag.max.ms": 2_000 })
    const remedy = stallUploads(store)
    await write(site)
    return { reason: { lagMaxMs: 2_000 }, remedy }
  },
  "archive-incomplete": async (site) => {
    const store = new MemoryStore()
    const remedy = stallUploads(store)
    await site.start(archivingTo(store))
    return { reason: { location: store.location }, remedy }
  },
  "archive-read-only": async (site) => {
    const { store } = await startArchiving(site)
    await site.restart(archivingTo(store, { "archive.read.only": true }))
    return { remedy: () => site.restart(archivingTo(store, { ...FREQUENT, "archive.read.only": false })) }
  },
  "archive-unreadable": async (site) => {
    const { store } = await startArchiving(site)
    return { reason: { node: 1, cause: REJECTED }, remedy: reject(store, ({ operation }) => operation === "get") }
  },
  "archive-damaged": async (site) => {
    const { store, pack } = await startArchiving(site)
    const allow = reject(store, (request) => isPut(request) && request.key.includes("/packs/"))
    store.objects.delete(pack)
    return {
      reason: { ranges: FIRST_RECORD, objects: { first: [pack], more: 0 } },
      remedy: () => {
        allow()
        return sync(site)
      }
    }
  },
  "archive-points-lost": async (site) => {
    const { store, pack } = await startArchiving(site, {}, SHORT_LIVED)
    store.objects.delete(pack)
    // The earlier points must not expire before every entrance has shown the warning.
    const allow = reject(store, ({ operation, key }) => operation === "remove" && key.includes("/journal/"))
    return { reason: { location: store.location }, remedy: allow }
  },
  "archive-upkeep-failing": async (site) => {
    const { store } = await startArchiving(site, {}, SHORT_LIVED)
    const remedy = reject(store, (request) => isPut(request) && request.key.includes("/checkpoints/"))
    await write(site)
    return { reason: { task: "checkpoint", cause: REJECTED }, remedy }
  },
  "archive-continued": async (site) => {
    const archive = join(site.folder, "archive")
    await site.start({ archive, config: FREQUENT })
    await site.node().admin.createTopic({ topic: TOPIC })
    const { timeline } = await sync(site)
    const rehearsal = await site.start({ nodeId: 2, archive, restore: { from: archive }, config: FREQUENT })
    const rival = (await rehearsal.admin.syncArchive()).timeline!
    await site.stop(2)
    // Without a write, the rehearsal could keep the newest point, and retiring it would need --yes.
    await write(site)
    await sync(site)
    return {
      reason: { timeline, rivals: { first: [rival], more: 0 } },
      remedy: async () => {
        expect(await commandLine("archive", "retire", archive, "--timeline", rival)).toMatchObject({ code: 0 })
        await sync(site)
      }
    }
  },
  "archive-ambiguous": async (site) => {
    const archive = join(site.folder, "archive")
    await site.start({ archive, config: FREQUENT })
    await site.node().admin.createTopic({ topic: TOPIC })
    await sync(site)
    const { admin } = await site.start({ nodeId: 2, archive, restore: { from: archive }, config: FREQUENT })
    await admin.produce({ topic: TOPIC, records: [{ value: "trial" }] })
    const rival = (await admin.syncArchive()).timeline!
    await site.stop(2)
    await write(site)
    const { timeline } = await sync(site)
    return {
      reason: { timeline, timelines: { first: [timeline!, rival], more: 0 } },
      remedy: async () => {
        expect(await commandLine("archive", "retire", archive, "--timeline", rival)).toMatchObject({ code: 0 })
        await sync(site)
      }
    }
  },
  "archive-old-timelines": async (site) => {
    const { store } = await startArchiving(site, {}, SHORT_LIVED)
    const { timeline: id } = await sync(site)
    await site.stop()
    // The timeline must not expire before every entrance has shown the warning.
    const remedy = reject(store, (request) => isPut(request) && request.key.includes("expired"))
    await site.start({ ...archivingTo(store, SHORT_LIVED), nodeId: 2, restore: { from: store.location } })
    return { reason: { timelines: { first: [{ id, state: "replaced", keptMs: 1_000 }], more: 0 } }, remedy }
  },
  "tiered-records-lost": (site) => loseTier(site, {}),
  "tiered-records-skipped": (site) => loseTier(site, { [SKIP_DAMAGED]: "true" }),
  "tiered-reads-failing": async (site) => {
    const { store, pack } = await startTiered(site)
    const allow = reject(store, ({ key }) => key === pack)
    const reading = site.run("consume", TOPIC, "--count", "1", "--timeout", "60")
    return {
      reason: { node: 1, cause: REJECTED },
      remedy: async () => {
        allow()
        expect(await reading).toBe("book\n")
        shiftClock(site, 60_000)
      }
    }
  },
  "offload-behind": async (site) => {
    const { store } = await startTiered(site)
    const remedy = reject(store, isPut)
    await write(site)
    return { reason: { node: 1, bytes: expect.any(Number) }, remedy }
  }
}
