/** The archive's sizes and times. The simulator shrinks them, so that a run of a few seconds reaches each limit. */
import { MERGE_INTERVAL } from "@chronik-effect/core/archive/MergePlan.ts"
import { Context } from "effect"
import { BUFFER_BYTES } from "../../storage/segment/SegmentFileBuffers.ts"

export interface Tuning {
  /** A pack ends with the read that fills it. */
  readonly packBytes: number
  readonly readBytes: number
  /** A long upload saves its progress this often. */
  readonly progressMs: number
  /** A log gets at least this long to find a leader before a point is made without it. */
  readonly patienceMsMin: number
  /** Compaction continues after this time without progress, so that a store that is down cannot fill the disk. */
  readonly compactionWaitMs: number
  /** How long a read-back counts as proof, unless the rounds are further apart. */
  readonly proofMs: number
  /** The number of entries between two plans to merge extents. */
  readonly mergeInterval: number
  /** The packs, and the pages, that the sweeper examines at once. */
  readonly windowObjects: number
  /** The most extents that a page of the catalog lists. */
  readonly pageExtents: number
}

export const Tuning: Context.Reference<Tuning> = Context.Reference("chronik/ArchiveTuning", {
  defaultValue: (): Tuning => ({
    packBytes: 8 * 1024 * 1024,
    readBytes: BUFFER_BYTES,
    progressMs: 10_000,
    patienceMsMin: 2_000,
    compactionWaitMs: 600_000,
    proofMs: 60_000,
    pageExtents: 128,
    windowObjects: 10_000,
    mergeInterval: MERGE_INTERVAL
  })
})
