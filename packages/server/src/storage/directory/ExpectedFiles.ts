/**
 * Lets a cluster member detect that its checkpoint or the end of its write-ahead log (WAL) is missing. Otherwise the
 * node would start normally, having forgotten the leader epochs that it promised and the records that it acknowledged.
 *
 * The checkpoint and the WAL each hold evidence that the other existed. The checkpoint contains an address that the WAL
 * has reached, and the empty file `wal/has-checkpoint` shows that a checkpoint was written. The first startup writes
 * both.
 */
import { Data, Effect } from "effect"
import { attemptDisk, Disk, type DiskError, writeWhole } from "../../io/Disk.ts"
import { CHECKPOINT_FILE, encodeCheckpoint, readCheckpoint } from "../log/Checkpoint.ts"
import { StorageError } from "../log/SegmentsContext.ts"
import type { Wal } from "../wal/Wal.ts"

const HAS_CHECKPOINT = "has-checkpoint"

export class CheckpointLost extends Data.TaggedError("CheckpointLost")<{ readonly message: string }> {}

/**
 * Returns the address that the WAL must reach, or undefined if the WAL need not exist. Call it before opening the WAL.
 * Read-only.
 */
export const expectedWalEnd: (
  directory: string
) => Effect.Effect<number | undefined, CheckpointLost | StorageError | DiskError, Disk> = Effect.fnUntraced(function* (
  directory: string
) {
  const disk = yield* Disk
  const lost = (how: string) =>
    new CheckpointLost({ message: `The checkpoint ${disk.join(directory, CHECKPOINT_FILE)} ${how}.` })
  const checkpoint = yield* Effect.catchDefect(
    attemptDisk(() => readCheckpoint(disk, directory)),
    (error) => {
      if (!(error instanceof StorageError)) return Effect.die(error)
      return Effect.fail(error.isDamage === true ? lost("has an invalid checksum") : error)
    }
  )
  const isExpected = yield* attemptDisk(() => disk.list(disk.join(directory, "wal")).includes(HAS_CHECKPOINT))
  // Trust the checkpoint's address only if `has-checkpoint` exists. The last checkpoint of an older release may be
  // ahead of the WAL.
  if (checkpoint !== undefined) return isExpected ? checkpoint.address : 0
  return isExpected ? yield* lost("is missing") : undefined
})

/** Makes every later startup expect both the checkpoint and the WAL. Call it after opening the WAL. */
export const expectFiles = (directory: string, log: Wal["Service"]): Effect.Effect<void, DiskError, Disk> =>
  Effect.flatMap(Disk, (disk) =>
    attemptDisk(() => {
      const wal = disk.join(directory, "wal")
      if (disk.exists(disk.join(wal, HAS_CHECKPOINT))) return
      const checkpoint = readCheckpoint(disk, directory)
      if (checkpoint === undefined) {
        const empty = encodeCheckpoint({ address: 0, clean: false, partitions: [] }, disk.crc32)
        writeWhole(disk, directory, CHECKPOINT_FILE, empty)
      } else {
        // Do not create `has-checkpoint` yet if the checkpoint is ahead of the WAL, as an older release's may be. If
        // this process stopped before writing its first block, the next startup would conclude that the WAL's end is
        // missing.
        if (checkpoint.address > (log.segments().findLast(({ sealed }) => sealed)?.endAddress ?? 0)) return
        disk.syncDirectory(directory)
      }
      disk.open(disk.join(wal, HAS_CHECKPOINT), "create").close()
      disk.syncDirectory(wal)
    })
  )

/**
 * Stops later startups from expecting the checkpoint and the WAL to match, for a node that runs without fsync. After a
 * power loss, that node's checkpoint may be ahead of its WAL, even if the next run uses fsync.
 */
export const expectNoFiles = (directory: string): Effect.Effect<void, DiskError, Disk> =>
  Effect.flatMap(Disk, (disk) =>
    attemptDisk(() => {
      const wal = disk.join(directory, "wal")
      if (!disk.exists(disk.join(wal, HAS_CHECKPOINT))) return
      disk.remove(disk.join(wal, HAS_CHECKPOINT))
      disk.syncDirectory(wal)
    })
  )
