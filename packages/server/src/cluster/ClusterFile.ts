/**
 * `cluster.json`, the file in which a node with peers records its cluster id and the cluster's initial voters.
 *
 * The format is `{ clusterId, voters: [{ node, directoryId }] }`. The file is written before the node takes part in the
 * cluster, because a node that created the cluster must start with the same voters every time, until the metadata log
 * itself lists them. `voters` is empty on a node that joined later.
 *
 * Three flags prevent the node from starting:
 * - `refused: true`: the directory is an outdated copy of another directory of this node. The flag is permanent.
 *   Otherwise the next start from this directory would look like the newest run of the node.
 * - `removed: true`: an operator has removed the node. This flag is permanent too.
 * - `recovering: true`: `cluster recover` is changing the directory (`Recovery`). That command replaces
 *   `clusterId`.
 */
import { isText, listOf, oneOf, optional, structOf } from "@chronik-effect/core/base/Shape.ts"
import { jsonOf } from "@chronik-effect/core/metadata/Variable.ts"
import type { Member } from "@chronik-effect/core/raft/Entry.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Data, Effect } from "effect"
import { attemptDisk, Disk, type DiskError, readWhole, writeWhole } from "../io/disk/Disk.ts"
import { CLUSTER_FILE, SALVAGE_REPORT } from "../storage/directory/Entries.ts"
import { Wal } from "../storage/wal/Wal.ts"

export interface ClusterFile {
  readonly clusterId: string
  readonly voters: ReadonlyArray<Member>
  readonly refused?: boolean
  readonly removed?: boolean
  readonly recovering?: boolean
}

const isFlag = optional(oneOf(true, false))
const isNodeId = (value: unknown): value is number => Number.isSafeInteger(value)
/** A standalone node reads the file too, and must start without loading `Schema`. */
const CODEC = jsonOf(
  structOf<ClusterFile>({
    clusterId: isText,
    voters: listOf(structOf<Member>({ node: isNodeId, directoryId: isText })),
    refused: isFlag,
    removed: isFlag,
    recovering: isFlag
  })
)

export class ClusterFileRejected extends Data.TaggedError("ClusterFileRefused")<{
  readonly path: string
  readonly recovering?: boolean
}> {
  override get message() {
    if (this.recovering === true) {
      return `${this.path} shows that "chronik-effect cluster recover --execute" was interrupted. Run it again, then start the node.`
    }
    return (
      `Cannot read ${this.path}. Restore it. Otherwise keep this directory, and start the node on a new one: the ` +
      "cluster accepts that only if other nodes have its records."
    )
  }
}

/** The cluster has rejected this process or its data directory. */
export class NodeRejected extends Data.TaggedError("NodeRefused")<{ readonly directory: string }> {
  override get message() {
    return (
      `The cluster rejected this node: ${this.directory} is an outdated copy of its data directory, or another process ` +
      "is running on a copy of it. Start the node on the directory that it last used. If that one is lost, keep this " +
      'copy and start the node on a new directory. "chronik-effect salvage" reads the records in this copy.'
    )
  }
}

/** An operator has removed this node from the cluster. */
export class NodeRemoved extends Data.TaggedError("NodeRemoved")<{
  readonly directory: string
  readonly node: number
}> {
  override get message() {
    return (
      `Node ${this.node} was removed from its cluster. To add it again, run "${command("chronik-effect cluster add-node", this.node)}" ` +
      `against the cluster, and start the node with a data directory other than ${this.directory}.`
    )
  }
}

/** Reads the file. Returns undefined if the directory was never part of a cluster with peers. */
export const loadClusterFile: (
  directory: string
) => Effect.Effect<ClusterFile | undefined, ClusterFileRejected | DiskError, Disk> = Effect.fnUntraced(function* (
  directory: string
) {
  const disk = yield* Disk
  const path = disk.join(directory, CLUSTER_FILE)
  if (!(yield* attemptDisk(() => disk.exists(path)))) return undefined
  const text = new TextDecoder().decode(yield* attemptDisk(() => readWhole(disk, path)))
  return CODEC.decode(text) ?? (yield* new ClusterFileRejected({ path }))
})

/** Reads the file at startup. Fails if one of its flags prevents the node from starting. */
export const readClusterFile: (
  directory: string,
  node: number
) => Effect.Effect<ClusterFile | undefined, ClusterFileRejected | NodeRejected | NodeRemoved | DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, node: number) {
    const file = yield* loadClusterFile(directory)
    if (file === undefined) return undefined
    if (file.recovering === true) {
      return yield* new ClusterFileRejected({ path: (yield* Disk).join(directory, CLUSTER_FILE), recovering: true })
    }
    if (file.removed === true) return yield* new NodeRemoved({ directory, node })
    return file.refused === true ? yield* new NodeRejected({ directory }) : file
  })

/** Writes the file durably. */
export const writeClusterFile: (directory: string, file: ClusterFile) => Effect.Effect<void, DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, file: ClusterFile) {
    const disk = yield* Disk
    const text = `${JSON.stringify(file, undefined, 2)}\n`
    yield* attemptDisk(() => writeWhole(disk, directory, CLUSTER_FILE, new TextEncoder().encode(text)))
  })

/** Returns whether `salvage` wrote the directory. It leaves no cluster file, and its metadata is only in a snapshot. */
export const isSalvaged = (directory: string): Effect.Effect<boolean, DiskError, Disk> =>
  Disk.use((disk) => attemptDisk(() => disk.exists(disk.join(directory, SALVAGE_REPORT))))

/** Whether this startup found an entry or a vote of the metadata log in the WAL. */
export const holdsMetadata: Effect.Effect<boolean, never, Wal> = Effect.map(Wal, (wal) => {
  let holds = false
  wal.recovered.metadata((kind) => {
    holds ||= kind === WalRecordKind.Metadata || kind === WalRecordKind.Vote
  })
  return holds
})
