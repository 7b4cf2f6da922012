/**
 * `cluster.json` in the data directory of a node with peers: the cluster that it belongs to, and whom it began that cluster with.
 *
 * `{ clusterId, voters: [{ node, directoryId }] }`. Written once, before the node takes part in anything: whoever began a cluster must
 * begin with the same voters at each start, until the metadata log itself says who they are. `voters` is empty for a node that joined.
 *
 * `refused: true` is added when the cluster has taken another process, or another disk, for this node: a directory that says so is never
 * started again, since its next start would pass for the newest one. `removed: true` does the same where an operator has let the node go.
 * `recovering: true` is there while `cluster recover` changes the directory (`Recovery`), which is the only thing that replaces `clusterId`.
 */
import { Data, Effect, Schema } from "effect"
import { Disk, DiskError, readWhole, writeWhole } from "../io/Disk.ts"

const CLUSTER_FILE = "cluster.json"

const ClusterFileSchema = Schema.Struct({
  clusterId: Schema.String,
  voters: Schema.Array(Schema.Struct({ node: Schema.Int, directoryId: Schema.String })),
  refused: Schema.optionalKey(Schema.Boolean),
  removed: Schema.optionalKey(Schema.Boolean),
  recovering: Schema.optionalKey(Schema.Boolean)
})
export type ClusterFile = typeof ClusterFileSchema.Type

export class ClusterFileRefused extends Data.TaggedError("ClusterFileRefused")<{
  readonly path: string
  readonly recovering?: boolean
}> {
  override get message() {
    if (this.recovering === true) {
      return `${this.path} shows that "chronik-effect cluster recover --execute" was interrupted. Run it again, then start the node.`
    }
    return `${this.path} cannot be read. Restore it, or give the node an empty data directory: it then joins as a new one.`
  }
}

/** The cluster does not take this process or its data directory. */
export class NodeRefused extends Data.TaggedError("NodeRefused")<{ readonly directory: string }> {
  override get message() {
    return `The cluster does not take this node: another process runs under its id, or ${this.directory} is an older copy. Stop the one that should not be there, and give this node an empty data directory. If it was empty, set this machine's clock right and empty it again: a directory must be made at a later time of day than the one that it replaces.`
  }
}

/** An operator has let this node go. */
export class NodeRemoved extends Data.TaggedError("NodeRemoved")<{
  readonly directory: string
  readonly node: number
}> {
  override get message() {
    return `Node ${this.node} was removed from its cluster. To take it in again, run "chronik-effect cluster add-node ${this.node}" there and start it with another data directory than ${this.directory}.`
  }
}

const attempt = <A>(run: () => A): Effect.Effect<A, DiskError> =>
  Effect.try({
    try: run,
    catch: (error) => {
      if (error instanceof DiskError) return error
      throw error
    }
  })

/** Undefined: the directory was never part of a cluster with peers. */
export const loadClusterFile: (
  directory: string
) => Effect.Effect<ClusterFile | undefined, ClusterFileRefused | DiskError, Disk> = Effect.fnUntraced(function* (
  directory: string
) {
  const disk = yield* Disk
  const path = disk.join(directory, CLUSTER_FILE)
  if (!(yield* attempt(() => disk.exists(path)))) return undefined
  const text = new TextDecoder().decode(yield* attempt(() => readWhole(disk, path)))
  return yield* Effect.try({
    try: () => Schema.decodeUnknownSync(ClusterFileSchema)(JSON.parse(text)),
    catch: () => new ClusterFileRefused({ path })
  })
})

/** The same for a start, which fails if the file forbids it. */
export const readClusterFile: (
  directory: string,
  node: number
) => Effect.Effect<ClusterFile | undefined, ClusterFileRefused | NodeRefused | NodeRemoved | DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, node: number) {
    const file = yield* loadClusterFile(directory)
    if (file === undefined) return undefined
    if (file.recovering === true) {
      return yield* new ClusterFileRefused({ path: (yield* Disk).join(directory, CLUSTER_FILE), recovering: true })
    }
    if (file.removed === true) return yield* new NodeRemoved({ directory, node })
    return file.refused === true ? yield* new NodeRefused({ directory }) : file
  })

/** Durable when it completes. */
export const writeClusterFile: (directory: string, file: ClusterFile) => Effect.Effect<void, DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, file: ClusterFile) {
    const disk = yield* Disk
    const text = `${JSON.stringify(file, undefined, 2)}\n`
    yield* attempt(() => writeWhole(disk, directory, CLUSTER_FILE, new TextEncoder().encode(text)))
  })
