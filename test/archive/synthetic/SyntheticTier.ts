/**
 * A tier of any size whose packs and pages are computed from their names. All partitions have the same records, in
 * extents of 1 MiB, and eight partitions share a pack. The product's own plan shapes the pages.
 */
import { gzipSync } from "node:zlib"
import { type ArchivedLog, applyChange } from "@chronik-effect/core/archive/Catalog.ts"
import { type Extent, PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { packName, SHARD_ENTRIES, sequenceOfPack } from "@chronik-effect/core/archive/Names.ts"
import { type PageStep, planPages } from "@chronik-effect/core/archive/PagePlan.ts"
import { sealedExtent } from "@chronik-effect/core/archive/Pages.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { Tuning } from "@chronik-effect/server/archive/service/Tuning.ts"

export const ORPHAN: string = packName(1, "0".repeat(16), false)
export const BATCH_RECORDS = 64
const EXTENT_BATCHES = 16
const EXTENT_RECORDS = EXTENT_BATCHES * BATCH_RECORDS
const PACK_EXTENTS = 8
/** With 1,000 partitions, this makes about 1 MB/s. */
const BATCH_INTERVAL_MS = 65_000
/** Where a batch's header has these fields. */
const AT = { epoch: 12, crc: 17, attributes: 21, baseTimestamp: 27, maxTimestamp: 35 }

const BATCH = buildBatch(Array.from({ length: BATCH_RECORDS }, () => ({ timestamp: 0, value: new Uint8Array(1_024) })))
const BODY = BATCH.subarray(HEADER_BYTES)
const EXTENT_BYTES = EXTENT_BATCHES * BATCH.length
export const PACK_BYTES: number = PACK_EXTENTS * EXTENT_BYTES

const BODY_CRC = crc32c(BODY, 0, BODY.length)
const BIT_CRCS = Array.from({ length: 32 }, (_, bit) => crc32c(BODY, 0, BODY.length, 2 ** bit) ^ BODY_CRC)
/** Continues a checksum over a batch's records without reading them, because a CRC is affine in its initial value. */
const overBody = (crc: number): number =>
  BIT_CRCS.reduce((sum, change, bit) => ((crc >>> bit) & 1 ? sum ^ change : sum), BODY_CRC) >>> 0

export interface TierShape {
  readonly terabytes: number
  /** A multiple of 8. */
  readonly partitions: number
  /** The newest extents of each log that are not sealed yet. */
  readonly unsealed?: number
  /** Whether the bucket also has the pack `ORPHAN`, which nothing uses. */
  readonly hasOrphan?: boolean
}

/** Names in ascending order. */
export interface Names {
  readonly count: number
  readonly at: (index: number) => string
}

export class SyntheticTier {
  readonly timeline: string
  readonly partitions: number
  /** The number of extents in each log. */
  readonly rows: number
  readonly #startMs: number
  readonly #orphans: ReadonlyArray<string>
  /** The pages and the catalog of partition 0. Those of the others differ only in names and positions. */
  readonly #pages = new Map<string, ReadonlyArray<Extent>>()
  #log: ArchivedLog = { topicId: "", partition: 0, startOffset: 0, extents: [] }
  #pageRow = 0

  constructor(timeline: string, { terabytes, partitions, unsealed = 0, hasOrphan = false }: TierShape, endMs: number) {
    this.timeline = timeline
    this.#orphans = hasOrphan ? [ORPHAN] : []
    this.partitions = partitions
    this.rows = Math.ceil((terabytes * 1e12) / partitions / EXTENT_BYTES)
    this.#startMs = endMs - this.rows * EXTENT_BATCHES * BATCH_INTERVAL_MS
    const { pageExtents } = Tuning.defaultValue()
    const localOffset = (this.rows - unsealed) * EXTENT_RECORDS
    const rules = { pageExtents, tierEnd: this.endOffset, localOffset, pinned: [], unreadable: new Set<string>() }
    for (let row = 0; row < this.rows; row++)
      for (let extents = [this.#extent(row)]; extents.length > 0;) {
        this.#log = applyChange(this.#log, { ...this.#log, extents })
        extents = planPages(this.#log.extents, rules).map((step) => this.#seal(step, row))
      }
  }

  get endOffset(): number {
    return this.rows * EXTENT_RECORDS
  }
  get bytes(): number {
    return this.rows * this.partitions * EXTENT_BYTES
  }
  /** No pack or page has this sequence number, or a later one. */
  get endSequence(): number {
    return this.#sequenceOf(Math.max(this.rows, this.#pageRow + 1))
  }
  get packNames(): Names {
    const { length } = this.#orphans
    const at = (index: number) => this.#orphans[index] ?? nameOf(SHARD_ENTRIES + index - length)
    return { count: length + (this.rows * this.partitions) / PACK_EXTENTS, at }
  }
  get pageNames(): Names {
    const [firsts, { partitions }] = [[...this.#pages.keys()], this]
    const at = (index: number) => pageOf(firsts[Math.floor(index / partitions)]!, index % partitions)
    return { count: firsts.length * partitions, at }
  }

  timestampAt(offset: number): number {
    return this.#startMs + Math.floor(offset / BATCH_RECORDS) * BATCH_INTERVAL_MS
  }

  /** Returns the extents that the catalog lists. */
  root(partition: number): ReadonlyArray<Extent> {
    return this.#log.extents.map((extent) => this.#movedTo(partition, extent))
  }

  page(name: string): Buffer {
    const partition = Number.parseInt(name.slice(-8), 16)
    const first = this.#pages.get(nameOf(sequenceOfPack(name)! - groupOf(partition)))!
    const extents = first.map((extent) => this.#movedTo(partition, extent))
    return gzipSync(`${JSON.stringify({ format: PAGED_FORMAT, lines: 1, name, extents })}\n`, { level: 1 })
  }

  /** Returns the bytes of a pack from `from` to `end`. */
  pack(name: string, from: number, end: number): Buffer {
    const row = Math.floor(((sequenceOfPack(name)! - SHARD_ENTRIES) * PACK_EXTENTS) / this.partitions)
    const parts: Array<Uint8Array> = []
    for (let index = Math.floor(from / BATCH.length); index * BATCH.length < end; index++)
      parts.push(this.#header(row, index % EXTENT_BATCHES), BODY)
    return Buffer.concat(parts).subarray(from % BATCH.length, (from % BATCH.length) + end - from)
  }

  #sequenceOf(row: number): number {
    return SHARD_ENTRIES + (row * this.partitions) / PACK_EXTENTS
  }

  #header(row: number, index: number): Buffer {
    const offset = row * EXTENT_RECORDS + index * BATCH_RECORDS
    const header = Buffer.from(BATCH.subarray(0, HEADER_BYTES))
    header.writeBigInt64BE(BigInt(offset))
    header.writeInt32BE(0, AT.epoch)
    for (const at of [AT.baseTimestamp, AT.maxTimestamp]) header.writeBigInt64BE(BigInt(this.timestampAt(offset)), at)
    header.writeUInt32BE(overBody(crc32c(header, AT.attributes, HEADER_BYTES)), AT.crc)
    return header
  }

  #extent(row: number): Extent {
    let crc = 0
    for (let i = 0; i < EXTENT_BATCHES; i++) crc = overBody(crc32c(this.#header(row, i), 0, HEADER_BYTES, crc))
    const [baseOffset, endOffset] = [row * EXTENT_RECORDS, (row + 1) * EXTENT_RECORDS]
    const place = { pack: nameOf(this.#sequenceOf(row)), packBytes: PACK_BYTES, position: 0, bytes: EXTENT_BYTES }
    return { baseOffset, endOffset, epoch: 0, maxTimestamp: this.timestampAt(endOffset - 1), ...place, crc32c: crc }
  }

  #seal({ parts, opened }: PageStep, row: number): Extent {
    const extents = parts.flatMap((part) => (opened.includes(part) ? this.#pages.get(part.pack)! : part))
    for (const { pack } of opened) this.#pages.delete(pack)
    this.#pageRow = Math.max(this.#pageRow + 1, row)
    const name = nameOf(this.#sequenceOf(this.#pageRow))
    this.#pages.set(name, extents)
    return sealedExtent(this.timeline, name, extents)
  }

  #movedTo(partition: number, extent: Extent): Extent {
    const { pack, page } = extent
    const [group, position] = [groupOf(partition), (partition % PACK_EXTENTS) * EXTENT_BYTES]
    if (page === undefined) return { ...extent, pack: nameOf(sequenceOfPack(pack)! + group), position }
    const uses = { [this.timeline]: page.uses[this.timeline]!.map((sequence) => sequence + group) }
    return { ...extent, pack: pageOf(pack, partition), page: { ...page, uses } }
  }
}

const groupOf = (partition: number): number => Math.floor(partition / PACK_EXTENTS)

const nameOf = (sequence: number, id = 0): string => packName(sequence, id.toString(16).padStart(16, "0"), true)

/** Returns a partition's counterpart of a page of partition 0. */
const pageOf = (first: string, partition: number): string =>
  nameOf(sequenceOfPack(first)! + groupOf(partition), partition)
