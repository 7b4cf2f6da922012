/**
 * The files of a damaged directory, for reading only. Unreadable sectors read as zeros, so that the checksums decide
 * what they have destroyed. Any other error, such as a missing permission, is thrown: the bytes may well be intact.
 *
 * A flipped bit or byte can be located with the CRC-32 that covers it. The correction exists only in memory.
 */
import { type Disk, DiskError, type DiskFile } from "../io/disk/Disk.ts"

const SECTOR_BYTES = 4096
const OPEN_FILES_MAX = 32
const UNREADABLE: ReadonlySet<string> = new Set(["EIO", "EBADMSG", "EUCLEAN", "EISDIR", "ENOENT", "ENOTDIR"])

const POLYNOMIAL = 0xedb8_8320
/** Other damage is mistaken for one of N possible errors with a chance of N / 2^32. These limits keep N at 2^20. */
const BIT_SEARCH_BYTES_MAX = 128 * 1024
const BYTE_SEARCH_BYTES_MAX = 4096

export class Source {
  readonly crc32: Disk["Service"]["crc32"]
  readonly join: Disk["Service"]["join"]
  readonly #disk: Disk["Service"]
  readonly #notes: Array<string>
  readonly #files = new Map<string, DiskFile | undefined>()
  readonly #corrections = new Map<string, Map<number, number>>()
  readonly #unreadable = new Set<string>()

  constructor(disk: Disk["Service"], notes: Array<string>) {
    this.#disk = disk
    this.#notes = notes
    this.crc32 = disk.crc32
    this.join = disk.join
  }

  exists(path: string): boolean {
    return this.#disk.exists(path)
  }

  list(path: string): ReadonlyArray<string> {
    return this.#tolerate(path, () => this.#disk.list(path)) ?? []
  }

  size(path: string): number {
    return this.#tolerate(path, () => this.#open(path)?.size()) ?? 0
  }

  /** Returns a new buffer, which is shorter than `length` only at the end of the file. */
  read(path: string, position = 0, length = Number.POSITIVE_INFINITY): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, Math.min(length, this.size(path) - position)))
    const readPart = (at: number, count: number) =>
      this.#tolerate(path, () => this.#open(path)?.read(bytes, at, count, position + at))
    if (bytes.length > 0 && readPart(0, bytes.length) === undefined) {
      for (let at = 0, count = 0; at < bytes.length; at += count) {
        count = Math.min(SECTOR_BYTES - ((position + at) % SECTOR_BYTES), bytes.length - at)
        readPart(at, count)
      }
    }
    for (const [at, value] of this.#corrections.get(path) ?? []) {
      if (at >= position && at < position + bytes.length) bytes[at - position] = value
    }
    return bytes
  }

  /** Makes all later reads return `corrected` in place of `damaged`, which was read at `position`. */
  correct(path: string, position: number, damaged: Uint8Array, corrected: Uint8Array): void {
    const at = corrected.findIndex((value, i) => value !== damaged[i])
    this.#corrections.getOrInsertComputed(path, () => new Map()).set(position + at, corrected[at]!)
    this.#notes.push(`Byte ${position + at} of ${path} is damaged. Its checksum gave the correct value.`)
  }

  /** Reads a file whose little-endian CRC-32 at `crcAt` covers the rest. Returns undefined if it is beyond repair. */
  readChecked(path: string, crcAt: number): Uint8Array | undefined {
    const bytes = this.read(path)
    if (bytes.length <= crcAt + 4) return undefined
    const corrected = withValidCrc(bytes, crcAt, [crcAt + 4, bytes.length], this.crc32)
    if (corrected !== undefined && corrected !== bytes) this.correct(path, 0, bytes, corrected)
    return corrected
  }

  close(): void {
    for (const file of this.#files.values()) file?.close()
    this.#files.clear()
  }

  #open(path: string): DiskFile | undefined {
    if (!this.#files.has(path)) {
      if (this.#files.size === OPEN_FILES_MAX) this.close()
      this.#files.set(path, this.exists(path) ? this.#disk.open(path, "read") : undefined)
    }
    return this.#files.get(path)
  }

  #tolerate<A>(path: string, read: () => A): A | undefined {
    try {
      return read()
    } catch (error) {
      if (!(error instanceof DiskError && UNREADABLE.has(error.code))) throw error
      if (!this.#unreadable.has(path)) this.#notes.push(error.message)
      this.#unreadable.add(path)
      return undefined
    }
  }
}

/**
 * Returns `bytes` if the CRC-32 at `crcAt` matches, or a corrected copy if one byte explains the mismatch. `covered`
 * lists the ranges under the CRC: from, to, from, to, …
 */
export const withValidCrc = (
  bytes: Uint8Array,
  crcAt: number,
  covered: ReadonlyArray<number>,
  crc32: Source["crc32"]
): Uint8Array | undefined => {
  let [crc, length] = [0, 0]
  for (let i = 0; i < covered.length; i += 2) {
    crc = crc32(bytes.subarray(covered[i], covered[i + 1]), crc)
    length += covered[i + 1]! - covered[i]!
  }
  let error = (crc ^ new DataView(bytes.buffer, bytes.byteOffset).getUint32(crcAt, true)) >>> 0
  if (error === 0) return bytes
  const flipped = (at: number, mask: number): Uint8Array => bytes.with(at, bytes[at]! ^ mask)
  for (let i = 0; i < 4; i++) if ((error & ~(0xff << (8 * i))) === 0) return flipped(crcAt + i, error >>> (8 * i))
  if (length > BIT_SEARCH_BYTES_MAX) return undefined
  // A CRC is linear, so running it backward over zeros turns the difference into the error itself, at its position.
  for (let i = covered.length - 2; i >= 0; i -= 2) {
    for (let at = covered[i + 1]! - 1; at >= covered[i]!; at--) {
      for (let bit = 0; bit < 8; bit++) error = (error >>> 31 ? ((error ^ POLYNOMIAL) << 1) | 1 : error << 1) >>> 0
      if (error < 256 && (length <= BYTE_SEARCH_BYTES_MAX || (error & (error - 1)) === 0)) return flipped(at, error)
    }
  }
  return undefined
}
