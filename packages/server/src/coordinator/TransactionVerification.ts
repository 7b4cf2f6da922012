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
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Context, Effect, Layer } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { Verification } from "../replication/PartitionTransactions.ts"
import { TransactionCoordinator } from "./TransactionCoordinator.ts"
import { byTopic } from "./TransactionEndings.ts"
import { type CoordinatorRequest, handleCoordinatorRequest } from "./TransactionHandlers.ts"
import type { TopicPartition } from "./TransactionMarkers.ts"
import { TransactionPeers } from "./TransactionPeers.ts"

/** The options that follow from the producer's request. */
export interface VerificationOptions {
  /** Whether to add the partitions to the transaction. If false, they are only verified. */
  readonly joins: boolean
  /** Whether the producer understands TRANSACTION_ABORTABLE. Older producers get INVALID_TXN_STATE instead. */
  readonly knowsAbortable: boolean
}

export interface VerificationResult {
  readonly errorCode: ErrorCode
  /**
   * The token that proves the verification. The caller passes it to the partition with the first batch. Undefined if
   * there is an error.
   */
  readonly verification: Verification | undefined
}

/**
 * How long to wait for the producer's previous transaction to finish. Finishing takes only one or two log commits, so
 * waiting is cheaper than having the producer resend its records.
 */
const ENDING_WAIT_MS = 100
const ENDING_PAUSE_MS = 2

export class TransactionVerification extends Context.Service<
  TransactionVerification,
  {
    /** Verifies or adds the partitions. The results are in the order of `partitions`. */
    readonly ask: (
      transactionalId: string,
      producer: ProducerIdentity,
      partitions: ReadonlyArray<TopicPartition>,
      options: VerificationOptions
    ) => Effect.Effect<ReadonlyArray<VerificationResult>>
  }
>()("chronik/TransactionVerification") {
  static readonly layer: Layer.Layer<
    TransactionVerification,
    never,
    TransactionCoordinator | Partitions | MetadataStore | NodeConfig | TransactionPeers
  > = Layer.effect(
    TransactionVerification,
    Effect.gen(function* () {
      const coordinator = yield* TransactionCoordinator
      const peers = yield* TransactionPeers
      const partitions = yield* Partitions
      const metadata = yield* MetadataStore
      const { nodeId } = yield* NodeConfig
      const clock = yield* Effect.clockWith(Effect.succeed)

      const send = (request: CoordinatorRequest, count: number): Effect.Effect<ReadonlyArray<ErrorCode>> => {
        const all = (errorCode: ErrorCode) => Effect.succeed(Array.from({ length: count }, () => errorCode))
        const verifies = metadata.brokerConfig().boolean("transaction.partition.verification.enable")
        if (request._tag === "Verify" && !verifies) return all(ErrorCode.NONE)
        const leader = coordinator.leaderOf(request.transactionalId)
        if (leader < 0) return all(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        return leader === nodeId ? handleCoordinatorRequest(coordinator, request) : peers.ask(leader, request)
      }

      const attempt = (
        request: CoordinatorRequest,
        requested: ReadonlyArray<TopicPartition>,
        knowsAbortable: boolean
      ): Effect.Effect<ReadonlyArray<VerificationResult>> =>
        Effect.gen(function* () {
          // Create the verification tokens before sending the request, so that a transaction marker that arrives in the
          // meantime invalidates them.
          const found = requested.map(({ topic, partition }) => partitions.find(topic, partition))
          const tokens = yield* Effect.forEach(found, (partition) => startVerification(partition, request))
          const codes = yield* send(request, requested.length)
          return tokens.map((token, i): VerificationResult => {
            const errorCode = token === "busy" ? ErrorCode.COORDINATOR_NOT_AVAILABLE : codes[i]!
            const verification = token === "busy" ? undefined : token
            if (errorCode === ErrorCode.NONE) return { errorCode, verification }
            if (verification !== undefined) found[i]!.actor.signal({ _tag: "AbandonVerification", verification })
            return { errorCode: producerError(errorCode, knowsAbortable), verification: undefined }
          })
        })

      /** Waits for the producer's previous transaction to end. If its coordinator is remote, pauses briefly instead. */
      const awaitPreviousTransaction = (transactionalId: string) => {
        const ended = coordinator.ending(transactionalId) ?? Effect.sleep(ENDING_PAUSE_MS)
        return Effect.timeoutOption(ended, ENDING_WAIT_MS)
      }

      const withRetries = (
        transactionalId: string,
        ask: Effect.Effect<ReadonlyArray<VerificationResult>>,
        until: number
      ): Effect.Effect<ReadonlyArray<VerificationResult>> =>
        Effect.flatMap(ask, (results) => {
          const ends = results.some(({ errorCode }) => errorCode === ErrorCode.CONCURRENT_TRANSACTIONS)
          if (!ends || monotonicMsOf(clock) >= until) return Effect.succeed(results)
          return Effect.andThen(
            awaitPreviousTransaction(transactionalId),
            Effect.suspend(() => withRetries(transactionalId, ask, until))
          )
        })

      return TransactionVerification.of({
        ask: (transactionalId, producer, requested, { joins, knowsAbortable }) =>
          Effect.suspend(() => {
            const topics = byTopic(requested)
            const { producerId, producerEpoch } = producer
            const _tag = joins ? "Join" : "Verify"
            const ask = attempt({ _tag, transactionalId, producerId, producerEpoch, topics }, requested, knowsAbortable)
            return joins ? withRetries(transactionalId, ask, monotonicMsOf(clock) + ENDING_WAIT_MS) : ask
          })
      })
    })
  )
}

const producerError = (errorCode: ErrorCode, knowsAbortable: boolean): ErrorCode => {
  if (errorCode === ErrorCode.PRODUCER_FENCED) return ErrorCode.INVALID_PRODUCER_EPOCH
  return errorCode === ErrorCode.TRANSACTION_ABORTABLE && !knowsAbortable ? ErrorCode.INVALID_TXN_STATE : errorCode
}

/**
 * Gets a partition's verification token. A partition that is missing or closed needs none, because it will reject the
 * batch with its own error.
 */
const startVerification = (
  partition: Partition | undefined,
  request: CoordinatorRequest
): Effect.Effect<Verification | "busy" | undefined> =>
  partition === undefined
    ? Effect.undefined
    : Effect.catchTag(partition.startVerification(request), "AppendFailed", () =>
        Effect.succeed(partition.closedWith === ErrorCode.NONE ? ("busy" as const) : undefined)
      )
