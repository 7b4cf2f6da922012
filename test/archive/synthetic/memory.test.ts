/**
 * A node's memory, checkpoints and requests do not grow with its tier. `npm run bench -- large-tier` reports the figures.
 *
 * @isolated
 */
import { keyOf } from "@chronik-effect/core/archive/Names.ts"
import { describe, expect, test } from "vitest"
import { type Load, measureSmallNode } from "./SmallNode.ts"
import { makeSyntheticSite } from "./SyntheticSite.ts"
import { ORPHAN } from "./SyntheticTier.ts"

const check = async (terabytes: number, partitions: number, load: Load, mibMax: number): Promise<void> => {
  await using site = await makeSyntheticSite({ terabytes, partitions, hasOrphan: true })
  const { tier, bucket } = site
  const { peakMib, fileMib, checkpointBytes, status } = await measureSmallNode(site, load)
  // The kernel can drop the pages of the program's files.
  expect(peakMib - fileMib).toBeLessThan(mibMax)
  expect(checkpointBytes).toBeLessThan(1_000 * partitions)
  expect([status.problem, status.warnings]).toEqual([null, undefined])
  expect(status.bytes).toBeGreaterThan(tier.bytes)
  expect([...bucket.deleted]).toEqual([expect.stringContaining(keyOf(tier.timeline, "packs", ORPHAN))])
  expect(bucket.reads.pages).toBeLessThan(tier.pageNames.count / 5)
}

describe.runIf(process.platform === "linux")(
  "a node with 256 MiB archives, sweeps, scrubs and serves any offset",
  () => {
    test("of 3 TB in 104 partitions", () => check(3, 104, { rounds: 2, reads: 50 }, 224))
    // The limit is higher for the partitions and the load. With 3 TB, this case needs as much: 223 to 228 MiB.
    test("of 30 TB in 1,000 partitions", { tags: ["full"], timeout: 1_200_000 }, () =>
      check(30, 1_000, { rounds: 8, reads: 100 }, 240)
    )
  }
)
