/** The archive's item in this node's health report. It is never a node problem, so that it cannot fail a probe. */

import type { HealthItem, TierHealth } from "@chronik-effect/core/node/HealthReport.ts"
import { Clock, Effect } from "effect"
import { Archive, type TierReads } from "../../archive/service/Archive.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Partition } from "../../replication/Partition.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { backlogBytesOf } from "../../storage/cleaning/Retention.ts"

/** A consumer that is stuck retries much more often than this. */
const RECENT_MS = 60_000

const backlogOf = ({ leads, settings, store, tier }: Partition): number =>
  leads && settings.isTiered ? backlogBytesOf(store, tier?.endOffset) : 0

export const makeArchiveReport: Effect.Effect<
  () => ReadonlyArray<HealthItem>,
  never,
  NodeConfig | MetadataStore | Partitions | Archive
> = Effect.gen(function* () {
  const { isArchiveOff = false } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const archive = yield* Archive
  const partitions = yield* Partitions
  const clock = yield* Clock.Clock
  const tiersOf = ({ lastFailure: last }: TierReads): TierHealth => ({
    backlogBytes: [...partitions.all()].reduce((sum, log) => sum + backlogOf(log), 0),
    readFailure: last !== undefined && clock.currentTimeMillisUnsafe() - last.timeMs < RECENT_MS ? last.message : null
  })
  return () => {
    if (archive !== undefined) return [{ item: "archive", status: archive.status(), tiers: tiersOf(archive.tierReads) }]
    const isExpected = !isArchiveOff && [...metadata.image().brokers.values()].some(({ hasArchive }) => hasArchive)
    return isExpected ? [{ item: "archive", status: null }] : []
  }
})
