import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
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
  if (reachedFormat(file) >= FORMAT_BASE) return
  for (const { from, what, run } of steps) {
    if (from < reachedFormat(file)) continue
    yield* Effect.logInfo(`Upgrading the data directory from format ${from} to ${from + 1}: ${what}.`)
    yield* Effect.mapError(run, ({ message }) => new MigrationFailed({ directory, from, reason: message }))
    yield* markFormat(directory, FORMAT_BASE, from + 1)
  }
  yield* markFormat(directory, FORMAT_BASE, FORMAT_BASE)
})
