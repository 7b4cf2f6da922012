/** Admin calls for transactions: their state on the coordinators, and hanging transactions in partitions. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { TransactionState } from "../transaction/Transaction.ts"
import { RequestError, ResourceError } from "./AdminErrors.ts"
import { acceptsWhole } from "./Inputs.ts"
import { keysOf, openLiterals } from "./Literals.ts"
import { Finding } from "./Reasons.ts"

export const TransactionSummary = Schema.Struct({
  transactionalId: Schema.String,
  state: openLiterals(keysOf(TransactionState)),
  producerId: Schema.Int
})

const place = {
  topic: Schema.String,
  partition: Schema.Int,
  /** The first offset of the transaction in the partition. */
  offset: Schema.Int
}

export const HangingTransaction = Schema.Struct({ ...place, producerId: Schema.Int })

export const TransactionPlace = Schema.Struct(place).annotate(acceptsWhole(HangingTransaction, "producerId"))

/** Lists transactions, sorted by transactional id. */
export const Transactions = Rpc.make("Transactions", {
  payload: {
    /** A substring of the transactional id. */
    search: Schema.optional(Schema.String),
    /** Default: 100. The result's `leftOut` counts the matches beyond the limit. */
    limit: Schema.optional(Schema.Int),
    /** Also returns when the first 100 open transactions of the list have started. */
    starts: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({
    transactions: Schema.Array(TransactionSummary),
    leftOut: Schema.Int,
    /** Present with `starts`. A transaction that has just ended is missing. */
    starts: Schema.optional(Schema.Array(Schema.Struct({ transactionalId: Schema.String, startedAtMs: Schema.Int }))),
    /** Present if the list may lack transactional ids, because a coordinator is unavailable. */
    findings: Schema.optional(Schema.Array(Finding))
  }),
  error: RequestError
})

/** Describes a transaction: its state, producer, timeout and partitions. */
export const Transaction = Rpc.make("Transaction", {
  payload: Schema.Struct({ transactionalId: Schema.String }),
  success: Schema.Struct({
    ...TransactionSummary.fields,
    producerEpoch: Schema.Int,
    /** Null if the producer has not started a transaction. */
    startedAtMs: Schema.NullOr(Schema.Int),
    timeoutMs: Schema.Int,
    topics: Schema.Array(Schema.Struct({ topic: Schema.String, partitions: Schema.Array(Schema.Int) }))
  }),
  error: ResourceError
})

/**
 * Lists hanging transactions. A transaction hangs if it is open in a partition, but the coordinator does not know that.
 * Only transactions with no write to the partition for `olderThanMs` (default: 15 minutes) are listed.
 */
export const HangingTransactions = Rpc.make("HangingTransactions", {
  payload: { olderThanMs: Schema.optional(Schema.Int) },
  success: Schema.Array(HangingTransaction),
  error: RequestError
})

/** Like `hangingTransactions`, but an unavailable partition or coordinator does not fail the call. */
export const CheckTransactions = Rpc.make("CheckTransactions", {
  payload: HangingTransactions.payloadSchema.fields,
  success: Schema.Struct({
    hanging: Schema.Array(HangingTransaction),
    /** What could not be checked. If there are any, the list may be incomplete. */
    findings: Schema.Array(Finding)
  }),
  error: RequestError
})

/**
 * Aborts the open transaction of a transactional id in all its partitions, and fences its producer. It succeeds once the
 * transaction has ended. Fails if the id has no open transaction, or if the producer commits first.
 */
export const TerminateTransaction = Rpc.make("TerminateTransaction", {
  payload: {
    transactionalId: Schema.String,
    /** The start of the transaction to abort, as `transaction` returns it. Default: the transaction that is open now. */
    startedAtMs: Schema.optional(Schema.Int)
  },
  error: ResourceError
})

/** Aborts a hanging transaction in one partition. Fails if the transaction's coordinator will still complete it. */
export const AbortTransaction = Rpc.make("AbortTransaction", {
  payload: TransactionPlace,
  error: ResourceError
})

/** Lists the idempotent and transactional producers that a partition remembers. */
export const Producers = Rpc.make("Producers", {
  payload: { topic: Schema.String, partition: Schema.Int },
  success: Schema.Array(
    Schema.Struct({
      producerId: Schema.Int,
      producerEpoch: Schema.Int,
      lastSequence: Schema.Int,
      /** The time of the producer's last write, in milliseconds since the Unix epoch. */
      lastTimestampMs: Schema.Number,
      /** The first offset of the producer's open transaction, or null if it has none. */
      transactionOffset: Schema.NullOr(Schema.Number)
    })
  ),
  error: ResourceError
})
