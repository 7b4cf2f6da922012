/**
 * The file of one partition in a backup: its committed record batches, as the broker returned them.
 *
 * **Format** Each batch (Kafka's format v2) is preceded by a uint32 CRC-32C of its 61-byte header. The batch's own CRC
 * covers its records, but not its offset and length.
 * **Memory** One batch, or one part in a bucket. A batch that was read is valid until the next one is read.
 * **Gotchas** Reading a record needs no Effect, unless the next part must be loaded. All calls throw or die with
 * `TransferError`, which ends the command.
 */
import { createHash, type Hash } from "node:crypto"
import { existsSync } from "node:fs"
import { join } from "node:path"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { readUint32, writeInt32 } from "@chronik-effect/core/base/Bytes.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"
import type { FileAction } from "@chronik-effect/platform/input/FileAccess.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { isBucket } from "./Bucket.ts"
import { type FileBytes, openLocalBytes } from "./FileBytes.ts"
import { damaged } from "./Files.ts"
import { type PartitionFile, PLAN } from "./Manifest.ts"
import { openParts } from "./Parts.ts"

const CRC_BYTES = 4
const PREFIX_BYTES = CRC_BYTES + RecordBatch.HEADER_BYTES
/** The number of records per event-loop tick. Signals and responses are handled between ticks. */
export const RECORDS_PER_TICK = 256

/** Reads a file from its start, and appends after the last valid batch. */
export class BatchFile {
  readonly path: string
  /** Bytes of valid batches that were read or appended. */
  position = 0
  /** Whether the last `read` stopped at bytes that are not loaded. */
  needsLoad = false
  readonly #source: FileBytes
  readonly #hash: Hash = createHash("sha256")

  constructor(path: string, source: FileBytes) {
    this.path = path
    this.#source = source
  }

  get isAtEnd(): boolean {
    return this.position >= this.#source.size
  }

  /** The checksum of the bytes up to `position`. */
  get sha256(): string {
    return this.#hash.copy().digest("hex")
  }

  /** Returns the next batch, or undefined at the end of the file, at an incomplete or damaged batch, or if `needsLoad`. */
  read(): Uint8Array | undefined {
    const prefix = this.#bytes(PREFIX_BYTES)
    if (prefix === undefined || readUint32(prefix, 0) !== crc32c(prefix, CRC_BYTES, PREFIX_BYTES)) return undefined
    const frame = this.#bytes(CRC_BYTES + RecordBatch.sizeInBytes(prefix, CRC_BYTES))
    if (frame === undefined || !RecordBatch.verifyCrc(frame, CRC_BYTES)) return undefined
    this.#advance(frame)
    return frame.subarray(CRC_BYTES)
  }

  /** Continues after `read` has returned undefined: loads bytes, and repeats `read`, for as long as that can help. */
  retry<A>(read: () => A | undefined): Effect.Effect<A | undefined> {
    return Effect.gen({ self: this }, function* (this: BatchFile) {
      while (this.needsLoad) {
        yield* this.#source.load()
        this.needsLoad = false
        const found = read()
        if (found !== undefined) return found
      }
    })
  }

  /** Discards everything after the last valid batch. */
  truncate(): void {
    this.#source.truncate(this.position, this.sha256)
  }

  append(batches: ReadonlyArray<Uint8Array>): Effect.Effect<void> {
    const frames = Buffer.concat(
      batches.flatMap((batch) => {
        const crc = new Uint8Array(CRC_BYTES)
        writeInt32(crc, 0, crc32c(batch, 0, RecordBatch.HEADER_BYTES))
        return [crc, batch]
      })
    )
    this.#advance(frames)
    return this.#source.append(frames, this.sha256)
  }

  flush(): Effect.Effect<void> {
    return this.#source.flush(this.sha256)
  }

  #advance(bytes: Uint8Array): void {
    this.#hash.update(bytes)
    this.position += bytes.length
  }

  #bytes(length: number): Uint8Array | undefined {
    if (length < PREFIX_BYTES || this.position + length > this.#source.size) return undefined
    const bytes = this.#source.read(this.position, length)
    this.needsLoad = bytes === undefined
    return bytes?.length === length ? bytes : undefined
  }
}

/** Opens the file until the scope closes. `write` creates it if it does not exist. */
export const openBatchFile = (
  file: PartitionFile,
  action: FileAction
): Effect.Effect<BatchFile, never, Scope.Scope> => {
  const { directory, path } = file
  // A backup that was downloaded from a bucket still has parts.
  const hasParts = isBucket(directory) || (action === "read" && !existsSync(path) && existsSync(join(directory, PLAN)))
  return Effect.map(hasParts ? openParts(file) : openLocalBytes(path, action), (bytes) => new BatchFile(path, bytes))
}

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
   * Returns a reader positioned at the next record, or undefined if `more` must be asked. Throws if a batch is damaged.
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

  /** Continues after `next` has returned undefined. Returns undefined after the last record. */
  more(): Effect.Effect<RecordReader | undefined> {
    return this.#file.retry(() => this.next())
  }

  /** Moves forward until `next()` returns the record with this index. */
  skipTo(index: number): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* (this: RecordCursor) {
      while (this.index + 1 < index && (this.next() ?? (yield* this.more())) !== undefined) {
        if (this.index % RECORDS_PER_TICK === 0) yield* Effect.yieldNow
      }
    })
  }

  #nextBatch(): RecordReader | undefined {
    const file = this.#file
    if (file.isAtEnd) return undefined
    this.#reader = undefined
    const batch = file.read()
    if (file.needsLoad) return undefined
    if (batch === undefined) throw damaged(file.path, `has an incomplete or corrupt batch at byte ${file.position}`)
    const reader = recordsOf(batch, 0)
    if (!("next" in reader)) throw damaged(file.path, `cannot be decompressed (${reader.message})`)
    this.codec = RecordBatch.codecId(batch, 0) as RecordBatch.Codec
    this.#reader = reader
    return reader
  }
}
