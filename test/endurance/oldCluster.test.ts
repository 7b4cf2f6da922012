/** What operators do, on real nodes that are old. The tests of one age share a cluster, and each leaves it healthy. */

import { rmSync } from "node:fs"
import { join } from "node:path"
import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { listGroups } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Effect } from "effect"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import { openBrowser, openPage } from "../../packages/console/test/Browser.ts"
import { ask, balanced, leaderOf, untilHealthy } from "../durability/cluster/Cluster.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { CommandProcess, expectSuccess } from "../support/CommandProcess.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { listOffset } from "../support/Offsets.ts"
import { makeProducer } from "../support/Producer.ts"
import { readPartition } from "../support/ReadRecords.ts"
import { differenceFrom, differenceInRecords } from "./OldChecks.ts"
import { type Age, MONTH, YEAR } from "./OldHistory.ts"
import type { OldLog } from "./OldLogs.ts"
import { makeOldNodes, type OldNodes } from "./OldNodes.ts"

/** Only catches hangs. */
const TIMEOUT_MS = 900_000

interface Site extends OldNodes {
  readonly age: Age
  /** Holds the archive and the backup. */
  readonly directory: string
}

const command = async ({ bootstrap }: Nodes, ...args: ReadonlyArray<string>): Promise<string> =>
  (await expectSuccess([...args, "-b", bootstrap])).stdout

async function expectGroups({ bootstrap }: Nodes, { groups }: Age): Promise<void> {
  const listed = await ask(bootstrap, listGroups, TIMEOUT_MS)
  expect(listed.filter(({ groupId }) => groupId.startsWith("job-")).length).toBe(groups)
}

/** Checks the old records and groups, and that a new producer can write. A copy does not keep the epochs. */
async function expectIntact(site: Site, nodes: Nodes = site.nodes): Promise<void> {
  const compare = nodes === site.nodes ? differenceFrom : differenceInRecords
  for (const log of site.logs)
    expect(await ask(nodes.bootstrap, (client) => compare(client, log), TIMEOUT_MS)).toBeUndefined()
  await expectGroups(nodes, site.age)
  const record = { timestamp: Date.now(), value: Buffer.from("new") }
  const { baseOffset } = await ask(
    nodes.bootstrap,
    (client) => Effect.flatMap(makeProducer(client, { idempotent: true }), ({ send }) => send("epochs", 0, [record])),
    TIMEOUT_MS
  )
  expect(baseOffset).toBeGreaterThan(2 ** 32)
  for (const { output } of nodes.processes) expect(output).not.toMatch(/AssertionError|has failed|diverged/)
}

/** Gives the old logs these replicas, of which the first leads. */
async function moveTo({ nodes, logs }: Site, replicas: ReadonlyArray<number>): Promise<void> {
  for (const { topic, partition } of logs) {
    expect(await ask(nodes.bootstrap, (client) => reassign(client, topic, [partition], replicas))).toEqual([])
  }
  await balanced(nodes.bootstrap, TIMEOUT_MS)
}

async function startEmptyNode(...args: ReadonlyArray<string>): Promise<Nodes> {
  const nodes = await Nodes.make({ links: false, count: 1, args, logLevel: "info" })
  onTestFinished(() => nodes.dispose(), TIMEOUT_MS)
  await nodes.start()
  await nodes.ready()
  return nodes
}

/** The values that survive compaction. */
const valuesOf = ({ records }: OldLog): ReadonlyArray<string> =>
  [...new Map(records.map((one) => [one.key, one])).values()]
    .sort((a, b) => a.offset - b.offset)
    .map((one) => one.value)

const OPERATIONS: Readonly<Record<string, (site: Site) => Promise<void>>> = {
  async "fails over, and takes the killed leader back"(site) {
    const leader = site.nodes.processes[await leaderOf(site.nodes, "epochs", 0, TIMEOUT_MS)]!
    await leader.end("SIGKILL")
    await expectIntact(site)
    await leader.start()
  },
  async "serves everything from a rebuilt node"(site) {
    await site.nodes.processes[0]!.end("SIGKILL")
    site.nodes.wipe(0)
    await site.nodes.processes[0]!.start()
    await untilHealthy(site.nodes.bootstrap, TIMEOUT_MS)
    await moveTo(site, [1, 2, 3])
    await expectIntact(site)
  },
  async "serves everything from a replica that a reassignment has added"(site) {
    await moveTo(site, [3, 1])
    await moveTo(site, [2, 3, 1])
    await expectIntact(site)
  },
  async "restarts after a kill and after a graceful shutdown"(site) {
    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      await Promise.all(site.nodes.processes.map((node) => node.end(signal)))
      await site.nodes.start()
      await untilHealthy(site.nodes.bootstrap, TIMEOUT_MS)
      await expectIntact(site)
    }
  },
  async "delivers the records between wide gaps to a share group"({ nodes, logs }) {
    const values = valuesOf(logs.find(({ topic }) => topic === "compacted")!)
    await command(nodes, "config", "alter", "group", "workers", "--set", "share.auto.offset.reset=earliest")
    const output = await command(nodes, "consume", "compacted", "--group", "workers", "--share")
    expect(output.trim().split("\n")).toEqual(values)
  },
  async "is restored from its archive"(site) {
    await expectSuccess(["archive", "sync", "--admin", site.nodes.adminAddresses[0]!])
    await expectIntact(
      site,
      await startEmptyNode("--archive", "off", "--restore-from", join(site.directory, "archive"))
    )
  },
  async "is restored from a backup"({ nodes, logs, age, directory }) {
    const restored = await startEmptyNode()
    await command(nodes, "backup", join(directory, "backup"))
    await command(restored, "restore", join(directory, "backup"))
    for (const log of logs) {
      const { topic, partition } = log
      const records = await ask(restored.bootstrap, (client) =>
        Effect.flatMap(listOffset(client, topic, partition, LATEST), (end) =>
          readPartition(client, topic, partition, 0, end)
        )
      )
      const values = records.map(({ value }) => Buffer.from(value!).toString())
      expect(values.filter((value) => value !== "new")).toEqual(valuesOf(log))
    }
    await expectGroups(restored, age)
  },
  async "is mirrored"(site) {
    const target = await startEmptyNode()
    using mirror = new CommandProcess(["mirror", "--from", site.nodes.bootstrap, "-b", target.bootstrap])
    const { child } = mirror
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text: string) => text.includes("ready for cutover") && child.kill("SIGTERM"))
    }
    const { code, stderr } = await mirror.ended
    expect(stderr).toContain("Stopped. Run the same command again to resume.")
    expect(code).not.toBe(0)
    await command(target, "mirror", "cutover", "--from", site.nodes.bootstrap)
    await expectIntact(site, target)
  }
}

async function showsInConsole({ nodes, logs, age }: Site): Promise<void> {
  const browser = await openBrowser()
  onTestFinished(() => browser.close())
  const url = `http://${nodes.adminAddresses[0]}/`
  const { page, errors } = await openPage(browser, `${url}#/topics/compacted`)
  const offsets = valuesOf(logs.find(({ topic }) => topic === "compacted")!).map((value) => `0:${value.split("@")[1]}`)
  await page.getByLabel("Start position").selectOption("beginning")
  await expect.poll(() => page.locator(".records .offset").allTextContents()).toEqual(offsets)
  for (const list of ["groups", "transactions"]) {
    await page.goto(`${url}#/${list}`)
    await page
      .getByText(/^job-\d+$/)
      .first()
      .waitFor()
  }
  await page.goto(`${url}#/topics/jobs/consumers`)
  await page.getByText(`${age.groups.toLocaleString("en-US")} groups`).waitFor()
  expect(errors).toEqual([])
}

const testsAt = (age: Age) => (): void => {
  let site: Site
  beforeAll(async () => {
    const directory = temporaryDirectory()
    site = { ...(await makeOldNodes(age, { args: ["--archive", join(directory, "archive")] })), age, directory }
    await site.nodes.start()
  }, 2 * TIMEOUT_MS)
  afterAll(async () => {
    await site.nodes.dispose()
    rmSync(site.directory, { recursive: true })
  }, TIMEOUT_MS)
  it.each(Object.entries(OPERATIONS))("%s", async (_, operate) => {
    await untilHealthy(site.nodes.bootstrap, TIMEOUT_MS)
    await operate(site)
  })
  it("shows its records, groups and transactions in the console", { tags: ["chromium"] }, () => showsInConsole(site))
}

describe("a cluster that is a month old", { timeout: TIMEOUT_MS, tags: ["full"] }, testsAt(MONTH))
describe("a cluster that is a year old", { timeout: TIMEOUT_MS, tags: ["full"] }, testsAt(YEAR))
