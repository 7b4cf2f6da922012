/** The `salvage` command on a real disk. `directoryFormats.test.ts` compares the data that it copies. */
import { existsSync, readdirSync, rmSync, statSync, symlinkSync } from "node:fs"
import { join } from "node:path"
import { holderOf } from "@chronik-effect/platform/files/DirectoryClaim.ts"
import { Effect } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { commandLine } from "../support/CommandLine.ts"
import { runCommand } from "../support/CommandProcess.ts"
import { unpack } from "./OldDirectories.ts"

const setUp = (name: string) => {
  const root = temporaryDirectory()
  onTestFinished(() => rmSync(root, { recursive: true }))
  return { root, source: unpack(2, root, name).directory, target: join(root, "new") }
}

const salvage = (source: string, target: string, ...flags: ReadonlyArray<string>) =>
  commandLine("salvage", "--data-dir", source, "--to", target, ...flags)

/** Any change to a file or folder changes its ctime. */
const changeTimes = (directory: string) =>
  ["", ...readdirSync(directory, { recursive: true, encoding: "utf8" })].map((name) => [
    name,
    statSync(join(directory, name)).ctimeMs
  ])

it("leaves its source unchanged, and rejects a source that is in use", async () => {
  const { root, source, target } = setUp("killed")
  const before = changeTimes(source)
  const { code, stdout } = await runCommand(["salvage", "--data-dir", source, "--to", target])
  expect(stdout).toContain("Nothing is lost.")
  expect(code).toBe(0)
  expect(changeTimes(source)).toEqual(before)
  const broker = await BrokerProcess.make({ dataDir: target })
  try {
    await broker.start()
    const rejected = await salvage(target, join(root, "third"))
    expect([rejected.code, rejected.stderr]).toEqual([1, expect.stringContaining(`in use by process ${broker.pid}`)])
    expect(existsSync(join(root, "third"))).toBe(false)
    expect(await Effect.runPromise(holderOf(target)), "another container sees the node too").toBe(broker.pid)
  } finally {
    await broker.end()
  }
  expect(await Effect.runPromise(holderOf(target))).toBeUndefined()
})

it("exits with 3 if something is lost, and rejects a target that is not empty or lies in the source", async () => {
  const { root, source, target } = setUp("clean")
  const path = readdirSync(source, { recursive: true, encoding: "utf8" }).find((name) =>
    /settled-0.*\/0+\.log$/.test(name)
  )
  rmSync(join(source, path!))
  const { code, stdout } = await salvage(source, target, "--json")
  const losses = [{ kind: "records", topic: "settled", partition: 0, firstOffset: 0 }]
  expect([code, JSON.parse(stdout)]).toMatchObject([3, { whole: false, losses }])
  expect((await salvage(source, target)).stderr).toContain(`${target} is not empty`)
  symlinkSync(join(source, "topics"), join(root, "link"))
  expect((await salvage(source, join(root, "link", "new"))).stderr).toContain(`is inside ${source}`)
})

it("writes a directory that starts with the node as its only peer", async () => {
  const { source, target } = setUp("killed")
  const { nodeId, clusterId } = JSON.parse((await salvage(source, target, "--json")).stdout)
  const flags = ["--admin-port", "0", "--node-id", `${nodeId}`, "--peer", `${nodeId}@127.0.0.1:${await freePort()}`]
  const broker = await BrokerProcess.make({ dataDir: target, args: flags })
  try {
    await broker.start()
    const { stdout } = await commandLine("cluster", "status", "-b", broker.bootstrap)
    expect(stdout).toContain(`Cluster ${clusterId}`)
  } finally {
    await broker.end()
  }
})
