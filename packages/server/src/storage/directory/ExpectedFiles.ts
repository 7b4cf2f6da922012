/**
 * Lets a cluster member notice that its checkpoint or the end of its write-ahead log is gone. Without them it would start, and would have
 * forgotten what it promised and acknowledged.
 *
 * Each of the two is evidence of the other. The checkpoint names an address that the log has reached, and the empty file
 * `wal/has-checkpoint` says that a checkpoint was written. The first start writes both.
 */
import { Data, Effect } from "effect"
import { attemptDisk, Disk, type DiskError, writeWhole } from "../../io/Disk.ts"
import { CHECKPOINT_FILE, encodeCheckpoint, readCheckpoint } from "../log/Checkpoint.ts"
import { StorageError } from "../log/SegmentsContext.ts"
import type { Wal } from "../wal/Wal.ts"

const HAS_CHECKPOINT = "has-checkpoint"

export class CheckpointLost extends Data.TaggedError("CheckpointLost")<{ readonly message: string }> {}

/** Before the log is opened: the address that it must reach, or undefined if it need not exist. Changes nothing. */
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
      return Effect.fail(error.isDamage === true ? lost("fails its checksum") : error)
    }
  )
  const isExpected = yield* attemptDisk(() => disk.list(disk.join(directory, "wal")).includes(HAS_CHECKPOINT))
  // The last checkpoint of an older release may be ahead of the log.
  if (checkpoint !== undefined) return isExpected ? checkpoint.address : 0
  return isExpected ? yield* lost("is missing") : undefined
})

/** After the log is opened: from now on, each start expects both. */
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
        // An older release's checkpoint that is ahead of the log: a start that ends before its first block would leave it so.
        if (checkpoint.address > (log.segments().findLast(({ sealed }) => sealed)?.endAddress ?? 0)) return
        disk.syncDirectory(directory)
      }
      disk.open(disk.join(wal, HAS_CHECKPOINT), "create").close()
      disk.syncDirectory(wal)
    })
  )

/** For a node that runs without fsync: after a power cut its checkpoint may be ahead of its log, also if the next start is durable. */
export const expectNoFiles = (directory: string): Effect.Effect<void, DiskError, Disk> =>
  Effect.flatMap(Disk, (disk) =>
    attemptDisk(() => {
      const wal = disk.join(directory, "wal")
      if (!disk.exists(disk.join(wal, HAS_CHECKPOINT))) return
      disk.remove(disk.join(wal, HAS_CHECKPOINT))
      disk.syncDirectory(wal)
    })
  )
