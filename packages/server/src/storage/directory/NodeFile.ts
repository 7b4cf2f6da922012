/**
 * `node.json` identifies the node and cluster that a data directory belongs to.
 *
 * It contains `{ format, clusterId, nodeId, directoryId, incarnation }`. The directory id is generated randomly when
 * the directory is formatted. The incarnation counts startups, and is incremented on disk before the node does anything
 * externally visible. The file is replaced atomically, so a crash leaves either the old or the new version.
 *
 * An upgrade sets `format` before it writes anything new, so that a release without that format rejects the directory. That happens when
 * the cluster raises its format (`DirectoryFormat`). A directory below `FORMAT_UNRAISED` is converted at startup instead: its
 * number moves to `upgradingFrom`, where `Migration` counts it up and finally removes it.
 *
 * This module deliberately never repairs the file. It rejects a file that is unreadable, has an unknown format or
 * belongs to another node. Treating the directory as empty instead would make the node forget the leader epochs that it
 * has promised to honor.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import { FORMATS, newestOf } from "@chronik-effect/core/metadata/Formats.ts"
import { FORMAT_BASE, FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Data, Effect, Predicate, Random } from "effect"
import { Release } from "../../config/Release.ts"
import { Disk, DiskError, readWhole, writeWhole } from "../../io/disk/Disk.ts"
import { SALVAGE_ADVICE } from "./SalvageAdvice.ts"

/** The newest format that this release can open. It writes the one that the cluster uses. */
export const FORMAT: number = newestOf(FORMATS).format
/** The oldest format that this version can open. */
export const FORMAT_OLDEST = 2
export const NODE_FILE = "node.json"

export interface NodeFile {
  readonly format: number
  /** The format from which the next migration step starts, while an upgrade is unfinished. */
  readonly upgradingFrom?: number | undefined
  /** The format at which an operator has held an upgrade. */
  readonly heldAt?: number | undefined
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
  readonly incarnation: number
  /** The directory's previous ID, set while its damaged files are being moved aside (`DamagedFiles`). */
  readonly replaces?: string
}

export const MOVE_INTERRUPTED =
  "the node stopped while moving damaged files aside. Start it with its --peer list, so that it is rebuilt " +
  "from the cluster."

export class NodeFileRejected extends Data.TaggedError("NodeFileRefused")<{
  readonly path: string
  readonly reason: string
}> {
  override get message() {
    return `The data directory cannot be used because of ${this.path}: ${this.reason}`
  }
}

export interface NodeIdentity {
  readonly nodeId: number
  /**
   * The expected cluster id. A directory of another cluster is rejected. Defaults to the directory's id, or to a new
   * random id.
   */
  readonly clusterId?: string | undefined
  /** Whether the node is in a cluster. */
  readonly hasPeers?: boolean
  /** Sets or removes the hold on an upgrade. By default, a stored hold stays. */
  readonly holdsUpgrade?: boolean | undefined
  /** A start count to exceed, so that this process is newer than the one that last ran on another directory. */
  readonly startsMin?: number | undefined
}

/**
 * Validates the fields without Effect's `Schema`, which a standalone node would otherwise load on every startup only
 * for these five fields.
 */
const isNodeFile = (json: unknown): json is NodeFile =>
  Predicate.isObject(json) &&
  [json.format, json.upgradingFrom ?? 0, json.nodeId, json.incarnation].every(Number.isSafeInteger) &&
  [json.clusterId, json.directoryId].every(Predicate.isString)

/** Opens or formats the directory and starts a new incarnation. */
export const openNodeFile: (
  directory: string,
  identity: NodeIdentity
) => Effect.Effect<NodeFile, NodeFileRejected | DiskError, Disk> = Effect.fnUntraced(function* (
  directory: string,
  identity: NodeIdentity
) {
  const disk = yield* Disk
  const path = disk.join(directory, NODE_FILE)
  const exists = yield* tryDisk(() => {
    disk.makeDirectory(directory)
    return disk.exists(path)
  })
  const stored: NodeFile = exists ? yield* readNodeFile(disk, path) : yield* newNodeFile(identity, FORMAT_BASE)
  const reason = identityConflict(stored, identity)
  if (reason !== undefined) return yield* new NodeFileRejected({ path, reason })
  const isHeld = stored.format < (yield* newestFormat) && (identity.holdsUpgrade ?? stored.heldAt === stored.format)
  const heldAt = isHeld ? stored.format : undefined
  const next = { ...stored, heldAt, incarnation: Math.max(stored.incarnation, identity.startsMin ?? 0) + 1 }
  yield* writeNodeFile(directory, next)
  return next
})

const write = (disk: Disk["Service"], directory: string, file: NodeFile): void => {
  const { format, upgradingFrom, heldAt, clusterId, nodeId, directoryId, incarnation, replaces } = file
  const fields = { format, upgradingFrom, heldAt, clusterId, nodeId, directoryId, incarnation, replaces }
  writeWhole(disk, directory, NODE_FILE, new TextEncoder().encode(`${JSON.stringify(fields, undefined, 2)}\n`))
}

/** Replaces the file atomically. */
export const writeNodeFile = (directory: string, file: NodeFile): Effect.Effect<void, DiskError, Disk> =>
  Effect.flatMap(Disk, (disk) => tryDisk(() => write(disk, directory, file)))

/** Returns the format from which the next migration step starts. It is at least `FORMAT_UNRAISED` if no step is left. */
export const reachedFormat = (file: NodeFile): number => file.upgradingFrom ?? file.format

/** Changes the file of a running node. It has several writers, so this reads and writes it without suspending. */
export const editNodeFile = (
  directory: string,
  edit: (file: NodeFile) => NodeFile
): Effect.Effect<void, DiskError, Disk> =>
  Effect.flatMap(Disk, (disk) =>
    tryDisk(() => {
      const file: unknown = JSON.parse(new TextDecoder().decode(readWhole(disk, disk.join(directory, NODE_FILE))))
      assert(isNodeFile(file), "node.json must stay valid while its node runs")
      write(disk, directory, edit(file))
    })
  )

/** Makes the releases before `format` reject the directory, and records that the migration steps below `reached` are done. */
export const markFormat = (directory: string, format: number, reached?: number): Effect.Effect<void, DiskError, Disk> =>
  editNodeFile(directory, (file) => {
    const from = reached ?? reachedFormat(file)
    const upgradingFrom = from < FORMAT_UNRAISED ? from : undefined
    return { ...file, format: Math.max(file.format, format), upgradingFrom }
  })

/**
 * Gives the directory a new identity, as if the node had a new disk. The incarnation never decreases, so later startups
 * are newer than any under the old identity.
 */
export const replaceNodeFile: (directory: string, old: NodeFile) => Effect.Effect<void, DiskError, Disk> =
  Effect.fnUntraced(function* (directory: string, old: NodeFile) {
    const next = yield* newNodeFile({ nodeId: old.nodeId, clusterId: old.clusterId }, Math.max(old.format, FORMAT_BASE))
    const { heldAt, incarnation, directoryId: replaces } = old
    yield* writeNodeFile(directory, { ...next, heldAt, incarnation, replaces })
  })

/** Reads and validates the file without changing anything. */
export const readNodeFile = Effect.fnUntraced(function* (disk: Disk["Service"], path: string) {
  const text = yield* tryDisk(() => new TextDecoder().decode(readWhole(disk, path)))
  const json = yield* Effect.try({
    try: (): unknown => JSON.parse(text),
    catch: () => new NodeFileRejected({ path, reason: `it is not valid JSON. ${SALVAGE_ADVICE}` })
  })
  const format = typeof json === "object" && json !== null && "format" in json ? json.format : undefined
  const newest = yield* newestFormat
  if (typeof format === "number" && Number.isInteger(format) && !(format >= FORMAT_OLDEST && format <= newest)) {
    const advice =
      format > newest
        ? "A newer version wrote it: run that version or a later one"
        : "Run the version that wrote it, and use a client to copy the topics to a new directory"
    const reason = `it has format ${format}, but this version supports formats ${FORMAT_OLDEST} to ${newest}. ${advice}.`
    return yield* new NodeFileRejected({ path, reason })
  }
  if (!isNodeFile(json)) {
    return yield* new NodeFileRejected({
      path,
      reason: `required fields are missing. ${SALVAGE_ADVICE}`
    })
  }
  return json
})

const newestFormat: Effect.Effect<number> = Effect.map(Release, ({ formats }) => newestOf(formats).format)

const newNodeFile = Effect.fnUntraced(function* (identity: NodeIdentity, format: number) {
  const directoryId = yield* uuid
  const clusterId = identity.clusterId ?? (yield* uuid)
  return { format, clusterId, nodeId: identity.nodeId, directoryId, incarnation: 0 }
})

const uuid = Effect.gen(function* () {
  const bytes = new Uint8Array(16)
  for (let i = 0; i < bytes.length; i++) bytes[i] = yield* Random.nextIntBetween(0, 255)
  return makeUuid(bytes)
})

const identityConflict = (stored: NodeFile, identity: NodeIdentity): string | undefined => {
  if (stored.nodeId !== identity.nodeId) {
    return (
      `the directory belongs to node ${stored.nodeId}, but this is node ${identity.nodeId}. Give each node its own ` +
      "directory."
    )
  }
  if (stored.replaces !== undefined && identity.hasPeers !== true) return MOVE_INTERRUPTED
  // A directory with a stored hold may be that of the previous release, which can still open it after the conversion.
  if (identity.holdsUpgrade && stored.format < FORMAT_BASE && stored.heldAt === undefined) {
    return (
      `it has format ${stored.format}, and --hold-upgrade can keep only format ${FORMAT_BASE} or later. The data is ` +
      "unchanged. If you may want to go back, copy the directory. Then start this release without --hold-upgrade. " +
      "If other nodes run version 0.1.0, stop them all first."
    )
  }
  return clusterIdConflict(stored.clusterId, identity.clusterId)
}

export const clusterIdConflict = (stored: string, configured: string | undefined): string | undefined =>
  configured === undefined || configured === stored
    ? undefined
    : `the directory belongs to cluster ${stored}, but this node is configured for cluster ${configured}. Set ` +
      `--cluster-id (CLUSTER_ID) to ${stored}, or check --data-dir.`

const tryDisk = <A>(run: () => A): Effect.Effect<A, DiskError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(run())
    } catch (error) {
      if (error instanceof DiskError) return Effect.fail(error)
      throw error
    }
  })
