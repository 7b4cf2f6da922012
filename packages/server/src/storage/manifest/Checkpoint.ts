/**
 * `partitions.checkpoint` is the manifest as of one address in the write-ahead log (WAL). Recovery replays the WAL from
 * that address, so a WAL segment may be recycled only once a checkpoint is past it.
 *
 * **Format** Little-endian: magic u32 "CKPM", a u32 CRC-32 of the rest, the address f64, a flag u32 (1 if the WAL was
 * synced), and the manifest (`core/log/Manifest`). The file is written under a temporary name, synced and renamed.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { atOnce, type Work } from "@chronik-effect/core/base/Work.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import { Data, Effect } from "effect"
import { attemptDisk, Disk, type DiskError, readWhole } from "../../io/disk/Disk.ts"
import { CHECKPOINT_FILE, TOPICS_DIRECTORY } from "../directory/Entries.ts"
import { SALVAGE_ADVICE } from "../directory/SalvageAdvice.ts"

export const CHECKPOINT_MAGIC = 0x4d50_4b43
const HEADER_BYTES = 20
const CRC_BYTES_PER_STEP = 256 * 1024

export interface Checkpoint {
  /** The manifest reflects every WAL record below this address. */
  readonly address: number
  /** Whether the WAL was durable up to `address`. Without fsync, a power loss may leave a shorter WAL. */
  readonly wasSynced: boolean
  readonly manifest: Manifest
}

/** Without its checkpoint, a node would forget its promises and take its files for garbage, so it must not start. */
export class CheckpointLost extends Data.TaggedError("CheckpointLost")<{
  readonly path: string
  readonly reason: string
  /** Whether another version may be able to read the checkpoint. */
  readonly isForeign?: true
}> {
  /** The description of the damage, without the advice. Undefined unless bytes are wrong or missing. */
  get damage(): string | undefined {
    return this.isForeign ? undefined : this.finding
  }

  get finding(): string {
    return `The checkpoint ${this.path} ${this.reason}.`
  }

  override get message() {
    return `${this.finding} Do not replace it with an older copy. ${SALVAGE_ADVICE}`
  }
}

/** Encodes the checkpoint with its manifest as it is at this call. */
export const encodingCheckpoint = (checkpoint: Checkpoint, disk: Disk["Service"]): Work<Uint8Array> =>
  withHeader(checkpoint, checkpoint.manifest.encoding(HEADER_BYTES), disk)

export const encodeCheckpoint = (checkpoint: Checkpoint, disk: Disk["Service"]): Uint8Array =>
  atOnce(encodingCheckpoint(checkpoint, disk))

function* withHeader(
  { address, wasSynced }: Checkpoint,
  body: Work<Uint8Array>,
  disk: Disk["Service"]
): Work<Uint8Array> {
  assert(Number.isSafeInteger(address) && address >= 0, "a checkpoint needs a WAL address")
  const bytes = yield* body
  const view = new DataView(bytes.buffer)
  view.setUint32(0, CHECKPOINT_MAGIC, true)
  view.setFloat64(8, address, true)
  view.setUint32(16, Number(wasSynced), true)
  let crc = 0
  for (let at = 8; at < bytes.length; at += CRC_BYTES_PER_STEP) {
    crc = disk.crc32(bytes.subarray(at, at + CRC_BYTES_PER_STEP), crc)
    yield
  }
  view.setUint32(4, crc, true)
  return bytes
}

const readVerified = Effect.fnUntraced(function* (dataDirectory: string) {
  const disk = yield* Disk
  const path = disk.join(dataDirectory, CHECKPOINT_FILE)
  const bytes = yield* attemptDisk(() => (disk.exists(path) ? readWhole(disk, path) : undefined))
  if (bytes === undefined) return undefined
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  if (bytes.length < HEADER_BYTES || view.getUint32(4, true) !== disk.crc32(bytes.subarray(8))) {
    return yield* new CheckpointLost({ path, reason: "has an invalid checksum" })
  }
  if (view.getUint32(0, true) !== CHECKPOINT_MAGIC) {
    return yield* new CheckpointLost({ path, reason: "is damaged, or was written by another version", isForeign: true })
  }
  const body = bytes.subarray(HEADER_BYTES)
  return { address: view.getFloat64(8, true), wasSynced: view.getUint32(16, true) === 1, body }
})

export const readCheckpoint = (
  dataDirectory: string
): Effect.Effect<Checkpoint | undefined, CheckpointLost | DiskError, Disk> =>
  Effect.map(
    readVerified(dataDirectory),
    (found) => found && { address: found.address, wasSynced: found.wasSynced, manifest: Manifest.decode(found.body) }
  )

/**
 * Returns the address that the WAL must reach, or undefined if the WAL need not exist yet. Call it before opening the
 * WAL, because the WAL's new blocks would hide a missing end.
 */
export const expectedWalEnd: (
  dataDirectory: string
) => Effect.Effect<number | undefined, CheckpointLost | DiskError, Disk> = Effect.fnUntraced(function* (
  dataDirectory: string
) {
  const disk = yield* Disk
  const found = yield* readVerified(dataDirectory)
  if (found !== undefined) return found.wasSynced ? found.address : 0
  // The first startup creates this directory after the WAL.
  return (yield* attemptDisk(() => disk.exists(disk.join(dataDirectory, TOPICS_DIRECTORY)))) ? 0 : undefined
})
