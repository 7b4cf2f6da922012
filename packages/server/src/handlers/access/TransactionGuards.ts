/** Authorization guards for the producer id and transaction APIs, and for FindCoordinator. */
import { filtering } from "@chronik-effect/core/base/Work.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import {
  AddPartitionsToTxnApi,
  type AddPartitionsToTxnRequest
} from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { ListTransactionsApi } from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import type { Access } from "./Access.ts"
import { commitErrors, mayUseTopic } from "./GroupGuards.ts"
import { dataGuard, failure, type Guard, guard, partition } from "./Guard.ts"

const {
  CLUSTER_AUTHORIZATION_FAILED,
  GROUP_AUTHORIZATION_FAILED,
  TOPIC_AUTHORIZATION_FAILED,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED
} = ErrorCode

const COORDINATOR_OF_GROUPS = 0
const COORDINATOR_OF_TRANSACTIONS = 1
const COORDINATOR_OF_SHARE_STATE = 2
const BATCHED_FROM = 4

const findCoordinator = dataGuard(FindCoordinatorApi, (request, access) => {
  const rejection = (key: string): Parameters<typeof failure>[0] | undefined => {
    switch (request.keyType) {
      case COORDINATOR_OF_GROUPS:
        return access.mayGroup(Operation.DESCRIBE, key) ? undefined : GROUP_AUTHORIZATION_FAILED
      case COORDINATOR_OF_TRANSACTIONS:
        return access.mayTransaction(Operation.DESCRIBE, key) ? undefined : TRANSACTIONAL_ID_AUTHORIZATION_FAILED
      case COORDINATOR_OF_SHARE_STATE:
        return access.mayCluster(Operation.CLUSTER_ACTION) ? undefined : CLUSTER_AUTHORIZATION_FAILED
      default:
        return undefined
    }
  }
  const noNode = { nodeId: -1, host: "", port: -1 }
  if (access.context.apiVersion < BATCHED_FROM) {
    const errorCode = rejection(request.key)
    return errorCode === undefined ? undefined : { response: { ...failure(errorCode), ...noNode } }
  }
  const rejections = new Map(request.coordinatorKeys.map((key) => [key, rejection(key)]))
  const coordinatorKeys = request.coordinatorKeys.filter((key) => rejections.get(key) === undefined)
  if (coordinatorKeys.length === request.coordinatorKeys.length) return undefined
  return {
    request: { ...request, coordinatorKeys },
    finish: (response) => {
      const found = response.coordinators ?? []
      let next = 0
      const coordinators = request.coordinatorKeys.map((key) => {
        const errorCode = rejections.get(key)
        return errorCode === undefined ? found[next++]! : { key, ...noNode, errorCode }
      })
      return { ...response, coordinators }
    }
  }
})

const initProducerId = guard(InitProducerIdApi, ({ transactionalId }, access) => {
  const rejected = (errorCode: ErrorCode) => ({ response: { errorCode, producerId: -1, producerEpoch: -1 } })
  if (transactionalId !== null) {
    return access.mayTransaction(Operation.WRITE, transactionalId)
      ? undefined
      : rejected(TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  }
  // A client that may write to any topic may also write idempotently.
  return access.seesCluster(Operation.IDEMPOTENT_WRITE) ||
    access.seesSome(Operation.WRITE, ResourceType.TOPIC) ||
    access.mayCluster(Operation.IDEMPOTENT_WRITE)
    ? undefined
    : rejected(CLUSTER_AUTHORIZATION_FAILED)
})

const NODES_FROM = 4

const addPartitionsToTxn = guard(AddPartitionsToTxnApi, (request, access) => {
  if (access.context.apiVersion >= NODES_FROM) {
    // These versions are meant for brokers, so they need CLUSTER_ACTION. The nodes of this cluster do not use them with
    // each other.
    return access.mayCluster(Operation.CLUSTER_ACTION)
      ? undefined
      : { response: { errorCode: CLUSTER_AUTHORIZATION_FAILED } }
  }
  const all = (errorCode: ErrorCode) => ({
    response: { resultsByTopicV3AndBelow: partitionResults(request, () => errorCode) }
  })
  if (!access.mayTransaction(Operation.WRITE, request.v3AndBelowTransactionalId)) {
    return all(TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  }
  const rejected = new Set(
    request.v3AndBelowTopics.filter(({ name }) => !access.mayTopic(Operation.WRITE, name)).map(({ name }) => name)
  )
  if (rejected.size === 0) return undefined
  // If any topic is denied, no partition is added.
  const errorOf = (name: string): ErrorCode => {
    if (rejected.has(name)) return TOPIC_AUTHORIZATION_FAILED
    return access.image.topic(name) === undefined
      ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      : ErrorCode.OPERATION_NOT_ATTEMPTED
  }
  return { response: { resultsByTopicV3AndBelow: partitionResults(request, errorOf) } }
})

const partitionResults = ({ v3AndBelowTopics }: AddPartitionsToTxnRequest, errorOf: (topic: string) => ErrorCode) =>
  v3AndBelowTopics.map(({ name, partitions }) => ({
    name,
    resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: errorOf(name) }))
  }))

const transactionAndGroup = (
  { transactionalId, groupId }: { readonly transactionalId: string; readonly groupId: string },
  access: Access
): ErrorCode => {
  if (!access.mayTransaction(Operation.WRITE, transactionalId)) return TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  return access.mayGroup(Operation.READ, groupId) ? ErrorCode.NONE : GROUP_AUTHORIZATION_FAILED
}

const addOffsetsToTxn = guard(AddOffsetsToTxnApi, (request, access) => {
  const errorCode = transactionAndGroup(request, access)
  return errorCode === ErrorCode.NONE ? undefined : { response: { errorCode } }
})

const endTxn = guard(EndTxnApi, ({ transactionalId }, access) =>
  access.mayTransaction(Operation.WRITE, transactionalId)
    ? undefined
    : { response: { errorCode: TRANSACTIONAL_ID_AUTHORIZATION_FAILED } }
)

const writeTxnMarkers = guard(WriteTxnMarkersApi, (request, access) =>
  access.seesCluster(Operation.ALTER) || access.mayCluster(Operation.CLUSTER_ACTION)
    ? undefined
    : {
        response: {
          markers: request.markers.map(({ producerId, topics }) => ({
            producerId,
            topics: topics.map(({ name, partitionIndexes }) => ({
              name,
              partitions: partitionIndexes.map((partitionIndex) => ({
                partitionIndex,
                errorCode: CLUSTER_AUTHORIZATION_FAILED
              }))
            }))
          }))
        }
      }
)

const txnOffsetCommit = guard(TxnOffsetCommitApi, (request, access) => {
  const errorCode = transactionAndGroup(request, access)
  if (errorCode !== ErrorCode.NONE) return { response: { topics: commitErrors(request.topics, errorCode) } }
  const [topics, rejected] = partition(request.topics, (topic) => mayUseTopic(Operation.READ, topic, access))
  if (rejected.length === 0) return undefined
  const responses = commitErrors(rejected, TOPIC_AUTHORIZATION_FAILED)
  if (topics.length === 0) return { response: { topics: responses } }
  return {
    request: { ...request, topics },
    finish: (response) => ({ ...response, topics: [...(response.topics ?? []), ...responses] })
  }
})

const describeTransactions = dataGuard(DescribeTransactionsApi, (request, access) => {
  const may = new Map(request.transactionalIds.map((id) => [id, access.mayTransaction(Operation.DESCRIBE, id)]))
  const transactionalIds = request.transactionalIds.filter((id) => may.get(id))
  return {
    request: { ...request, transactionalIds },
    finish: (response) => {
      const found = response.transactionStates ?? []
      let next = 0
      const transactionStates = request.transactionalIds.map((transactionalId) => {
        if (!may.get(transactionalId)) return { transactionalId, errorCode: TRANSACTIONAL_ID_AUTHORIZATION_FAILED }
        const state = found[next++]!
        const topics = (state.topics ?? []).filter(({ topic = "" }) =>
          access.sees(Operation.DESCRIBE, ResourceType.TOPIC, topic)
        )
        return { ...state, topics }
      })
      return { ...response, transactionStates }
    }
  }
})

const listTransactions = dataGuard(ListTransactionsApi, (request, access) => ({
  request,
  *finishing(response) {
    const transactionStates = yield* filtering(response.transactionStates ?? [], ({ transactionalId = "" }) =>
      access.sees(Operation.DESCRIBE, ResourceType.TRANSACTIONAL_ID, transactionalId)
    )
    return { ...response, transactionStates }
  }
}))

export const TRANSACTION_GUARDS: ReadonlyArray<Guard> = [
  findCoordinator,
  initProducerId,
  addPartitionsToTxn,
  addOffsetsToTxn,
  endTxn,
  writeTxnMarkers,
  txnOffsetCommit,
  describeTransactions,
  listTransactions
]
