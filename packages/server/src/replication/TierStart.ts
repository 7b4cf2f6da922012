/** Deletes records of tiered logs. The metadata comes first, because a local deletion alone means only "offloaded". */

import type { TierChange } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import { AppendFailed } from "./Append.ts"
import type { Partition } from "./Partition.ts"

/** The partitions in one metadata command. */
export const TIER_CHANGES_MAX = 1_000

export const tierStartOf = (log: Partition, offset: number): TierChange => {
  const { topicId, partition, epoch: leaderEpoch, logStartOffset } = log
  return { topicId, partition, leaderEpoch, startOffset: Math.max(offset, logStartOffset), end: null }
}

/** Completes when the log no longer serves the records below `offset` from the archive. */
export const deleteFromTier = (
  metadata: MetadataStore["Service"],
  log: Partition,
  offset: number,
  timeoutMs: number
): Effect.Effect<void, AppendFailed> =>
  Effect.gen(function* () {
    const isDone = (): boolean => !log.settings.isTiered || (log.tier?.startOffset ?? 0) >= offset
    if (!isDone() && log.leads) {
      yield* Effect.mapError(
        metadata.propose({ _tag: "AdvanceTiers", tiers: [tierStartOf(log, offset)], archiver: null }, timeoutMs),
        () => new AppendFailed({ errorCode: ErrorCode.REQUEST_TIMED_OUT })
      )
    }
    if (!isDone()) return yield* new AppendFailed({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  })
