/** Mutations that make a cluster look healthier than it is. */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const mutation = mutationsOf("status")

export const STATUS_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a returning follower keeps its grace period",
    "core/src/replication/Replica.ts",
    "this.#leader?.onNodeRecovered(nowMs, node)",
    "",
    "a restarted node is in sync only once it has caught up"
  ),
  mutation(
    "the controller is not notified of entries without a command",
    "server/src/metadata/MetadataState.ts",
    "this.#notify(delta, problems, false)",
    "if (result !== undefined) this.#notify(delta, problems, false)",
    "an in-sync set changes right after a change of voters"
  ),
  mutation(
    "the status trusts the in-sync set",
    "core/src/node/HealthReport.ts",
    " || !isCurrent(node)",
    "",
    "the status names a lagging follower that is still in the in-sync set"
  ),
  mutation(
    "the status ignores the quorum of a partition",
    "core/src/node/HealthReport.ts",
    "inSync.length < replica.quorum",
    "false",
    "the status reports a partition that rejects writes"
  ),
  mutation(
    "a node without a controller names itself as leader",
    "server/src/metadata/ClientView.ts",
    "isCutOff && broker.nodeId === nodeId",
    "false",
    "a node without a controller sends clients to the others"
  ),
  mutation(
    "the status ignores the voters",
    "server/src/cluster/HealthReport.ts",
    "if (leader?.node !== nodeId) return false",
    "if (true) return false",
    "the status is healthy only once a replaced disk votes"
  )
]
