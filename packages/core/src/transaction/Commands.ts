/**
 * The commands and results of the transaction state machine: requests from clients and brokers, as plain data.
 */
import { ErrorCode } from "../model/ErrorCode.ts"
import type { PartitionSet } from "./PartitionSet.ts"
import type { ProducerIdentity } from "./Transaction.ts"

export interface InitializeCommand {
  readonly _tag: "Initialize"
  readonly transactionalId: string
  readonly timeoutMs: number
  /** The current id and epoch of a producer that is reinitializing. */
  readonly expected: ProducerIdentity | undefined
}

interface OfProducer extends ProducerIdentity {
  readonly transactionalId: string
}

export interface AddPartitionsCommand extends OfProducer {
  readonly _tag: "Enrol"
  readonly partitions: PartitionSet
  readonly clientVersion: number
}

export interface EndCommand extends OfProducer {
  readonly _tag: "End"
  readonly committed: boolean
  readonly clientVersion: number
}

/** Reports that the transaction's marker has been written to all of its partitions. */
export interface MarkersWrittenCommand extends OfProducer {
  readonly _tag: "Marked"
}

/** Expires transactional ids that have been unused for too long. */
export interface ExpireIdsCommand {
  readonly _tag: "Forget"
}

/** Aborts the transactions that have timed out, without waiting for the cleanup interval. */
export interface CheckTimeoutsCommand {
  readonly _tag: "CheckTimeouts"
}

export type TransactionCommand =
  | InitializeCommand
  | AddPartitionsCommand
  | EndCommand
  | MarkersWrittenCommand
  | ExpireIdsCommand
  | CheckTimeoutsCommand

/** The result of a command. `producerId` and `producerEpoch` are -1 if they do not apply. */
export interface TransactionResult extends ProducerIdentity {
  readonly errorCode: ErrorCode
}

const NO_PRODUCER: ProducerIdentity = { producerId: -1, producerEpoch: -1 }

export const transactionResult = (
  errorCode: ErrorCode,
  producer: ProducerIdentity = NO_PRODUCER
): TransactionResult => ({
  errorCode,
  producerId: producer.producerId,
  producerEpoch: producer.producerEpoch
})

export const rejectedResult = (_command: TransactionCommand, errorCode: ErrorCode): TransactionResult =>
  transactionResult(errorCode === ErrorCode.NONE ? ErrorCode.UNKNOWN_SERVER_ERROR : errorCode)
