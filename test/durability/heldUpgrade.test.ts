/** A held upgrade of a real process, on directories that earlier builds wrote. */
import { readFileSync, rmSync } from "node:fs"
import { join } from "node:path"
import { FORMAT } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { beforeAll, expect, it, onTestFinished } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { expectSuccess } from "../support/CommandProcess.ts"
import { imageOf } from "./DirectoryImage.ts"
import { NO_EXPIRATION, setClockBack, TIMES, unpack } from "./OldDirectories.ts"

beforeAll(setClockBack)

const PREVIOUS = FORMAT - 1
const nodeFileIn = (directory: string): string => readFileSync(join(directory, "node.json"), "utf8")
const formatOf = (directory: string): number => JSON.parse(nodeFileIn(directory)).format

const run = async (...args: ReadonlyArray<string>): Promise<string> => {
  const printed = await commandLine(...args)
  expect(printed).toMatchObject({ code: 0 })
  return printed.stdout
}

const holding = async (format: number) => {
  const root = temporaryDirectory()
  const { directory, image } = unpack(format, root)
  const adminPort = await freePort()
  const flags = [...NO_EXPIRATION, "--hold-upgrade", "--admin-port", `${adminPort}`]
  const broker = await BrokerProcess.make({ dataDir: directory, args: flags })
  onTestFinished(async () => {
    await broker.end()
    rmSync(root, { recursive: true })
  })
  return { root, directory, image, broker, admin: `127.0.0.1:${adminPort}` }
}

it("keeps the previous format through restarts and a salvage, until one command ends the upgrade", async () => {
  const { root, directory, image, broker, admin } = await holding(PREVIOUS)
  const status = (...flags: ReadonlyArray<string>) => run("cluster", "status", "-b", broker.bootstrap, ...flags)
  const finish = async () => JSON.parse(await run("cluster", "finish-upgrade", "--admin", admin, "--json"))
  await broker.start()
  const text = await status()
  expect(text).toContain(`(format ${FORMAT})`)
  expect(text).toContain(`The upgrade from data format ${PREVIOUS} to ${FORMAT} is held by node 1.`)
  await broker.end("SIGTERM")
  await expectSuccess(["salvage", "--data-dir", directory, "--to", join(root, "salvaged")])
  for (const path of [directory, join(root, "salvaged")]) {
    const withoutFlag = await BrokerProcess.make({ dataDir: path, args: NO_EXPIRATION })
    await withoutFlag.start().finally(() => withoutFlag.end("SIGTERM"))
    expect(withoutFlag.output).toContain(`The upgrade to data format ${FORMAT} is held`)
  }
  expect([formatOf(directory), formatOf(join(root, "salvaged"))]).toEqual([PREVIOUS, PREVIOUS])

  await broker.start()
  expect(await finish()).toEqual({ format: FORMAT, changed: true })
  await broker.end("SIGKILL")
  expect(formatOf(directory)).toBe(FORMAT)

  await broker.start()
  expect(await finish()).toEqual({ format: FORMAT, changed: false })
  expect(JSON.parse(await status("--json"))).toMatchObject({
    nodes: [{ release: { format: FORMAT, directoryFormat: FORMAT, holdsUpgrade: true } }],
    upgrade: { state: "none", format: FORMAT, heldBy: [] }
  })
  expect(await imageOf(broker.port, TIMES)).toEqual(image)
})

it("rejects a hold on a directory that it would have to convert", async () => {
  const { directory, broker } = await holding(13)
  const before = nodeFileIn(directory)
  await expect(broker.start()).rejects.toThrow("--hold-upgrade can keep only format 14 or later")
  expect(nodeFileIn(directory)).toBe(before)
})

it("keeps the previous format without a hold if the start fails late", async () => {
  const { root, directory } = await holding(PREVIOUS)
  const broker = await BrokerProcess.make({
    dataDir: directory,
    args: [...NO_EXPIRATION, "--restore-from", join(root, "archive")]
  })
  onTestFinished(() => broker.dispose())
  await expect(broker.start()).rejects.toThrow("--restore-from needs a new cluster")
  expect(formatOf(directory)).toBe(PREVIOUS)
})
