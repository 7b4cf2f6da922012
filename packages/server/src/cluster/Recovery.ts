/**
 * The `cluster recover` command: turns the data directory of a stopped node into a single-node cluster
 * (`core/metadata/SoleSurvivor`).
 *
 * It writes one metadata snapshot at an offset beyond every log entry, and touches neither the WAL nor any partition.
 * The cluster gets a new id, so that its former members fail the handshake. The command sets a flag in `cluster.json`
 * first and clears it last. After a crash in between, the flag keeps the node from starting until the command has run
 * again.
 */
import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import { type BrokerImage, emptyImage, FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { decodeSnapshot, encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import {
  type RecoveryReport,
  soleSurvivorImage,
  survivingPartitions
} from "@chronik-effect/core/metadata/SoleSurvivor.ts"
import { replayAll } from "@chronik-effect/core/node/KnownHistory.ts"
import { decodeConfiguration } from "@chronik-effect/core/raft/ConfigurationCodec.ts"
import { EntryKind } from "@chronik-effect/core/raft/Entry.ts"
import type { Geometry } from "@chronik-effect/core/wal/Block.ts"
import { lockDirectory } from "@chronik-effect/platform/files/DirectoryLock.ts"
import { Data, Effect, Random } from "effect"
import { attemptDisk, Disk, DiskError } from "../io/disk/Disk.ts"
import * as DiskNode from "../io/disk/DiskNode.ts"
import { recoverLog } from "../metadata/RaftRecovery.ts"
import * as SnapshotFile from "../metadata/SnapshotFile.ts"
import { MOVE_INTERRUPTED, markFormat, NODE_FILE, readNodeFile } from "../storage/directory/NodeFile.ts"
import { obsoleteDamageCheck } from "../storage/manifest/ObsoleteDamage.ts"
import { WalCorrupt, type WalRecordVisitor } from "../storage/wal/Wal.ts"
import { GEOMETRY } from "../storage/wal/WalLayer.ts"
import { visitMetadata } from "../storage/wal/WalRecovery.ts"
import { type ClusterFile, loadClusterFile, writeClusterFile } from "./ClusterFile.ts"

export class RecoveryRejected extends Data.TaggedError("RecoveryRefused")<{ readonly message: string }> {}

export interface RecoveryOptions {
  readonly directory: string
  /** Whether to change the directory. If false, the command only reports what it would do. */
  readonly execute: boolean
  readonly geometry?: Geometry
  /** Receives the other nodes of the cluster, before anything is changed. A failure ends the recovery. */
  readonly reviewOthers?: (others: ReadonlyArray<BrokerImage>) => Effect.Effect<void, { readonly message: string }>
}

/** Recovers the directory. The caller must hold the directory lock. */
export const recover = Effect.fnUntraced(function* (options: RecoveryOptions) {
  const { directory, execute } = options
  const disk = yield* Disk
  const identity = yield* readNodeFile(disk, disk.join(directory, NODE_FILE))
  if (identity.replaces !== undefined) {
    return yield* new RecoveryRejected({ message: `${directory} cannot be recovered: ${MOVE_INTERRUPTED}` })
  }
  const self = { node: identity.nodeId, directoryId: identity.directoryId }
  // A node that started out standalone has no cluster file, even if peers were added later.
  const file = (yield* loadClusterFile(directory)) ?? { clusterId: identity.clusterId, voters: [self] }
  const files = SnapshotFile.make(disk, disk.join(directory, "metadata"))
  const { image, members, endOffset, term } = yield* readMetadata(options, files, file)
  const others = new Set([...members.map(({ node }) => node), ...image.brokers.keys()])
  others.delete(self.node)
  const partitions = survivingPartitions(image, self)
  const report = {
    node: self.node,
    clusterId: file.clusterId,
    removedNodes: [...others].sort((a, b) => a - b),
    partitions
  }
  const hasBlockingFlag = "recovering" in file || "refused" in file || "removed" in file
  const isAlone = others.size === 0 && partitions.every(({ state }) => state === "only-replica")
  if (isAlone && !hasBlockingFlag) return { ...report, outcome: "unchanged" } satisfies RecoveryReport
  yield* options.reviewOthers?.([...image.brokers.values()].filter(({ nodeId }) => others.has(nodeId))) ?? Effect.void
  if (!execute) return { ...report, outcome: "planned" } satisfies RecoveryReport
  const random = yield* Effect.replicateEffect(Random.nextIntBetween(0, 255), 16)
  const next = { clusterId: makeUuid(Uint8Array.from(random)), voters: [self] }
  const payload = encodeSnapshot(soleSurvivorImage(image, self, next.clusterId, endOffset + 1))
  yield* markFormat(directory, FORMAT_BASE)
  yield* writeClusterFile(directory, { ...file, recovering: true })
  yield* files.save({ endOffset: endOffset + 1, term, configuration: { voters: [self], learners: [] }, payload })
  yield* writeClusterFile(directory, next)
  return { ...report, clusterId: next.clusterId, outcome: "recovered" } satisfies RecoveryReport
})

/**
 * Replays the whole metadata log, including the last entries, which the cluster may have committed without this node
 * learning of it.
 */
const readMetadata = Effect.fnUntraced(function* (
  { directory, geometry = GEOMETRY }: RecoveryOptions,
  files: SnapshotFile.SnapshotFiles,
  { clusterId, voters }: ClusterFile
) {
  const disk = yield* Disk
  const isObsolete = yield* obsoleteDamageCheck(directory)
  const metadata = (visit: WalRecordVisitor) =>
    visitMetadata(disk, disk.join(directory, "wal"), geometry, visit, isObsolete)
  const bootstrap = { voters, learners: [] }
  const log = yield* Effect.catchDefect(
    recoverLog({ recovered: { metadata } }, files, { bootstrap, isAlone: false }),
    (error) => (error instanceof WalCorrupt || error instanceof DiskError ? Effect.fail(error) : Effect.die(error))
  )
  const { snapshot, entries } = log.recovered
  const firstIndex = (snapshot?.index ?? 0) + 1
  const base = snapshot === undefined ? emptyImage(clusterId) : decodeSnapshot(snapshot.payload)
  // Use the oldest term. The vote for a later term may not be synced yet, and if a power failure lost it, the
  // snapshot's term would be ahead of the last vote. An old term is safe, because no former member will see it.
  const term = snapshot?.term ?? entries[0]?.term
  if (term === undefined) {
    return yield* new RecoveryRejected({ message: `${directory} holds no metadata, so there is nothing to recover.` })
  }
  const lastConfigurationEntry = entries.findLast(({ kind }) => kind === EntryKind.Configuration)
  const configuration =
    (lastConfigurationEntry && decodeConfiguration(lastConfigurationEntry.payload)) ??
    snapshot?.configuration ??
    bootstrap
  return {
    image: replayAll(base, (index) => entries[index - firstIndex]),
    members: [...configuration.voters, ...configuration.learners],
    endOffset: firstIndex + entries.length,
    term
  }
})

/** Recovers a directory on the local disk. Fails if another process is using it. */
export const recoverDirectory = (options: RecoveryOptions) =>
  Effect.gen(function* () {
    const disk = yield* Disk
    const { directory } = options
    if (!(yield* attemptDisk(() => disk.exists(disk.join(directory, NODE_FILE))))) {
      return yield* new RecoveryRejected({ message: `${directory} is not a data directory: it has no ${NODE_FILE}.` })
    }
    yield* lockDirectory(directory)
    const report: RecoveryReport = yield* recover(options)
    return report
  }).pipe(Effect.scoped, Effect.provide(DiskNode.layer))
