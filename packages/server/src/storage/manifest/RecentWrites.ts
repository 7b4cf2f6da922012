/**
 * The file `recent-writes` holds what the write-ahead log (WAL) cannot say about itself: how far it has reached, and
 * which claims it may still lack (`Claims`). The file is overwritten in place and never synced. It survives a killed
 * process, but a power loss may leave an older or a torn version, so it proves only what it says.
 *
 * **Format** Little-endian: a u32 CRC-32 of the rest, the length of the names u32, the address f64, and the names in
 * UTF-8 with a newline between them.
 */
import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { type Disk, readWhole } from "../../io/disk/Disk.ts"

const HEADER_BYTES = 16

export interface RecentWrites {
  /** A WAL address that was durable, or -1. */
  readonly address: number
  readonly names: ReadonlyArray<string>
}

const NOTHING: RecentWrites = { address: -1, names: [] }

export const encodeRecentWrites = (disk: Disk["Service"], { address, names }: RecentWrites): Uint8Array => {
  const text = new TextEncoder().encode(names.join("\n"))
  const bytes = new Uint8Array(HEADER_BYTES + text.length)
  const view = new DataView(bytes.buffer)
  view.setUint32(4, text.length, true)
  view.setFloat64(8, address, true)
  bytes.set(text, HEADER_BYTES)
  view.setUint32(0, disk.crc32(bytes.subarray(4)), true)
  return bytes
}

/** Throws `DiskError`. */
export const readRecentWrites = (disk: Disk["Service"], path: string): RecentWrites =>
  disk.exists(path) ? decodeRecentWrites(disk, readWhole(disk, path)) : NOTHING

export const decodeRecentWrites = (disk: Pick<Disk["Service"], "crc32">, bytes: Uint8Array): RecentWrites => {
  if (bytes.length < HEADER_BYTES) return NOTHING
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const end = HEADER_BYTES + view.getUint32(4, true)
  if (view.getUint32(0, true) !== disk.crc32(bytes.subarray(4, end))) return NOTHING
  const text = utf8Text(bytes.subarray(HEADER_BYTES, end))
  return { address: view.getFloat64(8, true), names: text === "" ? [] : text.split("\n") }
}
