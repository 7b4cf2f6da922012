/**
 * `manifest.json` describes the contents of a backup. It is written when the backup starts, and again with the files'
 * checksums when the backup is complete.
 *
 * **Format** `{ format, sha256, backup }`, where `sha256` covers `JSON.stringify(backup)`.
 * `docs/internals/backup-format.md` describes the fields.
 */

import { createHash } from "node:crypto"
import { join } from "node:path"
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { codeOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import * as Effect from "effect/Effect"
import type { FileSystem } from "effect/FileSystem"
import * as Schema from "effect/Schema"
import { fileError } from "../errors/FileErrors.ts"
import { TransferError } from "../errors/TransferError.ts"
import { isBucket, objectPath, readObject, useStore } from "./Bucket.ts"
import { damaged, replaceFile } from "./Files.ts"

/** Format 2 adds share groups. A manifest of format 1 lacks that field. */
export const FORMAT = 2
export const MANIFEST = "manifest.json"
/** The incomplete manifest in a bucket. With the same name, a late upload could replace the complete one. */
export const PLAN = "plan.json"

const Configs = Schema.Record(Schema.String, Schema.String)

const SavedPartition = Schema.Struct({
  /** Offsets in the source cluster; the end is exclusive. */
  startOffset: Schema.Int,
  endOffset: Schema.Int,
  /** Size and checksum of the partition's file. Present once the backup is complete. */
  bytes: Schema.optional(Schema.Int),
  sha256: Schema.optional(Schema.String)
})
export type SavedPartition = typeof SavedPartition.Type

const SavedTopic = Schema.Struct({
  name: Schema.String,
  topicId: Schema.String,
  replicationFactor: Schema.Int,
  /** The configs that are set on the topic itself. */
  configs: Configs,
  /** Defaults of the source cluster that decide which records the topic keeps. */
  inherited: Configs,
  partitions: Schema.Array(SavedPartition)
})
export type SavedTopic = typeof SavedTopic.Type

const SavedOffset = Schema.Struct({
  group: Schema.String,
  topic: Schema.String,
  partition: Schema.Int,
  offset: Schema.Number,
  metadata: Schema.String
})
export type SavedOffset = typeof SavedOffset.Type

/** A share group and the configs that are set on it. Its entries in `offsets` are start offsets. */
const SavedShareGroup = Schema.Struct({ group: Schema.String, configs: Configs })
export type SavedShareGroup = typeof SavedShareGroup.Type

const Manifest = Schema.Struct({
  complete: Schema.Boolean,
  startedAt: Schema.String,
  clusterId: Schema.NullOr(Schema.String),
  /** The values of `--topic`, sorted; empty for all topics. */
  selection: Schema.Array(Schema.String),
  withGroups: Schema.Boolean,
  topics: Schema.Array(SavedTopic),
  offsets: Schema.Array(SavedOffset),
  shareGroups: Schema.optional(Schema.Array(SavedShareGroup))
})
export type Manifest = typeof Manifest.Type

export const sha256Of = (value: unknown): string => createHash("sha256").update(JSON.stringify(value)).digest("hex")

export interface PartitionFile {
  readonly directory: string
  readonly name: string
  readonly path: string
  /** The prefix of its parts in a bucket. */
  readonly folder: string
  readonly saved: SavedPartition
}

const pathOf = (directory: string, name: string): string => (isBucket(directory) ? objectPath : join)(directory, name)

/**
 * Locates a partition's file. It is named after the topic's position in the manifest, because topic names
 * may differ only in case, or be too long for a file name.
 */
export const fileOf = (directory: string, manifest: Manifest, topicIndex: number, partition: number): PartitionFile => {
  const { name: topic, partitions } = manifest.topics[topicIndex]!
  const name = `${topicIndex}-${partition}.batches`
  // A bucket has no lock, so two backups that start at once must not continue each other's parts.
  const folder = `${name}.${sha256Of([manifest.startedAt, manifest.clusterId, topic]).slice(0, 8)}/`
  return { directory, name, path: pathOf(directory, name), folder, saved: partitions[partition]! }
}

export const hasPolicy = (configs: SavedTopic["configs"], policy: "compact" | "delete"): boolean =>
  configs["cleanup.policy"]?.includes(policy) === true

const formatOf = ({ shareGroups }: Manifest): number => (shareGroups === undefined ? 1 : FORMAT)

export const writeManifest = (directory: string, backup: Manifest): Effect.Effect<void, TransferError, FileSystem> => {
  const text = `${JSON.stringify({ format: formatOf(backup), sha256: sha256Of(backup), backup }, null, 2)}\n`
  return isBucket(directory)
    ? useStore(directory, (store) => store.put(backup.complete ? MANIFEST : PLAN, [Buffer.from(text)]))
    : replaceFile(join(directory, MANIFEST), text)
}

/** V8 has no longer strings. */
const MANIFEST_BYTES_MAX = 512 * 1024 * 1024

/** Returns undefined if the directory has no manifest. */
export const readManifest = Effect.fnUntraced(function* (
  directory: string
): Effect.fn.Return<Manifest | undefined, TransferError> {
  const path = pathOf(directory, MANIFEST)
  const bytes = isBucket(directory)
    ? ((yield* readObject(directory, MANIFEST)) ?? (yield* readObject(directory, PLAN)))
    : yield* Effect.try({ try: () => readWholeFile(path, MANIFEST_BYTES_MAX), catch: (error) => error }).pipe(
        Effect.catch((error) => (codeOf(error) === "ENOENT" ? Effect.undefined : fileError("read", path, error)))
      )
  if (bytes === undefined) return undefined
  const text = yield* Effect.mapError(Effect.fromResult(decodeText(bytes)), (why) => damaged(path, why))
  const parsed: { readonly format?: unknown; readonly sha256?: unknown; readonly backup?: unknown } | null =
    yield* Effect.try({ try: () => JSON.parse(text), catch: () => damaged(path, "is not valid JSON") })
  const { format, sha256, backup } = parsed ?? {}
  if (typeof format === "number" && format > FORMAT) {
    return yield* Effect.fail(new TransferError({ _tag: "backup-too-new", path, format, formatMax: FORMAT }))
  }
  if (!Schema.is(Manifest)(backup) || format !== formatOf(backup))
    return yield* Effect.fail(damaged(path, "is not a valid manifest"))
  if (sha256 !== sha256Of(backup)) return yield* Effect.fail(damaged(path, "does not match its checksum"))
  return backup
})
