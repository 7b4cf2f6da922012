/** A node whose memory limit is on a parent cgroup. A mount namespace shows it a tree of plain files as its cgroups. */
import { spawn } from "node:child_process"
import { mkdirSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { expect, onTestFinished, test } from "vitest"
import { BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"

const MIB = 1 << 20
const SCRIPT = 'mount --bind "$0/tree" /sys/fs/cgroup && mount --bind "$0/own" /proc/$$/cgroup && exec "$@"'
const PRINT_HEAP = 'console.error("heap", require("node:v8").getHeapStatistics().heap_size_limit)'

test.for([
  ["half of the limit", "", 192],
  ["the size that the user has chosen", "--max-old-space-size=300", 300]
] as const)("the budgets follow the limit, and the heap has %s", { tags: ["root"] }, async ([, flag, heapMib]) => {
  const folder = temporaryDirectory()
  onTestFinished(() => rmSync(folder, { recursive: true }))
  mkdirSync(join(folder, "tree/a.slice/b.service"), { recursive: true })
  writeFileSync(join(folder, "tree/a.slice/memory.max"), `${384 * MIB}\n`)
  writeFileSync(join(folder, "tree/a.slice/b.service/memory.max"), "max\n")
  writeFileSync(join(folder, "own"), "0::/a.slice/b.service\n")
  writeFileSync(join(folder, "heap.cjs"), PRINT_HEAP)
  const env = { ...process.env, NODE_OPTIONS: `--require=${join(folder, "heap.cjs")} ${flag}` }
  await using broker = await BrokerProcess.start({
    dataDir: join(folder, "data"),
    args: ["--admin-port", "0"],
    spawn: (...command) =>
      spawn("unshare", ["--mount", "sh", "-c", SCRIPT, folder, process.execPath, ...command], { env })
  })
  await expect.poll(() => broker.output, { timeout: 30_000 }).toContain("384 MiB")
  const limitMib = Number([...broker.stderr.matchAll(/^heap (\d+)/gm)].at(-1)?.[1]) / MIB
  expect(limitMib).toBeGreaterThanOrEqual(heapMib)
  // V8's figure includes the young generation, which only the node's own flags make small.
  if (flag === "") expect(limitMib).toBeLessThan(1.1 * heapMib)
  expect(await broker.end("SIGTERM")).toBe(0)
})
