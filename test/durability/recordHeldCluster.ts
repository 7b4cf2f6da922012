/**
 * Records the directories of three nodes that version 0.2.0 has held at format 14, and that were then killed.
 *
 *   node test/durability/recordHeldCluster.ts CHECKOUT
 */
import assert from "node:assert/strict"
import { execFileSync } from "node:child_process"
import { renameSync, rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { brotliCompressSync, constants } from "node:zlib"
import { programOf } from "../releases/Checkout.ts"
import { formatOf } from "../releases/Formats.ts"
import { temporaryDirectory } from "../support/BrokerProcess.ts"
import { Nodes } from "../support/cluster/Nodes.ts"
import { untilHealthy } from "./cluster/Cluster.ts"
import { HELD_CLUSTER, HELD_RECORDS, NO_EXPIRATION } from "./OldDirectories.ts"

assert(process.argv[2] !== undefined, "Pass a checkout of version 0.2.0.")
const entry = programOf(process.argv[2])
const nodes = await Nodes.make({ links: false, entry, args: ["--hold-upgrade", ...NO_EXPIRATION] })
const run = (line: string, input = "") =>
  execFileSync(process.execPath, [entry, ...line.split(" "), "-b", nodes.bootstrap], { input })
const root = temporaryDirectory()
try {
  await nodes.start()
  await untilHealthy(nodes.bootstrap, 60_000)
  run("topic create orders --partitions 1 --replication-factor 3 --config retention.ms=-1")
  run("produce orders", HELD_RECORDS.join("\n"))
  run("group reset billing --topic orders --to-offset 2 --execute")
  // A node that stops gracefully saves a snapshot of the metadata.
  await nodes.processes[2]!.end("SIGTERM")
  await nodes.processes[2]!.start()
  await untilHealthy(nodes.bootstrap, 60_000)
  await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
  assert.deepEqual(nodes.processes.map(formatOf), [14, 14, 14])
  for (const [index, { dataDir }] of nodes.processes.entries()) renameSync(dataDir, join(root, `node-${index + 1}`))
  const flags = ["--sparse", "--hole-detection=raw", "--exclude=lock"]
  const archive = execFileSync("tar", ["-c", ...flags, "-C", root, "node-1", "node-2", "node-3"], {
    maxBuffer: 2 ** 30
  })
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 }
  writeFileSync(HELD_CLUSTER, brotliCompressSync(archive, { params }), { flag: "wx" })
} finally {
  await nodes.dispose()
  rmSync(root, { recursive: true })
}
