/** Mutations that only an old cluster shows. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation } from "./define.ts"

const mutation = (name: string, file: string, find: string, replace: string, rest: Partial<Mutation> = {}): Mutation =>
  defineMutation(name, "age", file, find, replace, { seedsMax: 30, sets: ["aged=true"], ...rest })

const EPOCHS = "core/src/log/LeaderEpochs.ts"
const IS_EMPTY = "this.#starts[old] === this.#starts[old + 1]"
const BRIEF: Partial<Mutation> = { seedsMax: 5, sets: ["aged=true", "safetyMs=500"] }

export const AGE_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation("an old epoch with records is evicted", EPOCHS, IS_EMPTY, "true"),
  mutation("an old empty epoch is never evicted", EPOCHS, IS_EMPTY, "false"),
  mutation(
    "a record belongs to the first of the epochs that share a start offset",
    EPOCHS,
    "countUpTo(this.#starts, offset)",
    "this.#starts.indexOf(offset) + 1 || countUpTo(this.#starts, offset)"
  )
]

export const SERVER_AGE_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a follower covers a wide gap with one filler",
    "server/src/replication/ReplicaWriter.ts",
    "Math.min(offset, baseOffset + FILLER_OFFSETS_MAX)",
    "offset",
    { sets: ["aged=true", "voters=3", "observers=0", "replicationFactor=2", "reassignEveryMs=100"] }
  ),
  mutation(
    "an old epoch ends at the log start",
    EPOCHS,
    "if (count > 0) return",
    "if (count > Math.max(0, this.size - EPOCHS_MAX)) return"
  ),
  mutation("a merged epoch ends at the log start", EPOCHS, "mayBeMerged ? 1 : 0", "0", BRIEF),
  mutation(
    "a segment that starts with a filler ignores its records' time",
    "core/src/log/SegmentRolls.ts",
    "if (active.firstTimestamp < 0) active.firstTimestamp = maxTimestamp",
    "",
    BRIEF
  ),
  mutation("a stored log evicts an old epoch with records", EPOCHS, IS_EMPTY, "true", { inStorage: true }),
  mutation(
    "a segment spans more than 2^31 offsets",
    "core/src/log/SegmentRolls.ts",
    "endOffset - 1 - active.baseOffset > RELATIVE_OFFSET_MAX",
    "false",
    { inStorage: true }
  ),
  mutation(
    "compaction merges files across more than 2^31 offsets",
    "core/src/log/CleanPlan.ts",
    "file.endOffset - base <= RELATIVE_OFFSET_MAX",
    "true",
    { inStorage: true }
  )
]
