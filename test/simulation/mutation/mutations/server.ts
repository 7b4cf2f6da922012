/**
 * Mutations of the server's drivers and of the code between them and the state machines. The server simulator must
 * detect them.
 */

import type { Mutation } from "../Mutation.ts"
import { ADDRESS_MUTATIONS } from "./addresses.ts"
import { ADOPTION_MUTATIONS } from "./adoptions.ts"
import { SERVER_AGE_MUTATIONS } from "./age.ts"
import { AGE_MUTATIONS } from "./ages.ts"
import { ARCHIVE_MUTATIONS } from "./archives.ts"
import { DAMAGE_MUTATIONS } from "./damage.ts"
import { DAMAGED_ARCHIVE_MUTATIONS } from "./damagedArchives.ts"
import { DAMAGED_DIRECTORY_MUTATIONS } from "./damagedDirectories.ts"
import { DEFAULT_MUTATIONS } from "./defaults.ts"
import { defineMutation } from "./define.ts"
import { DISK_MUTATIONS } from "./disks.ts"
import { EXPIRY_MUTATIONS } from "./expiry.ts"
import { FORK_MUTATIONS } from "./forks.ts"
import { MOVER_MUTATIONS } from "./mover.ts"
import { OPERATOR_MUTATIONS } from "./operators.ts"
import { PAGE_MUTATIONS } from "./pages.ts"
import { PAUSE_MUTATIONS } from "./pauses.ts"
import { PROOF_MUTATIONS } from "./proofs.ts"
import { SERVER_REASSIGNMENT_MUTATIONS } from "./reassignments.ts"
import { RESTORE_MUTATIONS } from "./restores.ts"
import { SHARE_MUTATIONS } from "./shares.ts"
import { SLICE_MUTATIONS } from "./slices.ts"
import { SLOW_HOST_MUTATIONS } from "./slowHosts.ts"
import { STATUS_MUTATIONS } from "./status.ts"
import { STORAGE_MUTATIONS } from "./storage.ts"
import { THIN_LINK_MUTATIONS } from "./thinLinks.ts"
import { TIER_MUTATIONS } from "./tiers.ts"
import { TIMED_MUTATIONS } from "./timed.ts"
import { TRANSACTION_MUTATIONS } from "./transactions.ts"
import { UNRELIABLE_MUTATIONS } from "./unreliable.ts"
import { UPGRADE_MUTATIONS } from "./upgrades.ts"

const mutation: typeof defineMutation = (name, rule, file, ...rest) =>
  defineMutation(name, rule, `server/src/${file}`, ...rest)

/** A single node, because in a cluster two other disks would hide what one loses. */
const ALONE: Partial<Mutation> = {
  sets: [
    "voters=1",
    "observers=0",
    "bias=none",
    "faultEveryMs=300",
    "crashWeight=1",
    "brokenDiskWeight=0.3",
    "produceEveryMs=5"
  ]
}

/** Replicas are added after records were deleted, so they start at the leader's log start offset. */
const LATECOMERS: Partial<Mutation> = {
  sets: [
    "voters=3",
    "observers=1",
    "replicationFactor=3",
    "topics=1",
    "partitions=1",
    "producers=3",
    "idempotentShare=1",
    "tellers=0",
    "groupMembers=0",
    "deleteRecordsEveryMs=100",
    "reassignEveryMs=200"
  ]
}

export const SERVER_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a fiber crashes and is restarted, and no client notices",
    "supervision",
    "storage/cleaning/Retention.ts",
    "  if (!hasLimits(store) || store.identity.settings().isTiered) return false\n",
    '  if (store.logEndOffset > 20) throw new Error("planted")\n'
  ),
  mutation(
    "a node with an empty disk bootstraps its own cluster",
    "empty disks",
    "cluster/ClusterBootstrap.ts",
    '_tag: holds ? "Holds" : "Empty",',
    '_tag: "Empty",',
    { scene: "all disks are replaced by empty ones, one after the other" }
  ),
  mutation(
    "a block counts as durable when it is written",
    "durability",
    "storage/wal/WalCommitter.ts",
    "block.segment.file.datasync(commit.synced)",
    "block.segment.file.datasync(() => {}); afterCallback(() => commit.synced(undefined))",
    ALONE
  ),
  mutation(
    "a failed sync counts as successful",
    "full and failing disks",
    "storage/wal/WalCommitter.ts",
    'commit.state = commit.error === undefined ? "durable" : "failed"',
    'commit.state = "durable"',
    ALONE
  ),
  mutation(
    "records leave the log before their file is synced",
    "flushing",
    "storage/segment/SegmentsWriter.ts",
    "for (const { file } of this.#parts) yield* handles.inPool(file.logPath, (handle, done) => handle.datasync(done))",
    "",
    ALONE
  ),
  mutation(
    "the name of a new file is not synced",
    "flushing",
    "storage/segment/SegmentsWriter.ts",
    "if (this.#parts.some(({ before }) => before.size === 0)) yield* this.#segments.syncNames()",
    "",
    ALONE
  ),
  mutation(
    "a promise is forgotten by a restart",
    "restart",
    "replication/ReplicaWriter.ts",
    "promised: Math.max(store.manifest.state.promised, markers.at(-1)!.epoch)",
    "promised: markers.at(-1)!.epoch"
  ),
  mutation(
    "a restarted replica considers its whole log committed",
    "restart",
    "replication/ReplicaWriter.ts",
    "highWatermark: Math.max(logStartOffset, Math.min(store.manifest.state.highWatermark, logEndOffset))",
    "highWatermark: logEndOffset"
  ),
  mutation(
    "a follower learns nothing of producers",
    "idempotence",
    "replication/ReplicaWriter.ts",
    "if (producerId(data, 0) !== NO_PRODUCER_ID) {",
    "if (producerId(data, 0) < NO_PRODUCER_ID) {"
  ),
  mutation(
    "a reset log forgets its producers",
    "idempotence",
    "storage/log/PartitionStore.ts",
    "if (state !== undefined) this.producers.decode(state)",
    "",
    LATECOMERS
  ),
  mutation(
    "a write that finds space overtakes waiting writes",
    "write order",
    "replication/ReplicaWrites.ts",
    "if (this.#waiting.length === 0 && attempt()) return",
    "if (attempt()) return",
    { scene: "a follower that lacks more than fits into its WAL receives everything in order" }
  ),
  mutation(
    "requests keep waiting after their epoch ends",
    "failover",
    "replication/PartitionReplica.ts",
    "    state.failWaiters(ErrorCode.NOT_LEADER_OR_FOLLOWER)\n",
    "",
    { scene: "a produce request waiting at a deposed leader is rejected" }
  ),
  mutation(
    "a deletion is acknowledged when only the leader has applied it",
    "deletion",
    "replication/PartitionReplica.ts",
    "|| replica.heldStartOffset >= offset)",
    "|| replica.heldStartOffset >= -1)",
    { sets: ["deleteRecordsEveryMs=150", "reassignEveryMs=0"] }
  ),
  mutation(
    "a coordinator's failed write counts as written",
    "groups",
    "coordinator/DecisionWriter.ts",
    "if (outcome === ErrorCode.NONE) this.#onCommitted(part)",
    "if (outcome !== ErrorCode.MESSAGE_TOO_LARGE) this.#onCommitted(part)",
    { scene: "a commit that no other node has is not acknowledged" }
  ),
  mutation(
    "a coordinator serves before it has read its log",
    "groups",
    "coordinator/CoordinatorShard.ts",
    "if (decoded !== undefined) machine.load(decoded)",
    "if (decoded !== undefined && key === null) machine.load(decoded)"
  ),
  mutation(
    "an isolated coordinator returns its stale state",
    "groups",
    "coordinator/CoordinatorRuntime.ts",
    "if (partition?.isIsolated === true) {",
    "if (partition?.isIsolated === null) {",
    { scene: "a coordinator that was paused returns no stale offsets" }
  ),
  mutation(
    "a disk failure during startup goes unnoticed",
    "full and failing disks",
    "Cluster.ts",
    // A WAL failure reaches a starting node in two ways.
    "Effect.flatMap(failure, Effect.fail),\n        Effect.flatMap(\n          metadata.failure,",
    "Effect.flatMap(\n          Effect.never,",
    { scene: "a node whose disk fails during startup exits and is restarted" }
  ),
  mutation(
    "a log entry counts as durable after any disk completion",
    "metadata log",
    "metadata/RaftShell.ts",
    "while (count < this.#written.length && this.#written[count]!.endAddress <= durableAddress) count++",
    "while (count < this.#written.length && durableAddress > 0) count++",
    { scene: "an acknowledged change survives a power failure, even right after another change" }
  ),
  mutation(
    "entries that a snapshot replaced come back",
    "metadata log",
    "metadata/RaftShell.ts",
    "if (snapshot !== undefined && this.#entriesWritten === 0) {",
    "if (snapshot !== undefined && this.#entriesWritten < 0) {",
    { scene: "a node that received a snapshot continues from it, even after a restart" }
  ),
  mutation(
    "a vote is not copied to where it outlives its segment",
    "metadata log",
    "metadata/RaftShell.ts",
    `    return this.#putVote(this.#hardState, 0) < 0 ? "no-room" : "written"`,
    `    return "durable"`
  ),
  mutation(
    "an append request's buffer is released before it is sent",
    "memory",
    "replication/FollowerReads.ts",
    "  return { batches, bytes, release: read.leases.length === 0 ? undefined : () => release(read) }",
    "  release(read)\n  return { batches, bytes }",
    { scene: "a follower that lacks more than fits into its WAL receives everything in order" }
  ),
  mutation(
    "the directory of a partition that is gone stays",
    "topics and moves",
    "storage/log/PartitionStore.ts",
    "if (!isKept) context.garbage.remove(",
    'if (!isKept && edit._tag === "Drop") context.garbage.remove(',
    { scene: "the directory of a deleted topic is removed" }
  ),
  mutation(
    "no listener is notified when a leader's epoch is committed",
    "failover",
    "replication/PartitionReplica.ts",
    "    this.#parts.tookOver(this.partition, monotonicMicros() - this.#electedMicros)\n",
    "",
    { scene: "the next coordinator completes a committed transaction" }
  ),
  mutation(
    "delayed fetches are not woken by a commit",
    "readers",
    "replication/PartitionState.ts",
    "    this.readers?.moved(offset, this.watermarks.lastStableOffset, this.store.index)\n",
    "",
    { scene: "a delayed fetch completes as soon as records are committed" }
  ),
  mutation(
    "the first batch after a truncation is not written",
    "write order",
    "replication/ReplicaWriter.ts",
    "() => store.truncateTo(write.to.offset, write.to.epoch),",
    "() => {},",
    { scene: "records that only a deposed leader has are replaced by the next leader's" }
  ),
  mutation(
    "a stop does not wait for the leadership transfer",
    "stop",
    "cluster/BrokerLifecycle.ts",
    "return Deferred.await(controller.mayStop)",
    "return Effect.void",
    { scene: "a stopping node transfers leadership first" }
  ),
  mutation(
    "producer ids are allocated twice",
    "idempotence",
    "coordinator/ProducerIds.ts",
    "firstProducerId(store.image().clusterId) + result.first",
    "firstProducerId(store.image().clusterId)"
  ),
  mutation(
    "a change is acknowledged early before it is on any disk",
    "metadata log",
    "metadata/RaftShell.ts",
    "this.#early.push({ index: this.raft.lastIndex, term: this.raft.term, ticket })",
    "this.#ports.persisted(ticket)",
    { scene: "metadata.acks=leader waits for the controller's disk only" }
  ),
  mutation(
    "a change that is acknowledged early takes effect immediately",
    "metadata log",
    "metadata/MetadataState.ts",
    "const { result } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)",
    "const { result, image } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)\n    this.image = image.with({ offset: this.image.offset })",
    { scene: "a change that was acknowledged early and lost is applied nowhere" }
  ),
  mutation(
    "reads do not wait for changes that were acknowledged early",
    "metadata log",
    "metadata/RaftShell.ts",
    "      raft.announced(next.index)\n",
    "",
    { scene: "a change builds on one that was acknowledged early" }
  ),
  {
    name: "the log of an old incarnation is kept",
    rule: "moves",
    what: "the log of an old incarnation is kept",
    file: "packages/core/src/node/ReplicaPlacement.ts",
    find: "if (since < addedAt && (",
    replace: "if (since < 0 && (",
    seedsMax: 1,
    sets: [],
    scene: "a node whose removal is hidden by a snapshot resets its log"
  },
  ...ARCHIVE_MUTATIONS,
  ...DAMAGED_ARCHIVE_MUTATIONS,
  ...FORK_MUTATIONS,
  ...ADOPTION_MUTATIONS,
  ...PAGE_MUTATIONS,
  ...TIER_MUTATIONS,
  ...PROOF_MUTATIONS,
  ...DAMAGE_MUTATIONS,
  ...DAMAGED_DIRECTORY_MUTATIONS,
  ...DISK_MUTATIONS,
  ...OPERATOR_MUTATIONS,
  ...ADDRESS_MUTATIONS,
  ...SHARE_MUTATIONS,
  ...MOVER_MUTATIONS,
  ...SLICE_MUTATIONS,
  ...UNRELIABLE_MUTATIONS,
  ...TIMED_MUTATIONS,
  ...SLOW_HOST_MUTATIONS,
  ...PAUSE_MUTATIONS,
  ...THIN_LINK_MUTATIONS,
  ...STATUS_MUTATIONS,
  ...UPGRADE_MUTATIONS,
  ...DEFAULT_MUTATIONS,
  ...AGE_MUTATIONS,
  ...EXPIRY_MUTATIONS,
  ...SERVER_AGE_MUTATIONS,
  ...STORAGE_MUTATIONS,
  ...RESTORE_MUTATIONS,
  ...SERVER_REASSIGNMENT_MUTATIONS,
  ...TRANSACTION_MUTATIONS
]
