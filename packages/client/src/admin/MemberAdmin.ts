/**
 * Client calls for the membership of a chronik-effect cluster, its metadata quorum and its controller.
 *
 * Only membership is specific to chronik-effect. The controller role is transferred like a partition's leadership, by
 * reassigning partition 0 of `__cluster_metadata`.
 */

import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { DescribeQuorumApi } from "@chronik-effect/core/protocol/messages/55_DescribeQuorum.ts"
import { AlterMembershipApi } from "@chronik-effect/core/protocol/private/AlterMembership.ts"
import { onCluster } from "@chronik-effect/core/security/Denial.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, clientError, errorIn } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type ClusterStatus, type Rejected, reassign, settledPartitions } from "./ClusterAdmin.ts"

const METADATA_TOPIC = "__cluster_metadata"

export type DesiredMembership = "member" | "voter" | "observer" | "leaving"

/** Sets a node's desired membership. Returns once it is in the metadata; the change itself takes effect later. */
export const setDesiredMembership = (
  client: KafkaClient,
  node: number,
  membership: DesiredMembership,
  validateOnly = false
): Effect.Effect<void, ClientError> =>
  client
    .send(AlterMembershipApi, { nodeId: node, membership, validateOnly }, (response) =>
      errorIn(response, `Node ${node}`)
    )
    .pipe(
      Effect.mapError((error) =>
        error.reason._tag === "api-not-offered"
          ? clientError(
              "unsupported",
              "This broker is not chronik-effect. Add and remove its nodes with its own tools."
            )
          : error
      )
    )

const NAMED_MAX = 5

const topicsOf = (partitions: ReadonlyArray<{ readonly topic: string }>): string => {
  const topics = [...new Set(partitions.map(({ topic }) => topic))]
  const more = topics.length > NAMED_MAX ? ` and ${topics.length - NAMED_MAX} more topics` : ""
  return `${topics.slice(0, NAMED_MAX).join(", ")}${more}`
}

/** A leaving node has replicas that cannot be moved, because their partitions have no leader to copy from. */
type LeavingReason = {
  readonly _tag: "no-leader-to-copy"
  readonly node: number
  readonly partitions: ReadonlyArray<{ readonly topic: string; readonly partition: number }>
}

const SENTENCES: Sentences<LeavingReason> = {
  "no-leader-to-copy": ({ node, partitions }) =>
    `Node ${node} cannot leave yet: partitions of ${topicsOf(partitions)} have no leader to copy from. Start the ` +
    "nodes that hold them. If their disks are lost, elect a surviving replica with " +
    `unclean.leader.election.enable=true. If no replica survives, run ` +
    `"${command("cluster reset-partition", partitions[0]!.topic, { "--partition": partitions[0]!.partition })}". Both lose records.`
}

export const leavingFindings = (status: ClusterStatus, node: number): ReadonlyArray<Finding> => {
  const partitions = status.partitions
    .filter(({ leader, replicas }) => leader < 0 && replicas.includes(node))
    .map(({ topic, partition }) => ({ topic, partition }))
  return partitions.length === 0
    ? []
    : [findingOf("notice", SENTENCES, { _tag: "no-leader-to-copy", node, partitions })]
}

export const leavingProblem = (status: ClusterStatus, node: number): string | undefined =>
  leavingFindings(status, node)[0]?.message

/** Returns the partitions whose replica on a leaving node no running node can replace. */
export const losingReplica = (status: ClusterStatus, node: number): ReturnType<typeof settledPartitions> => {
  const remainingNodes = status.nodes.filter((one) => one.node !== node && one.alive).length
  return settledPartitions(status).filter(({ replicas }) => replicas.includes(node) && replicas.length > remainingNodes)
}

/**
 * Returns an error message if removing the node would leave topics with fewer replicas. `overrideOption` names the option that
 * allows that.
 */
export const removalProblem = (status: ClusterStatus, node: number, overrideOption: string): string | undefined => {
  const { nodes } = status
  const losing = losingReplica(status, node)
  if (losing.length === 0) return undefined
  const down = nodes.filter((one) => one.node !== node && !one.alive).map((one) => one.node)
  const hint =
    down.length === 0
      ? ""
      : `These other nodes are down: ${down.join(", ")}. Check that node ${node} is the one to remove. `
  return (
    `${hint}Without node ${node} there are too few nodes for all replicas of ${topicsOf(losing)}. ` +
    `${down.length === 0 ? "Add" : "Start or add"} a node first, or ` +
    `accept one replica fewer with ${overrideOption}.`
  )
}

/** Returns an error message if the cluster cannot give a topic this replication factor. */
export const factorProblem = ({ nodes }: ClusterStatus, topic: string, factor: number): string | undefined => {
  if (factor < 1) return `${topic} cannot have ${factor} replicas: it needs at least one.`
  const live = nodes.filter(({ alive }) => alive).length
  if (factor <= live) return undefined
  return (
    `${topic} cannot have ${factor} replicas: only ${live} ${live === 1 ? "node is" : "nodes are"} up. Add a ` +
    "node first."
  )
}

/** Asks a voter to become the controller. Returns once the transfer has been requested. */
export const transferController = (
  client: KafkaClient,
  node: number
): Effect.Effect<ReadonlyArray<Rejected>, ClientError> => reassign(client, METADATA_TOPIC, [0], [node])

export interface Quorum {
  /** The controller's node id, or -1 if there is currently no controller. */
  readonly leader: number
  readonly voters: ReadonlyArray<number>
  readonly observers: ReadonlyArray<number>
}

export const describeQuorum = (client: KafkaClient): Effect.Effect<Quorum, ClientError> => {
  const topics = [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }]
  return client.send(DescribeQuorumApi, { topics }, (response) => {
    const result = response.topics[0]?.partitions[0]
    if (result === undefined)
      return brokerError(response.errorCode, "Describing the quorum", null, [onCluster("DESCRIBE")])
    const nodesOf = (replicas: typeof result.currentVoters) => replicas.map(({ replicaId }) => replicaId)
    return { leader: result.leaderId, voters: nodesOf(result.currentVoters), observers: nodesOf(result.observers) }
  })
}
