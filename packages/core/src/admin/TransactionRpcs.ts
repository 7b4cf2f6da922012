/** Transactions as their coordinators know them, and those that hang in a partition. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

const summary = { transactionalId: Schema.String, state: Schema.String, producerId: Schema.Int }
/** `offset`: where a transaction begins in the partition. */
const place = { topic: Schema.String, partition: Schema.Int, offset: Schema.Int }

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
    /** Null: it has begun none. */
    startedAtMs: Schema.NullOr(Schema.Int),
    timeoutMs: Schema.Int,
    topics: Schema.Array(Schema.Struct({ topic: Schema.String, partitions: Schema.Array(Schema.Int) }))
  }),
  error: AdminError
})

/** Open in a partition of which their coordinator knows nothing, and silent for `olderThanMs` (15 minutes). */
export const HangingTransactions = Rpc.make("HangingTransactions", {
  payload: { olderThanMs: Schema.optional(Schema.Int) },
  success: Schema.Array(Schema.Struct({ ...place, producerId: Schema.Int })),
  error: AdminError
})

/** Ends one that hangs. Refused for one that its coordinator will end. */
export const AbortTransaction = Rpc.make("AbortTransaction", { payload: place, error: AdminError })
