/**
 * AlterPartitionReassignments (key 45): starts a reassignment, or cancels one if the replicas are null.
 *
 * Versions: v1 `allowReplicationFactorChange`.
 *
 * Success means that the reassignment is recorded in the metadata. Any later controller continues it, and
 * ListPartitionReassignments shows its progress. A request for the current assignment succeeds without doing anything.
 * A standalone node cannot move replicas, and rejects any other assignment.
 * @see KIP-455, KIP-860
 */

import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { isLeaving } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import { isMoving } from "@chronik-effect/core/metadata/ListedReplicas.ts"
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { originalOf } from "@chronik-effect/core/metadata/ReassignmentState.ts"
import { intendedReplicas } from "@chronik-effect/core/metadata/ReplicationFactor.ts"
import {
  configuredReplicas,
  effectiveWantedReplicas,
  wantedReplicasCommand
} from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { AdminRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import {
  AlterPartitionReassignmentsApi,
  type AlterPartitionReassignmentsRequest,
  type AlterPartitionReassignmentsResponse
} from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { Effect } from "effect"
import { ControllerRequests, REQUESTS_AT_ONCE } from "../../metadata/ControllerRequests.ts"
import type { SharedLog } from "../../metadata/MetadataLog.ts"
import { type MetadataError, MetadataStore } from "../../metadata/MetadataStore.ts"
import { rejectionOf } from "../../metadata/TopicCreation.ts"
import type { Handler } from "../request/Handler.ts"

/** The name that Kafka's tools use for the metadata log, which is partition 0 of this topic. */
const METADATA_TOPIC = "__cluster_metadata"

interface Verdict {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const controller = yield* ControllerRequests
  const submit = (request: AdminRequest): Effect.Effect<Verdict> =>
    controller === undefined
      ? Effect.succeed(NOT_IN_CLUSTER)
      : Effect.map(controller.request(request), (errorCode) =>
          errorCode === ErrorCode.NONE ? NONE : rejected(errorCode, reasonOf(errorCode))
        )
  const handler: Handler<AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse> = {
    api: AlterPartitionReassignmentsApi,
    handle: ({ topics, allowReplicationFactorChange }, { apiVersion }) =>
      Effect.gen(function* () {
        const mayChangeFactor = apiVersion < 1 || allowReplicationFactorChange
        const responses = yield* Effect.forEach(topics, ({ name, partitions }) =>
          Effect.map(
            Effect.forEach(
              partitions,
              ({ partitionIndex, replicas }) => {
                const validated =
                  name === METADATA_TOPIC
                    ? validateMetadataLeader(store.shared?.log, replicas)
                    : validate(store.image(), store.brokerConfig(), name, partitionIndex, replicas, mayChangeFactor)
                const verdict =
                  "_tag" in validated
                    ? Effect.andThen(lowerReplicationFactor(store, name, replicas), submit(validated)).pipe(
                        Effect.catchTag("MetadataError", (error) => Effect.succeed(verdictOf(error)))
                      )
                    : Effect.succeed(validated)
                return Effect.map(verdict, (result) => ({ partitionIndex, ...result }))
              },
              { concurrency: REQUESTS_AT_ONCE }
            ),
            (responses) => ({ name, partitions: responses })
          )
        )
        return {
          throttleTimeMs: 0,
          allowReplicationFactorChange: mayChangeFactor,
          errorCode: ErrorCode.NONE,
          errorMessage: null,
          responses
        }
      })
  }
  return handler
})

const verdictOf = (error: MetadataError): Verdict => {
  const { errorCode, message } = rejectionOf(error)
  return rejected(errorCode as ErrorCode, message)
}

/**
 * Lowers the topic's desired replication factor if the target has fewer replicas. Otherwise the controller would add
 * the replicas back. A topic that grows with the cluster keeps its factor if the target uses every node.
 */
const lowerReplicationFactor = (
  store: MetadataStore["Service"],
  name: string,
  replicas: ReadonlyArray<number> | null
) =>
  Effect.suspend(() => {
    const topic = store.image().topic(name)
    const count = replicas?.length ?? Number.POSITIVE_INFINITY
    if (topic === undefined || count >= effectiveWantedReplicas(topic, store.brokerConfig())) return Effect.void
    if (count >= store.image().brokers.size && configuredReplicas(topic, store.brokerConfig()) > 0) return Effect.void
    return Effect.asVoid(store.propose(wantedReplicasCommand(topic.topicId, count)))
  })

const NONE: Verdict = { errorCode: ErrorCode.NONE, errorMessage: null }
const reasonOf = (errorCode: ErrorCode): string =>
  errorCode === ErrorCode.REQUEST_TIMED_OUT
    ? "No controller accepted the request in time, but one may still do so. List the reassignments in progress " +
      "before you retry."
    : "The controller rejected the request."
const rejected = (errorCode: ErrorCode, errorMessage: string): Verdict => ({ errorCode, errorMessage })

/**
 * Validates a reassignment of the metadata log. Such a reassignment only selects the log's leader. The log's members
 * are changed through AlterMembership.
 */
const validateMetadataLeader = (
  log: SharedLog | undefined,
  replicas: ReadonlyArray<number> | null
): Verdict | AdminRequest => {
  if (log === undefined) return NOT_IN_CLUSTER
  const { voters } = log.configuration()
  const wanted = replicas?.[0]
  if (log.leader()?.node === wanted) return NONE
  const member = voters.find(({ node }) => node === wanted)
  if (member !== undefined) return { _tag: "TransferLeadership", member }
  const nodes = voters.map(({ node }) => node).join(", ")
  return rejected(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `The leader of the metadata log must be a voter (${nodes}), but the request names ${wanted ?? "no node"}.`
  )
}

/** Validates a reassignment. Returns an error, NONE if there is nothing to do, or the request for the controller. */
const validate = (
  image: MetadataImage,
  config: BrokerConfig,
  topic: string,
  number: number,
  replicas: ReadonlyArray<number> | null,
  mayChangeFactor: boolean
): Verdict | AdminRequest => {
  const found = image.topic(topic)
  if (found === undefined) return rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${topic}' does not exist.`)
  const partition = found.partitions[number]
  if (partition === undefined) {
    return rejected(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${topic}' has no partition ${number}.`)
  }
  const { topicId } = found
  if (replicas === null) {
    const wanted = effectiveWantedReplicas(found, config)
    return checkCancellation(image, partition, wanted) ?? { _tag: "CancelReassignment", topicId, partition: number }
  }
  return (
    checkReplicas(image, replicas) ??
    checkFactorChange(partition, replicas, mayChangeFactor) ??
    (isAssignedTo(partition, replicas) ? NONE : { _tag: "Reassign", topicId, partition: number, target: replicas })
  )
}

/** Returns the error for a cancellation that would change nothing, or that the controller would undo immediately. */
const checkCancellation = (image: MetadataImage, partition: PartitionImage, wanted: number): Verdict | undefined => {
  if (!isMoving(partition))
    return rejected(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "The partition has no reassignment in progress.")
  const original = originalOf(partition)
  if (isAssignedTo(partition, original)) {
    return rejected(
      ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
      `The partition is already returning to its original replicas ${original}.`
    )
  }
  const cannot = (reason: string) =>
    rejected(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      `The partition cannot return to its original replicas ${original}: ${reason}. Reassign it to the ` +
        "replicas that you want instead."
    )
  const removed = original.find((node) => !image.brokers.has(node) || isLeaving(image, node))
  if (removed !== undefined) return cannot(`node ${removed} is being removed or has been removed`)
  const isRestoringFactor = original.length > 0 && original.length < wanted && partition.target.length > original.length
  return isRestoringFactor ? cannot(`the cluster is restoring the topic's replication factor of ${wanted}`) : undefined
}

const checkReplicas = (image: MetadataImage, replicas: ReadonlyArray<number>): Verdict | undefined => {
  if (replicas.length === 0) return rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, "The list of replicas is empty.")
  const twice = replicas.find((node, i) => replicas.indexOf(node) !== i)
  if (twice !== undefined) {
    return rejected(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `The list of replicas contains broker ${twice} twice.`)
  }
  const unknown = replicas.find((node) => !image.brokers.has(node))
  if (unknown === undefined) return undefined
  return rejected(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `The list of replicas contains broker ${unknown}, which does not exist.`
  )
}

const checkFactorChange = (
  partition: PartitionImage,
  replicas: ReadonlyArray<number>,
  mayChangeFactor: boolean
): Verdict | undefined => {
  const now = intendedReplicas(partition)
  if (mayChangeFactor || replicas.length === now.length) return undefined
  return rejected(
    ErrorCode.INVALID_REPLICATION_FACTOR,
    `The replication factor would change from ${now.length} to ${replicas.length}, but the request does not ` +
      "allow that."
  )
}

const isAssignedTo = (partition: PartitionImage, replicas: ReadonlyArray<number>): boolean => {
  const now = intendedReplicas(partition)
  return replicas.length === now.length && replicas.every((node, i) => node === now[i])
}

const NOT_IN_CLUSTER = rejected(
  ErrorCode.INVALID_REQUEST,
  "This node cannot reassign replicas because it is not part of a cluster."
)
