/**
 * The file of one partition in a backup: its committed record batches, as the broker returned them.
 *
 * **Format** Each batch (Kafka's format v2) is preceded by a uint32 CRC-32C of its 61-byte header. The batch's own CRC
 * covers its records, but not its offset and length.
 * **Memory** One batch. A batch that was read is valid until the next one is read.
 * **Gotchas** All calls are synchronous, so an interruption never overlaps a write, and reading a record needs no
 * Effect. They throw `CliFailure`, which ends the command.
 */
import { createHash, type Hash } from "node:crypto"
import * as fs from "node:fs"
import { recordsOf } from "@chronik-effect/client/Fetch.ts"
import { readUint32, writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { type FileAction, fileFailure } from "../FileAccess.ts"
import { damaged, FILE_MODE } from "./Files.ts"

const CRC_BYTES = 4
const PREFIX_BYTES = CRC_BYTES + RecordBatch.HEADER_BYTES
/** The number of records per event-loop tick. Signals and responses are handled between ticks. */
export const RECORDS_PER_TICK = 256

function attempt<A>(action: FileAction, path: string, call: () => A): A {
  try {
    return call()
  } catch (error) {
    throw fileFailure(action, path, error)
  }
}

/** Reads a file from its start, and appends after the last valid batch. */
export class BatchFile {
  readonly path: string
  /** Bytes of valid batches that were read or appended. */
  position = 0
  readonly #fd: number
  readonly #size: number
  readonly #hash: Hash = createHash("sha256")
  #buffer = Buffer.alloc(0)

  constructor(path: string, fd: number) {
    this.path = path
    this.#fd = fd
    this.#size = attempt("read", path, () => fs.fstatSync(fd).size)
  }

  get isAtEnd(): boolean {
    return this.position >= this.#size
  }

  /** The checksum of the bytes up to `position`. */
  get sha256(): string {
    return this.#hash.copy().digest("hex")
  }

  /** Returns the next batch, or undefined at the end of the file and at the first incomplete or damaged batch. */
  read(): Uint8Array | undefined {
    const prefix = this.#bytes(PREFIX_BYTES)
    if (prefix === undefined || readUint32(prefix, 0) !== crc32c(prefix, CRC_BYTES, PREFIX_BYTES)) return undefined
    const frame = this.#bytes(CRC_BYTES + RecordBatch.sizeInBytes(prefix, CRC_BYTES))
    if (frame === undefined || !RecordBatch.verifyCrc(frame, CRC_BYTES)) return undefined
    this.#advance(frame)
    return frame.subarray(CRC_BYTES)
  }

  /** Discards everything after the last valid batch. */
  truncate(): void {
    // Windows cannot truncate through a descriptor that appends.
    attempt("write", this.path, () => fs.truncateSync(this.path, this.position))
  }

  append(batches: ReadonlyArray<Uint8Array>): void {
    const frames = Buffer.concat(
      batches.flatMap((batch) => {
        const crc = new Uint8Array(CRC_BYTES)
        writeInt32(crc, 0, crc32c(batch, 0, RecordBatch.HEADER_BYTES))
        return [crc, batch]
      })
    )
    attempt("write", this.path, () => fs.appendFileSync(this.#fd, frames))
    this.#advance(frames)
  }

  flush(): void {
    attempt("write", this.path, () => fs.fsyncSync(this.#fd))
  }

  #advance(bytes: Uint8Array): void {
    this.#hash.update(bytes)
    this.position += bytes.length
  }

  #bytes(length: number): Uint8Array | undefined {
    if (length < PREFIX_BYTES || this.position + length > this.#size) return undefined
    if (this.#buffer.length < length) this.#buffer = Buffer.allocUnsafe(Math.max(length, 2 * this.#buffer.length))
    const bytes = this.#buffer.subarray(0, length)
    const count = attempt("read", this.path, () => fs.readSync(this.#fd, bytes, 0, length, this.position))
    return count === length ? bytes : undefined
  }
}

/** Opens the file until the scope closes. `write` creates it if it does not exist. */
export const openBatchFile = (path: string, action: FileAction): Effect.Effect<BatchFile, never, Scope.Scope> =>
  Effect.acquireRelease(
    Effect.sync(() => attempt(action, path, () => fs.openSync(path, action === "read" ? "r" : "a+", FILE_MODE))),
    (fd) => Effect.sync(() => attempt(action, path, () => fs.closeSync(fd)))
  ).pipe(Effect.map((fd) => new BatchFile(path, fd)))

/** Iterates over the records of a complete file. A record's index is its offset after a restore. */
export class RecordCursor {
  /** The index of the current record, or -1 before the first `next()`. */
  index = -1
  /** The codec of the current record's batch. */
  codec: RecordBatch.Codec = RecordBatch.Codec.NONE
  readonly #file: BatchFile
  #reader: RecordReader | undefined
  /** Records below this offset are skipped, because the first batch may begin with records that were deleted. */
  #nextOffset: number

  constructor(file: BatchFile, startOffset: number) {
    this.#file = file
    this.#nextOffset = startOffset
  }

  /**
   * Returns a reader positioned at the next record, or undefined after the last record. Throws if a batch is damaged.
   */
  next(): RecordReader | undefined {
    for (let reader = this.#reader ?? this.#nextBatch(); reader !== undefined; reader = this.#nextBatch()) {
      while (reader.next()) {
        if (reader.offset < this.#nextOffset) continue
        this.#nextOffset = reader.offset + 1
        this.index++
        return reader
      }
      if (reader.malformed) throw damaged(this.#file.path, `has a malformed batch: ${reader.problem}`)
    }
    return undefined
  }

  /** Moves forward until `next()` returns the record with this index. */
  skipTo(index: number): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* (this: RecordCursor) {
      while (this.index + 1 < index && this.next() !== undefined) {
        if (this.index % RECORDS_PER_TICK === 0) yield* Effect.yieldNow
      }
    })
  }

  #nextBatch(): RecordReader | undefined {
    const file = this.#file
    if (file.isAtEnd) return undefined
    const batch = file.read()
    if (batch === undefined) throw damaged(file.path, `has an incomplete or corrupt batch at byte ${file.position}`)
    const reader = recordsOf(batch, 0)
    if (!("next" in reader)) throw damaged(file.path, `cannot be decompressed (${reader.message})`)
    this.codec = RecordBatch.codecId(batch, 0) as RecordBatch.Codec
    this.#reader = reader
    return reader
  }
}
