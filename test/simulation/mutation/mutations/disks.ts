/** Bugs in the handling of full and stalled disks. Each has a scene that must see it. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const FULL = "a node with a full disk gives way, and rejoins when it has room"
const STALLED = "a node with a stalled disk gives way, and rejoins when it responds"
const ALL_FULL = "three full disks are freed by DeleteRecords"
const SINGLE = "a single node reports a full and a stalled disk"

const mutation = mutationsOf("unhealthy disks")

export const DISK_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a sick node keeps its leaderships",
    "core/src/controller/Elections.ts",
    "return isSick(this.#work.image.brokers, node) &&",
    "return false &&",
    FULL
  ),
  mutation(
    "a sick node gives up partitions that no other node can lead",
    "core/src/controller/Elections.ts",
    " && this.#hasHealthyMajorityWithout(tracked, node)",
    "",
    STALLED
  ),
  mutation(
    "a sick follower stays in the in-sync set",
    "core/src/controller/InSync.ts",
    "isSick(work.image.brokers, node) ||",
    "",
    FULL
  ),
  mutation(
    "a sick node gets new partitions",
    "core/src/metadata/Decide.ts",
    "fenced: !storesRecords(broker)",
    "fenced: broker.fenced",
    FULL
  ),
  mutation(
    "a sick node goes on leading the metadata log",
    "server/src/cluster/SickNode.ts",
    "log.leads() && handOver()",
    "false",
    FULL
  ),
  mutation(
    "a stalled controller believes its old metadata",
    "server/src/cluster/SickNode.ts",
    'wal.problem() !== "stalled" && isSick(',
    "isSick(",
    "a stalled controller hands over although its metadata calls another node sick"
  ),
  mutation(
    "a sick node campaigns",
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
    "nowMs - this.#due.atMs > this.#lagMsMax",
    "false",
    "a stalled node that hears of no election resigns"
  ),
  mutation(
    "an older controller is told nothing",
    "core/src/node/OwnDisk.ts",
    "this.#isControllerOld = !knowsDisks",
    "",
    "an older controller leaves a full node what only it has"
  ),
  mutation(
    "a full node cannot write metadata",
    "server/src/storage/wal/WalSegments.ts",
    "return this.#isEssential && this.isOutOfSpace",
    "return false",
    ALL_FULL
  ),
  mutation(
    "a full follower goes on taking records",
    "server/src/replication/FrameQueue.ts",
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
    "a full log has no room for the entries that replace uncommitted ones",
    "server/src/storage/wal/WalSegments.ts",
    ' || this.#isEssential ? "spare"',
    ' ? "spare"',
    "a log that is full of uncommitted metadata takes the next leader's entries"
  )
]
