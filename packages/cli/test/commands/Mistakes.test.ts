/** Ordinary mistakes of an operator, made with the command line and Kafka's protocol against a real node. */

import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { AlterConfigsApi } from "@chronik-effect/core/protocol/messages/33_AlterConfigs.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { LogLine } from "@chronik-effect/server/observe/Observer.ts"
import { afterEach, expect, it, onTestFinished, vi } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { Peer } from "../../../../test/support/raw/Peer.ts"
import { batchOf, createTopic, produce, utf8 } from "../../../../test/support/raw/Requests.ts"
import { type NodeOptions, startNode } from "../../../../test/support/Site.ts"
import { fileWith } from "../../../plans/test/apply/Files.ts"
import { SpanLog } from "../../../server/test/observe/SpanLog.ts"

const YEAR_MS = 365 * 86_400_000
const realNow = Date.now
const shiftClock = (ms: number) => vi.spyOn(Date, "now").mockImplementation(() => realNow() + ms)
afterEach(() => void vi.restoreAllMocks())

async function startWatched(options: NodeOptions = {}) {
  const spans = new SpanLog()
  const warnings: Array<string> = []
  const log = ({ level, message }: LogLine) => void (level === "Warn" && warnings.push(message.join(" ")))
  const config = Object.fromEntries(["log", "offsets"].map((kind) => [`${kind}.retention.check.interval.ms`, "20"]))
  const observer = { ...spans.observer, log }
  const node = await startNode({ admin: "off", logLevel: "info", config, observer, ...options })
  const peer = await Peer.connect(node.port)
  const run = (line: string) => commandLine(...line.split(" "), "-b", node.bootstrap)
  return {
    peer,
    warnings,
    run,
    /** Returns the topic's values once retention and offset expiry have had several more rounds. */
    settled: async (topic: string) => {
      const rounds = spans.named("log retention").length
      await expect.poll(() => spans.named("log retention").length).toBeGreaterThan(rounds + 3)
      return (await run(`consume ${topic}`)).stdout
    },
    [Symbol.asyncDispose]: () => {
      peer.end()
      return node.close()
    }
  }
}

it("a clock that jumps a year ahead expires no record, and the node warns once", async () => {
  await using node = await startWatched()
  await produce(node.peer, await createTopic(node.peer, "orders"), batchOf(["a"]))
  shiftClock(YEAR_MS)
  expect(await node.settled("orders")).toBe("a\n")
  expect(node.warnings).toEqual([expect.stringContaining("The clock has jumped ahead by 365 days")])
})

it.each(["stopped", "running"])(
  "a jump of a year on a %s node expires nothing after restarts, until it is accepted",
  async (state) => {
    const dataDir = mkdtempSync(join(tmpdir(), "mistakes-"))
    onTestFinished(() => rmSync(dataDir, { recursive: true }))
    {
      await using node = await startWatched({ dataDir })
      await produce(node.peer, await createTopic(node.peer, "orders"), batchOf(["a"]))
      await node.run("group reset billing --topic orders --to-latest --execute")
      if (state === "running") shiftClock(YEAR_MS)
    }
    shiftClock(YEAR_MS)
    for (let start = 0; start < 2; start++) {
      // The kernel's clock was not shifted, so give the files the time that they would have.
      const wal = join(dataDir, "wal")
      if (start > 0 || state === "running")
        for (const name of readdirSync(wal)) utimesSync(join(wal, name), Date.now() / 1_000, Date.now() / 1_000)
      await using node = await startWatched({ dataDir })
      await node.run("group describe billing")
      expect(await node.settled("orders")).toBe("a\n")
      expect((await node.run("group describe billing")).stdout).toMatch(/orders +0 +1 +1 +0/)
      expect(node.warnings.join()).toMatch(/ahead by 365 days.*accept-clock/)
    }
    if (state === "running") {
      writeFileSync(join(dataDir, "clock.json"), "{}")
      await using node = await startWatched({ dataDir })
      await node.run("group describe billing")
      expect(await node.settled("orders")).toBe("a\n")
      expect((await node.run("group describe billing")).stdout).toMatch(/orders +0 +1 +1 +0/)
      expect(node.warnings.join()).toMatch(/clock.json is damaged.*keeps records.*accept-clock/)
    }
    expect((await commandLine("directory", "accept-clock", "--data-dir", dataDir, "--execute")).code).toBe(0)
    await using node = await startWatched({ dataDir })
    expect(await node.settled("orders")).toBe("")
    await expect.poll(async () => (await node.run("group describe billing")).stderr).toContain("GROUP_ID_NOT_FOUND")
  }
)

it("timestamps in seconds cause one warning per topic, unless the topic keeps such records", async () => {
  await using node = await startWatched()
  const batch = buildBatch([{ timestamp: Math.floor(Date.now() / 1_000), key: utf8("k"), value: utf8("a") }])
  const orders = await createTopic(node.peer, "orders")
  const topics = [
    await createTopic(node.peer, "forever", { "retention.ms": "-1" }),
    await createTopic(node.peer, "compacted", { "cleanup.policy": "compact" }),
    await createTopic(node.peer, "stamped", { "message.timestamp.type": "LogAppendTime" })
  ]
  for (const topic of [...topics, orders, orders]) expect((await produce(node.peer, topic, batch)).errorCode).toBe(0)
  expect(node.warnings).toEqual([expect.stringMatching(/^Topic orders received records that are already .* days old/)])
})

it("retention in the wrong unit causes a warning from the command and from the node", async () => {
  await using node = await startWatched()
  await node.run("topic create orders")
  const warning = "Topic orders now deletes records older than 10.1 minutes."
  expect((await node.run("topic alter orders --config retention.ms=604800 --yes")).stderr).toMatch(
    /will delete records older than 10.1 minutes.*\nwarning: /
  )
  expect((await node.run("topic alter orders --unset retention.ms")).stderr).not.toContain("warning")
  await node.run("config alter broker --set log.retention.ms=604800 --yes")
  expect(node.warnings).toEqual([expect.stringContaining(warning), expect.stringContaining(warning)])
})

it("topic create warns about a short retention that has no unit", async () => {
  await using node = await startWatched()
  const create = async (topic: string, value: string) =>
    (await node.run(`topic create ${topic} --config retention.ms=${value}`)).stderr
  expect(await create("a", "86400")).toContain("retention.ms=86400 keeps records for only 1.4 minutes.")
  expect([await create("b", "10m"), await create("c", "3600000"), await create("d", "-1")]).toEqual(["", "", ""])
})

it.each([
  ["retention.bytes", "10", "retention.bytes=10 is in bytes"],
  ["retention.ms", "31536000", "keeps records for only 8.8 hours"]
])("topic create and apply warn about a new topic with %s=%s", async (name, value, warning) => {
  await using node = await startWatched()
  expect((await node.run(`topic create a --config ${name}=${value}`)).stderr).toContain(warning)
  const file = fileWith(`topics: { b: { configs: { ${name}: ${value} } } }`)
  expect((await node.run(`apply ${file}`)).stderr).toContain(warning)
})

it("apply lists the units of a time that it cannot read", async () => {
  await using node = await startWatched()
  const file = fileWith("topics: { a: { configs: { retention.ms: 1 month } } }")
  expect((await node.run(`apply ${file}`)).stderr).toContain("as in 30d")
})

it("an AlterConfigs request that drops cleanup.policy=compact is rejected, and the log says why", async () => {
  await using node = await startWatched()
  await createTopic(node.peer, "prices", { "cleanup.policy": "compact" })
  const configs = [{ name: "segment.bytes", value: "10000000" }]
  await node.peer.call(AlterConfigsApi, 2, { resources: [{ resourceType: 2, resourceName: "prices", configs }] })
  expect(node.warnings).toEqual([expect.stringContaining("leaves out cleanup.policy=compact")])
})

it("an AlterConfigs request that ends retention.unfinished=keep causes a warning", async () => {
  await using node = await startWatched()
  await createTopic(node.peer, "jobs")
  for (const value of ["keep", "expire"]) {
    const configs = [{ name: "retention.unfinished", value }]
    expect(node.warnings).toEqual([])
    await node.peer.call(AlterConfigsApi, 2, { resources: [{ resourceType: 2, resourceName: "jobs", configs }] })
  }
  const warning = "Topic jobs now deletes unfinished records older than 7 days."
  expect(node.warnings).toEqual([expect.stringContaining(warning)])
})

it.each(["remote.log.manager.copy.max.bytes.per.second", "log.remote.copy.lag.ms"])(
  "%s causes one warning that it has no effect",
  async (name) => {
    await using node = await startWatched()
    const configs = [{ name, value: "1000" }]
    await node.peer.call(AlterConfigsApi, 2, { resources: [{ resourceType: 4, resourceName: "", configs }] })
    await node.run("config alter broker --set log.retention.ms=-1")
    expect(node.warnings).toEqual([expect.stringContaining(`${name} has no effect`)])
  }
)

it("deleting __consumer_offsets causes a warning from the command and from the node", async () => {
  await using node = await startWatched()
  await node.run("topic create orders")
  await node.run("group reset billing --topic orders --to-latest --execute")
  const warning = expect.stringContaining("Every group has lost its committed offsets")
  expect(await node.run("topic delete __consumer_offsets orders --yes")).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/warning: .* the committed offsets of every group/)
  })
  expect(node.warnings).toEqual([warning])
})
