/** Mutations in the handling of failed replicas. Each must be detected by a scenario in `server/scenes/damage.ts`. */
import type { Mutation } from "../Mutation.ts"
import { mutationsByScene } from "./define.ts"

const seenBy = mutationsByScene("failed replicas")

const PLAN = "core/src/controller/ReassignmentPlan.ts"
const LOG = "server/src/storage/log"
const silent = seenBy("a replica with an incomplete log makes no promise, even after a restart")
const kept = seenBy("damaged files are kept until the copy is complete")
const afterStop = seenBy("a start after a stop finds missing and short files")
const position = seenBy("a replica that has lost its first and last file keeps its position")

export const DAMAGE_MUTATIONS: ReadonlyArray<Mutation> = [
  seenBy("a leader with a damaged file steps down, and a consumer gets every record")(
    "a read that finds damage fails no replica",
    `${LOG}/LogReader.ts`,
    "return yield* readFailed(log, outcome.failure)",
    "return yield* storageError(segments.directory, outcome.failure)"
  ),
  seenBy("the scrub finds a damaged follower")(
    "the scrub trusts recently written bytes",
    "server/src/storage/cleaning/Scrub.ts",
    "verifiesAll: true",
    "verifiesAll: false"
  ),
  seenBy("a damaged leader of two replicas transfers leadership")(
    "a damaged leader keeps its partition",
    "core/src/controller/LeaderBalancer.ts",
    "if (failureOf(this.#work, tracked, tracked.image.leader) !== undefined) return this.#candidates(tracked)[0]",
    ""
  ),
  seenBy("two replicas that are damaged in different places both stay")(
    "a damaged replica is replaced from a damaged leader",
    PLAN,
    "failureOf(partition.leader) === undefined && ",
    "damaged?.node !== partition.leader && ",
    [{ file: `packages/${PLAN}`, find: "damaged = counted.find(", replace: "damaged = counted.findLast(" }]
  ),
  seenBy("a damaged replica that is not needed acknowledges nothing")(
    "a damaged replica keeps acknowledging",
    "core/src/node/HostedReplica.ts",
    "failure !== undefined && partitionImage !== undefined && ",
    "false && "
  ),
  seenBy("a new controller replaces a replica that was needed before")(
    "a damaged replica is silent although the quorum needs it",
    "core/src/node/HostedReplica.ts",
    " && hasQuorumWithout(partitionImage, this.replica.self.node)",
    ""
  ),
  seenBy("damage is not sent to a follower")(
    "a leader sends old records unverified",
    "server/src/replication/FollowerReads.ts",
    "isCatchUp || isRepeated",
    "false"
  ),
  seenBy("an exception during a message fails that replica only")(
    "a broken replica keeps running",
    "core/src/node/ReplicaFailure.ts",
    'failure?.kind === "broken" || ',
    ""
  ),
  afterStop(
    "a start trusts the sizes in the checkpoint",
    `${LOG}/LogRecovery.ts`,
    "sizeOnDisk(disk, file.logPath)",
    "file.size"
  ),
  afterStop(
    "a start misses a gap between two files",
    `${LOG}/LogRecovery.ts`,
    'if (decision === "damage") problem',
    'if (decision === "damage" && [state.files[0], state.files.at(-1)].includes(file.entry)) problem'
  ),
  position(
    "a missing first file moves the log start",
    `${LOG}/LogRecovery.ts`,
    "sizes.set(file, size)",
    "if (size === undefined && file === store.segments.files[0]) store.startAt(file.endOffset)"
  ),
  position(
    "a lost last file is mistaken for a torn write",
    "server/src/storage/manifest/Journal.ts",
    "Queue.offerUnsafe(this.#directWrites, undefined)",
    ""
  ),
  silent(
    "a stopped replica makes promises",
    "core/src/node/HostedReplicas.ts",
    " || hosted.replica.stopped) return false",
    ") return false"
  ),
  silent("a restart forgets a failure", `${LOG}/PartitionStore.ts`, "saveFailure(this, failure)", ""),
  kept(
    "damaged files are deleted before the copy is complete",
    "server/src/replication/FailedReplicas.ts",
    "? !adding.includes(node) :",
    "? true :"
  ),
  kept(
    "a start sweeps the directory of a failed replica",
    `${LOG}/PartitionStores.ts`,
    "const byKey = new Map(",
    "for (const { name } of this.kept.all.values()) used.delete(name)\n    const byKey = new Map("
  ),
  seenBy("a failed replica keeps the bytes that its manifest does not list")(
    "a start removes the unlisted files of a failed replica",
    `${LOG}/Leftovers.ts`,
    '"longer", hasFailed: store.failure !== undefined',
    '"longer", hasFailed: false'
  ),
  kept(
    "a start deletes damaged files by old metadata",
    "server/src/replication/FailedReplicas.ts",
    "image.offset >= at && ",
    ""
  )
]
