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
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { originalOf } from "@chronik-effect/core/metadata/Move.ts"
import { isLeaving } from "@chronik-effect/core/metadata/Standing.ts"
import { replicasInForce, wantedReplicasCommand } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { OperatorOrder } from "@chronik-effect/core/peer/PeerMessage.ts"
import {
  AlterPartitionReassignmentsApi,
  type AlterPartitionReassignmentsRequest,
  type AlterPartitionReassignmentsResponse
} from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { Effect } from "effect"
import { ControllerOrders, ORDERS_AT_ONCE } from "../metadata/ControllerOrders.ts"
import type { SharedLog } from "../metadata/MetadataLog.ts"
import { type MetadataError, MetadataStore } from "../metadata/MetadataStore.ts"
import { refusalOf } from "../metadata/TopicCreation.ts"
import type { Handler } from "./Handler.ts"

/** The name that Kafka's tools use for the metadata log, which is partition 0 of this topic. */
const METADATA_TOPIC = "__cluster_metadata"

interface Verdict {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const orders = yield* Effect.serviceOption(ControllerOrders)
  const carry = (order: OperatorOrder): Effect.Effect<Verdict> =>
    orders._tag === "None"
      ? Effect.succeed(NOT_HERE)
      : Effect.map(orders.value.order(order), (errorCode) =>
          errorCode === ErrorCode.NONE ? NONE : refused(errorCode, reasonOf(errorCode))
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
                const judged =
                  name === METADATA_TOPIC
                    ? judgeLeader(store.shared?.log, replicas)
                    : judge(store.image(), store.brokerConfig(), name, partitionIndex, replicas, mayChangeFactor)
                const verdict =
                  "_tag" in judged
                    ? Effect.andThen(noteFewer(store, name, replicas), carry(judged)).pipe(
                        Effect.catchTag("MetadataError", (error) => Effect.succeed(verdictOf(error)))
                      )
                    : Effect.succeed(judged)
                return Effect.map(verdict, (told) => ({ partitionIndex, ...told }))
              },
              { concurrency: ORDERS_AT_ONCE }
            ),
            (answers) => ({ name, partitions: answers })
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
  const { errorCode, message } = refusalOf(error)
  return refused(errorCode as ErrorCode, message)
}

/**
 * Lowers the topic's desired replication factor if the target has fewer replicas. Otherwise the controller would add
 * the replicas back.
 */
const noteFewer = (store: MetadataStore["Service"], name: string, replicas: ReadonlyArray<number> | null) =>
  Effect.suspend(() => {
    const topic = store.image().topic(name)
    const count = replicas?.length ?? Number.POSITIVE_INFINITY
    if (topic === undefined || count >= replicasInForce(topic, store.brokerConfig())) return Effect.void
    return Effect.asVoid(store.propose(wantedReplicasCommand(topic.topicId, count)))
  })

const NONE: Verdict = { errorCode: ErrorCode.NONE, errorMessage: null }
const reasonOf = (errorCode: ErrorCode): string =>
  errorCode === ErrorCode.REQUEST_TIMED_OUT
    ? "No controller accepted the request in time, but one may still do so. List the reassignments in progress " +
      "before you retry."
    : "The controller rejected the request."
const refused = (errorCode: ErrorCode, errorMessage: string): Verdict => ({ errorCode, errorMessage })

/**
 * Validates a reassignment of the metadata log, which only selects its leader. Its membership is changed through
 * `cluster.standing`.
 */
const judgeLeader = (log: SharedLog | undefined, replicas: ReadonlyArray<number> | null): Verdict | OperatorOrder => {
  if (log === undefined) return NOT_HERE
  const { voters } = log.configuration()
  const wanted = replicas?.[0]
  if (log.leader()?.node === wanted) return NONE
  const member = voters.find(({ node }) => node === wanted)
  if (member !== undefined) return { _tag: "TransferLeadership", member }
  const nodes = voters.map(({ node }) => node).join(", ")
  return refused(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `The leader of the metadata log must be a voter (${nodes}), but the request names ${wanted ?? "no node"}.`
  )
}

/** Validates a reassignment. Returns an error, NONE if there is nothing to do, or the request for the controller. */
const judge = (
  image: MetadataImage,
  config: BrokerConfig,
  topic: string,
  number: number,
  replicas: ReadonlyArray<number> | null,
  mayChangeFactor: boolean
): Verdict | OperatorOrder => {
  const found = image.topic(topic)
  if (found === undefined) return refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${topic}' does not exist.`)
  const partition = found.partitions[number]
  if (partition === undefined) {
    return refused(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `The topic '${topic}' has no partition ${number}.`)
  }
  const { topicId } = found
  if (replicas === null) {
    const wanted = replicasInForce(found, config)
    return notCancellable(image, partition, wanted) ?? { _tag: "CancelReassignment", topicId, partition: number }
  }
  return (
    invalid(image, replicas) ??
    factorChanged(partition, replicas, mayChangeFactor) ??
    (isThere(partition, replicas) ? NONE : { _tag: "Reassign", topicId, partition: number, target: replicas })
  )
}

/** Returns the error for a cancellation that would change nothing, or that the controller would undo immediately. */
const notCancellable = (image: MetadataImage, partition: PartitionImage, wanted: number): Verdict | undefined => {
  if (!isMoving(partition))
    return refused(ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, "The partition has no reassignment in progress.")
  const original = originalOf(partition)
  if (isThere(partition, original)) {
    return refused(
      ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
      `The partition is already returning to its original replicas ${original}.`
    )
  }
  const cannot = (reason: string) =>
    refused(
      ErrorCode.INVALID_REPLICA_ASSIGNMENT,
      `The partition cannot return to its original replicas ${original}: ${reason}. Reassign it to the ` +
        "replicas that you want instead."
    )
  const gone = original.find((node) => !image.brokers.has(node) || isLeaving(image, node))
  if (gone !== undefined) return cannot(`node ${gone} is being removed or has been removed`)
  const isWidening = original.length > 0 && original.length < wanted && partition.target.length > original.length
  return isWidening ? cannot(`the cluster is restoring the topic's replication factor of ${wanted}`) : undefined
}

const invalid = (image: MetadataImage, replicas: ReadonlyArray<number>): Verdict | undefined => {
  if (replicas.length === 0) return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, "The list of replicas is empty.")
  const twice = replicas.find((node, i) => replicas.indexOf(node) !== i)
  if (twice !== undefined) {
    return refused(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `The list of replicas contains broker ${twice} twice.`)
  }
  const unknown = replicas.find((node) => !image.brokers.has(node))
  if (unknown === undefined) return undefined
  return refused(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `The list of replicas contains broker ${unknown}, which does not exist.`
  )
}

/** Returns the target replicas during a reassignment, and the current replicas otherwise. */
const placeOf = (partition: PartitionImage): ReadonlyArray<number> =>
  isMoving(partition) ? partition.target : partition.replicas

const factorChanged = (
  partition: PartitionImage,
  replicas: ReadonlyArray<number>,
  mayChangeFactor: boolean
): Verdict | undefined => {
  const now = placeOf(partition)
  if (mayChangeFactor || replicas.length === now.length) return undefined
  return refused(
    ErrorCode.INVALID_REPLICATION_FACTOR,
    `The replication factor would change from ${now.length} to ${replicas.length}, but the request does not ` +
      "allow that."
  )
}

const isThere = (partition: PartitionImage, replicas: ReadonlyArray<number>): boolean => {
  const now = placeOf(partition)
  return replicas.length === now.length && replicas.every((node, i) => node === now[i])
}

const isMoving = ({ target }: PartitionImage): boolean => target.length > 0

const NOT_HERE = refused(
  ErrorCode.INVALID_REQUEST,
  "This node cannot reassign replicas because it is not part of a cluster."
)
