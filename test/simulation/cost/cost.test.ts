/**
 * Limits the work per produce request, summed over all nodes. Lower a ceiling when a change lowers its count.
 * `PRINT_COST=1` prints the counts, and the functions that allocate the most.
 *
 * Heap bytes are sampled, and repeat within 2 %. All other counts are exact. V8's optimizing compilers are off, because their
 * timing would decide what is allocated. The bytes therefore include boxed numbers and iterators that optimized code avoids.
 * `npm run bench -- cost` measures the optimized program.
 */
import { execFileSync } from "node:child_process"
import { join } from "node:path"
import { expect, it } from "vitest"
import type { Cost } from "./count.ts"

const CEILINGS: Readonly<Record<string, readonly [oneNode: number, threeNodes: number]>> = {
  actorInputs: [2.1, 6.2],
  replicaMessages: [0, 0.05],
  peerBytes: [0, 480],
  walRecords: [1, 3],
  socketWrites: [1, 1.05],
  // The simulated network splits one write in twenty.
  socketReads: [1.08, 1.12],
  fileWrites: [1 / 64, 2.4 / 64],
  syncs: [1 / 64, 2.4 / 64],
  functionCalls: [690, 1_700],
  heapBytes: [10_850, 27_000]
}

const V8_FLAGS = [
  "--no-turbofan",
  "--no-maglev",
  "--no-flush-bytecode",
  "--no-lazy-feedback-allocation",
  "--random-seed=1"
]

it("a produce request costs no more than its ceilings, on one node and on three", () => {
  const preload = ["--import", import.meta.resolve("../../support/cachedResolution.ts")]
  const output = execFileSync(process.execPath, [...V8_FLAGS, ...preload, join(import.meta.dirname, "count.ts")], {
    env: { NODE_COMPILE_CACHE: join(import.meta.dirname, "../../../node_modules/.cache/test-compile") },
    encoding: "utf8"
  })
  const costs: ReadonlyArray<Cost> = JSON.parse(output)
  for (const [i, where] of ["one node", "three nodes"].entries()) {
    const { counts, allocations } = costs[i]!
    if (process.env.PRINT_COST !== undefined) {
      const rows = [...Object.entries(counts), ...allocations.slice(0, 15)]
      const lines = rows.map(([name, count]) => `${count.toFixed(3).padStart(10)} ${name}\n`)
      process.stdout.write(`Per request on ${where}:\n${lines.join("")}`)
    }
    for (const [name, ceilings] of Object.entries(CEILINGS)) {
      expect.soft(counts[name], `${name} on ${where}`).toBeLessThanOrEqual(ceilings[i]!)
      if (ceilings[i]! > 0) expect.soft(counts[name], `${name} on ${where} is still counted`).toBeGreaterThan(0)
    }
  }
})
