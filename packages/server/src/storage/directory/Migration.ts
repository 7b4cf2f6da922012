/**
 * Migrates a data directory of an older format to `FORMAT_BASE`. Later formats have no steps, because a cluster
 * reaches them while it runs (`core/metadata/Formats`).
 *
 * Each step leads from format N to N+1. Pending steps run in order, after
 * all of the node's partitions are open and before any client is served. After each step, `node.json` records the
 * progress in `upgradingFrom`. A step may be interrupted at any point, and running it again must give the same result.
 * Deleting old data must be a separate step, after the step that copies it.
 *
 * Data that is read before the partitions are open cannot wait for a step. `storage/legacy` converts that data first,
 * and from then on older releases reject the directory.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Data, Effect } from "effect"
import type { Disk, DiskError } from "../../io/disk/Disk.ts"
import { FORMAT_OLDEST, markFormat, type NodeFile, reachedFormat } from "./NodeFile.ts"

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

/** Runs the pending steps and returns the directory's resulting format. */
export const migrate: <R>(
  directory: string,
  file: NodeFile,
  steps: ReadonlyArray<MigrationStep<R>>
) => Effect.Effect<number, MigrationFailed | DiskError, R | Disk> = Effect.fnUntraced(function* <R>(
  directory: string,
  file: NodeFile,
  steps: ReadonlyArray<MigrationStep<R>>
) {
  assert(
    steps.length === FORMAT_BASE - FORMAT_OLDEST && steps.every((step, i) => step.from === FORMAT_OLDEST + i),
    "exactly the formats below FORMAT_BASE must have a migration step"
  )
  for (const { from, what, run } of steps) {
    if (from < reachedFormat(file)) continue
    yield* Effect.logInfo(`Upgrading the data directory from format ${from} to ${from + 1}: ${what}.`)
    yield* Effect.mapError(run, ({ message }) => new MigrationFailed({ directory, from, reason: message }))
    yield* markFormat(directory, FORMAT_BASE, from + 1)
  }
  return Math.max(file.format, FORMAT_BASE)
})
