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
  mutation("the records after a torn direct write are applied", RECOVERY, "followsTorn: this.torn.has(logId)", "followsTorn: false", [
    without(RECOVERY, "if (this.torn.has(logId)) return")
  ]),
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
  defineMutation(
    "a batch overtakes the journal's backlog",
    "storage",
    `${STORAGE}/manifest/Journal.ts`,
    "this.drain() ? wal.reserve(WalRecordKind.Batch",
    "true ? wal.reserve(WalRecordKind.Batch",
    { scene: "a batch is written after the edits that wait for WAL space" }
  )
]
