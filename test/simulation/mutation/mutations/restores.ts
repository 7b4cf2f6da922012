/** Mutations in the handling of directories that went back in time, and in `cluster recover`. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const mutation = mutationsOf("restored snapshots")

const HEALED = "a node that is restored from a snapshot stops counting and is rebuilt"
const CONFLICT = "committed records that a later leader lacks are saved and reported"

export const RESTORE_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "the metadata leader never lowers a match index",
    "core/src/raft/Replication.ts",
    "if (m.forgot === true) peer.match",
    "if (false) peer.match",
    HEALED
  ),
  mutation(
    "a replica that lost acknowledged records stays counted",
    "core/src/replication/Follower.ts",
    "if (request.acknowledged === true)",
    "if (false)",
    HEALED
  ),
  mutation(
    "a restart forgets what a bare majority committed",
    "server/src/replication/PartitionReplica.ts",
    "inSyncReplicas < replicas",
    "false",
    CONFLICT
  ),
  mutation(
    "a file of conflicting records is not synced",
    "server/src/replication/SavedFiles.ts",
    "yield* diskCallback((done) => file.datasync(done))",
    "",
    CONFLICT
  ),
  mutation(
    "committed records are truncated although they could not be saved",
    "server/src/replication/SavedRecords.ts",
    "this.#saves.delete(store)\n        // Each attempt",
    'this.#finish(save, "saved")\n        // Each attempt',
    "committed records are not truncated while they cannot be saved"
  ),
  mutation(
    "every truncation is reported as a conflict",
    "core/src/replication/Follower.ts",
    "agreed.offset < log.watermarks.highWatermark",
    "true",
    "truncated records that were not known to be committed are kept without an alarm"
  ),
  mutation(
    "a node follows a cluster that has forgotten its topic",
    "server/src/cluster/LostHistory.ts",
    "if (logsAreEvidence) epochOf = latestEpoch",
    "epochOf = () => -1",
    "a node whose topic the cluster has lost exits and keeps the topic"
  ),
  mutation(
    "a recovered cluster keeps its ID",
    "server/src/cluster/Recovery.ts",
    "makeUuid(Uint8Array.from(random))",
    "file.clusterId",
    "the survivor of a lost majority becomes a cluster of one, and grows again"
  ),
  mutation(
    "a half-recovered directory may start",
    "server/src/cluster/Recovery.ts",
    "{ ...file, recovering: true }",
    "file",
    "a recovery that is interrupted at any point can be repeated"
  )
]
