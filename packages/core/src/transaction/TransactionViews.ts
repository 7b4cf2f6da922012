/**
 * Read-only views of transactions: descriptions and listings.
 */
import { visiting, type Work } from "../base/Work.ts"
import { NO_PARTITIONS, type PartitionSet } from "./PartitionSet.ts"
import { type Transaction, TransactionState } from "./Transaction.ts"
import type { TransactionMachine } from "./TransactionMachine.ts"

export interface TransactionDescription extends Transaction {
  readonly transactionalId: string
  readonly stateName: string
  readonly partitions: PartitionSet
}

/**
 * The states by name. Dead and PrepareEpochFence are never committed, so clients never see them, but they are valid in
 * filters.
 */
const NAMES = new Map<string, TransactionState>(Object.entries(TransactionState))
const STATE_NAMES = new Map(Array.from(NAMES, ([name, state]) => [state, name]))
const stateName = (state: TransactionState): string => STATE_NAMES.get(state) ?? "Unknown"

export const describeTransaction = (
  machine: TransactionMachine,
  transactionalId: string
): TransactionDescription | undefined => {
  const transaction = machine.get(transactionalId)
  if (transaction === undefined) return undefined
  const partitions = transaction.state === TransactionState.Empty ? NO_PARTITIONS : transaction.partitions
  return { ...transaction, transactionalId, partitions, stateName: stateName(transaction.state) }
}

/** The filter for ListTransactions. An empty list matches everything. */
export interface TransactionFilter {
  readonly states: ReadonlyArray<string>
  readonly producerIds: ReadonlyArray<number>
  /** Matches only transactions that have been open for longer than this. A negative value matches all. */
  readonly longerThanMs: number
  readonly matches: (transactionalId: string) => boolean
}

/** Returns the names in a state filter that Kafka does not define. The response reports them to the client. */
export const unknownStates = (states: ReadonlyArray<string>): ReadonlyArray<string> =>
  states.filter((name) => !NAMES.has(name))

/** It has the fields of a ListTransactions response, so that a full node needs no second copy of the list. */
export interface TransactionListing
  extends Pick<TransactionDescription, "transactionalId" | "producerId" | "timeoutMs"> {
  readonly transactionState: string
}

export function* listTransactions(
  machine: TransactionMachine,
  filter: TransactionFilter,
  now: number
): Work<ReadonlyArray<TransactionListing>> {
  const states = new Set(filter.states.map((name) => NAMES.get(name)))
  const producerIds = new Set(filter.producerIds)
  // An id that expires and returns meanwhile is visited twice.
  const listed = new Map<string, TransactionListing>()
  yield* visiting(machine.transactions(), ([transactionalId, { state, producerId, startedAt, timeoutMs }]) => {
    if (states.size > 0 && !states.has(state)) return
    if (producerIds.size > 0 && !producerIds.has(producerId)) return
    if (filter.longerThanMs >= 0 && now - startedAt <= filter.longerThanMs) return
    if (filter.matches(transactionalId))
      listed.set(transactionalId, { transactionalId, producerId, timeoutMs, transactionState: stateName(state) })
  })
  return [...listed.values()]
}
