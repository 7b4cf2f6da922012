/**
 * Finds everything that is readable in a damaged write-ahead log (WAL). Unlike `core/wal/Scanner`, it continues after
 * damage, and it also uses the obsolete blocks in recycled files, which are second copies of batches and metadata.
 *
 * Blocks are ordered by the address in their header. A jump in their sequence numbers is a **gap**. The batches in a gap
 * are found by their own CRC. A sequence number that is used again shows that the earlier block was never acknowledged.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import {
  alignUp,
  BLOCK_ALIGNMENT,
  BLOCK_HEADER_BYTES,
  CLEAN_STOP,
  type Geometry,
  isBatchKind,
  RECORD_HEADER_BYTES,
  recordLength,
  recordLogId,
  segmentBytesOf
} from "@chronik-effect/core/wal/Block.ts"
import { visitRecords } from "@chronik-effect/core/wal/Scanner.ts"
import { liveName, SLICE_BYTES } from "../storage/wal/WalFile.ts"
import type { Source } from "./Source.ts"
import { type Block, blockAt } from "./WalBlocks.ts"

/** How far to look for the remains of a block after the last one. */
const REMAINS_BYTES = 64 * 1024
/** The largest block that holds several records. */
const BLOCK_BYTES_MAX = 4 << 20

/** Consecutive blocks, or one record outside any block. */
interface Piece {
  readonly path: string
  readonly address: number
  length: number
  readonly state: "verified" | "framed" | "loose"
}

interface Run extends Piece {
  readonly firstSequence: number
  lastSequence: number
  readonly salt: string
  isCleanStop: boolean
}

export interface WalGap {
  readonly start: number
  /** Infinity if the end of the WAL is missing. */
  readonly end: number
}

export interface WalRecord {
  readonly kind: number
  readonly logId: number
  readonly path: string
  readonly address: number
  /** Valid only during the visit. */
  readonly payload: Uint8Array
  /** The address of the record's block if that block's CRC does not match. Any of these fields may then be wrong. */
  readonly damagedBlock: number | undefined
  /** Whether the record was found outside any block. It may be left from an earlier use of the file. */
  readonly isLoose: boolean
}

export class WalScan {
  /** In address order. They include the recycled start of the WAL. */
  readonly gaps: Array<WalGap> = []
  /** The address of the first segment that is in use. Gaps below it are normal. */
  readonly liveStart: number
  readonly segmentBytes: number
  readonly #source: Source
  readonly #directory: string
  readonly #chunkBytes: number
  readonly #pieces: Array<Piece>
  /** The salts that no client can have written (`core/wal/Scanner`). */
  readonly #salts = new Set<string>()
  readonly #found: Array<Run> = []
  readonly #loose: Array<Piece> = []
  #lastBroken = -1

  /** Reads the files whose `names` match. `expectedEnd` is an address that the WAL is known to have reached. */
  constructor(source: Source, directory: string, names: RegExp, geometry: Geometry, expectedEnd: number | undefined) {
    this.#source = source
    this.#directory = directory
    this.#chunkBytes = geometry.chunkBytes
    this.segmentBytes = segmentBytesOf(geometry)
    const lastSalt = this.#readSalt()
    if (lastSalt !== undefined) this.#salts.add(lastSalt)
    const files = source.list(directory).filter((name) => names.test(name))
    const addressOf = (name: string | undefined): number => Number.parseInt(name ?? "0", 10) * this.segmentBytes
    this.liveStart = addressOf(files.find((name) => name.endsWith(".wal")))
    for (const name of files) {
      for (let position = 0; position < this.segmentBytes; position += geometry.chunkBytes) {
        this.#scanChunk(source.join(directory, name), position, addressOf(name) + position)
      }
    }
    const runs = acknowledged(this.#found)
    // A salvaged directory has an empty WAL until its first start.
    const isUnused = runs.length === 0 && files.length === 1 && lastSalt === undefined && expectedEnd === 0
    if (!isUnused) this.#findGaps(runs, lastSalt, expectedEnd ?? 0)
    // After a crash, a block that has lost its header may follow the last one.
    const last = runs.at(-1)
    const end = last?.isCleanStop === false ? last.address + last.length : Number.POSITIVE_INFINITY
    const searched = [...this.gaps, { start: end, end: end + BLOCK_BYTES_MAX }]
    const loose = this.#loose.filter(({ address }) => searched.some((gap) => gap.start <= address && address < gap.end))
    this.#pieces = [...runs, ...loose].sort((a, b) => a.address - b.address)
  }

  /** Returns the file that holds an address, unless that part of the WAL was recycled. */
  pathOf(address: number): string {
    return this.#source.join(this.#directory, liveName(Math.floor(address / this.segmentBytes)))
  }

  /** Describes an address for a message. */
  placeOf(address: number): string {
    return `byte ${address % this.segmentBytes} of ${this.pathOf(address)}`
  }

  /** Visits the records in address order. */
  visit(visit: (record: WalRecord) => void): void {
    for (const { path, address, length, state } of this.#pieces) {
      const bytes = this.#source.read(path, address % this.segmentBytes, length)
      const isLoose = state === "loose"
      const damagedBlock = state === "verified" ? undefined : address
      const found = (kind: number, logId: number, at: number, size: number): void =>
        visit({
          kind,
          logId,
          path,
          address: address + at,
          payload: bytes.subarray(at, at + size),
          damagedBlock,
          isLoose
        })
      if (isLoose) found(bytes[0]!, recordLogId(bytes, 0), RECORD_HEADER_BYTES, recordLength(bytes, 0))
      const view = new DataView(bytes.buffer)
      for (let at = 0, end = 0; !isLoose && at < bytes.length; at = alignUp(end)) {
        end = at + Math.max(BLOCK_HEADER_BYTES, view.getUint32(at + 40, true))
        visitRecords(bytes, at, end, found)
      }
    }
  }

  #readSalt(): string | undefined {
    const bytes = this.#source.read(this.#source.join(this.#directory, "start"), 0, 12)
    const view = new DataView(bytes.buffer)
    if (bytes.length < 12 || this.#source.crc32(bytes.subarray(0, 8)) >>> 0 !== view.getUint32(8, true))
      return undefined
    return `${view.getUint32(0, true)}.${view.getUint32(4, true)}`
  }

  #scanChunk(path: string, position: number, base: number): void {
    const bytes = this.#source.read(path, position, this.#chunkBytes)
    let [end, hasFirstBlock, endsLive] = [0, false, false]
    for (let at = 0; at + BLOCK_HEADER_BYTES <= bytes.length; at += BLOCK_ALIGNMENT) {
      if (at < end || (bytes[at + 4] === 0 && bytes[at + 5] === 0 && bytes[at + 8] === 0)) continue
      const block = blockAt(bytes.subarray(at), position + at, this.segmentBytes, this.#source.crc32)
      if (block === undefined) continue
      const { header, state, corrected } = block
      const [salt, isLive] = [`${header.saltLow}.${header.saltHigh}`, header.address === base + at]
      if (at === 0 && state === "verified") hasFirstBlock = this.#salts.add(salt).size > 0
      // Only a verified block has a reliable address. Without the chunk's first block, its salt may be unknown.
      if (state === "broken" || (state === "framed" && !isLive)) {
        if (isLive || (endsLive && at === alignUp(end))) this.#lastBroken = Math.max(this.#lastBroken, base + at)
        continue
      }
      const isOwn = this.#salts.has(salt) || (isLive && (at === alignUp(end) || !hasFirstBlock))
      if (isOwn && corrected !== undefined) this.#source.correct(path, position + at, bytes.subarray(at), corrected)
      this.#findLoose(path, bytes.subarray(end, at), base + end)
      if (isOwn) this.#add(path, block, salt, at === 0)
      end = at + header.length
      endsLive = isLive
    }
    this.#findLoose(path, bytes.subarray(end), base + end)
    // Without an obsolete block after the last live one, the file was not recycled, and only zeros may follow.
    const rest = bytes.subarray(alignUp(end), alignUp(end) + REMAINS_BYTES)
    if (endsLive && rest.some((byte) => byte !== 0)) this.#lastBroken = Math.max(this.#lastBroken, base + alignUp(end))
  }

  #add(path: string, { header, state }: Block, salt: string, startsChunk: boolean): void {
    const { address, length, sequence } = header
    const isCleanStop = state === "verified" && (header.flags & CLEAN_STOP) !== 0
    const last = this.#found.at(-1)
    const follows = last?.path === path && last.state === "verified" && alignUp(last.address + last.length) === address
    if (follows && !startsChunk && state === "verified" && last.lastSequence + 1 === sequence) {
      Object.assign(last, { length: address + length - last.address, lastSequence: sequence, isCleanStop })
    } else if (state !== "broken") {
      this.#found.push({
        path,
        address,
        length,
        state,
        firstSequence: sequence,
        lastSequence: sequence,
        salt,
        isCleanStop
      })
    }
  }

  /** Finds the intact batches that still have their record header, which names their log. */
  #findLoose(path: string, bytes: Uint8Array, address: number): void {
    const search = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const magicAt = RECORD_HEADER_BYTES + RecordBatch.MAGIC_AT
    for (let at = 0; ; at++) {
      at = search.indexOf(RecordBatch.MAGIC, at + magicAt) - magicAt
      if (at < 0) return
      const [batch, size] = [at + RECORD_HEADER_BYTES, recordLength(bytes, at)]
      if (!isBatchKind(bytes[at]!) || size !== RecordBatch.sizeInBytes(bytes, batch)) continue
      if (!RecordBatch.verifyCrc(bytes, batch)) continue
      this.#loose.push({ path, address: address + at, length: RECORD_HEADER_BYTES + size, state: "loose" })
      at = batch + size - 1
    }
  }

  #findGaps(runs: ReadonlyArray<Run>, lastSalt: string | undefined, expectedEnd: number): void {
    let [end, sequence] = [0, 0]
    for (const run of runs) {
      if (run.firstSequence !== sequence + 1) this.gaps.push({ start: end, end: run.address })
      end = run.address + run.length
      sequence = run.lastSequence
    }
    const last = runs.at(-1)
    // After a crash, nothing marks the end of the WAL. A file always grows by whole slices.
    const isCut =
      last?.isCleanStop === false && this.#source.size(last.path) % Math.min(SLICE_BYTES, this.segmentBytes) > 0
    const hasStartedSince = lastSalt !== undefined && last?.state === "verified" && last.salt !== lastSalt
    const isShort = expectedEnd % this.segmentBytes > 0 && end < expectedEnd
    const hasRemains = this.#lastBroken >= end && last?.isCleanStop === false
    if (last === undefined || isCut || hasStartedSince || isShort || hasRemains) {
      this.gaps.push({ start: end, end: Number.POSITIVE_INFINITY })
    }
  }
}

/** Sorts the runs, and drops those that a later start has discarded as an incomplete write. */
const acknowledged = (found: Array<Run>): ReadonlyArray<Run> => {
  const runs: Array<Run> = []
  for (const run of found.sort((a, b) => a.address - b.address)) {
    // The sequence number of a damaged block proves nothing.
    while (run.state === "verified" && runs.length > 0 && runs.at(-1)!.firstSequence >= run.firstSequence) {
      if (runs.at(-1)!.state === "framed" && runs.at(-1)!.salt === run.salt) break
      runs.pop()
    }
    runs.push(run)
  }
  return runs
}
