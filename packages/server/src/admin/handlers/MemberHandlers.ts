/**
 * Admin handlers for cluster membership, controller transfer and replica balancing. A call returns once the change is
 * in the metadata.
 */

import { clusterStatus, type Spreading, spreadReplicas } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import * as MemberAdmin from "@chronik-effect/client/admin/MemberAdmin.ts"
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import type { InternalClient } from "../caller/InternalClient.ts"

const withMoveCount = ({ moves, refused: rejected }: Spreading) => ({ moves: moves.length, refused: rejected })

export const memberHandlers = (kafka: InternalClient) => ({
  Quorum: () => kafka.describe(MemberAdmin.describeQuorum),
  AddNode: ({ node, observer }: Input<"AddNode">) =>
    kafka.request((client) => MemberAdmin.setDesiredMembership(client, node, observer ? "observer" : "member")),
  RemoveNode: Effect.fnUntraced(function* ({ node, fewerReplicas }: Input<"RemoveNode">) {
    const problem = fewerReplicas
      ? undefined
      : MemberAdmin.removalProblem(yield* kafka.request(clusterStatus), node, "fewerReplicas")
    if (problem !== undefined) return yield* new InvalidInput({ message: problem })
    yield* kafka.request((client) => MemberAdmin.setDesiredMembership(client, node, "leaving"))
  }),
  TransferLeadership: Effect.fnUntraced(function* ({ node }: Input<"TransferLeadership">) {
    const [rejected] = yield* kafka.request((client) => MemberAdmin.transferController(client, node))
    if (rejected !== undefined) return yield* new InvalidInput({ message: rejected.reason })
  }),
  SpreadReplicas: () => Effect.map(kafka.request(spreadReplicas), withMoveCount),
  SetReplicationFactor: Effect.fnUntraced(function* (request: Input<"SetReplicationFactor">) {
    const { topic, replicationFactor: factor } = request
    yield* kafka((client) => client.placement(topic, true))
    const problem = MemberAdmin.factorProblem(yield* kafka.request(clusterStatus), topic, factor)
    if (problem !== undefined) return yield* new InvalidInput({ message: problem })
    return withMoveCount(yield* kafka((client) => spreadReplicas(client, { topic, factor })))
  })
})
