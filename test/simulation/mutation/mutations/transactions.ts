/**
 * Mutations of transactions, from the coordinator's state machine to what consumers receive. Each must be detected by a
 * scenario.
 */
import type { Mutation } from "../Mutation.ts"
import { mutationsOf } from "./define.ts"

const mutation = mutationsOf("transactions")

export const TRANSACTION_MUTATIONS: ReadonlyArray<Mutation> = [
  mutation(
    "a partition joins a transaction without its coordinator's knowledge",
    "server/src/coordinator/TransactionHandlers.ts",
    "isInTransaction(topic, partition) ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE",
    "isInTransaction(topic, partition) ? ErrorCode.NONE : ErrorCode.NONE",
    "a batch of a transaction that its coordinator does not know is rejected"
  ),
  mutation(
    "the last stable offset is ahead of an open transaction",
    "core/src/log/TransactionTable.ts",
    "    let first = this.#firstOpen()",
    "    let first = NONE",
    "readers of committed records stop at the first open transaction"
  ),
  mutation(
    "compaction forgets aborted transactions whose records are left",
    "server/src/storage/cleaning/CleanPass.ts",
    "transactions.cleanedTo(offset)",
    "transactions.cleanedTo(store.logEndOffset)",
    "aborted records stay hidden in a compacted log"
  ),
  mutation(
    "an aborted record replaces the previous record with its key",
    "core/src/log/CleanBatch.ts",
    `  if (isAborted(bytes, pos, transactions)) return "gathered"\n`,
    "",
    "committed offsets survive the compaction of aborted ones"
  ),
  mutation(
    "a producer's successor gets the same epoch",
    "core/src/transaction/Transaction.ts",
    "    producerEpoch: Math.min(producerEpoch + 1, EPOCH_MAX),",
    "    producerEpoch,",
    "a fenced producer writes nothing more",
    [
      {
        file: "packages/core/src/transaction/Transaction.ts",
        find: "if (expected === undefined) return { ...rest, producerId, producerEpoch: producerEpoch + 1 }",
        replace: "if (expected === undefined) return { ...rest, producerId, producerEpoch }"
      }
    ]
  ),
  mutation(
    "a timeout aborts a committed transaction whose markers are incomplete",
    "core/src/transaction/TransactionMachine.ts",
    "entry.planned !== entry.committed || entry.planned?.state !== TransactionState.Ongoing",
    "entry.planned === undefined",
    "a committed transaction stays committed after its timeout",
    [
      {
        file: "packages/core/src/transaction/TransactionMachine.ts",
        find: "committed?.state !== TransactionState.Ongoing || committed.timeoutMs",
        replace: "committed === undefined || committed.partitions.size === 0 || committed.timeoutMs"
      }
    ]
  ),
  mutation(
    "a new coordinator does not finish transactions that were completing",
    "core/src/transaction/TransactionMachine.ts",
    "      this.#onCommitted(entry)\n",
    "      this.#arm(entry, 0)\n",
    "the next coordinator completes a committed transaction"
  ),
  mutation(
    "a coordinator that reloads continues its earlier attempts",
    "server/src/coordinator/TransactionCoordinator.ts",
    "{ ...parts, isCurrent, progress }",
    "{ ...parts, isCurrent: () => done !== undefined, progress }",
    "a coordinator that reloads ends each transaction once"
  ),
  mutation(
    "a marker of a former coordinator counts",
    "server/src/replication/PartitionTransactions.ts",
    "if (marker.coordinatorEpoch < knownCoordinatorEpoch)",
    "if (marker.coordinatorEpoch < knownCoordinatorEpoch - 1)",
    "a marker of a former coordinator ends nothing"
  ),
  mutation(
    "a batch of an ended transaction can be duplicated",
    "core/src/log/ProducerState.ts",
    "      if (isTransactional && !this.transactions.isInOpen(producerId, baseOffset)) return SEQUENCE_REUSED\n",
    "",
    "a batch is not acknowledged as a duplicate of one from an ended transaction"
  ),
  mutation(
    "only the first epoch of a request is verified",
    "server/src/handlers/produce/ProduceTransaction.ts",
    "producer.producerId !== id || producer.producerEpoch !== epoch",
    "producer.producerId !== id",
    "a request with two producer epochs is rejected"
  ),
  mutation(
    "offsets of an aborted transaction count",
    "core/src/group/state/OffsetTable.ts",
    "if (!committed || order < unstable.countsFrom) continue",
    "if (order < unstable.countsFrom) continue",
    "offsets take effect if their transaction commits, and never if it aborts"
  )
]
