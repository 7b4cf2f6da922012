/**
 * Runs all features at once on three nodes: TLS, users and ACLs from `apply`, the schema registry, transactions,
 * compaction, a queue with delays, and a tiered topic in SeaweedFS. `Story` has the faults, and the workloads of
 * `test/durability` check every acknowledged record and job after each round, and again after the restore.
 * The groups and the queue must also continue in every partition while each fault lasts.
 *
 *   npm run everything -- [--seed 1] [--rounds 8 | --minutes 120] [--retention-seconds 600]
 *
 * With `--minutes`, the nodes' memory, descriptors and disk use must also level off (`Usage`).
 */
import assert from "node:assert/strict"
import { rmSync } from "node:fs"
import { parseArgs } from "node:util"
import { startRealServer } from "../../../packages/transfer/test/objects/RealServers.ts"
import { runRounds } from "../../durability/Rounds.ts"
import { compacted, tiered } from "../../durability/workloads/Kept.ts"
import { queue } from "../../durability/workloads/Queue.ts"
import { records } from "../../durability/workloads/Records.ts"
import { schemas } from "../../durability/workloads/Schemas.ts"
import { checkoutOf, programOf } from "../../releases/Checkout.ts"
import { RELEASE } from "../../releases/Commits.ts"
import { isolateFromAws } from "../../support/AwsIsolation.ts"
import useBundle from "../../support/bundleSetup.ts"
import { operator } from "./Operator.ts"
import { SecuredCluster } from "./SecuredCluster.ts"
import { OPENING, Story } from "./Story.ts"
import { growing, levelsOf, type Sample, sampler } from "./Usage.ts"

const WORKLOADS = { records, queue, schemas, tiered, compacted }
const LOAD = { light: true, slowdown: 4, partitions: 3, paddingBytes: 4_000, checksGroupsDuringFaults: true }

const text = { type: "string" } as const
const { values } = parseArgs({ options: { seed: text, rounds: text, minutes: text, "retention-seconds": text } })
const number = (name: keyof typeof values, min: number): number | undefined => {
  assert(Number(values[name] ?? min) >= min, `--${name} must be a number, ${min} or more.`)
  return values[name] === undefined ? undefined : Number(values[name])
}
const seed = number("seed", 0) ?? 1
const retentionMs = Math.round(1_000 * (number("retention-seconds", 60) ?? 600))
// Disk use grows until retention begins, which must be in the first quarter.
const minutes = number("minutes", (4 * retentionMs) / 60_000)
const rounds = number("rounds", OPENING.length) ?? (minutes === undefined ? OPENING.length : Infinity)
assert(values.rounds === undefined || minutes === undefined, "Pass either --rounds or --minutes.")

isolateFromAws()
process.on("exit", useBundle())
const entry = programOf(await checkoutOf(RELEASE))
const store = await startRealServer("seaweedfs")
Object.assign(process.env, store.environment)
try {
  const archive = store.location("everything")
  const site = await SecuredCluster.make({ entry, archive, retentionMs, workloads: Object.values(WORKLOADS) })
  console.log(`seed ${seed}; the nodes' logs are in ${site.folder}`)
  const story = new Story(site)
  const samples: Array<Sample> = []
  const report = await runRounds(
    // The rest of the retention time leaves room for a slow round, and for the restore.
    { ...LOAD, seed, rounds, minutes, rememberMs: retentionMs / 3, say: console.log },
    story.plan({ ...WORKLOADS, operator: operator(site, () => story.lasting), usage: sampler(samples) })
  )
  for (const [name, totals] of Object.entries(report)) console.log(`${name}: ${JSON.stringify(totals)}`)
  for (const [measure, levels] of levelsOf(samples)) console.log(`${measure} by quarter: ${levels.join(", ")}`)
  if (minutes !== undefined) assert.deepEqual(growing(samples), [], `${growing(samples)} did not level off`)
  rmSync(site.folder, { recursive: true })
  console.log("Passed.")
} catch (error) {
  console.error(error)
  process.exitCode = 1
} finally {
  await store.close()
}
// After a violation, the clients are still retrying.
process.exit()
