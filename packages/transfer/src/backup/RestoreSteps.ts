/** The order in which `restore` writes, from a backup and from an archive alike (docs/internals/restore.md). */
import { forEachMerged, merging } from "@chronik-effect/client/admin/MergedRequests.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import * as Effect from "effect/Effect"
import type { TransferError } from "../errors/TransferError.ts"
import type { Progress } from "./Progress.ts"

/** Each step can be repeated. */
export interface RestoreSteps<Topic, E> {
  readonly topics: ReadonlyArray<Topic>
  /** What `copy` reports to the progress in all. */
  readonly total: number
  /** Creates a topic or takes it over, marks it as unfinished, and stops its retention. */
  readonly prepare: (topic: Topic) => Effect.Effect<void, E>
  readonly groups: PlannedGroups
  /** Writes the records of all topics. */
  readonly copy: Effect.Effect<void, E>
  /** Removes the marks of all topics, and starts their retention. */
  readonly finish: Effect.Effect<void, E>
}

export interface PlannedGroups {
  /** The number of groups that get offsets. */
  readonly count: number
  /** The topics of those offsets. */
  readonly topics: ReadonlySet<string>
  /** Fails if a group has members. */
  readonly commit: Effect.Effect<void, ClientError | TransferError>
  readonly configure: Effect.Effect<void, ClientError | TransferError>
}

/** Retention keeps only the jobs of groups that exist, so the groups come before any topic is finished. */
export const performSteps = Effect.fnUntraced(function* <Topic extends { readonly name: string }, E>(
  { topics, total, prepare, groups, copy, finish }: RestoreSteps<Topic, E>,
  progress: Progress
): Effect.fn.Return<void, E | ClientError | TransferError> {
  progress.start("Restoring", total)
  progress.isResumable = true
  // The partitions of a single topic share their requests too.
  yield* topics.length === 1 ? merging(prepare(topics[0]!)) : forEachMerged(topics, prepare)
  yield* groups.commit
  yield* groups.configure
  yield* copy
  yield* finish
})
