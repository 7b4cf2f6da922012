/**
 * Admin handlers for cluster membership, controller transfer and replica balancing. A call returns once the change is
 * in the metadata.
 */
import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { AddNode, RemoveNode, SetReplicationFactor } from "@chronik-effect/core/admin/ClusterRpcs.ts"
import { Effect } from "effect"
import type { Rpc } from "effect/rpc"
import { clusterStatus, type Spreading, spreadReplicas } from "../client/kafka/ClusterAdmin.ts"
import * as MemberAdmin from "../client/kafka/MemberAdmin.ts"
import type { InternalClient } from "./InternalClient.ts"

const withMoveCount = ({ moves, refused: rejected }: Spreading) => ({ moves: moves.length, refused: rejected })

export const memberHandlers = (kafka: InternalClient) => ({
  Quorum: () => kafka(MemberAdmin.describeQuorum),
  AddNode: ({ node, observer }: Rpc.Payload<typeof AddNode>) =>
    kafka((client) => MemberAdmin.setDesiredMembership(client, node, observer ? "observer" : "member")),
  RemoveNode: Effect.fnUntraced(function* ({ node, fewerReplicas }: Rpc.Payload<typeof RemoveNode>) {
    const problem = fewerReplicas
      ? undefined
      : MemberAdmin.removalProblem(yield* kafka(clusterStatus), node, "fewerReplicas")
    if (problem !== undefined) return yield* new InvalidInput({ message: problem })
    yield* kafka((client) => MemberAdmin.setDesiredMembership(client, node, "leaving"))
  }),
  TransferLeadership: Effect.fnUntraced(function* ({ node }: { readonly node: number }) {
    const [rejected] = yield* kafka((client) => MemberAdmin.transferController(client, node))
    if (rejected !== undefined) return yield* new InvalidInput({ message: rejected.reason })
  }),
  SpreadReplicas: () => Effect.map(kafka(spreadReplicas), withMoveCount),
  SetReplicationFactor: Effect.fnUntraced(function* (request: Rpc.Payload<typeof SetReplicationFactor>) {
    const { topic, replicationFactor: factor } = request
    yield* kafka((client) => client.placement(topic, true))
    const problem = MemberAdmin.factorProblem(yield* kafka(clusterStatus), topic, factor)
    if (problem !== undefined) return yield* new InvalidInput({ message: problem })
    return withMoveCount(yield* kafka((client) => spreadReplicas(client, { topic, factor })))
  })
})
