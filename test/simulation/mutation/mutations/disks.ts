/** Mutations in the handling of full and stalled disks. Each must be detected by a scenario. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const FULL = "a node with a full disk steps down, and rejoins when it has space"
const STALLED = "a node with a stalled disk steps down, and rejoins when the disk responds"
const ALL_FULL = "three full disks are freed by DeleteRecords"
const SINGLE = "a single node reports a full and a stalled disk"

const mutation = mutationsOf("unhealthy disks")

export const DISK_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "an unhealthy node keeps its leaderships",
    "core/src/controller/Electorate.ts",
    "return isUnhealthy(this.#work.image.brokers, node) &&",
    "return false &&",
    FULL
  ),
  mutation(
    "an unhealthy node gives up partitions that no other node can lead",
    "core/src/controller/Electorate.ts",
    " && this.hasHealthyMajorityWithout(tracked, node)",
    "",
    STALLED
  ),
  mutation(
    "an unhealthy follower stays in the in-sync set",
    "core/src/controller/InSync.ts",
    "isUnhealthy(work.image.brokers, node) ||",
    "",
    FULL
  ),
  mutation(
    "an unhealthy node gets new partitions",
    "core/src/metadata/Decide.ts",
    "fenced: !storesRecords(broker)",
    "fenced: broker.fenced",
    FULL
  ),
  mutation(
    "an unhealthy node keeps leading the metadata log",
    "server/src/cluster/UnhealthyNode.ts",
    "log.leads() ? successor() : undefined",
    "undefined",
    FULL
  ),
  mutation(
    "a stalled controller believes its old metadata",
    "server/src/cluster/UnhealthyNode.ts",
    'wal.problem() !== "stalled" && isUnhealthy(',
    "isUnhealthy(",
    "a stalled controller transfers leadership although its metadata marks another node unhealthy"
  ),
  mutation(
    "an unhealthy node campaigns",
    "server/src/metadata/Abstention.ts",
    '_tag !== "PreVote" || this.#problem() === undefined',
    "true",
    "a node with a full disk leaves the metadata log to a healthy one"
  ),
  mutation(
    "three full nodes elect no controller",
    "server/src/metadata/Abstention.ts",
    'this.#problem() === "full" &&',
    "false &&",
    ALL_FULL
  ),
  mutation(
    "a stalled node does not notice that its metadata is old",
    "core/src/node/OwnDisk.ts",
    "nowMs - this.#catchUpTarget.atMs > this.#lagMsMax",
    "false",
    "a stalled node resigns without being notified of an election"
  ),
  mutation(
    "a full node cannot write metadata",
    "server/src/storage/wal/WalMaintainer.ts",
    "return this.#isEssential && this.isOutOfSpace",
    "return false",
    ALL_FULL
  ),
  mutation(
    "a full follower keeps accepting records",
    "server/src/replication/AppendQueue.ts",
    "this.#wal.problem() !== undefined && end.offset",
    "false && end.offset",
    FULL
  ),
  mutation(
    "a disk that relapses is trusted as soon as before",
    "server/src/storage/wal/DiskWatch.ts",
    "2 * this.#recoveryMs",
    "this.#recoveryMs",
    SINGLE
  ),
  mutation(
    "a full WAL has no space for the entries that replace uncommitted ones",
    "server/src/storage/wal/WalMaintainer.ts",
    ' || this.#isEssential ? "spare"',
    ' ? "spare"',
    "a WAL that is full of uncommitted metadata accepts the next leader's entries"
  )
]
