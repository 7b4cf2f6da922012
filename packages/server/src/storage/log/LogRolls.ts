/**
 * Presents a partition's log as Kafka segments, whether the data is in files or still in the write-ahead log (WAL).
 * Each file is one segment. The data in the WAL is divided where Kafka would have rolled a segment
 * (`core/log/SegmentRolls`); these segment boundaries are called *rolls*. The first part in the WAL continues the last
 * file unless that file is closed.
 *
 * The rolls are computed on demand for retention, the cleaner and the flusher; appends do no work for them. Each call
 * processes only the batches added since the previous call, so an idle partition costs one comparison. The result is
 * not stored on disk, because it can be recomputed from the manifest.
 */

import { type LogSegment, SegmentRolls } from "@chronik-effect/core/log/SegmentRolls.ts"
import { isInternalTopic } from "@chronik-effect/core/metadata/Decide.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { SegmentFile } from "../segment/SegmentFile.ts"
import type { LogView } from "./StoreContext.ts"

/** The number of batches that one step processes. */
const BATCHES_PER_STEP = 20_000

export class LogRolls {
  readonly #log: LogView
  #rolls: SegmentRolls | undefined
  #generation = 0

  constructor(log: LogView) {
    this.#log = log
  }

  /** Whether the rolls are up to date and show no complete segment in the WAL. Costs only a comparison. */
  get isOnlyActiveInWal(): boolean {
    const { index } = this.#log.manifest
    return index.size === 0 || (this.#current?.segments.length === 1 && this.#rolls?.endOffset === index.endOffset)
  }

  /** Updates the rolls, yielding in between. They are up to date in the tick in which this completes. */
  updateFully(): Effect.Effect<SegmentRolls> {
    const { index } = this.#log.manifest
    const rolls = this.#update(BATCHES_PER_STEP)
    if (rolls.endOffset >= index.endOffset) return Effect.succeed(rolls)
    return Effect.flatMap(pace, () => this.updateFully())
  }

  /** Returns the rolls up to the log end, plus one batch that is about to be appended. */
  with(batch: Uint8Array): SegmentRolls {
    const { context, identity } = this.#log
    const rolls = this.#update()
    this.#rolls = undefined
    const offsets = [RecordBatch.baseOffset(batch, 0), RecordBatch.endOffset(batch, 0)] as const
    rolls.add(...offsets, batch.length, RecordBatch.maxTimestamp(batch, 0), identity.settings(), context.nowMillis())
    return rolls
  }

  /** Returns all segments in offset order. The last one is the active segment. */
  segments(): ReadonlyArray<LogSegment> {
    const inWal = this.#update().segments
    const walFrom = inWal[0]?.baseOffset ?? Number.POSITIVE_INFINITY
    const inFiles = this.#log.segments.files.filter((file) => file.baseOffset < walFrom)
    return [...inFiles.map((file) => this.#segmentOf(file)), ...inWal]
  }

  /**
   * Returns the oldest segments that end after `offset`, with at most `filesMax` files. The rest of a longer log counts
   * as one segment without an end.
   */
  oldest(offset: number, filesMax: number): ReadonlyArray<LogSegment> {
    const { files } = this.#log.segments
    const inWal = this.#update().segments
    const walFrom = inWal[0]?.baseOffset ?? Number.POSITIVE_INFINITY
    const oldest: Array<LogSegment> = []
    let restBytes = 0
    for (const file of files) {
      if (file.endOffset <= offset || file.baseOffset >= walFrom) continue
      if (oldest.length < filesMax) oldest.push(this.#segmentOf(file))
      // Records without timestamps age from the first look at their segment.
      else restBytes += file.entry.maxTimestamp < 0 ? this.#segmentOf(file).bytes : file.size
    }
    if (restBytes === 0) return oldest.concat(inWal)
    const bytes = inWal.reduce((sum, segment) => sum + segment.bytes, restBytes)
    const last = oldest.at(-1)!
    return [...oldest, { ...last, baseOffset: last.endOffset, endOffset: Number.POSITIVE_INFINITY, bytes }]
  }

  /**
   * Returns the base offset of Kafka's active segment. Compaction never touches that segment, because a client that
   * loads a compacted topic waits for its last record.
   *
   * **Gotchas** In the coordinators' internal topics, data in files never counts as active: nothing else reads those
   * topics, and startup has to read everything that remains.
   */
  activeBaseOffset(): number {
    const { identity, manifest, segments } = this.#log
    const base = this.#update().segments.at(-1)?.baseOffset ?? manifest.state.endOffset
    return isInternalTopic(identity.topic) ? Math.max(base, segments.endOffset) : base
  }

  /** The cached rolls, if they still begin where the WAL's data does: in the open last file, or right after the files. */
  get #current(): SegmentRolls | undefined {
    const { index, state, generation } = this.#log.manifest
    if (index.size === 0 || generation !== this.#generation) return undefined
    this.#rolls?.dropBelow(index.firstOffset)
    const base = this.#rolls?.segments[0]?.baseOffset
    const last = state.files.at(-1)
    return base === index.firstOffset || (last?.isClosed === false && base === last.baseOffset)
      ? this.#rolls
      : undefined
  }

  /** Processes up to `batchesMax` batches that were added since the last call. */
  #update(batchesMax = Number.POSITIVE_INFINITY): SegmentRolls {
    const { manifest, identity, context } = this.#log
    const { index } = manifest
    const rolls = this.#current ?? this.#begin()
    this.#rolls = index.size === 0 ? undefined : rolls
    this.#generation = manifest.generation
    const [limits, nowMillis] = [identity.settings(), context.nowMillis()]
    const from = index.indexOf(rolls.endOffset)
    for (let i = from; i < Math.min(index.size, from + batchesMax); i++) {
      rolls.add(index.baseOffset(i), index.endOffsetOf(i), index.length(i), index.maxTimestamp(i), limits, nowMillis)
    }
    return rolls
  }

  #begin(): SegmentRolls {
    const { identity, context, segments } = this.#log
    const rolls = new SegmentRolls(identity.logId, (offset) => context.skipped.beforeMs(identity, offset))
    const last = segments.files.at(-1)
    if (last?.entry.isClosed === false) rolls.segments.push(this.#segmentOf(last))
    return rolls
  }

  #segmentOf({ entry, times: { createdMillis, changedMillis } }: SegmentFile): LogSegment {
    const { baseOffset, endOffset, size: bytes, firstTimestamp, maxTimestamp } = entry
    // An estimate, because loading the index is not worth it.
    const indexEntries = Math.floor(bytes / Math.max(4096, this.#log.identity.settings().indexIntervalBytes))
    return {
      baseOffset,
      endOffset,
      bytes,
      firstTimestamp,
      maxTimestamp,
      createdMillis,
      changedMillis,
      indexEntries,
      bytesSinceIndex: 0
    }
  }
}
