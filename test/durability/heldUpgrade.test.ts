/** `--hold-upgrade` on directories that earlier builds wrote. `test/releases` has a held cluster of the running release. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import { expect, it } from "vitest"
import { shiftClock } from "../conditions/StorageCases.ts"
import { commandLine } from "../support/CommandLine.ts"
import { HELD_UPGRADE, NEXT_FORMAT } from "../support/NextRelease.ts"
import { Site } from "../support/Site.ts"
import { imageOf } from "./DirectoryImage.ts"
import { AGE_MS, HELD_RECORDS, TIMES, UNEXPIRING, unpack, unpackHeldCluster } from "./OldDirectories.ts"

const nodeFileIn = (directory: string): string => readFileSync(join(directory, "node.json"), "utf8")
const formatOf = (directory: string): number => JSON.parse(nodeFileIn(directory)).format

/** The options of the next release without the setting. */
const NEXT = { ...HELD_UPGRADE, holdsUpgrade: undefined, config: UNEXPIRING }

const unpacked = (site: Site, format: number) => {
  shiftClock(site, -AGE_MS)
  return unpack(format, site.folder)
}

it("keeps the previous format through restarts and a salvage, until one command ends the upgrade", async () => {
  await using site = new Site()
  const { directory: dataDir, image } = unpacked(site, FORMAT_BASE)
  const salvaged = join(site.folder, "salvaged")
  await site.start({ ...NEXT, dataDir, holdsUpgrade: true })
  expect(await site.run("cluster", "status")).toContain(`format ${FORMAT_BASE} to ${NEXT_FORMAT} is held by node 1.`)
  await site.stop()
  expect(await commandLine("salvage", "--data-dir", dataDir, "--to", salvaged)).toMatchObject({ code: 0 })
  for (const path of [salvaged, dataDir]) {
    const { admin } = await site.start({ ...NEXT, dataDir: path })
    expect((await admin.cluster()).upgrade).toMatchObject({ state: "held" })
    await site.stop()
    expect(formatOf(path)).toBe(FORMAT_BASE)
  }

  const { admin } = await site.start({ ...NEXT, dataDir })
  expect(await admin.finishUpgrade()).toEqual({ format: NEXT_FORMAT, changed: true })
  expect(formatOf(dataDir)).toBe(NEXT_FORMAT)
  const again = await site.restart({ ...NEXT, dataDir, holdsUpgrade: true })
  expect(await again.admin.finishUpgrade()).toEqual({ format: NEXT_FORMAT, changed: false })
  expect(JSON.parse(await site.run("cluster", "status", "--json"))).toMatchObject({
    nodes: [{ release: { format: NEXT_FORMAT, directoryFormat: NEXT_FORMAT, holdsUpgrade: true } }],
    upgrade: { state: "none", format: NEXT_FORMAT, heldBy: [] }
  })
  expect(await imageOf(again.port, TIMES)).toEqual(image)
})

it.each([13, 14, 19])(
  "rejects a hold on a directory of format %i, whose build could not open it again",
  async (format) => {
    await using site = new Site()
    const { directory: dataDir } = unpacked(site, format)
    const before = nodeFileIn(dataDir)
    await expect(site.start({ dataDir, holdsUpgrade: true })).rejects.toThrow("can keep only format 20 or later")
    expect(nodeFileIn(dataDir)).toBe(before)
  }
)

it("converts a directory whose held format has risen since its last start", async () => {
  await using site = new Site()
  const { directory: dataDir, image } = unpacked(site, 16)
  writeFileSync(join(dataDir, "node.json"), JSON.stringify({ ...JSON.parse(nodeFileIn(dataDir)), heldAt: 14 }))
  const { port } = await site.start({ dataDir, holdsUpgrade: true, config: UNEXPIRING })
  expect(await imageOf(port, TIMES)).toEqual(image)
  expect(formatOf(dataDir)).toBe(FORMAT_BASE)
})

it("keeps the previous format without a hold if the start fails late", async () => {
  await using site = new Site()
  const { directory: dataDir } = unpacked(site, FORMAT_BASE)
  const restore = { from: join(site.folder, "archive") }
  await expect(site.start({ ...NEXT, dataDir, restore })).rejects.toThrow("--restore-from needs a new cluster")
  expect(formatOf(dataDir)).toBe(FORMAT_BASE)
})

const expectHeldData = async (site: Site): Promise<void> => {
  expect((await site.run("consume", "orders")).trim().split("\n")).toEqual(HELD_RECORDS)
  expect((await site.nodes[0]!.admin.group({ group: "billing" })).positions).toMatchObject([{ committed: 2 }])
  for (const { services, report } of site.nodes) {
    expect(Context.get(services, MetadataStore).image().format).toBe(FORMAT_BASE)
    expect(JSON.parse(nodeFileIn(site.dataDir(report.nodeId)))).not.toHaveProperty("upgradingFrom")
    expect(formatOf(site.dataDir(report.nodeId))).toBe(FORMAT_BASE)
  }
}

it("opens a cluster that was held at format 14", async () => {
  const holdsUpgrade = true
  await using site = new Site()
  unpackHeldCluster(site.folder)
  await site.startCluster(3, () => ({ holdsUpgrade, config: UNEXPIRING }))
  await expectHeldData(site)
  await site.node().admin.alterConfigs({ kind: "topic", name: "orders", set: { "retention.unfinished": "keep" } })
  for (const nodeId of [1, 2, 3]) await site.restart({ nodeId, holdsUpgrade, config: UNEXPIRING })
  await expectHeldData(site)
})

it("opens such a cluster although one node is lost", async () => {
  await using site = new Site()
  unpackHeldCluster(site.folder)
  await site.planCluster(3)
  await Promise.all([1, 3].map((nodeId) => site.start({ nodeId, holdsUpgrade: true, config: UNEXPIRING })))
  await expectHeldData(site)
})

it("marks one of its directories before it recovers it", async () => {
  await using site = new Site()
  unpackHeldCluster(site.folder)
  const recovered = await commandLine("cluster", "recover", "--data-dir", site.dataDir(1), "--execute")
  expect(recovered).toMatchObject({ code: 0 })
  expect(readdirSync(join(site.dataDir(1), "metadata"))).not.toEqual([])
  expect(formatOf(site.dataDir(1))).toBe(FORMAT_BASE)
  await site.start({ holdsUpgrade: true, config: UNEXPIRING })
  await expectHeldData(site)
})
