/**
 * The node's identity, available once its data directory is locked and its `node.json` has been read or created.
 *
 * The lock is acquired first and released last. A directory that contains unrelated files is rejected, so that a broker
 * started in the wrong place does not mix its files with them.
 */
import { PENDING_USERS } from "@chronik-effect/core/security/Credentials.ts"
import { firstOf } from "@chronik-effect/core/text/Plural.ts"
import {
  type DirectoryLocked,
  type LockImpossible,
  lockDirectory
} from "@chronik-effect/platform/files/DirectoryLock.ts"
import { Context, Effect, Layer } from "effect"
import { attemptDisk, Disk, DiskError } from "../../io/disk/Disk.ts"
import { finishMove } from "./DamagedFiles.ts"
import { type DirectoryFormat, makeDirectoryFormat } from "./DirectoryFormat.ts"
import { CHECKPOINT_FILE, CLUSTER_FILE, SALVAGE_MARKER, TOPICS_DIRECTORY } from "./Entries.ts"
import { NODE_FILE, type NodeFile, NodeFileRejected, openNodeFile } from "./NodeFile.ts"
import { freeSpaceForStartup } from "./Reserve.ts"
import { SALVAGE_ADVICE } from "./SalvageAdvice.ts"

/**
 * Entries that an otherwise empty directory may contain: leftovers of a crash during formatting, the initial users, and
 * what file systems, file managers and version control put in an empty directory.
 */
const ALLOWED_ENTRIES: ReadonlySet<string> = new Set([
  NODE_FILE,
  `${NODE_FILE}.tmp`,
  "lock",
  PENDING_USERS,
  "lost+found",
  ".snapshot",
  ".zfs",
  ".DS_Store",
  ".gitkeep",
  ".keep"
])

export interface NodeIdentityOptions {
  readonly directory: string
  readonly nodeId: number
  /** Whether to lock the directory. False for an in-memory node, whose directory cannot be shared. */
  readonly lock: boolean
  readonly hasPeers?: boolean
  readonly holdsUpgrade?: boolean | undefined
  readonly startsMin?: number | undefined
  /**
   * The configured cluster id. A member stores the id in another file, so `cluster/ClusterBootstrap` checks it, or
   * `cluster/FormerMember` once the node runs alone.
   */
  readonly clusterId?: string | undefined
}

export class NodeIdentity extends Context.Service<
  NodeIdentity,
  NodeFile & {
    /** Whether this startup formatted the directory. */
    readonly fresh: boolean
    /** The directory's current format. `format` is the one that this startup found. */
    readonly directoryFormat: DirectoryFormat
    /**
     * Returns why this node no longer owns the directory, or undefined if it still does. Check it before acknowledging
     * a write.
     */
    readonly lockLost: () => string | undefined
  }
>()("chronik/NodeIdentity") {
  static readonly layer = (
    options: NodeIdentityOptions
  ): Layer.Layer<NodeIdentity, DirectoryLocked | LockImpossible | NodeFileRejected | DiskError, Disk> =>
    Layer.effect(NodeIdentity, make(options))
}

const NO_LOCK = { lost: () => undefined }

const make = Effect.fnUntraced(function* (options: NodeIdentityOptions) {
  const { directory, nodeId, lock, hasPeers = false, holdsUpgrade, startsMin } = options
  const disk = yield* Disk
  const fresh = yield* prepare(disk, directory)
  const claim = lock ? yield* lockDirectory(directory) : NO_LOCK
  const isOrWasMember = hasPeers || (yield* attemptDisk(() => disk.exists(disk.join(directory, CLUSTER_FILE))))
  const clusterId = isOrWasMember && !fresh ? undefined : options.clusterId
  const opened = yield* openNodeFile(directory, { nodeId, hasPeers, holdsUpgrade, clusterId, startsMin })
  const file = yield* finishMove(directory, opened)
  return { ...file, fresh, directoryFormat: yield* makeDirectoryFormat(directory, file), lockLost: claim.lost }
})

const whyNotEmpty = (entries: ReadonlyArray<string>): string => {
  if (entries.includes(SALVAGE_MARKER)) {
    return 'the file does not exist, because "chronik-effect salvage" did not finish. Run it again with a new --to.'
  }
  const isData = entries.some((name) => ["wal", "metadata", TOPICS_DIRECTORY, CHECKPOINT_FILE].includes(name))
  const advice = isData ? SALVAGE_ADVICE : "Give the broker an empty directory."
  return `the file does not exist, but the directory is not empty (${firstOf(entries, 3)}). ${advice}`
}

/** Creates the directory if necessary. Returns whether it still has to be formatted. */
const prepare = (disk: Disk["Service"], directory: string): Effect.Effect<boolean, NodeFileRejected | DiskError> =>
  Effect.suspend((): Effect.Effect<boolean, NodeFileRejected | DiskError> => {
    try {
      disk.makeDirectory(directory, 0o700)
      const entries = disk.list(directory)
      if (entries.includes(NODE_FILE)) {
        // Free space before locking, because locking writes a file.
        freeSpaceForStartup(disk, disk.join(directory, "wal"))
        return Effect.succeed(false)
      }
      const foreign = entries.filter((entry) => !ALLOWED_ENTRIES.has(entry))
      if (foreign.length === 0) return Effect.succeed(true)
      return Effect.fail(new NodeFileRejected({ path: disk.join(directory, NODE_FILE), reason: whyNotEmpty(foreign) }))
    } catch (error) {
      return error instanceof DiskError ? Effect.fail(error) : Effect.die(error)
    }
  })
