import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { concatBytes, utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { setBaseOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { afterAll, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../../test/support/CommandLine.ts"
import { recoveryText } from "../../../src/commands/cluster/ClusterRecover.ts"

const root = mkdtempSync(join(tmpdir(), "recover-"))
afterAll(() => rmSync(root, { recursive: true }))

it("cluster recover rejects a directory that is in use or is not a data directory, and leaves a standalone node unchanged", async () => {
  const dataDir = join(root, "data")
  const recover = (directory: string) => commandLine("cluster", "recover", "--data-dir", directory, "--execute")
  const broker = await startEmbedded({ dataDir })
  const inUse = await recover(dataDir).finally(() => broker.close())
  expect(inUse).toMatchObject({ code: 1, stderr: expect.stringContaining("is in use") })
  expect(await recover(root)).toMatchObject({ code: 1, stderr: expect.stringContaining("is not a data directory") })
  expect(await recover(dataDir)).toMatchObject({ code: 0, stdout: expect.stringContaining("Nothing was changed") })
})

it("cluster recover lists the worst losses first", () => {
  const partitions = [0, 1, 2, 3, 4].map((partition) => ({
    topic: "t",
    partition,
    state: partition === 3 ? ("no-replica" as const) : ("in-sync" as const)
  }))
  const text = recoveryText({ node: 1, outcome: "planned", clusterId: "c", removedNodes: [2, 3], partitions }).join(
    "\n"
  )
  const rows = rowsOf(text).slice(1, 3)
  expect(rows.map((row) => row.slice(0, 3))).toEqual([
    ["t", "3", "none"],
    ["t", "0-2,4", "in sync"]
  ])
  expect(text).toContain("add --execute")
})

it("cluster conflict prints the saved records, and rejects a truncated file", async () => {
  const batches = ["a", "b"].map((value, i) => {
    const batch = buildBatch([{ timestamp: 5, value: utf8Bytes(value) }])
    setBaseOffset(batch, 0, 7 + i)
    return batch
  })
  mkdirSync(join(root, "orders"))
  const path = join(root, "orders", "3.7-8.1000.log")
  writeFileSync(path, concatBytes(batches))
  const { stdout } = await commandLine("cluster", "conflict", path)
  const lines = stdout.trim().split("\n")
  expect(lines.map((line) => JSON.parse(line))).toMatchObject([
    { topic: "orders", partition: 3, offset: 7, value: "a" },
    { topic: "orders", partition: 3, offset: 8, value: "b" }
  ])
  writeFileSync(path, concatBytes(batches).subarray(0, -1))
  expect(await commandLine("cluster", "conflict", path)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("is damaged")
  })
  const folder = join(root, "orders", "3.7-8.2000.log")
  mkdirSync(folder)
  expect((await commandLine("cluster", "conflict", folder)).stderr).toContain(`error: Cannot read ${folder}: EISDIR`)
})
