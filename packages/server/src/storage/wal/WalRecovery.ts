/**
 * Opens the directory of the write-ahead log (WAL) at startup: reads the files, determines which blocks form the WAL,
 * and creates a new head segment.
 *
 * Each startup continues in a new segment, with a higher number than all existing ones and a new salt (a random number
 * in each block header). Blocks beyond the end of the old WAL can therefore never become part of the new WAL (rule 32).
 * Files that hold no part of the WAL are marked as free *before* the new head gets its first block. From then on, a gap
 * between live files always means damage.
 *
 * Data that a crashed process wrote but did not sync is read back from the page cache. That data is rewritten and
 * synced before anything acts on it. A sync alone would not be enough after a failed sync, because the kernel then
 * marks the lost pages clean.
 *
 * The file `start` holds the salt of the last startup: 8 bytes and their CRC. Losing that file only weakens damage
 * detection. This module deliberately does not interpret the records, and keeps only the runs (the address ranges of
 * valid blocks) in memory.
 */
import { alignUp, type Crc32, type Geometry, segmentBytesOf } from "@chronik-effect/core/wal/Block.ts"
import {
  type DamagedLog,
  type LogSource,
  type Run,
  type Salt,
  type ScannedLog,
  scanLog,
  visitRecords
} from "@chronik-effect/core/wal/Scanner.ts"
import { type Disk, type DiskFile, readWhole, writeWhole } from "../../io/Disk.ts"
import { type ChunkMemory, freshChunks } from "./SpareChunks.ts"
import { WalCorrupt, type WalRecordVisitor } from "./Wal.ts"
import { asSegment, createSegment, freeName, liveName, type WalSegmentFile } from "./WalFile.ts"
import { SLICE_BYTES } from "./WalSegments.ts"

export interface OpenedLog {
  /** The sealed segments in order, followed by the empty head. */
  readonly live: Array<WalSegmentFile>
  readonly free: Array<WalSegmentFile>
  readonly runs: ReadonlyArray<Run>
  readonly unprovenOfAll: ReadonlyArray<Run>
  readonly metadataBlocks: ReadonlyArray<Run>
  readonly firstSequence: number
  readonly lastSequence: number
  readonly lastCrc: number
  readonly cleanStop: boolean
  readonly tornBytes: number
}

const START_FILE = "start"
const LIVE = /^(\d{20})\.wal$/
const FREE = /^(\d{20})\.free$/
const PEEK_BYTES = 64
/** Chunks are read in windows of this size. */
const WINDOW_BYTES = 1 << 18
const ZEROS = new Uint8Array(WINDOW_BYTES)

interface FoundFile {
  readonly sequence: number
  readonly path: string
  readonly file: DiskFile
  readonly size: number
}

/** Opens and recovers the WAL. Throws `WalCorrupt` or `DiskError`. */
export function openLog(
  disk: Disk["Service"],
  directory: string,
  geometry: Geometry,
  memory: ChunkMemory,
  salt: Salt,
  syncs: boolean,
  expectedEnd?: number
): OpenedLog {
  const segmentBytes = segmentBytesOf(geometry)
  disk.makeDirectory(directory)
  if (syncs) disk.syncDirectory(disk.join(directory, ".."))
  const names = disk.list(directory)
  const files = findAll(disk, directory, names, LIVE)
  const freeFiles = findAll(disk, directory, names, FREE)
  const scan = scanFiles(disk, directory, files, geometry, memory)
  const reject = (error: WalCorrupt): WalCorrupt => {
    for (const { file } of [...files, ...freeFiles]) file.close()
    return error
  }
  if (scan._tag === "Damaged") throw reject(corruptAt(disk, directory, scan))
  if (expectedEnd !== undefined) {
    if (files.length + freeFiles.length === 0)
      throw reject(new WalCorrupt({ path: directory, reason: "All of its segments are missing." }))
    const position = expectedEnd % segmentBytes
    // Skip the check if `expectedEnd` is the start of a segment. That segment was still empty, so the address does not
    // prove that any block existed.
    if (position > 0 && (scan.runs.at(-1)?.end ?? 0) < expectedEnd) {
      const reason = "The checkpoint shows that the log was durable up to that position, but the log ends earlier."
      throw reject(corruptAt(disk, directory, { segment: Math.floor(expectedEnd / segmentBytes), position, reason }))
    }
  }
  const live = liveOf(files, scan.runs, segmentBytes)
  if (syncs) rewriteUnproven(live, scan.unproven, segmentBytes)
  const kept = new Set(live.map((segment) => segment.sequence))
  const next = Math.max(-1, ...files.map((f) => f.sequence), ...freeFiles.map((f) => f.sequence)) + 1
  const free = freeFiles.map((found) => freeSegmentOf(found, found.path, segmentBytes))
  for (const found of files) {
    if (kept.has(found.sequence)) continue
    const path = disk.join(directory, freeName(found.sequence))
    disk.rename(found.path, path)
    free.push(freeSegmentOf(found, path, segmentBytes))
  }
  live.push(makeHead(disk, directory, next, free, segmentBytes))
  // This also syncs the directory, so the new file names are durable before any block is written to those files.
  writeSalt(disk, directory, salt, disk.crc32)
  const { runs, unprovenOfAll, metadataBlocks, firstSequence, lastSequence, lastCrc, cleanStop, tornBytes } = scan
  return { live, free, runs, unprovenOfAll, metadataBlocks, firstSequence, lastSequence, lastCrc, cleanStop, tornBytes }
}

/**
 * Visits the records of the blocks that hold metadata, without changing anything. Throws `WalCorrupt` or `DiskError`.
 */
export function visitMetadata(
  disk: Disk["Service"],
  directory: string,
  geometry: Geometry,
  visit: WalRecordVisitor
): void {
  const files = findAll(disk, directory, disk.list(directory), LIVE, "read")
  try {
    const scan = scanFiles(disk, directory, files, geometry, freshChunks)
    if (scan._tag === "Damaged") throw corruptAt(disk, directory, scan)
    visitLog({ live: liveOf(files, scan.runs, segmentBytesOf(geometry)), runs: scan.metadataBlocks }, geometry, visit)
  } finally {
    for (const { file } of files) file.close()
  }
}

const corruptAt = (
  disk: Disk["Service"],
  directory: string,
  { segment, position, reason, isForeign }: Omit<DamagedLog, "_tag">
): WalCorrupt =>
  new WalCorrupt({ path: `${disk.join(directory, liveName(segment))}, byte ${position}`, reason, isForeign })

function findAll(
  disk: Disk["Service"],
  directory: string,
  names: ReadonlyArray<string>,
  pattern: RegExp,
  mode: "read" | "write" = "write"
): ReadonlyArray<FoundFile> {
  const found: Array<FoundFile> = []
  for (const name of names) {
    const match = pattern.exec(name)
    if (match === null) continue
    const path = disk.join(directory, name)
    const file = disk.open(path, mode)
    found.push({ sequence: Number(match[1]), path, file, size: file.size() })
  }
  return found.sort((a, b) => a.sequence - b.sequence)
}

function scanFiles(
  disk: Disk["Service"],
  directory: string,
  files: ReadonlyArray<FoundFile>,
  geometry: Geometry,
  memory: ChunkMemory
): ScannedLog | DamagedLog {
  const bySequence = new Map(files.map((found) => [found.sequence, found.file]))
  const peeked = new Uint8Array(PEEK_BYTES)
  let image: ChunkImage | undefined
  const source: LogSource = {
    segments: files.map((found) => found.sequence),
    peek: (segment, chunk) => {
      const length = bySequence.get(segment)!.read(peeked, 0, PEEK_BYTES, chunk * geometry.chunkBytes)
      return peeked.subarray(0, length)
    },
    chunk: (segment, chunk) => {
      image ??= new ChunkImage(memory.take(geometry.chunkBytes))
      return image.read(bySequence.get(segment)!, chunk * geometry.chunkBytes)
    },
    salt: readSalt(disk, directory, disk.crc32)
  }
  const scan = scanLog(source, geometry, disk.crc32)
  image?.giveBack(memory)
  return scan
}

/**
 * Holds one chunk in memory at a time. Most of a new WAL is zeros, as is fresh memory, so windows of zeros are not
 * copied and their pages are never touched.
 */
class ChunkImage {
  readonly #bytes: Uint8Array
  readonly #window: Uint8Array
  /** The position below which the buffer holds data from an earlier read. */
  #written = 0

  /** `zeros` has the size of a chunk. */
  constructor(zeros: Uint8Array) {
    this.#bytes = zeros
    this.#window = new Uint8Array(Math.min(WINDOW_BYTES, zeros.length))
  }

  giveBack(memory: ChunkMemory): void {
    memory.giveBack(this.#bytes, this.#written)
  }

  read(file: DiskFile, position: number): Uint8Array {
    const bytes = this.#bytes
    const window = this.#window
    const stale = this.#written
    for (let at = 0; at < bytes.length; at += window.length) {
      // This memory has already been touched, so read into it without checking for zeros.
      if (at + window.length <= stale) {
        const length = file.read(bytes, at, window.length, position + at)
        if (length < window.length) return bytes.subarray(0, at + length)
        continue
      }
      const length = file.read(window, 0, Math.min(window.length, bytes.length - at), position + at)
      if (Buffer.compare(window.subarray(0, length), ZEROS.subarray(0, length)) !== 0) {
        bytes.set(window.subarray(0, length), at)
        this.#written = Math.max(this.#written, at + length)
      } else if (at < stale) bytes.fill(0, at, at + length)
      if (length < window.length) return bytes.subarray(0, at + length)
    }
    return bytes
  }
}

function rewriteUnproven(
  live: ReadonlyArray<WalSegmentFile>,
  unproven: ReadonlyArray<Run>,
  segmentBytes: number
): void {
  for (const { start, end } of unproven) {
    const segment = live.find((one) => one.sequence === Math.floor(start / segmentBytes))!
    const bytes = new Uint8Array(end - start)
    segment.file.read(bytes, 0, bytes.length, start - segment.startAddress)
    segment.file.write(bytes, 0, bytes.length, start - segment.startAddress)
    segment.file.datasyncNow()
  }
}

/** Returns the files that hold part of the block chain. */
function liveOf(
  files: ReadonlyArray<FoundFile>,
  runs: ReadonlyArray<Run>,
  segmentBytes: number
): Array<WalSegmentFile> {
  const live: Array<WalSegmentFile> = []
  for (const found of files) {
    const last = runs.findLast((run) => Math.floor(run.start / segmentBytes) === found.sequence)
    if (last === undefined) continue
    const segment = asSegment(reusedFile(found.file, found.size), found.sequence, found.path, segmentBytes)
    segment.endAddress = last.end
    segment.sealed = true
    live.push(segment)
  }
  return live
}

const freeSegmentOf = (found: FoundFile, path: string, segmentBytes: number) =>
  asSegment(reusedFile(found.file, Math.min(found.size, segmentBytes)), found.sequence, path, segmentBytes)

/** Returns the state of a file from an earlier run. Its content is unknown, so all of it counts as stale. */
const reusedFile = (file: DiskFile, bytes: number) => ({ file, filled: bytes, staleBytes: bytes })

function makeHead(
  disk: Disk["Service"],
  directory: string,
  sequence: number,
  free: Array<WalSegmentFile>,
  segmentBytes: number
): WalSegmentFile {
  const path = disk.join(directory, liveName(sequence))
  const recycled = free.pop()
  if (recycled !== undefined) disk.rename(recycled.path, path)
  const head =
    recycled === undefined
      ? createSegment(disk, sequence, path, segmentBytes)
      : asSegment(recycled, sequence, path, segmentBytes)
  // Preallocate the first slice here, because startup writes before the fiber that fills segments (`WalSegments`)
  // starts. A recycled file may need this too: a crash may have left it without any of its zeros.
  const length = Math.min(SLICE_BYTES, segmentBytes)
  if (head.filled < length) {
    head.file.allocate(head.filled, length - head.filled)
    head.filled = length
  }
  return head
}

function readSalt(disk: Disk["Service"], directory: string, crc32: Crc32): Salt | undefined {
  const path = disk.join(directory, START_FILE)
  if (!disk.exists(path)) return undefined
  const bytes = readWhole(disk, path)
  if (bytes.length !== 12) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (crc32(bytes.subarray(0, 8)) >>> 0 !== view.getUint32(8, true)) return undefined
  return { low: view.getUint32(0, true), high: view.getUint32(4, true) }
}

function writeSalt(disk: Disk["Service"], directory: string, salt: Salt, crc32: Crc32): void {
  const bytes = new Uint8Array(12)
  const view = new DataView(bytes.buffer)
  view.setUint32(0, salt.low, true)
  view.setUint32(4, salt.high, true)
  view.setUint32(8, crc32(bytes.subarray(0, 8)) >>> 0, true)
  writeWhole(disk, directory, START_FILE, bytes)
}

/** Visits every record of the runs by rereading the files. They were verified when the WAL was opened. */
export function visitLog(log: Pick<OpenedLog, "live" | "runs">, geometry: Geometry, visit: WalRecordVisitor): void {
  const segmentBytes = segmentBytesOf(geometry)
  const bytes = new Uint8Array(log.runs.reduce((most, run) => Math.max(most, run.end - run.start), 0))
  const view = new DataView(bytes.buffer)
  for (const run of log.runs) {
    const sequence = Math.floor(run.start / segmentBytes)
    const segment = log.live.find((one) => one.sequence === sequence)
    if (segment === undefined)
      throw new Error(`Segment ${sequence} of the write-ahead log was released before it was read back.`)
    const length = segment.file.read(bytes, 0, run.end - run.start, run.start - segment.startAddress)
    for (let at = 0; at < length; ) {
      const end = at + view.getUint32(at + 40, true)
      visitRecords(bytes, at, end, (kind, logId, place, size) =>
        visit(kind, logId, run.start + place, bytes, place, size)
      )
      at = alignUp(end)
    }
  }
}
