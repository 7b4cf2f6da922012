/**
 * Handles transaction requests from other nodes, and the same requests from this node if it is the coordinator.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { TransactionQuestion } from "@chronik-effect/core/peer/PeerMessage.ts"
import { partitionSet } from "@chronik-effect/core/transaction/PartitionSet.ts"
import { RAISING_VERSION } from "@chronik-effect/core/transaction/Transaction.ts"
import { Effect, Layer } from "effect"
import { TransactionCoordinator } from "./TransactionCoordinator.ts"
import { TransactionMarkers } from "./TransactionMarkers.ts"
import { TransactionPeers } from "./TransactionPeers.ts"

type Codes = ReadonlyArray<ErrorCode>
export type CoordinatorQuestion = Exclude<TransactionQuestion, { readonly _tag: "End" }>

const partitionsOf = ({ topics }: TransactionQuestion) =>
  topics.flatMap(({ name: topic, partitions }) => partitions.map((partition) => ({ topic, partition })))

/** Handles a request with this node's transaction coordinator. */
export const answerOfCoordinator = (
  coordinator: TransactionCoordinator["Service"],
  question: CoordinatorQuestion
): Effect.Effect<Codes> => {
  const { transactionalId, producerId, producerEpoch, topics } = question
  const asked = partitionsOf(question)
  if (question._tag === "Join") {
    const partitions = partitionSet(topics.map(({ name, partitions: numbers }) => [name, numbers]))
    const command = { _tag: "Enrol", transactionalId, producerId, producerEpoch, partitions } as const
    return Effect.map(coordinator.ask({ ...command, clientVersion: RAISING_VERSION }), ({ errorCode }) =>
      asked.map(() => errorCode)
    )
  }
  return Effect.map(coordinator.verify(transactionalId, question), ({ errorCode, value: takesPart }) =>
    asked.map(({ topic, partition }) => {
      if (takesPart === undefined) return errorCode
      return takesPart(topic, partition) ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE
    })
  )
}

export const layerTransactionAnswers: Layer.Layer<never, never, TransactionCoordinator | TransactionMarkers> =
  Layer.effectDiscard(
    Effect.gen(function* () {
      const coordinator = yield* TransactionCoordinator
      const markers = yield* TransactionMarkers
      const peers = yield* TransactionPeers
      yield* peers.serve((question) =>
        question._tag === "End"
          ? markers.writeAll(partitionsOf(question), question)
          : answerOfCoordinator(coordinator, question)
      )
    })
  )
