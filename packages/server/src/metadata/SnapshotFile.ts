/**
 * Stores snapshots of the metadata image as `metadata/<end offset, 20 digits>.snapshot`.
 *
 * Layout, little-endian: magic u32 "CMS2", length u32 and CRC-32 u32 of all following bytes, end offset u64, term u64,
 * length of the configuration u32, configuration (`core/raft/ConfigurationCodec`), payload (`core/metadata/Snapshot`).
 *
 * A snapshot is written to a temporary file, synced and renamed, and then its directory is synced. A file without
 * `.tmp` is therefore complete, and a checksum mismatch means bit rot. The two newest snapshots are kept and older ones
 * are deleted. This module does not interpret the payload.
 */
import { decodeConfiguration, encodeConfiguration } from "@chronik-effect/core/raft/ConfigurationCodec.ts"
import type { Configuration, Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import { Effect, Semaphore } from "effect"
import { attemptDisk, type Disk, type DiskError, diskCallback, readWhole, writeWholeLater } from "../io/disk/Disk.ts"

const MAGIC = 0x32534d43
/** The size of the magic, length and checksum. */
const OUTER_BYTES = 12
const HEADER_BYTES = 32
const KEPT = 2
const SUFFIX = ".snapshot"

export interface StoredSnapshot {
  /** The payload includes every metadata entry below this offset. */
  readonly endOffset: number
  /** The term of the last entry. */
  readonly term: number
  /** The log's membership at the last entry. */
  readonly configuration: Configuration
  readonly payload: Uint8Array
}

/** Converts a stored snapshot to Raft's form. The index of the last entry is the end offset minus one. */
export const snapshotOf = ({ endOffset, term, configuration, payload }: StoredSnapshot): Snapshot => ({
  index: endOffset - 1,
  term,
  configuration,
  payload
})

export interface SnapshotFiles {
  /** Returns the newest intact snapshot, and any newer snapshots that are damaged. Throws `DiskError`. */
  readonly newest: () => {
    readonly snapshot: StoredSnapshot | undefined
    readonly damaged: ReadonlyArray<{ readonly path: string; readonly endOffset: number }>
  }
  /**
   * Saves a snapshot durably. Saves run one at a time, because a snapshot from the leader can arrive during a local
   * save, and each save deletes unfinished files.
   */
  readonly save: (snapshot: StoredSnapshot) => Effect.Effect<void, DiskError>
}

export const make = (disk: Disk["Service"], directory: string): SnapshotFiles => ({
  newest: () => {
    const damaged: Array<{ readonly path: string; readonly endOffset: number }> = []
    // A killed process may have renamed a snapshot without syncing the directory. Make the name durable before relying
    // on it.
    if (disk.exists(directory)) {
      disk.syncDirectory(disk.join(directory, ".."))
      disk.syncDirectory(directory)
    }
    for (const name of snapshotNames(disk.list(directory)).reverse()) {
      const path = disk.join(directory, name)
      const snapshot = decode(disk, readWhole(disk, path))
      if (snapshot !== undefined) return { snapshot, damaged }
      damaged.push({ path, endOffset: Number(name.slice(0, -SUFFIX.length)) })
    }
    return { snapshot: undefined, damaged }
  },
  save: Effect.fn("MetadataSnapshot.save")(function* (snapshot: StoredSnapshot) {
    const name = `${String(snapshot.endOffset).padStart(20, "0")}${SUFFIX}`
    if ((yield* attemptDisk(() => disk.list(directory))).length === 0) {
      yield* attemptDisk(() => disk.makeDirectory(directory))
      // Make the folder's name durable too. Once the WAL segments are recycled, the snapshot is the only copy of the
      // metadata.
      yield* diskCallback((done) => disk.syncDirectoryLater(disk.join(directory, ".."), done))
    }
    // Each attempt may have a new name, and would leave another file on a full disk.
    yield* writeWholeLater(disk, directory, name, encode(disk, snapshot)).pipe(
      Effect.tapError(() => attemptDisk(() => removeUnfinished(disk, directory)))
    )
    yield* attemptDisk(() => removeOld(disk, directory))
  }, Semaphore.makeUnsafe(1).withPermits(1))
})

const snapshotNames = (names: ReadonlyArray<string>): Array<string> =>
  names.filter((name) => /^\d{20}\.snapshot$/.test(name)).sort()

const removeOld = (disk: Disk["Service"], directory: string): void => {
  for (const name of snapshotNames(disk.list(directory)).slice(0, -KEPT)) disk.remove(disk.join(directory, name))
  removeUnfinished(disk, directory)
}

const removeUnfinished = (disk: Disk["Service"], directory: string): void => {
  for (const name of disk.list(directory)) if (name.endsWith(`${SUFFIX}.tmp`)) disk.remove(disk.join(directory, name))
}

const encode = (disk: Disk["Service"], { endOffset, term, configuration, payload }: StoredSnapshot): Uint8Array => {
  const members = encodeConfiguration(configuration)
  const bytes = new Uint8Array(HEADER_BYTES + members.length + payload.length)
  const view = new DataView(bytes.buffer)
  view.setUint32(0, MAGIC, true)
  view.setUint32(4, bytes.length - OUTER_BYTES, true)
  view.setBigUint64(12, BigInt(endOffset), true)
  view.setBigUint64(20, BigInt(term), true)
  view.setUint32(28, members.length, true)
  bytes.set(members, HEADER_BYTES)
  bytes.set(payload, HEADER_BYTES + members.length)
  view.setUint32(8, disk.crc32(bytes.subarray(OUTER_BYTES)) >>> 0, true)
  return bytes
}

const decode = (disk: Disk["Service"], bytes: Uint8Array): StoredSnapshot | undefined => {
  if (bytes.length < HEADER_BYTES) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.getUint32(0, true) !== MAGIC || view.getUint32(4, true) !== bytes.length - OUTER_BYTES) return undefined
  if (disk.crc32(bytes.subarray(OUTER_BYTES)) >>> 0 !== view.getUint32(8, true)) return undefined
  const payloadAt = HEADER_BYTES + view.getUint32(28, true)
  const configuration = decodeConfiguration(bytes.subarray(HEADER_BYTES, payloadAt))
  if (configuration === undefined) return undefined
  return {
    endOffset: Number(view.getBigUint64(12, true)),
    term: Number(view.getBigUint64(20, true)),
    configuration,
    payload: bytes.subarray(payloadAt)
  }
}
