/** Chooses, for each offset of a log, the best copy that is intact. */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { LOG_SUFFIX, segmentName } from "../storage/segment/Names.ts"
import type { WalBatch } from "./LogEvidence.ts"
import { BatchReader, type Extent, isIntact, offsetCount } from "./SegmentScan.ts"
import type { Source } from "./Source.ts"
import type { FoundLog } from "./Survey.ts"

/** The offsets [from, end). */
export interface Range {
  readonly from: number
  readonly end: number
}

interface Piece extends Range {
  readonly extent: Extent
  readonly isInWal: boolean
}

export interface LogPlan {
  readonly startOffset: number
  readonly endOffset: number
  /** In offset order. */
  readonly pieces: ReadonlyArray<Piece>
  /** Whether the last file ends in damage, and nothing says how many offsets it had. */
  readonly hasUnknownEnd: boolean
}

export interface PlannedBatch {
  /** Its base offset is set. The caller may change the bytes. */
  readonly batch: Uint8Array
  /** The segment file that holds it, if any. */
  readonly file: string | undefined
}

/** The offsets that have no copy yet. */
class Holes {
  readonly pieces: Array<Piece> = []
  readonly #holes: Array<Range>

  constructor(range: Range) {
    this.#holes = range.from < range.end ? [range] : []
  }

  /** Takes the missing offsets in [from, end) from an extent. `load` returns undefined if the extent is damaged. */
  fill(from: number, end: number, isInWal: boolean, load: () => Extent | undefined): void {
    const holes = this.#holes
    let i = 0
    for (let high = holes.length; i < high;) {
      const middle = (i + high) >>> 1
      if (holes[middle]!.end <= from) i = middle + 1
      else high = middle
    }
    const extent = from < end && i < holes.length && holes[i]!.from < end ? load() : undefined
    while (extent !== undefined && i < holes.length && holes[i]!.from < end) {
      const hole = holes[i]!
      this.pieces.push({ extent, isInWal, from: Math.max(from, hole.from), end: Math.min(end, hole.end) })
      const left = [
        { from: hole.from, end: from },
        { from: end, end: hole.end }
      ].filter((part) => part.from < part.end)
      holes.splice(i, 1, ...left)
      i += left.length
    }
  }
}

export const planLog = (source: Source, found: FoundLog): LogPlan => {
  const { evidence, folder, isExact, hasStart, isReplicated, segmentBytes } = found
  const files = folder?.files() ?? []
  const listed = new Map(evidence.files.map((file) => [segmentName(file) + LOG_SUFFIX, file.endOffset]))
  const knownEnd = Math.max(evidence.endOffset, evidence.likelyEnd)
  // Batches beyond the listed end are newer than the manifest, unless a truncation has left them behind.
  const fileEnds =
    isExact && isReplicated ? [] : files.map(({ extents, baseOffset }) => extents.at(-1)?.endOffset ?? baseOffset)
  const endOffset = fileEnds.reduce((a, b) => Math.max(a, b), knownEnd)
  const firstOffset = [...files, ...evidence.batches].reduce((low, one) => Math.min(low, one.baseOffset), endOffset)
  const startOffset = Math.max(evidence.startOffset, hasStart ? 0 : firstOffset)
  const holes = new Holes({ from: startOffset, end: endOffset })
  // An old copy of a compacted range may hold a key whose tombstone is already gone.
  const { cleanedOffset } = evidence
  const fromFiles = (from: number, endOf: (name: string) => number): void => {
    for (const { name, extents } of files) {
      for (const extent of extents) {
        holes.fill(Math.max(from, extent.baseOffset), Math.min(endOf(name), extent.endOffset), false, () => extent)
      }
    }
  }
  const newestFirst = evidence.batches.toSorted((a, b) => b.address - a.address)
  const fromWal = (isVerified: boolean): void => {
    for (const batch of newestFirst) {
      if (batch.isVerified !== isVerified || batch.baseOffset < cleanedOffset) continue
      holes.fill(batch.baseOffset, batch.endOffset, true, () => extentOf(source, batch, segmentBytes))
    }
  }
  fromFiles(0, (name) => listed.get(name) ?? 0)
  if (!isExact) fromFiles(0, () => endOffset)
  fromWal(true)
  if (isExact) fromFiles(cleanedOffset, () => endOffset)
  fromWal(false)
  const last = files.reduce((a, b) => (a === undefined || b.baseOffset > a.baseOffset ? b : a), files[0])
  const lastEnd = last?.extents.at(-1)?.endOffset ?? last?.baseOffset
  const hasUnknownEnd = !isExact && last?.hasDamagedEnd === true && lastEnd === endOffset && !listed.has(last.name)
  return { startOffset, endOffset, pieces: holes.pieces.sort((a, b) => a.from - b.from), hasUnknownEnd }
}

const extentOf = (source: Source, batch: WalBatch, segmentBytes: number): Extent | undefined => {
  const { path, size, baseOffset, endOffset } = batch
  const position = batch.address % segmentBytes
  const bytes = source.read(path, position, size)
  if (!isIntact(bytes) || offsetCount(bytes) !== endOffset - baseOffset) return undefined
  return { path, position, size, baseOffset, endOffset, hasTransactions: RecordBatch.isTransactional(bytes, 0) }
}

/** Yields the planned batches in offset order. Only the first one may begin below the log start. */
export function* batchesOf(source: Source, { pieces, startOffset }: LogPlan): Generator<PlannedBatch> {
  let next = 0
  for (const { extent, isInWal, from, end } of pieces) {
    const reader = new BatchReader(source, extent.path, extent.position + extent.size)
    let [position, offset] = [extent.position, extent.baseOffset]
    // A failing disk may return other bytes than it did for the scan.
    for (let batch = reader.batchAt(position); batch !== undefined && offset < end; batch = reader.batchAt(position)) {
      const endOffset = offset + offsetCount(batch)
      if (endOffset > Math.max(from, startOffset) && endOffset <= end && offset >= next) {
        RecordBatch.setBaseOffset(batch, 0, offset)
        yield { batch, file: isInWal ? undefined : extent.path }
        next = endOffset
      }
      position += batch.length
      offset = endOffset
    }
  }
}
