/** Deletes records of tiered logs. The metadata comes first, because a local deletion alone means only "offloaded". */

import type { TierChange } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Array as Arrays, Effect, Fiber, type Scope } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import { AppendFailed } from "./Append.ts"
import type { Partition } from "./Partition.ts"

/** The partitions in one metadata command. */
export const TIER_CHANGES_MAX = 1_000

/** The log's own start must not widen the deletion: a leader can adopt a local start before it learns of the tier. */
export const tierStartOf = ({ topicId, partition, epoch }: Partition, startOffset: number): TierChange => ({
  topicId,
  partition,
  leaderEpoch: epoch,
  startOffset,
  end: null
})

/** Completes when the log no longer serves the records below `offset` from the archive. */
export type DeleteFromTier = (log: Partition, offset: number) => Effect.Effect<void, AppendFailed, Scope.Scope>

/** Concurrent deletions share a metadata command, because applying one takes time for each tier in the cluster. */
export const tierDeleter = (metadata: MetadataStore["Service"], timeoutMs: number): DeleteFromTier => {
  const waiting: Array<TierChange> = []
  let proposal: Fiber.Fiber<unknown, AppendFailed> | undefined
  const propose = Effect.gen(function* () {
    proposal = undefined
    for (const tiers of Arrays.chunksOf(waiting.splice(0), TIER_CHANGES_MAX))
      yield* metadata.propose({ _tag: "AdvanceTiers", tiers, archiver: null }, timeoutMs)
  }).pipe(Effect.mapError(() => new AppendFailed({ errorCode: ErrorCode.REQUEST_TIMED_OUT })))
  return Effect.fnUntraced(function* (log, offset) {
    const isDone = (): boolean => !log.settings.isTiered || (log.tier?.startOffset ?? 0) >= offset
    if (!isDone() && log.leads) {
      waiting.push(tierStartOf(log, offset))
      proposal ??= yield* Effect.forkScoped(propose)
      yield* Fiber.join(proposal)
    }
    if (!isDone()) return yield* new AppendFailed({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  })
}
