/**
 * Mutations of the order in which storage writes, deletes and recovers. The storage simulator must detect those that
 * name no scenario.
 */
import type { Edit, Mutation } from "../Mutation.ts"
import { defineMutation } from "./define.ts"

const STORAGE = "server/src/storage"
const FLUSHER = `${STORAGE}/flush/Flusher.ts`
const RECOVERY = `${STORAGE}/manifest/Recovery.ts`
const SEEDS_MAX = 3_000

const mutation = (name: string, file: string, find: string, replace: string, also: ReadonlyArray<Edit> = []) =>
  defineMutation(name, "storage", file, find, replace, { inStorage: true, seedsMax: SEEDS_MAX, also })

const without = (file: string, find: string): Edit => ({ file: `packages/${file}`, find, replace: "" })

export const STORAGE_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "garbage is removed before its edit is durable",
    `${STORAGE}/manifest/Garbage.ts`,
    "yield* this.#parts.journal.proven",
    ""
  ),
  mutation(
    "a WAL segment is released before a checkpoint is past it",
    FLUSHER,
    "yield* journal.checkpoint(",
    "void journal.checkpoint("
  ),
  mutation("a WAL segment is released before its edits are durable", FLUSHER, "yield* journal.proven", ""),
  mutation(
    "an edit from an earlier generation is accepted",
    `${STORAGE}/log/PartitionStore.ts`,
    "generation !== this.manifest.generation || ",
    "",
    [without(`${STORAGE}/flush/Portions.ts`, "store.manifest.generation !== generation ||")]
  ),
  mutation("an unproven direct write is not verified", RECOVERY, " && this.#verify(logId, edit)", ""),
  mutation(
    "the records after a torn direct write are applied",
    RECOVERY,
    "followsTorn: this.torn.has(logId)",
    "followsTorn: false",
    [without(RECOVERY, "if (this.torn.has(logId)) return")]
  ),
  mutation("a start writes no checkpoint after an unproven direct write", RECOVERY, " || replay.hasDecided", ""),
  mutation(
    "deleted records are removed before the producer snapshot covers them",
    "core/src/log/LogManifest.ts",
    "Math.min(state.startOffset, state.unsavedFrom)",
    "state.startOffset"
  ),
  mutation(
    "a directory's name is used again after a drop",
    "core/src/log/Manifest.ts",
    "incarnation: incarnation + 1",
    "incarnation"
  ),
  mutation(
    "a start deletes files and folders that the node has not claimed",
    `${STORAGE}/manifest/Claims.ts`,
    "return this.#has(name) ||",
    "return true ||"
  ),
  mutation(
    "a deleted topic's folder is deleted with an operator's files",
    `${STORAGE}/manifest/Garbage.ts`,
    "if (isOwn) yield*",
    "if (true) yield*"
  ),
  mutation(
    "a foreign file in the WAL's folder is recycled",
    `${STORAGE}/wal/WalRecovery.ts`,
    "else if (isOwnSpare(segment, scan, isUnused))",
    "else if (true)"
  ),
  mutation(
    "a kill loses the claim of a new file",
    `${STORAGE}/manifest/Claims.ts`,
    "for (const name of found.names) this.#claim(name)",
    "void 0"
  ),
  mutation(
    "a write that a crash interrupted becomes a stray",
    `${STORAGE}/log/Leftovers.ts`,
    "wal.recovered.hasCrashed",
    "false"
  ),
  mutation(
    "a start passes over a damaged WAL block that it needs",
    `${STORAGE}/wal/WalRecovery.ts`,
    "return isHarmless ? { scan, excused } : strict",
    "return { scan, excused }"
  ),
  defineMutation(
    "a batch overtakes the journal's backlog",
    "storage",
    `${STORAGE}/manifest/Journal.ts`,
    "if (!this.drain()) return -1",
    "",
    { scene: "a batch is written after the edits that wait for WAL space" }
  )
]
