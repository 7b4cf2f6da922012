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
import {
  alignUp,
  decodeHeader,
  emptyHeader,
  type Geometry,
  MAGIC,
  segmentBytesOf
} from "@chronik-effect/core/wal/Block.ts"
import {
  type DamagedLog,
  type LogSource,
  type Run,
  type Salt,
  type ScannedLog,
  scanLog,
  visitRecords
} from "@chronik-effect/core/wal/Scanner.ts"
import { type Disk, type DiskFile, readWhole, writeWhole } from "../../io/disk/Disk.ts"
import { LeftFiles } from "../directory/LeftFiles.ts"
import { setAside, warnOfUnknown } from "../directory/Strays.ts"
import { type ChunkMemory, freshChunks } from "./SpareChunks.ts"
import { type DamageCheck, WalCorrupt, type WalOptions, type WalRecordVisitor } from "./Wal.ts"
import {
  createSegment,
  freeName,
  liveName,
  renameAsFree,
  renameAsLive,
  SLICE_BYTES,
  segmentAt,
  segmentOf,
  type WalFolder,
  type WalSegmentFile
} from "./WalFile.ts"

export interface OpenedLog {
  /** The sealed segments in order, followed by the empty head. */
  readonly live: ReadonlyArray<WalSegmentFile>
  readonly free: ReadonlyArray<WalSegmentFile>
  readonly scan: ScannedLog
  readonly warnings: ReadonlyArray<string>
  readonly left: LeftFiles
}

const START_FILE = "start"
const LIVE = /^(\d{20})\.wal$/
const FREE = /^(\d{20})\.free$/
const OTHER_FILES = /^(?:start(?:\.tmp)?|reserve|has-checkpoint)$/
const PEEK_BYTES = 64
/** Each damaged block costs another scan of the WAL. */
const EXCUSED_BLOCKS_MAX = 16
/** Chunks are read in windows of this size. */
const WINDOW_BYTES = 1 << 18
const ZEROS = new Uint8Array(WINDOW_BYTES)

/** Opens and recovers the WAL. Throws `WalCorrupt` or `DiskError`. */
export function openLog(
  folder: WalFolder,
  geometry: Geometry,
  memory: ChunkMemory,
  salt: Salt,
  { expectedEnd, isObsolete }: Pick<WalOptions, "expectedEnd" | "isObsolete">
): OpenedLog {
  const { disk, directory, segmentBytes, syncs } = folder
  disk.makeDirectory(directory)
  disk.overwriteInPlace?.(directory)
  if (syncs) disk.syncDirectory(disk.join(directory, ".."))
  const names = disk.list(directory)
  const files = openAll(folder, names, LIVE, "write")
  const unused = openAll(folder, names, FREE, "write")
  const all = [...files, ...unused]
  const { scan, excused } = scanExcusing(folder, files, geometry, memory, isObsolete)
  const reject = (error: WalCorrupt): WalCorrupt => {
    for (const { file } of all) file.close()
    return error
  }
  if (scan._tag === "Damaged") throw reject(corruptAt(folder, scan))
  if (expectedEnd !== undefined) {
    if (all.length === 0) throw reject(new WalCorrupt({ path: directory, reason: "All of its segments are missing." }))
    const position = expectedEnd % segmentBytes
    // Skip the check if `expectedEnd` is the start of a segment. That segment was still empty, so the address does not
    // prove that any block existed.
    if (position > 0 && (scan.runs.at(-1)?.end ?? 0) < expectedEnd) {
      const reason = "The checkpoint shows that the log was durable up to that position, but the log ends earlier."
      throw reject(corruptAt(folder, { segment: Math.floor(expectedEnd / segmentBytes), position, reason }))
    }
  }
  if (syncs) for (const run of scan.unproven) rewrite(segmentAt(files, run.start, segmentBytes)!, run)
  const warnings = excused.map((block) => obsoleteDamage(folder, block))
  const left = new LeftFiles(disk)
  const context = { disk, left, warn: (message: string) => void warnings.push(message) }
  const unknown = names.filter((name) => ![LIVE, FREE, OTHER_FILES].some((known) => known.test(name)))
  warnOfUnknown(context, directory, unknown)
  const live: Array<WalSegmentFile> = []
  const free: Array<WalSegmentFile> = []
  for (const segment of [...unused, ...files]) {
    const isUnused = unused.includes(segment)
    const last = scan.runs.findLast((run) => Math.floor(run.start / segmentBytes) === segment.sequence)
    if (last !== undefined && !isUnused) live.push({ ...segment, endAddress: last.end, sealed: true })
    else if (isOwnSpare(segment, scan, isUnused)) free.push(isUnused ? segment : renameAsFree(folder, segment))
    else {
      segment.file.close()
      setAside(context, directory, (isUnused ? freeName : liveName)(segment.sequence))
    }
  }
  // An earlier run may not have used fsync. The last segment was synced together with its unproven blocks.
  for (const { file, endAddress } of live.slice(0, -1)) if (syncs && endAddress > (expectedEnd ?? 0)) file.datasyncNow()
  live.push(makeHead(folder, Math.max(-1, ...all.map(({ sequence }) => sequence)) + 1, free.pop()))
  // This also syncs the directory, so the new file names are durable before any block is written to those files.
  writeSalt(folder, salt)
  return { live, free, scan, warnings, left }
}

/**
 * Returns whether this node has left a file that holds no part of the WAL. Such a file starts with zeros, with a block
 * of its earlier use, or with a block that was in flight in a crash.
 */
function isOwnSpare({ file, startAddress }: WalSegmentFile, { lastSequence }: ScannedLog, isFree: boolean): boolean {
  const bytes = new Uint8Array(PEEK_BYTES)
  file.read(bytes, 0, PEEK_BYTES, 0)
  const view = new DataView(bytes.buffer)
  if (view.getUint32(4, true) !== MAGIC) return bytes.every((byte) => byte === 0)
  const header = emptyHeader()
  decodeHeader(view, 0, header)
  const isInFlight = header.sequence > lastSequence && header.sequence <= lastSequence + 2
  return isFree || header.address !== startAddress || isInFlight
}

const obsoleteDamage = ({ disk, directory, segmentBytes }: WalFolder, { start }: Run): string =>
  `The write-ahead log is damaged at ${disk.join(directory, liveName(Math.floor(start / segmentBytes)))}, byte ` +
  `${start % segmentBytes}. Nothing is lost: the damaged records were already deleted or flushed. Check the disk.`

/** Scans the files. If `isObsolete` accepts all damaged blocks, the chain continues through them. */
function scanExcusing(
  folder: WalFolder,
  files: ReadonlyArray<WalSegmentFile>,
  geometry: Geometry,
  memory: ChunkMemory,
  isObsolete: DamageCheck | undefined
): { readonly scan: ScannedLog | DamagedLog; readonly excused: ReadonlyArray<Run> } {
  const strict = { scan: scanFiles(folder, files, geometry, memory, []), excused: [] }
  if (strict.scan._tag === "Log" || isObsolete === undefined) return strict
  const excused: Array<Run> = []
  let scan: ScannedLog | DamagedLog = strict.scan
  while (scan._tag === "Damaged") {
    if (scan.block === undefined || excused.length === EXCUSED_BLOCKS_MAX) return strict
    excused.push(scan.block)
    scan = scanFiles(folder, files, geometry, memory, excused)
  }
  const { runs } = scan
  // Only the next block shows that a damaged block's header is right.
  if (runs.at(-1)!.end <= excused.at(-1)!.end) return strict
  const isHarmless = isObsolete(excused, (blocks, visit) =>
    visitRuns(files, blocks ?? runs, folder.segmentBytes, visit)
  )
  return isHarmless ? { scan, excused } : strict
}

/** Visits the records of the blocks that hold metadata, and changes nothing. Throws `WalCorrupt` or `DiskError`. */
export function visitMetadata(
  disk: Disk["Service"],
  directory: string,
  geometry: Geometry,
  visit: WalRecordVisitor,
  isObsolete?: DamageCheck
): void {
  const folder = { disk, directory, segmentBytes: segmentBytesOf(geometry), syncs: false }
  const files = openAll(folder, disk.list(directory), LIVE, "read")
  try {
    const { scan } = scanExcusing(folder, files, geometry, freshChunks, isObsolete)
    if (scan._tag === "Damaged") throw corruptAt(folder, scan)
    visitRuns(files, scan.metadataBlocks, folder.segmentBytes, visit)
  } finally {
    for (const { file } of files) file.close()
  }
}

function corruptAt({ disk, directory }: WalFolder, damage: Omit<DamagedLog, "_tag">): WalCorrupt {
  const { segment, position, reason, isForeign } = damage
  return new WalCorrupt({ path: `${disk.join(directory, liveName(segment))}, byte ${position}`, reason, isForeign })
}

/** Opens the files whose names match, in order. Their content is unknown, so all of it counts as stale. */
function openAll(
  { disk, directory, segmentBytes }: WalFolder,
  names: ReadonlyArray<string>,
  pattern: RegExp,
  mode: "read" | "write"
): Array<WalSegmentFile> {
  const found: Array<WalSegmentFile> = []
  for (const name of names) {
    const match = pattern.exec(name)
    if (match === null) continue
    const path = disk.join(directory, name)
    const file = disk.open(path, mode)
    found.push(segmentOf(file, path, Number(match[1]), Math.min(file.size(), segmentBytes), segmentBytes))
  }
  return found.sort((a, b) => a.sequence - b.sequence)
}

function scanFiles(
  folder: WalFolder,
  files: ReadonlyArray<WalSegmentFile>,
  geometry: Geometry,
  memory: ChunkMemory,
  excused: ReadonlyArray<Run>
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
    salt: readSalt(folder)
  }
  const scan = scanLog(source, geometry, folder.disk.crc32, excused)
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

function rewrite({ file, startAddress }: WalSegmentFile, { start, end }: Run): void {
  const bytes = new Uint8Array(end - start)
  file.read(bytes, 0, bytes.length, start - startAddress)
  file.write(bytes, 0, bytes.length, start - startAddress)
  file.datasyncNow()
}

function makeHead(folder: WalFolder, sequence: number, recycled: WalSegmentFile | undefined): WalSegmentFile {
  const head = recycled === undefined ? createSegment(folder, sequence) : renameAsLive(folder, recycled, sequence)
  // Preallocate the first slice here, because startup writes before the fiber that fills segments (`WalMaintainer`)
  // starts. A recycled file may need this too: a crash may have left it without any of its zeros.
  const filled = Math.min(SLICE_BYTES, folder.segmentBytes)
  if (head.filled >= filled) return head
  head.file.allocate(head.filled, filled - head.filled)
  return { ...head, filled }
}

function readSalt({ disk, directory }: WalFolder): Salt | undefined {
  const path = disk.join(directory, START_FILE)
  if (!disk.exists(path)) return undefined
  const bytes = readWhole(disk, path)
  if (bytes.length !== 12) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (disk.crc32(bytes.subarray(0, 8)) >>> 0 !== view.getUint32(8, true)) return undefined
  return { low: view.getUint32(0, true), high: view.getUint32(4, true) }
}

function writeSalt({ disk, directory }: WalFolder, salt: Salt): void {
  const bytes = new Uint8Array(12)
  const view = new DataView(bytes.buffer)
  view.setUint32(0, salt.low, true)
  view.setUint32(4, salt.high, true)
  view.setUint32(8, disk.crc32(bytes.subarray(0, 8)) >>> 0, true)
  writeWhole(disk, directory, START_FILE, bytes)
}

/** Visits every record of the runs by rereading the files. They were verified when the WAL was opened. */
export function visitRuns(
  files: ReadonlyArray<WalSegmentFile>,
  runs: ReadonlyArray<Run>,
  segmentBytes: number,
  visit: WalRecordVisitor
): void {
  const bytes = new Uint8Array(runs.reduce((most, run) => Math.max(most, run.end - run.start), 0))
  const view = new DataView(bytes.buffer)
  for (const run of runs) {
    const segment = segmentAt(files, run.start, segmentBytes)!
    const length = segment.file.read(bytes, 0, run.end - run.start, run.start - segment.startAddress)
    for (let at = 0; at < length;) {
      const end = at + view.getUint32(at + 40, true)
      visitRecords(bytes, at, end, (kind, logId, place, size) =>
        visit(kind, logId, run.start + place, bytes, place, size)
      )
      at = alignUp(end)
    }
  }
}
