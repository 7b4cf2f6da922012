/** The `directory` commands, on the data directory of a real node. */

import { existsSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { dirname, join } from "node:path"
import { editDirectory } from "@chronik-effect/server/cluster/DirectoryEdits.ts"
import { Effect } from "effect"
import { afterEach, beforeEach, expect, it } from "vitest"
import { freePort } from "../../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { Peer } from "../../../../../test/support/raw/Peer.ts"
import { batchOf, createTopic, produce } from "../../../../../test/support/raw/Requests.ts"
import { startNode } from "../../../../../test/support/Site.ts"
import { declining } from "../Declining.ts"

const SEGMENT = `${"0".repeat(20)}.log`
const MARKER = "replica-failed.json"
const DONE = { code: 0, stdout: expect.stringContaining("Done.") }
let dataDir: string
let replica: string

const directory = (...argv: ReadonlyArray<string>) => commandLine("directory", ...argv, "--data-dir", dataDir)
const execute = (...argv: ReadonlyArray<string>) => directory(...argv, "--execute", "--yes")
const rejected = (reason: string) => ({ code: 1, stderr: expect.stringContaining(reason) })
const has = (path: string) => existsSync(join(dataDir, path))
const put = (path: string, text = "") => {
  mkdirSync(dirname(join(dataDir, path)), { recursive: true })
  writeFileSync(join(dataDir, path), text)
}
const fail = (folder: string) => put(`${folder}/${MARKER}`, '{"kind":"incomplete","reason":"Records are missing."}')

async function start() {
  const peers = [{ node: 1, host: "127.0.0.1", port: await freePort() }]
  const node = await startNode({ admin: "off", dataDir, peers })
  const run = async (line: string) => (await commandLine(...line.split(" "), "-b", node.bootstrap)).stdout
  return { port: node.port, run, [Symbol.asyncDispose]: node.shutDown }
}

beforeEach(async () => {
  dataDir = mkdtempSync(join(tmpdir(), "directory-"))
  await using node = await start()
  using peer = await Peer.connect(node.port)
  const topic = await createTopic(peer, "orders")
  await expect.poll(async () => (await produce(peer, topic, batchOf(["a".repeat(900_000)]))).errorCode).toBe(0)
  replica = `topics/orders-0.${topic.topicId}`
  await expect.poll(() => has(`${replica}/${SEGMENT}`)).toBe(true)
})
afterEach(() => rmSync(dataDir, { recursive: true }))

it("deletes only what the node has set aside, and only with --execute, while the node runs", async () => {
  const aside = [
    "wal.old.damaged",
    "refill.old.json",
    "topics/3.9.salvaged",
    `${replica}/x.stray`,
    "conflicts/orders/0.1-2.3.log"
  ]
  await using node = await start()
  const others = globSync("**", { cwd: dataDir })
  for (const path of aside) put(path)
  expect(JSON.parse((await directory("list", "--json")).stdout)).toHaveLength(aside.length)
  for (const path of [...others, "wal.old.damaged/..", "conflicts"])
    expect(await execute("delete", path)).toMatchObject(rejected("has not set"))
  for (const path of aside) {
    expect((await directory("delete", path)).stdout).toContain("Nothing was changed")
    expect(await declining("directory", "delete", path, "--data-dir", dataDir, "--execute")).toMatchObject(
      rejected("was not made")
    )
    expect(await directory("delete", path, "--execute")).toMatchObject(rejected("add --yes"))
    expect([has(path), await execute("delete", join(dataDir, path)), has(path)]).toMatchObject([true, DONE, false])
  }
  expect(await node.run("consume orders")).toHaveLength(900_001)
})

it("accepts the loss of a failed replica only while the node is stopped", async () => {
  expect(await execute("accept-loss", replica)).toMatchObject(rejected("is not the folder of a failed replica"))
  fail(replica)
  {
    await using node = await start()
    await expect.poll(() => node.run("cluster status")).toContain("replica-failed")
    for (const name of ["accept-loss", "delete"])
      expect(await execute(name, replica)).toMatchObject(rejected("Stop the node first"))
  }
  expect(await execute("accept-loss", replica)).toMatchObject(DONE)
  await using node = await start()
  expect(await node.run("consume orders")).toHaveLength(900_001)
  expect(await node.run("cluster status")).not.toContain("replica-failed")
})

it("empties a replaced replica while the node runs, and keeps its marker and strays", async () => {
  await using _node = await start()
  const old = `topics/payments-0.${"A".repeat(22)}`
  const files = [`${old}/${SEGMENT}`, `${old}/${MARKER}`, `${old}/x.stray`, `${old}.incarnation-1/${SEGMENT}`]
  for (const path of files) put(path)
  expect(await execute("delete", old)).toMatchObject(DONE)
  expect(files.map(has)).toEqual([false, true, true, true])
})

it("keeps a replica whose replacement disappears during the question", async () => {
  fail(replica)
  put(`${replica}.incarnation-1/${SEGMENT}`)
  const removal = Effect.sync(() => rmSync(join(dataDir, `${replica}.incarnation-1`), { recursive: true }))
  const edit = editDirectory({ directory: dataDir, name: "delete", path: replica }, () => Effect.as(removal, true))
  await expect(Effect.runPromise(edit)).rejects.toThrow("has changed meanwhile")
  expect(has(`${replica}/${SEGMENT}`)).toBe(true)
})

it("sets a partition's file aside, and the node reports the replica as failed", async () => {
  expect(await execute("set-aside", "node.json")).toMatchObject(rejected("is not a file of a partition"))
  expect(await execute("set-aside", `${replica}/${SEGMENT}`)).toMatchObject(DONE)
  await using node = await start()
  await expect.poll(() => node.run("cluster status")).toContain("replica-failed")
  expect(has(`${replica}/${SEGMENT}.stray`)).toBe(true)
})

it("readmits a rejected directory", async () => {
  expect(await execute("readmit")).toMatchObject(rejected("is not marked as an outdated copy"))
  put("cluster.json", readFileSync(join(dataDir, "cluster.json"), "utf8").replace("{", '{"refused":true,'))
  await expect(start()).rejects.toThrow("is an outdated copy")
  expect(await execute("readmit")).toMatchObject({ ...DONE, stderr: expect.stringContaining("can lose acknowledged") })
  await using node = await start()
  expect(await node.run("consume orders")).toHaveLength(900_001)
})

it("removes the lock and the admin key only of a stopped node", async () => {
  expect(await execute("rotate-key")).toMatchObject(rejected("has no generated admin key"))
  put("admin.key")
  {
    await using _node = await start()
    for (const name of ["unlock", "rotate-key"])
      expect(await execute(name)).toMatchObject(rejected("Stop the node first"))
  }
  put("lock/9", JSON.stringify({ id: "a", machine: "other", pid: 7, socket: "a.socket", beats: false }))
  expect([await execute("unlock"), has("lock/9")]).toMatchObject([DONE, false])
  expect([await execute("rotate-key"), has("admin.key")]).toMatchObject([DONE, false])
})
