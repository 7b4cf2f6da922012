/** A missing setting never lowers the protection of stored data, at a start or at a restore. */
import { rmSync } from "node:fs"
import { join } from "node:path"
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Clock, Context, Duration, Effect, Layer } from "effect"
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { sendError } from "../../packages/transfer/test/objects/Endpoint.ts"
import { startS3Server } from "../../packages/transfer/test/objects/S3Server.ts"
import { commandLine } from "../support/CommandLine.ts"
import { freePort } from "../support/Ports.ts"
import { type NodeOptions, Site } from "../support/Site.ts"

const YEAR = { config: { "log.retention.ms": 31_536_000_000 } }
const LOST_YEAR = /log.retention.ms=31536000000\. .* delete records older than 7 days\. .* log.retention.ms=604800000\./
const ENFORCING = { config: { "authorizer.class.name": "standard", "super.users": "User:ANONYMOUS" } }
const ACL = { principal: "User:hr", resourceType: "topic", resourceName: "orders", operation: "read" } as const

const listening = (protocol: "PLAINTEXT" | "SASL_PLAINTEXT"): NodeOptions => ({
  listeners: [{ name: "CLIENTS", host: "127.0.0.1", port: 0, protocol }]
})

const recorded = (site: Site) =>
  expect
    .poll(() => VARIABLES.protection.keys(Context.getUnsafe(site.node().services, MetadataStore).image()).length)
    .toBe(site.nodes.length)

/** Leaves a stopped node that has one record. */
async function runOnce(site: Site, options: NodeOptions): Promise<void> {
  const { admin } = await site.start(options)
  await admin.createTopic({ topic: "orders" })
  await admin.produce({ topic: "orders", records: [{ value: "book" }] })
  if (options.config?.["authorizer.class.name"]) await admin.createAcls({ acls: [ACL] })
  await site.stop()
}

const valuesIn = (site: Site) => Array.fromAsync(site.node().admin.records({ topic: "orders" }), ({ value }) => value)

/** Holds the node's registration, which precedes its check, until the cleaner has found nothing more to do. */
function withCleanerAhead(): NodeOptions {
  const backoffMs = 13
  const real = Effect.runSync(Clock.clockWith(Effect.succeed))
  let hasCleaner = false
  let release: (() => void) | undefined
  const sleep = (duration: Duration.Duration): Effect.Effect<void> => {
    if (Duration.toMillis(duration) === backoffMs) {
      hasCleaner = true
      release?.()
    }
    return real.sleep(duration)
  }
  const hold = (sync: () => void): void => {
    if (!hasCleaner || release !== undefined) return sync()
    const { promise, resolve } = Promise.withResolvers<void>()
    release = resolve
    void promise.then(sync)
  }
  return {
    config: { "log.cleaner.backoff.ms": backoffMs },
    around: Layer.provide(Layer.succeed(Clock.Clock, Object.create(real, { sleep: { value: sleep } }))),
    disk: (disk) => ({
      ...disk,
      open: (path, mode) => {
        const file = disk.open(path, mode)
        const datasync = file.datasync.bind(file)
        return Object.assign(file, { datasync: (done: Parameters<typeof datasync>[0]) => hold(() => datasync(done)) })
      }
    })
  }
}

describe("a start", () => {
  it("stops without the retention, as often as it is tried, and needs the lower value only once", async () => {
    await using site = new Site()
    await runOnce(site, YEAR)
    await expect(site.start()).rejects.toThrow(LOST_YEAR)
    await expect(site.start()).rejects.toThrow(LOST_YEAR)
    await site.start({ config: { "log.retention.ms": 604_800_000 } })
    await site.restart()
    expect(await valuesIn(site)).toEqual(["book"])
  })

  it("compacts nothing before it stops without log.cleaner.enable=false", async () => {
    await using site = new Site()
    const uncleaned = { config: { "log.cleaner.enable": false } }
    const { admin } = await site.start(uncleaned)
    const configs = { "cleanup.policy": "compact", "segment.bytes": "1048576", "min.cleanable.dirty.ratio": "0" }
    await admin.createTopic({ topic: "orders", partitions: 1, configs })
    for (const value of "abcd")
      await admin.produce({ topic: "orders", records: [{ key: "book", value: value.padEnd(600_000) }] })
    await site.stop()
    await expect(site.start(withCleanerAhead())).rejects.toThrow("log.cleaner.enable=false")
    await site.start(uncleaned)
    expect((await valuesIn(site)).length).toBe(4)
  })

  it("accepts a retention that has moved to the cluster's dynamic configs", async () => {
    await using site = new Site()
    await site.start(YEAR)
    await site.run("config", "alter", "broker", "--set", "log.retention.ms=365d")
    await expect(site.restart()).resolves.toBeDefined()
  })

  it("stops without the authorizer, until its value is empty", async () => {
    await using site = new Site()
    await runOnce(site, ENFORCING)
    await expect(site.start()).rejects.toThrow("protected by ACLs")
    const { admin } = await site.start({ config: { "authorizer.class.name": "" } })
    expect((await admin.cluster()).conditions).not.toContainEqual(
      expect.objectContaining({ code: "acls-not-enforced" })
    )
  })

  it("stops without the logins, until the listener's protocol is stated", async () => {
    await using site = new Site()
    await runOnce(site, listening("SASL_PLAINTEXT"))
    await expect(site.start()).rejects.toThrow(/listener PLAINTEXT would ask for none/)
    await expect(site.start(listening("PLAINTEXT"))).rejects.toThrow(/CLIENTS=127.0.0.1:0,protocol=PLAINTEXT/)
    await site.start({ ...listening("PLAINTEXT"), statedProtocols: ["CLIENTS"] })
    await expect(site.restart()).resolves.toBeDefined()
  })

  it("stops without the archive, until that is off", async () => {
    await using site = new Site()
    await runOnce(site, { archive: join(site.folder, "archive") })
    await expect(site.start()).rejects.toThrow('"--archive off"')
    await site.start({ isArchiveOff: true })
    await expect(site.restart()).resolves.toBeDefined()
  })

  it("stops on an empty directory beside its old archive, and can then restore from it", async () => {
    await using site = new Site()
    const archive = join(site.folder, "archive")
    await runOnce(site, { archive })
    rmSync(site.dataDir(), { recursive: true })
    await expect(site.start({ archive })).rejects.toThrow("is the archive of an earlier cluster")
    await expect(site.start({ archive })).rejects.toThrow("is the archive of an earlier cluster")
    await site.start({ archive, restore: { from: archive } })
    expect(await valuesIn(site)).toEqual(["book"])
  })

  it.for([
    ["comes up late", 2, "is the archive of an earlier cluster. Check"],
    ["stays down", Number.POSITIVE_INFINITY, /cannot check whether .*HTTP 403/]
  ])("stops on an empty directory if its old archive's store %s", { timeout: 120_000 }, async ([, denials, error]) => {
    await using site = new Site()
    const s3 = await startS3Server()
    onTestFinished(() => s3.close().then(() => void vi.unstubAllEnvs()))
    for (const [name, value] of Object.entries(s3.environment)) vi.stubEnv(name, value)
    const archive = s3.location("old")
    await runOnce(site, { archive })
    rmSync(site.dataDir(), { recursive: true })
    let left = Number(denials)
    s3.intercept = (_, response, proceed) => (left-- > 0 ? sendError(response, 403, "AccessDenied") : proceed())
    await expect(site.start({ archive })).rejects.toThrow(error)
  })

  it("stops on a salvaged directory too", async () => {
    await using site = new Site()
    await runOnce(site, YEAR)
    const dataDir = join(site.folder, "salvaged")
    expect(await commandLine("salvage", "--data-dir", site.dataDir(), "--to", dataDir)).toMatchObject({ code: 0 })
    await expect(site.start({ dataDir })).rejects.toThrow(LOST_YEAR)
  })

  it("takes the settings of a directory without a record as they are", async () => {
    await using site = new Site()
    await runOnce(site, { ...YEAR, holdsUpgrade: true })
    await site.start({ holdsUpgrade: false })
    expect(await valuesIn(site)).toEqual(["book"])
  })

  it("compares a node with its own last start, and a new node or directory with all members", async () => {
    await using site = new Site()
    await site.startCluster(3, (id) => (id === 3 ? {} : YEAR))
    await recorded(site)
    await site.restart({ nodeId: 3 })
    await expect(site.restart({ nodeId: 2 })).rejects.toThrow(LOST_YEAR)
    await site.start({ nodeId: 2, ...YEAR })
    await site.node().admin.addNode({ node: 4 })
    await expect(site.join({ nodeId: 4 })).rejects.toThrow(LOST_YEAR)
    await site.stop(3)
    rmSync(site.dataDir(3), { recursive: true })
    await expect(site.start({ nodeId: 3 })).rejects.toThrow(LOST_YEAR)
  })

  it("of a second node costs the first one neither its quorum nor its new topics, and makes it a voter once it succeeds", async () => {
    await using site = new Site()
    await site.startCluster(1, () => YEAR)
    await recorded(site)
    await site.node().admin.addNode({ node: 2 })
    await expect(site.join({ nodeId: 2 })).rejects.toThrow(LOST_YEAR)
    const { admin } = site.node()
    await expect.poll(async () => (await admin.cluster()).nodes.map(({ alive }) => alive)).toEqual([true, false])
    await admin.createTopic({ topic: "orders" })
    await admin.produce({ topic: "orders", records: [{ value: "book" }] })
    await site.start({ nodeId: 2, ...YEAR })
    const log = Context.getUnsafe(site.node().services, MetadataStore).shared!.log
    await expect.poll(() => log.configuration().voters).toHaveLength(2)
  })
})

describe("a restore", () => {
  const KEPT = { "archive.retention.ms": -1, "offsets.retention.minutes": 525_600 }

  it("names every missing setting at once, and continues with them", async () => {
    await using site = new Site()
    const archive = join(site.folder, "archive")
    const secured = { ...listening("SASL_PLAINTEXT"), config: { ...ENFORCING.config, ...KEPT } }
    await runOnce(site, { ...secured, archive, config: { ...secured.config, ...YEAR.config } })
    rmSync(site.dataDir(), { recursive: true })
    const restore = { from: archive }
    const { message } = await site.start({ restore, archive }).catch((error) => error)
    expect(message.split("\n")).toEqual([
      expect.stringContaining("has 4 obstacles"),
      expect.stringContaining("offsets.retention.minutes=525600"),
      expect.stringContaining("archive.retention.ms=-1"),
      expect.stringContaining("protected by logins"),
      expect.stringContaining("protected by ACLs")
    ])
    await expect(site.start({ ...secured, restore })).rejects.toThrow(/^The data was kept in an archive/)
    await site.start({ ...secured, restore, archive })
    expect(await valuesIn(site)).toEqual(["book"])
  })

  it.for([1, 2, 3])("checks node %i, whichever node does the work", async (careless) => {
    await using source = new Site()
    const archive = join(source.folder, "archive")
    await runOnce(source, { config: KEPT, archive })
    await using site = new Site()
    await site.planCluster(3)
    const starts = [1, 2, 3].map((nodeId) =>
      site.start({
        nodeId,
        restore: { from: archive },
        isArchiveOff: true,
        config: nodeId === careless ? {} : KEPT
      })
    )
    await expect(starts[careless - 1]).rejects.toThrow("offsets.retention.minutes=525600")
    await site.start({ nodeId: careless, restore: { from: archive }, isArchiveOff: true, config: KEPT })
    await Promise.allSettled(starts)
    expect(await valuesIn(site)).toEqual(["book"])
  })

  it("does not open a protected archive in memory either", async () => {
    await using site = new Site()
    const archive = join(site.folder, "archive")
    await runOnce(site, { ...ENFORCING, archive })
    const inMemory = { durability: "ephemeral", restore: { from: archive }, kafkaPort: await freePort() } as const
    await expect(site.start(inMemory)).rejects.toThrow(/^The data was protected by ACLs/)
  })
})
