/** Admin calls for transactions: their state on the coordinators, and hanging transactions in partitions. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

const summary = { transactionalId: Schema.String, state: Schema.String, producerId: Schema.Int }
/** `offset` is the first offset of the transaction in the partition. */
const transactionLocation = { topic: Schema.String, partition: Schema.Int, offset: Schema.Int }

export const Transactions = Rpc.make("Transactions", {
  payload: { search: Schema.optional(Schema.String), limit: Schema.optional(Schema.Int) },
  success: Schema.Struct({ transactions: Schema.Array(Schema.Struct(summary)), leftOut: Schema.Int }),
  error: AdminError
})

export const Transaction = Rpc.make("Transaction", {
  payload: { transactionalId: Schema.String },
  success: Schema.Struct({
    ...summary,
    producerEpoch: Schema.Int,
    /** Null if the producer has not started a transaction. */
    startedAtMs: Schema.NullOr(Schema.Int),
    timeoutMs: Schema.Int,
    topics: Schema.Array(Schema.Struct({ topic: Schema.String, partitions: Schema.Array(Schema.Int) }))
  }),
  error: AdminError
})

/**
 * Lists hanging transactions: those that are open in a partition without their coordinator knowing about it, and that
 * have been idle for `olderThanMs` (default: 15 minutes).
 */
export const HangingTransactions = Rpc.make("HangingTransactions", {
  payload: { olderThanMs: Schema.optional(Schema.Int) },
  success: Schema.Array(Schema.Struct({ ...transactionLocation, producerId: Schema.Int })),
  error: AdminError
})

/** Aborts a hanging transaction. Fails if the transaction's coordinator will still complete it. */
export const AbortTransaction = Rpc.make("AbortTransaction", { payload: transactionLocation, error: AdminError })
