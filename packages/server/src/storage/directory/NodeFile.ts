/**
 * `node.json` in the data directory: who this directory belongs to.
 *
 * `{ format, clusterId, nodeId, directoryId, incarnation }`. The directory id is random, made when the directory is formatted;
 * the incarnation counts its starts and is on disk, one higher, before the node does anything that others can see. The file
 * is replaced as a whole, so that a crash leaves the old or the new one.
 *
 * A format that is older than this program's stays in the file until `Migration` has done its step.
 *
 * It deliberately never repairs: a file that cannot be read, or of an unknown format, or of another node is refused with a
 * sentence, since a directory that is taken for an empty one would forget what the node has promised.
 */
import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import { Data, Effect, Predicate, Random } from "effect"
import { Disk, DiskError, readWhole, writeWhole } from "../../io/Disk.ts"

/** What this program makes of every directory; `Migration` has the steps to it. */
export const FORMAT = 7
/** The oldest one that it opens. */
export const FORMAT_OLDEST = 2
export const NODE_FILE = "node.json"

export interface NodeFile {
  readonly format: number
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
  readonly incarnation: number
  /** The ID that the directory had before, while its damaged files are being moved aside (`DamagedFiles`). */
  readonly replaces?: string
}

export const MOVE_INTERRUPTED =
  "the node stopped while it moved damaged files aside. Start it with its --peer list, so that the cluster refills it."

export class NodeFileRefused extends Data.TaggedError("NodeFileRefused")<{
  readonly path: string
  readonly reason: string
}> {
  override get message() {
    return `The data directory cannot be used because of ${this.path}: ${this.reason}`
  }
}

export interface NodeIdentity {
  readonly nodeId: number
  /** Refused when the directory belongs to another cluster. Absent: the directory's own, or a new random one. */
  readonly clusterId?: string | undefined
  /**
   * Among peers: the starts of a new directory are counted from the seconds of the clock, so that a node that comes back with an
   * empty disk is newer than the process that had its id before.
   */
  readonly hasPeers?: boolean
}

/** No Schema: a node alone would load it for these five fields only, at each start. */
const isNodeFile = (json: unknown): json is NodeFile =>
  Predicate.isObject(json) &&
  [json.format, json.nodeId, json.incarnation].every(Number.isSafeInteger) &&
  [json.clusterId, json.directoryId].every(Predicate.isString)

/** Opens or formats the directory and begins a new incarnation. */
export const openNodeFile: (
  directory: string,
  identity: NodeIdentity
) => Effect.Effect<NodeFile, NodeFileRefused | DiskError, Disk> = Effect.fnUntraced(function* (
  directory: string,
  identity: NodeIdentity
) {
  const disk = yield* Disk
  const path = disk.join(directory, NODE_FILE)
  const exists = yield* tryDisk(() => {
    disk.makeDirectory(directory)
    return disk.exists(path)
  })
  const held = exists ? yield* readNodeFile(disk, path) : yield* formatted(identity)
  const reason = conflict(held, identity)
  if (reason !== undefined) return yield* new NodeFileRefused({ path, reason })
  const next = { ...held, incarnation: held.incarnation + 1 }
  yield* writeNodeFile(directory, next)
  return next
})

/** Replaces the file: a crash leaves the old or the new one. */
export const writeNodeFile: (directory: string, file: NodeFile) => Effect.Effect<void, DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, file: NodeFile) {
    const disk = yield* Disk
    const { format, clusterId, nodeId, directoryId, incarnation, replaces } = file
    const text = `${JSON.stringify({ format, clusterId, nodeId, directoryId, incarnation, replaces }, undefined, 2)}\n`
    yield* tryDisk(() => writeWhole(disk, directory, NODE_FILE, new TextEncoder().encode(text)))
  })

/** Makes the directory another disk of the same node. Its starts must count higher than those of the disk before. */
export const replaceNodeFile: (directory: string, old: NodeFile) => Effect.Effect<void, DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, old: NodeFile) {
    const next = yield* formatted({ nodeId: old.nodeId, clusterId: old.clusterId, hasPeers: true })
    const incarnation = Math.max(next.incarnation, old.incarnation)
    yield* writeNodeFile(directory, { ...next, incarnation, replaces: old.directoryId })
  })

/** Changes nothing. */
export const readNodeFile = Effect.fnUntraced(function* (disk: Disk["Service"], path: string) {
  const text = yield* tryDisk(() => new TextDecoder().decode(readWhole(disk, path)))
  const json = yield* Effect.try({
    try: (): unknown => JSON.parse(text),
    catch: () => new NodeFileRefused({ path, reason: "it is not JSON. Restore it, or format the directory anew." })
  })
  const format = typeof json === "object" && json !== null && "format" in json ? json.format : undefined
  if (typeof format === "number" && Number.isInteger(format) && !(format >= FORMAT_OLDEST && format <= FORMAT)) {
    const advice =
      format > FORMAT
        ? "A newer version has written it: start that one, or a later one"
        : "Start the version that wrote it, and copy the topics to a new directory with a client"
    const reason = `it has format ${format}, and this program knows formats ${FORMAT_OLDEST} to ${FORMAT}. ${advice}.`
    return yield* new NodeFileRefused({ path, reason })
  }
  if (!isNodeFile(json)) {
    return yield* new NodeFileRefused({ path, reason: "fields are missing. Restore it, or format the directory anew." })
  }
  return json
})

const formatted = Effect.fnUntraced(function* (identity: NodeIdentity) {
  const directoryId = yield* uuid
  const clusterId = identity.clusterId ?? (yield* uuid)
  const seconds = yield* Effect.clockWith((clock) =>
    Effect.succeed(Math.floor(clock.currentTimeMillisUnsafe() / 1_000))
  )
  const incarnation = identity.hasPeers === true ? seconds : 0
  return { format: FORMAT, clusterId, nodeId: identity.nodeId, directoryId, incarnation }
})

const uuid = Effect.gen(function* () {
  const bytes = new Uint8Array(16)
  for (let i = 0; i < bytes.length; i++) bytes[i] = yield* Random.nextIntBetween(0, 255)
  return makeUuid(bytes)
})

const conflict = (held: NodeFile, identity: NodeIdentity): string | undefined => {
  if (held.nodeId !== identity.nodeId) {
    return `the directory belongs to node ${held.nodeId}, and this is node ${identity.nodeId}. Give each node its own directory.`
  }
  if (held.replaces !== undefined && identity.hasPeers !== true) return MOVE_INTERRUPTED
  return clusterIdConflict(held.clusterId, identity.clusterId)
}

export const clusterIdConflict = (held: string, configured: string | undefined): string | undefined =>
  configured === undefined || configured === held
    ? undefined
    : `the directory belongs to cluster ${held}, and this node is set to cluster ${configured}. Set --cluster-id (CLUSTER_ID) to ${held}, or give the node an empty data directory.`

const tryDisk = <A>(run: () => A): Effect.Effect<A, DiskError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      if (error instanceof DiskError) return Effect.fail(error)
      throw error
    }
  })
