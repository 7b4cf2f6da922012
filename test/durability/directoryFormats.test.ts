/** Data directories in older formats must open with all their data, and `salvage` must read all of it. */
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { FORMAT } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { beforeAll, expect, it } from "vitest"
import { shiftClock } from "../conditions/StorageCases.ts"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, latestOffset, produce } from "../support/raw/Requests.ts"
import { Site } from "../support/Site.ts"
import { imageOf } from "./DirectoryImage.ts"
import { AGE_MS, NO_EXPIRATION, OLD_FORMATS, setClockBack, TIMES, UNEXPIRING, unpack } from "./OldDirectories.ts"

beforeAll(setClockBack)

const servedFrom = async (directory: string, end: NodeJS.Signals) => {
  const broker = await BrokerProcess.make({ dataDir: directory, args: NO_EXPIRATION })
  try {
    await broker.start()
    return await imageOf(broker.port, TIMES)
  } finally {
    await broker.end(end)
  }
}

const KEEPS_ITS_DATA = "a format %i directory (%s) keeps all its data in a salvage, an upgrade and more restarts"
/** The formats that only short-lived builds wrote. */
const RARE = [4, 5, 7, 8, 9, 11, 12, 13, 15, 16, 17]

const keepsItsData = async (oldFormat: number, name: string) => {
  await using site = new Site()
  shiftClock(site, -AGE_MS)
  const { directory, image } = unpack(oldFormat, site.folder, name)
  expect(await commandLine("salvage", "--data-dir", directory, "--to", site.dataDir())).toMatchObject({ code: 0 })
  expect(await imageOf((await site.start({ config: UNEXPIRING })).port, TIMES)).toEqual(image)
  await site.stop()
  for (const end of ["SIGKILL", "SIGTERM"] as const) expect(await servedFrom(directory, end)).toEqual(image)
  expect(await imageOf((await site.start({ dataDir: directory, config: UNEXPIRING })).port, TIMES)).toEqual(image)
  const { format, upgradingFrom } = JSON.parse(readFileSync(join(directory, "node.json"), "utf8"))
  expect({ format, upgradingFrom }).toEqual({ format: FORMAT })
}

const killed = (format: number) => [format, "killed"] as const
const common = OLD_FORMATS.filter((format) => !RARE.includes(format))

it.each([[2, "clean"] as const, ...common.map(killed)])(KEEPS_ITS_DATA, keepsItsData)
it.each(RARE.map(killed))(KEEPS_ITS_DATA, { tags: ["full"] }, keepsItsData)

it.each([
  ["clean", 1],
  ["killed", 1],
  ["killed", 3]
])("a format 2 directory (%s) keeps its groups if its first start is in a cluster of %i", async (name, count) => {
  await using site = new Site()
  shiftClock(site, -AGE_MS)
  const { directory, image } = unpack(2, site.folder, name)
  await site.startCluster(count, (id) => ({ config: UNEXPIRING, ...(id === 1 && { dataDir: directory }) }))
  expect(await imageOf(site.node(1).port, TIMES)).toEqual(image)
})

it.each([8, 10])("a format %i directory opens although it was killed before its first checkpoint", async (format) => {
  const broker = await BrokerProcess.make()
  try {
    await broker.start()
    using before = await Peer.connect(broker.port)
    // The broker's clock is set back, so the records come from its future.
    const topic = await createTopic(before, "orders", { "message.timestamp.after.max.ms": `${2 ** 50}` })
    // A large batch goes straight to a segment file, which only the manifest's records in the WAL explain.
    expect((await produce(before, topic, batchOf(["one", "two".padEnd(300_000, ".")]))).errorCode).toBe(0)
    await broker.end("SIGKILL")
    expect(existsSync(join(broker.dataDir, "partitions.checkpoint"))).toBe(false)
    const path = join(broker.dataDir, "node.json")
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), format }))
    await broker.start()
    using after = await Peer.connect(broker.port)
    expect(await latestOffset(after, topic)).toBe(2)
  } finally {
    await broker.dispose()
  }
})
