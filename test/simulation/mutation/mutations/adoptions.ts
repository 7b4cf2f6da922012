/** Mutations of a restore that continues on the packs of its point. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const ADOPTION = "core/src/archive/Adoption.ts"
const EXTENTS = "core/src/archive/InheritedExtents.ts"
const RESTORE = "server/src/restore/Restore.ts"

const inScene = mutationsByScene("inheritance")
const inRestore = inScene("a restored node continues on the packs and pages of its point")

export const ADOPTION_MUTATIONS: ReadonlyArray<Mutation> = [
  inRestore(
    "inherited batches keep their epochs",
    "server/src/archive/tier/Chunk.ts",
    "resetEpochs(extent,",
    "void (extent,"
  ),
  inRestore("an abort above the boundary is not inherited", ADOPTION, "({ aborted = [] }) => aborted", "() => []"),
  inRestore(
    "a committing transaction is inherited as aborted",
    ADOPTION,
    "!log.committing?.includes(producerId)",
    "true"
  ),
  inRestore("an inherited page keeps its open transactions", EXTENTS, "sealed.open === undefined", "false"),
  inScene("a restored node does not continue on a pack that its import found damaged")(
    "a recovered extent stays shared",
    RESTORE,
    "shares && losses.hasMetDamage",
    "false"
  ),
  inScene("chained restores survive merges and the expiry of their parents")(
    "a merge keeps inherited epochs",
    "server/src/archive/upload/Pack.ts",
    "resetEpochs(taken",
    "void (taken"
  ),
  inScene("a restore does not depend on the packs in a copy of its archive")(
    "a copy of an archive passes for the original",
    "server/src/restore/Sharing.ts",
    "(yield* seesWrites(source, target))",
    "true"
  ),
  inScene("a restore fails if its point expires before its tier is claimed")(
    "a restore ends before its tier is claimed",
    RESTORE,
    "yield* awaitInheritance(metadata, store, point)",
    ""
  ),
  inScene("a restore continues after its tiered topic was rejected")(
    "a failed restore leaves tiers without a topic",
    RESTORE,
    "dropUnusedTiers(metadata.image())",
    "[]"
  ),
  inScene("a restore reports the damage in a tier that it inherits")(
    "an inherited tier is not sampled",
    "server/src/restore/TierProbe.ts",
    "isSampled && ",
    "false && "
  )
]
