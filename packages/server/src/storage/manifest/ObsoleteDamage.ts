/**
 * Decides whether a startup may pass over damaged blocks of the write-ahead log (WAL), because nothing in them is
 * needed any more. It changes nothing.
 *
 * A block has one checksum, so no record of a damaged block can be trusted unless it has a checksum of its own. A block
 * is passed over only if all of this holds:
 * - It has no metadata and no vote.
 * - The checkpoint already has its edits.
 * - Every batch that the manifest still lists in it is intact.
 * - If the checkpoint is not past it, a batch's own checksum explains the damage. Otherwise a wrong log id could make a
 *   needed batch look like one of a deleted topic.
 */
import { AssertionError } from "@chronik-effect/core/base/Assert.ts"
import { decodeEdit } from "@chronik-effect/core/log/Edit.ts"
import { Manifest } from "@chronik-effect/core/log/Manifest.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { isBatchKind, WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Effect, Result } from "effect"
import type { Disk } from "../../io/disk/Disk.ts"
import { batchSizeAt } from "../segment/SegmentFile.ts"
import type { DamageCheck, WalRecordVisitor } from "../wal/Wal.ts"
import { type Checkpoint, readCheckpoint } from "./Checkpoint.ts"

/** Every edit starts with the header of a short msgpack array. */
const isEdit = (firstByte: number): boolean => firstByte >= 0x92 && firstByte <= 0x9f

/** Applies the records after the checkpoint. Returns false if they do not fit it. */
const replay = ({ manifest, address: from }: Checkpoint, frames: (visit: WalRecordVisitor) => void): boolean => {
  try {
    frames((kind, logId, address, bytes, at, length) => {
      if (address <= from) return
      if (kind === WalRecordKind.Batch) manifest.log(logId).append(bytes, at, address, length)
      if (kind === WalRecordKind.Relocated)
        manifest.log(logId).relocate(RecordBatch.baseOffset(bytes, at), address, length)
      if (kind !== WalRecordKind.Edit) return
      const { sequence, edit } = decodeEdit(bytes.subarray(at, at + length))
      if (sequence > manifest.sequence) manifest.apply(logId, edit)
    })
    return true
  } catch (error) {
    if (error instanceof AssertionError) return false
    throw error
  }
}

const isObsolete = (checkpoint: Checkpoint, ...[blocks, frames]: Parameters<DamageCheck>): boolean => {
  /** The batches with a valid checksum in the damaged blocks, by address, with the fields that it does not cover. */
  const intact = new Map<number, { readonly baseOffset: number; readonly epoch: number }>()
  for (const block of blocks) {
    const isReplayed = block.end > checkpoint.address
    let [isHarmless, isExplained] = [true, !isReplayed]
    frames([block], (kind, logId, address, bytes, at, length) => {
      // The metadata log has the log id 0, so a damaged kind cannot disguise its records.
      if (kind === WalRecordKind.Edit) isHarmless &&= address <= checkpoint.address && isEdit(bytes[at]!)
      else if (kind === WalRecordKind.Mark) isHarmless &&= length === 0
      else if (!isBatchKind(kind) || logId === 0 || length < RecordBatch.HEADER_BYTES) isHarmless = false
      else if (batchSizeAt(bytes, at, -1, length) === length && RecordBatch.verifyCrc(bytes, at)) {
        const epoch = RecordBatch.partitionLeaderEpoch(bytes, at)
        intact.set(address, { baseOffset: RecordBatch.baseOffset(bytes, at), epoch })
      } else {
        isExplained = true
        // The replay takes the batch's offsets from its header.
        const hasOffsets = RecordBatch.lastOffsetDelta(bytes, at) + 1 === RecordBatch.recordsCount(bytes, at)
        isHarmless &&= hasOffsets || !isReplayed
      }
    })
    if (!isHarmless || !isExplained) return false
  }
  if (!replay(checkpoint, (visit) => frames(undefined, visit))) return false
  for (const { index, epochs } of checkpoint.manifest.logs.values()) {
    for (let i = 0; i < index.size; i++) {
      const address = index.address(i)
      const isInDamage = blocks.some(({ start, end }) => start <= address && address < end)
      const [found, baseOffset] = [intact.get(address), index.baseOffset(i)]
      if (isInDamage && (found?.baseOffset !== baseOffset || found.epoch !== epochs.epochAt(baseOffset))) return false
    }
  }
  return true
}

/** Returns the check for `WalOptions.isObsolete`. It reads the checkpoint only if the WAL is damaged. */
export const obsoleteDamageCheck = (dataDirectory: string): Effect.Effect<DamageCheck, never, Disk> =>
  Effect.map(Effect.context<Disk>(), (services) => (blocks, frames) => {
    const read = Effect.runSyncWith(services)(Effect.result(readCheckpoint(dataDirectory)))
    // Without a readable checkpoint, nothing shows what is needed. The startup then reports the damaged WAL.
    if (Result.isFailure(read)) return false
    return isObsolete(read.success ?? { address: 0, wasSynced: false, manifest: new Manifest() }, blocks, frames)
  })
