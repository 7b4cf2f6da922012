/**
 * Migrates a data directory from below `FORMAT_UNRAISED` to `FORMAT_BASE`. A later one needs no step, and follows its
 * metadata log (`DirectoryFormat`).
 *
 * Each step leads from format N to N+1. Pending steps run in order, after
 * all of the node's partitions are open and before any client is served. After each step, `node.json` records the
 * progress in `upgradingFrom`. A step may be interrupted at any point, and running it again must give the same result.
 * Deleting old data must be a separate step, after the step that copies it.
 *
 * Data that is read before the partitions are open cannot wait for a step. `storage/legacy` converts that data first,
 * and from then on the build that wrote it rejects the directory.
 */
import { FORMAT_BASE, FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Data, Effect } from "effect"
import type { Disk, DiskError } from "../../io/disk/Disk.ts"
import { markFormat, type NodeFile, reachedFormat } from "./NodeFile.ts"

export interface MigrationStep<R> {
  /** The format that this step starts from. It produces the next format. */
  readonly from: number
  /** A description that completes the log line "Upgrading the data directory from format N to N+1: ". */
  readonly what: string
  readonly run: Effect.Effect<void, { readonly message: string }, R>
}

export class MigrationFailed extends Data.TaggedError("MigrationFailed")<{
  readonly directory: string
  readonly from: number
  readonly reason: string
}> {
  override get message() {
    return (
      `Cannot upgrade the data directory ${this.directory} from format ${this.from} to ${this.from + 1}: ` +
      `${this.reason}. No data was lost. Fix the cause and start this release again.`
    )
  }
}

/** Runs the pending steps, which must be in order. */
export const migrate: <R>(
  directory: string,
  file: NodeFile,
  steps: ReadonlyArray<MigrationStep<R>>
) => Effect.Effect<void, MigrationFailed | DiskError, R | Disk> = Effect.fnUntraced(function* <R>(
  directory: string,
  file: NodeFile,
  steps: ReadonlyArray<MigrationStep<R>>
) {
  if (reachedFormat(file) >= FORMAT_UNRAISED) return
  for (const { from, what, run } of steps) {
    if (from < reachedFormat(file)) continue
    yield* Effect.logInfo(`Upgrading the data directory from format ${from} to ${from + 1}: ${what}.`)
    yield* Effect.mapError(run, ({ message }) => new MigrationFailed({ directory, from, reason: message }))
    yield* markFormat(directory, FORMAT_BASE, from + 1)
  }
  yield* markFormat(directory, FORMAT_BASE, FORMAT_BASE)
})
