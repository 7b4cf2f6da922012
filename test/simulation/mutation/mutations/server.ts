/** Bugs of the server's shells and of what stands between them and the machines: sought in runs of the server's own layers. */

import type { Mutation } from "../Mutation.ts"
import { DAMAGE_MUTATIONS } from "./damage.ts"
import { DAMAGED_DIRECTORY_MUTATIONS } from "./damagedDirectories.ts"
import { defineMutation } from "./define.ts"
import { DISK_MUTATIONS } from "./disks.ts"
import { SERVER_MOVE_MUTATIONS } from "./moves.ts"
import { RESTORE_MUTATIONS } from "./restores.ts"
import { STATUS_MUTATIONS } from "./status.ts"
import { TRANSACTION_MUTATIONS } from "./transactions.ts"

const SERVER = "packages/server/src"

const mutation: typeof defineMutation = (name, rule, file, ...rest) =>
  defineMutation(name, rule, `server/src/${file}`, ...rest)

/** What one disk forgets, two others know. */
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

/** Replicas that come, and records that go before they do: new ones begin where the leader's log does. */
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

/** One disk is lost, early enough for much to go wrong while it is filled. */
const WIPED: Partial<Mutation> = {
  sets: ["voters=3", "replicationFactor=3", "reassignEveryMs=0", "faultEveryMs=700", "wipeWeight=2", "wipesMax=1"]
}

export const SERVER_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a fiber dies and is started again, and no client notices",
    "supervision",
    "storage/cleaning/Retention.ts",
    "  if (!hasLimits(store)) return false\n",
    '  if (store.logEndOffset > 20) throw new Error("planted")\n'
  ),
  mutation(
    "a node with an empty disk begins a cluster of its own",
    "empty disks",
    "cluster/Formation.ts",
    '_tag: holds ? "Holds" : "Empty",',
    '_tag: "Empty",',
    WIPED
  ),
  mutation(
    "a block counts as durable when it is written",
    "durability",
    "storage/wal/WalCommitter.ts",
    `      if (flight.state === "syncing") return
`,
    "",
    ALONE
  ),
  mutation(
    "a sync that failed counts as one that did not",
    "full and failing disks",
    "storage/wal/WalCommitter.ts",
    `flight.state = flight.error === undefined ? "durable" : "failed"`,
    `flight.state = "durable"`,
    ALONE
  ),
  mutation(
    "records leave the log before their file is synced",
    "settling",
    "storage/settling/SettlerSync.ts",
    "  yield* syncFiles(context, [...writer.files, ...segments.unsynced])\n  segments.unsynced.clear()",
    "  segments.unsynced.clear()",
    ALONE
  ),
  mutation(
    "the name of a new file is not synced",
    "settling",
    "storage/settling/SettlerSync.ts",
    "if (writer.filesCreated || segments.namesUnsynced || !segments.namesRecovered) yield* syncNames(store)",
    "",
    ALONE
  ),
  mutation(
    "a promise is forgotten by a restart",
    "restart",
    "replication/PartitionReplica.ts",
    "promised: Math.max(store.promised, markers.at(-1)!.epoch)",
    "promised: markers.at(-1)!.epoch"
  ),
  mutation(
    "a restarted replica takes all it has for committed",
    "restart",
    "replication/PartitionReplica.ts",
    "highWatermark: Math.max(logStartOffset, Math.min(store.notedHighWatermark, logEndOffset))",
    "highWatermark: logEndOffset"
  ),
  mutation(
    "a follower learns nothing of producers",
    "idempotence",
    "replication/PartitionReplica.ts",
    "if (producerId(data, 0) !== NO_PRODUCER_ID) {",
    "if (producerId(data, 0) < NO_PRODUCER_ID) {"
  ),
  mutation(
    "a log that begins anew forgets its producers",
    "idempotence",
    "replication/PartitionReplica.ts",
    "if (state !== undefined) {",
    "if (state?.length === 0) {",
    LATECOMERS
  ),
  mutation(
    "a write that finds room overtakes those that wait",
    "order of writes",
    "replication/ReplicaWrites.ts",
    "if (this.#waiting.length === 0 && attempt()) return",
    "if (attempt()) return",
    { scene: "a follower that lacks more than its log has room for gets it whole and in order" }
  ),
  mutation(
    "who waits in an epoch that ends goes on waiting",
    "fail-over",
    "replication/Partition.ts",
    "    this.#waiters.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)\n",
    "",
    { scene: "a produce that waits at a deposed leader is refused" }
  ),
  mutation(
    "records are deleted on the leader only when that is answered",
    "deletion",
    "replication/Partition.ts",
    "if (replica.heldStartOffset >= offset) return",
    "if (replica.heldStartOffset >= -1) return",
    { sets: ["deleteRecordsEveryMs=150", "reassignEveryMs=0"] }
  ),
  mutation(
    "what a coordinator could not write counts as written",
    "groups",
    "coordinator/CoordinatorShard.ts",
    "if (outcome === ErrorCode.NONE) this.#committed(machine, part)",
    "if (outcome !== ErrorCode.MESSAGE_TOO_LARGE) this.#committed(machine, part)",
    { scene: "a commit that no other node has is not acknowledged" }
  ),
  mutation(
    "a coordinator serves before it has read its log",
    "groups",
    "coordinator/CoordinatorShard.ts",
    "        else machine.load(decoded)",
    "        else if (this.skipped < 0) machine.load(decoded)"
  ),
  mutation(
    "a coordinator that is out of reach of the others tells what it knows",
    "groups",
    "coordinator/CoordinatorRuntime.ts",
    "if (partition?.isCutOff === true) {",
    "if (partition?.isCutOff === null) {",
    { scene: "a coordinator that slept tells no old offsets" }
  ),
  mutation(
    "a disk that fails while a node starts is noticed by nobody",
    "full and failing disks",
    "Cluster.ts",
    // The log's failure reaches a start by two ways.
    "Effect.flatMap(failure, Effect.fail),\n        Effect.flatMap(\n          metadata.failure,",
    "Effect.flatMap(\n          Effect.never,",
    { scene: "a node whose disk fails while it starts ends, and whoever watches over it starts it again" }
  ),
  mutation(
    "a log entry counts as durable with any news of the disk",
    "metadata log",
    "metadata/RaftShell.ts",
    "while (count < this.#written.length && this.#written[count]!.endAddress <= durableAddress) count++",
    "while (count < this.#written.length && durableAddress > 0) count++",
    { scene: "a change that is answered survives a power cut, also right behind another one" }
  ),
  mutation(
    "what a snapshot has replaced comes back",
    "metadata log",
    "metadata/RaftShell.ts",
    "if (snapshot !== undefined && this.#entriesWritten === 0) {",
    "if (snapshot !== undefined && this.#entriesWritten < 0) {",
    { scene: "a node that was given a snapshot goes on from it, also after a restart" }
  ),
  mutation(
    "a vote is not copied to where it outlives its segment",
    "metadata log",
    "metadata/RaftShell.ts",
    `    return this.#putVote(this.#hardState, 0) < 0 ? "no-room" : "written"`,
    `    return "durable"`
  ),
  mutation(
    "memory that a frame is sent from is given back at once",
    "memory",
    "replication/PartitionReplica.ts",
    "  return { batches, bytes, release: read.leases.length === 0 ? undefined : () => release(read) }",
    "  release(read)\n  return { batches, bytes }",
    { scene: "a follower that lacks more than its log has room for gets it whole and in order" }
  ),
  mutation(
    "the directory of a partition that is gone stays",
    "topics and moves",
    "storage/log/DroppedLogs.ts",
    "if (droppedAt === undefined) removeDirectory(context, name, delayMs)",
    "if (droppedAt === undefined) return",
    { scene: "the directory of a deleted topic goes" }
  ),
  mutation(
    "nobody is told when a leader's epoch is committed",
    "fail-over",
    "replication/Partition.ts",
    "    this.wakeReaders()\n    this.onLeadership()\n",
    "    this.wakeReaders()\n",
    { scene: "a committed transaction is brought to its end by the next coordinator" }
  ),
  mutation(
    "parked readers are not woken by what is committed",
    "readers",
    "replication/Partition.ts",
    "    this.#readers?.moved(offset, this.watermarks.lastStableOffset, this.store.index)\n",
    "",
    { scene: "a reader that waits is told at once of what is committed" }
  ),
  mutation(
    "the first batch behind a cut is not written",
    "order of writes",
    "replication/PartitionReplica.ts",
    "return () => this.#truncate(write.to) && store.mark(sequence)",
    "return () => store.mark(sequence)",
    { scene: "what only a deposed leader has gives way to what the next one wrote" }
  ),
  mutation(
    "a stop forgets to hand over and to wait",
    "stop",
    "cluster/NodeLife.ts",
    "return Deferred.await(life.mayStop)",
    "return Effect.void",
    { scene: "a node that stops hands over first" }
  ),
  mutation(
    "ids of producers are given out twice",
    "idempotence",
    "coordinator/ProducerIds.ts",
    "firstProducerId(store.image().clusterId) + result.first",
    "firstProducerId(store.image().clusterId)"
  ),
  mutation(
    "a change is answered early before it is on any disk",
    "metadata log",
    "metadata/RaftShell.ts",
    "this.#early.push({ index: this.raft.lastIndex, term: this.raft.term, answer })",
    "answer()",
    { scene: "metadata.acks=leader waits for the controller's disk only" }
  ),
  mutation(
    "a change that is answered early takes effect at once",
    "metadata log",
    "metadata/MetadataState.ts",
    "const { result } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)",
    "const { result, image } = replay(this.image, decodeCommand(waiter.payload), this.image.offset)\n    this.image = image.with({ offset: this.image.offset })",
    { scene: "a change that was answered early and lost is applied nowhere" }
  ),
  mutation(
    "reads do not wait for what was answered early",
    "metadata log",
    "metadata/RaftShell.ts",
    "      raft.announced(next.index)\n",
    "",
    { scene: "a change builds on one that was answered early" }
  ),
  {
    name: "a log of a former life is kept",
    rule: "moves",
    what: "a log of a former life is kept",
    file: "packages/core/src/node/Hosting.ts",
    find: "if (since < addedAt && (",
    replace: "if (since < 0 && (",
    seedsMax: 1,
    sets: [],
    scene: "a node whose removal a snapshot passes over begins anew"
  },
  ...DAMAGE_MUTATIONS,
  ...DAMAGED_DIRECTORY_MUTATIONS,
  ...DISK_MUTATIONS,
  ...STATUS_MUTATIONS,
  ...RESTORE_MUTATIONS,
  ...SERVER_MOVE_MUTATIONS,
  ...TRANSACTION_MUTATIONS
]
