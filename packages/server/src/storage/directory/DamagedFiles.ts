/**
 * Moves the files of a damaged data directory to `<name>.<old directory ID>.damaged`, so that the node can start as if
 * its disk were empty.
 *
 * A single write of `node.json` commits the move: it gives the directory a new ID and records the old ID in `replaces`.
 * Any startup that finds this field finishes the renames before it opens anything, so the node never runs with only
 * some of its old files. All renames stay within the data directory, where each is atomic and one fsync covers them
 * all.
 */
import { Effect } from "effect"
import { attemptDisk, Disk, type DiskError, diskCallback } from "../../io/disk/Disk.ts"
import { CHECKPOINT_FILE, RECENT_WRITES_FILE, TOPICS_DIRECTORY } from "./Entries.ts"
import { type NodeFile, writeNodeFile } from "./NodeFile.ts"

/**
 * The entries that are moved. Everything else stays: the lock, keys, `cluster.json`, and records saved from conflicts.
 */
const MOVED = ["wal", "metadata", CHECKPOINT_FILE, TOPICS_DIRECTORY]

export const damagedName = (name: string, directoryId: string): string => `${name}.${directoryId}.damaged`

/** Finishes a pending move. Returns `file` without `replaces`. */
export const finishMove: (directory: string, file: NodeFile) => Effect.Effect<NodeFile, DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, { replaces, ...file }: NodeFile) {
    if (replaces === undefined) return file
    const disk = yield* Disk
    yield* attemptDisk(() => {
      const names = disk.list(directory)
      for (const name of MOVED) {
        if (names.includes(name))
          disk.rename(disk.join(directory, name), disk.join(directory, damagedName(name, replaces)))
      }
      // It describes the old WAL.
      disk.remove(disk.join(directory, RECENT_WRITES_FILE))
      disk.syncDirectory(directory)
    })
    yield* writeNodeFile(directory, file)
    return file
  })

/** The names of a broker's files in the moved folders. Strays and salvaged replicas are not among them. */
const OWN_FILES = [
  /^(?:\d{20}(?:\.\d+)?\.(?:wal|free|log|index|timeindex|snapshot)|producers\.\d+\.snapshot)(?:\.tmp)?$/,
  /^(?:start|reserve|replica-failed\.json)(?:\.tmp)?$/
]

type Deletion = Effect.Effect<ReadonlyArray<string>, DiskError, Disk>
/** Returns whether a folder's name is that of a replica which the rebuild has copied. */
type IsCopied = (name: string) => boolean

/** Deletes a file, or a folder with the broker's files in it. Returns the other entries, for which the folder stays. */
const deleteOwn: (path: string, isCopied: IsCopied) => Deletion = Effect.fnUntraced(function* (path, isCopied) {
  const disk = yield* Disk
  const kept: Array<string> = []
  for (const name of yield* attemptDisk(() => disk.list(path))) {
    const entry = disk.join(path, name)
    const isOwn = isCopied(name) || OWN_FILES.some((own) => own.test(name))
    kept.push(...(isOwn ? yield* deleteOwn(entry, isCopied) : [entry]))
  }
  const isKept = kept.length > 0
  if (!isKept) yield* diskCallback((done) => disk.removeLater(path, done))
  return kept
})

/**
 * Deletes the moved files, except for those that only an operator may delete: the folders of other partitions, salvaged
 * replicas, strays and the operator's own files. Returns their paths.
 */
export const deleteDamaged: (directory: string, directoryId: string, isCopied: IsCopied) => Deletion =
  Effect.fnUntraced(function* (directory, directoryId, isCopied) {
    const disk = yield* Disk
    const pathOf = (name: string): string => disk.join(directory, damagedName(name, directoryId))
    yield* Effect.logInfo(`Deleting the node's old files in ${pathOf("*")}, because all of its replicas are copied.`)
    const kept = yield* Effect.forEach(MOVED, (name) => deleteOwn(pathOf(name), isCopied))
    yield* diskCallback((done) => disk.syncDirectoryLater(directory, done))
    return kept.flat()
  })
