/**
 * Transaction verification: asks the coordinator whether partitions on this node are part of a transaction, or adds
 * them to it.
 *
 * Older producers add partitions themselves, so this node only verifies them. With transactions v2, producers just
 * write, and this node adds the partitions. Only a transaction's first batch in each partition needs this request.
 * @see KIP-890
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ProducerIdentity } from "@chronik-effect/core/transaction/Transaction.ts"
import { Context, Effect, Layer } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { Enrolment } from "../replication/PartitionTransactions.ts"
import { answerOfCoordinator, type CoordinatorQuestion } from "./TransactionAnswers.ts"
import { TransactionCoordinator } from "./TransactionCoordinator.ts"
import { byTopic, type TopicPartition } from "./TransactionEndings.ts"
import { TransactionPeers } from "./TransactionPeers.ts"

/** The options that follow from the producer's request. */
export interface Asking {
  /** Whether to add the partitions to the transaction. If false, they are only verified. */
  readonly joins: boolean
  /** Whether the producer understands TRANSACTION_ABORTABLE. Older producers get INVALID_TXN_STATE instead. */
  readonly knowsAbortable: boolean
}

export interface Enrolled {
  readonly errorCode: ErrorCode
  /** The token to pass with the first batch. Undefined if there is an error. */
  readonly enrolment: Enrolment | undefined
}

/**
 * How long to wait for the previous transaction to finish. That takes only one or two commits, so waiting is cheaper
 * than having the producer resend its records.
 */
const ENDING_PATIENCE_MS = 100
const ENDING_PAUSE_MS = 2

export class TransactionEnrolment extends Context.Service<
  TransactionEnrolment,
  {
    /** Verifies or adds the partitions. The results are in the order of `partitions`. */
    readonly ask: (
      transactionalId: string,
      producer: ProducerIdentity,
      partitions: ReadonlyArray<TopicPartition>,
      asking: Asking
    ) => Effect.Effect<ReadonlyArray<Enrolled>>
  }
>()("chronik/TransactionEnrolment") {
  static readonly layer: Layer.Layer<
    TransactionEnrolment,
    never,
    TransactionCoordinator | Partitions | MetadataStore | NodeConfig
  > = Layer.effect(
    TransactionEnrolment,
    Effect.gen(function* () {
      const coordinator = yield* TransactionCoordinator
      const peers = yield* TransactionPeers
      const partitions = yield* Partitions
      const metadata = yield* MetadataStore
      const { nodeId } = yield* NodeConfig
      const clock = yield* Effect.clockWith(Effect.succeed)

      const put = (question: CoordinatorQuestion, count: number): Effect.Effect<ReadonlyArray<ErrorCode>> => {
        const all = (errorCode: ErrorCode) => Effect.succeed(Array.from({ length: count }, () => errorCode))
        const verifies = metadata.brokerConfig().boolean("transaction.partition.verification.enable")
        if (question._tag === "Verify" && !verifies) return all(ErrorCode.NONE)
        const leader = coordinator.leaderOf(question.transactionalId)
        if (leader < 0) return all(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return leader === nodeId ? answerOfCoordinator(coordinator, question) : peers.ask(leader, question)
      }

      const attempt = (
        question: CoordinatorQuestion,
        asked: ReadonlyArray<TopicPartition>,
        knowsAbortable: boolean
      ): Effect.Effect<ReadonlyArray<Enrolled>> =>
        Effect.suspend(() => {
          // Create the tokens first, so that a marker that arrives during the request invalidates them.
          const held = asked.map(({ topic, partition: number }) => {
            const partition = partitions.find(topic, number)
            return { partition, enrolment: partition?.transactions.enrolling(question) }
          })
          return Effect.map(put(question, asked.length), (codes) =>
            held.map(({ partition, enrolment }, i): Enrolled => {
              const errorCode = codes[i]!
              if (errorCode === ErrorCode.NONE) return { errorCode, enrolment }
              if (enrolment !== undefined) partition!.transactions.gaveUp(enrolment)
              return { errorCode: inWords(errorCode, knowsAbortable), enrolment: undefined }
            })
          )
        })

      /** Waits for a local coordinator to end the previous transaction, or briefly for a remote one. */
      const endedOrPaused = (transactionalId: string) => {
        const ended = coordinator.ending(transactionalId) ?? Effect.sleep(ENDING_PAUSE_MS)
        return Effect.timeoutOption(ended, ENDING_PATIENCE_MS)
      }

      const patiently = (
        transactionalId: string,
        ask: Effect.Effect<ReadonlyArray<Enrolled>>,
        until: number
      ): Effect.Effect<ReadonlyArray<Enrolled>> =>
        Effect.flatMap(ask, (enrolled) => {
          const ends = enrolled.some(({ errorCode }) => errorCode === ErrorCode.CONCURRENT_TRANSACTIONS)
          if (!ends || clock.currentTimeMillisUnsafe() >= until) return Effect.succeed(enrolled)
          return Effect.andThen(
            endedOrPaused(transactionalId),
            Effect.suspend(() => patiently(transactionalId, ask, until))
          )
        })

      return TransactionEnrolment.of({
        ask: (transactionalId, producer, asked, { joins, knowsAbortable }) =>
          Effect.suspend(() => {
            const topics = byTopic(asked)
            const { producerId, producerEpoch } = producer
            const _tag = joins ? "Join" : "Verify"
            const ask = attempt({ _tag, transactionalId, producerId, producerEpoch, topics }, asked, knowsAbortable)
            return joins ? patiently(transactionalId, ask, clock.currentTimeMillisUnsafe() + ENDING_PATIENCE_MS) : ask
          })
      })
    })
  )
}

const inWords = (errorCode: ErrorCode, knowsAbortable: boolean): ErrorCode => {
  if (errorCode === ErrorCode.PRODUCER_FENCED) return ErrorCode.INVALID_PRODUCER_EPOCH
  return errorCode === ErrorCode.TRANSACTION_ABORTABLE && !knowsAbortable ? ErrorCode.INVALID_TXN_STATE : errorCode
}
