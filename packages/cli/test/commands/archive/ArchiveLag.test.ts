import { mkdtempDisposableSync, readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { LogLine } from "@chronik-effect/server/observe/Observer.ts"
import { expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { runCommand } from "../../../../../test/support/CommandProcess.ts"
import { ANY_PORT, type NodeOptions, startNode } from "../../../../../test/support/Site.ts"
import { SpanLog } from "../../../../server/test/observe/SpanLog.ts"
import { declining } from "../Declining.ts"

async function start(options: NodeOptions) {
  const node = await startNode({ admin: ANY_PORT, config: { "archive.lag.max.ms": "3600000" }, ...options })
  const admin = `127.0.0.1:${node.report.admin!.port}`
  const http = (path: string, init?: RequestInit) => fetch(`http://${admin}/${path}`, init)
  return {
    http,
    kafka: (line: string) => commandLine(...line.split(" "), "-b", node.bootstrap),
    archive: (...words: Array<string>) => commandLine("archive", ...words, "--admin", admin),
    metric: async (name: string) =>
      Number(new RegExp(`^chronik_archive_${name} (.*)`, "m").exec(await (await http("metrics")).text())?.[1]),
    [Symbol.asyncDispose]: node.close
  }
}

const failsWith = (stream: "stdout" | "stderr", text: string) => ({ code: 1, [stream]: expect.stringContaining(text) })

it("shows an archive that works, fails, is forgotten, is turned off and is damaged", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-archive-"))
  const [dataDir, archive] = [join(folder.path, "data"), join(folder.path, "archive")]
  {
    await using node = await start({ dataDir, archive })
    await node.kafka("topic create orders")
    const body = JSON.stringify({ topic: "orders", records: [{ value: "a" }] })
    await node.http("api/Produce", { method: "POST", headers: { "content-type": "application/json" }, body })
    expect((await node.archive("sync")).stdout).toContain("is up to date")
    expect(JSON.parse((await node.archive("status", "--json")).stdout)).toMatchObject({ current: true, problems: [] })
    expect((await node.kafka("doctor")).stdout).toMatch(/ok +The archive .* behind/)

    renameSync(archive, `${archive}.away`)
    writeFileSync(archive, "")
    await node.kafka("topic create later")
    expect(await node.archive("sync")).toMatchObject(failsWith("stderr", "Use the path of a directory"))
    await expect.poll(() => node.kafka("doctor")).toMatchObject(failsWith("stdout", "Use the path of a directory"))
    expect(await node.archive("status")).toMatchObject(failsWith("stdout", "Use the path of a directory"))
    const lag = await node.metric("lag_seconds")
    await expect.poll(() => node.metric("lag_seconds")).toBeGreaterThan(lag)
    expect(await node.metric("problems")).toBe(1)
    for (const probe of ["health", "ready", "caught-up"]) expect((await node.http(probe)).status).toBe(200)
    expect((await node.kafka("cluster status")).code).toBe(0)
  }
  rmSync(archive)
  renameSync(`${archive}.away`, archive)
  await expect(start({ dataDir })).rejects.toThrow("this node would back up nothing")
  {
    await using node = await start({ dataDir, isArchiveOff: true })
    expect((await node.kafka("doctor")).code).toBe(0)
    expect(await node.archive("status")).toMatchObject(failsWith("stderr", "has no archive"))
  }
  const { point } = JSON.parse((await commandLine("archive", "status", archive, "--json")).stdout)
  expect(point.topics).toMatchObject([{ name: "orders", partitions: 1 }])
  expect((await commandLine("archive", "verify", archive, "--at", point.time)).code).toBe(0)
  const packs = join(archive, point.timeline, "packs")
  for (const name of readdirSync(packs)) truncateSync(join(packs, name), 9)
  expect(await commandLine("archive", "verify", archive)).toMatchObject(failsWith("stdout", "0 to 0 of orders-0"))
  expect(await commandLine("archive", "status", archive)).toMatchObject(
    failsWith("stderr", "orders-0 (offsets 0 to 0)")
  )
  const reports = join(archive, point.timeline, "damage")
  expect(readdirSync(reports)).toHaveLength(1)
  rmSync(reports, { recursive: true })
  writeFileSync(reports, "")
  expect(await commandLine("archive", "verify", archive)).toMatchObject(failsWith("stdout", "could not be reported"))
})

it("shows a tiered topic that offloads, cannot offload, loses its objects and is turned off", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-tier-"))
  const [dataDir, archive] = [join(folder.path, "data"), join(folder.path, "archive")]
  const ON = "--config remote.storage.enable=true"
  {
    await using node = await start({ dataDir, archive })
    const body = JSON.stringify({ topic: "t", records: [{ value: "a" }] })
    const produce = () =>
      node.http("api/Produce", { method: "POST", headers: { "content-type": "application/json" }, body })
    expect((await node.kafka(`topic create t ${ON}`)).stderr).toMatch(/keeps all its records on disk.*after 7 days/s)
    await node.kafka("topic alter t --config local.retention.bytes=0")
    await produce()
    const { timeline } = JSON.parse((await node.archive("sync", "--json")).stdout)
    await expect.poll(async () => (await node.kafka("topic describe t")).stdout).toMatch(/LOCAL START\n.* 0 +1 +1 +1\n/)
    expect(await (await node.http("api/Topic?topic=t")).json()).toMatchObject({ partitions: [{ localStartOffset: 1 }] })
    expect(await node.metric("offload_backlog_bytes")).toBe(0)

    const packs = join(archive, timeline, "packs")
    rmSync(packs, { recursive: true })
    await node.archive("sync")
    await expect.poll(() => node.kafka("doctor")).toMatchObject(failsWith("stdout", "has lost the only copy"))
    expect(await node.metric('warnings.kind="tier".')).toBe(1)
    const reading = new AbortController()
    const read = Promise.allSettled([node.http("api/Records?topic=t", reading).then((response) => response.text())])
    await expect.poll(() => node.metric("failed_reads_total")).toBeGreaterThan(0)
    reading.abort()
    await read
    expect(await node.kafka("doctor")).toMatchObject(failsWith("stdout", "has failed to read tiered records"))

    rmSync(packs, { recursive: true, force: true })
    writeFileSync(packs, "")
    await produce()
    await node.archive("sync")
    await expect.poll(() => node.kafka("doctor")).toMatchObject(failsWith("stdout", "B beyond the local retention"))
  }
  await expect(start({ dataDir, isArchiveOff: true })).rejects.toThrow("Topic t is tiered")
  {
    await using node = await start({ dataDir, archive: `${archive}-typo` })
    expect(await node.archive("sync")).toMatchObject(failsWith("stderr", `this cluster's archive (${archive})`))
  }
  rmSync(archive, { recursive: true })
  {
    await using node = await start({ dataDir, archive })
    expect((await node.archive("status")).stdout).toMatch(/newest point is \S+Z\./)
    const OFF = "topic alter t --unset remote.storage.enable"
    expect(await node.kafka(OFF)).toMatchObject(failsWith("stderr", "invalid to disable remote storage"))
    expect((await node.kafka(`${OFF} --config remote.log.delete.on.disable=true --yes`)).stderr).toContain(
      "are deleted"
    )
  }
  await using node = await start({ dataDir, isArchiveOff: true })
  expect((await node.kafka("topic describe t")).stdout).toMatch(/RECORDS\n.* 1 +2 +1\n/)
  expect(await node.kafka(`topic alter t ${ON}`)).toMatchObject(failsWith("stderr", "Start all nodes with --archive"))
})

it("does not start without credentials", async () => {
  const line = "serve --ephemeral --kafka-port 0 --admin-port off --archive s3://b?endpoint=http://127.0.0.1:0"
  const stderr = expect.stringContaining("Cannot use --archive. The bucket b needs an access key")
  expect(await runCommand(line.split(" "), { env: { AWS_ACCESS_KEY_ID: "" } })).toMatchObject({ code: 2, stderr })
})

it("retires a timeline, but never the last one with a point", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-retire-"))
  const archive = join(folder.path, "archive")
  const ids: Array<string> = []
  for (const values of [{}, { restore: { from: archive } }]) {
    await using node = await start({ dataDir: join(folder.path, `data${ids.length}`), archive, ...values })
    ids.push(JSON.parse((await node.archive("sync", "--json")).stdout).timeline)
    if (ids.length > 1)
      expect(await node.kafka("doctor")).toMatchObject({ code: 0, stdout: expect.stringContaining(ids[0]!) })
  }
  const retire = (id: string, ...flags: ReadonlyArray<string>) =>
    commandLine("archive", "retire", archive, "--timeline", id, ...flags)
  expect((await commandLine("archive", "retire", archive)).stderr).toContain("Pass --timeline")
  expect(await retire("0".repeat(16))).toMatchObject(failsWith("stderr", "the archive has only"))
  expect((await retire(ids[1]!, "--dry-run")).stdout).toMatch(/will lose its restore points.*in 2 to 4 hours/)
  expect(await declining("archive", "retire", archive, "--timeline", ids[1]!)).toMatchObject(
    failsWith("stderr", "was not made")
  )
  expect((await commandLine("archive", "status", archive, "--json")).stdout).not.toContain('"retired"')
  expect(await retire(ids[1]!)).toMatchObject({ code: 1, stderr: expect.stringContaining("add --yes") })
  expect(await retire(ids[1]!, "--yes")).toMatchObject({
    stdout: expect.stringContaining("is retired"),
    stderr: expect.stringContaining("has the archive's newest point")
  })
  expect(await retire(ids[0]!)).toMatchObject(failsWith("stderr", "no other timeline has a restore point"))
  expect(JSON.parse((await commandLine("archive", "status", archive, "--json")).stdout)).toMatchObject({
    timelines: [{ state: "kept" }, { state: "retired" }],
    point: { timeline: ids[0], warnings: [expect.stringContaining("has a later point, but is retired")] }
  })
  // The second dry run finds the timeline still retired.
  for (const _ of [1, 2])
    expect((await retire(ids[1]!, "--cancel", "--dry-run")).stdout).toContain("will no longer be retired")
  expect(await retire(ids[1]!, "--cancel")).toMatchObject({ code: 0, stdout: `Timeline ${ids[1]} is kept.\n` })
})

it("a read-only rehearsal starts no timeline, and a restore that would start one warns", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "chronik-rehearsal-"))
  const archive = join(folder.path, "archive")
  await using original = await start({ dataDir: join(folder.path, "data"), archive })
  expect((await original.archive("sync", "--dry-run")).stdout).toContain("will be uploaded to the archive")
  await original.archive("sync")
  for (const isReadOnly of [true, false]) {
    const lines: Array<string> = []
    const observer = { ...new SpanLog().observer, log: ({ message }: LogLine) => void lines.push(message.join(" ")) }
    const config = { "archive.read.only": `${isReadOnly}` }
    const dataDir = join(folder.path, `${isReadOnly}`)
    await using node = await start({ dataDir, archive, restore: { from: archive }, config, observer, logLevel: "info" })
    await node.archive("sync")
    const { timelines } = JSON.parse((await commandLine("archive", "status", archive, "--json")).stdout)
    expect(timelines).toHaveLength(isReadOnly ? 1 : 2)
    expect(lines.join().includes("For a rehearsal, set archive.read.only=true.")).toBe(!isReadOnly)
  }
})
