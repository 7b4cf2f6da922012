/** Mutations of the archive's checks: reading back, scrubbing and repairing. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"
import { ALONE } from "./tiers.ts"

const RULE = "tier"
const proof = (name: string): string => `server/src/archive/proof/${name}.ts`
const inScene = mutationsByScene(RULE)
const afterTierEnd = inScene("rot: records that the tier has passed are read again before they leave the disk")
const afterFailover = inScene("rot: damage that a reader meets stays known after a failover")

export const PROOF_MUTATIONS: ReadonlyArray<Mutation> = [
  defineMutation("proof: any read counts", RULE, proof("Prover"), "!bad.has(extent)", "true", {
    sets: [...ALONE, "rotEveryMs=100"],
    seedsMax: 20
  }),
  inScene("rot: records stay on disk until an upload arrives intact")(
    "proof: only the size is compared",
    "transfer/src/archive/ReadBack.ts",
    " || crcs[i] !== extent.crc32c",
    ""
  ),
  afterTierEnd(
    "proof: a leader deletes whatever its tier has",
    "server/src/archive/upload/Participant.ts",
    ", this.#releasedOffset(log))",
    ")"
  ),
  afterTierEnd(
    "proof: a read counts for records that become due later",
    "core/src/archive/Proofs.ts",
    "Math.min(proof.dueOffset, extent.endOffset)",
    "extent.endOffset"
  ),
  inScene("rot: a damaged merge does not replace the only copy")(
    "proof: a merge is not read back",
    proof("Rewrites"),
    "written.length === 0",
    "true"
  ),
  inScene("rot: records stay on disk while their entry cannot be read")(
    "proof: entries are not read back",
    proof("Chain"),
    " && !healed.includes(false)",
    ""
  ),
  afterFailover("proof: known damage is not stored", proof("Suspects"), "key: isEmpty ?", "key: true ?"),
  inScene("rot: a proof lasts through a round with a slow upload")(
    "proof: a slow round outlasts every proof",
    "server/src/archive/rounds/Offload.ts",
    " - graceMs",
    ""
  ),
  afterFailover("proof: a reader keeps damage to itself", proof("Checks"), "met.add(range)", "range"),
  inScene("rot: the scrub finds a flipped bit, and a leader repairs it")(
    "proof: the scrub drops what it finds",
    proof("Scrub"),
    "if (bad.has(extent))",
    "if (false)"
  )
]
