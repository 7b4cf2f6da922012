import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const dataDir = mkdtempSync(join(tmpdir(), "chronik-doctor-"))
let broker: EmbeddedBroker
beforeAll(async () => {
  broker = await startEmbedded({ partitions: 2, dataDir })
})
afterAll(async () => {
  await broker.close()
  rmSync(dataDir, { recursive: true })
})

describe("doctor", () => {
  it("finds nothing wrong with a healthy broker, writes and cleans up", async () => {
    const { code, stdout } = await commandLine("doctor", broker.bootstrap, "--write", "--json")
    const findings: ReadonlyArray<{ level: string; text: string }> = JSON.parse(stdout)
    expect(code).toBe(0)
    expect(findings.filter(({ level }) => level === "problem")).toEqual([])
    expect(findings.map(({ text }) => text).join()).toContain("A record was written in")
    expect(stdout).toMatch(/are free for \S+ on node 1/)
    const { stdout: topics } = await commandLine("topic", "list", "--json", "-b", broker.bootstrap)
    expect(JSON.parse(topics)).toEqual([])
  })

  it("keeps its other findings if a node does not report its disks", async () => {
    await using failing = await startBroker()
    failing.faults.on("DescribeLogDirs").disconnect()
    const { code, stdout } = await commandLine("doctor", failing.brokers[0]!, "--timeout", "5", "--json")
    expect(code).toBe(1)
    const reasons = JSON.parse(stdout).map(({ reason }: { reason: { _tag: string } }) => reason._tag)
    expect(reasons).toEqual(expect.arrayContaining(["bootstrap-responds", "address-unreachable"]))
  })

  it.each([
    ["write", "CreateTopics"],
    ["health", "DescribeCluster"],
    ["imports", "DescribeConfigs"]
  ] as const)("makes a finding of the failed check %s, and keeps the others", async (check, api) => {
    await using failing = await startBroker({ topics: ["orders"] })
    failing.faults.on(api).disconnect()
    const { code, stdout } = await commandLine("doctor", failing.brokers[0]!, "--timeout", "2", "--write", "--json")
    expect(JSON.parse(stdout)).toEqual(
      expect.arrayContaining([
        expect.objectContaining({ level: "problem", reason: expect.objectContaining({ _tag: "check-failed", check }) }),
        expect.objectContaining({ level: "ok", reason: expect.objectContaining({ _tag: "address-responds" }) })
      ])
    )
    expect(code).toBe(1)
  })

  it("reports that no broker is listening", async () => {
    const { code, stderr } = await commandLine("doctor", "127.0.0.1:1", "--timeout", "1")
    expect(code).toBe(1)
    expect(stderr).toContain("connection refused")
  })
})

describe("topic alter", () => {
  it("adds partitions and changes configs", async () => {
    const at = ["-b", broker.bootstrap]
    await commandLine("topic", "create", "orders", "--config", "retention.ms=7d", ...at)
    const altered = await commandLine("topic", "alter", "orders", "-p", "5", "--config", "segment.bytes=1MB", ...at)
    expect(altered).toMatchObject({ code: 0, stdout: "Topic orders now has 5 partitions, segment.bytes = 1048576.\n" })
    const { stdout } = await commandLine("topic", "describe", "orders", "--json", ...at)
    const topic = JSON.parse(stdout)
    expect(topic.partitions).toHaveLength(5)
    expect(topic.configs).toEqual({ "retention.ms": "604800000", "segment.bytes": "1048576" })
    expect(await commandLine("topic", "alter", "orders", "-p", "2", ...at)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("would not be an increase")
    })
    expect((await commandLine("topic", "alter", "orders", ...at)).stderr).toContain("Specify a change")
  })
})

describe("config describe broker --all", () => {
  it("shows the effective configs of one broker", async () => {
    const { stdout } = await commandLine("config", "describe", "broker", "--all", "--json", "-b", broker.bootstrap)
    const names = JSON.parse(stdout).map(({ name }: { name: string }) => name)
    expect(names).toContain("log.retention.ms")
  })
})
