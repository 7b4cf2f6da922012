/**
 * The coordinator's state for one transactional id, and its transitions. Each transition is a pure function of the
 * state, a request and the time.
 *
 * ```
 * Empty ───add───▶ Ongoing ──end──▶ PrepareCommit | PrepareAbort ──markers written──▶ CompleteCommit | CompleteAbort
 *   ▲                                                                                       │ add partitions: Ongoing
 *   └──────────────────────────── initialize (a new or reinitializing producer) ────────────┘
 * ```
 * There are two versions of the transaction protocol (KIP-890). In the original one, an epoch lasts until a producer
 * initializes again. In transactions v2, every commit or abort bumps the epoch, so a late write from one transaction
 * cannot become part of the next. The EndTxn response carries the new epoch, and the coordinator recognizes a retried
 * EndTxn because it still carries the previous epoch.
 *
 * The highest epoch that a producer can use is 32,766, which leaves one epoch for fencing. After that, the producer
 * gets a new producer id with epoch 0 (an id rotation).
 * @see KIP-98, KIP-360, KIP-890
 */
import { ErrorCode } from "../model/ErrorCode.ts"
import { NO_PARTITIONS, type PartitionSet, union } from "./PartitionSet.ts"

/** Kafka's transaction states. The numbers are stored in the log, and the names appear in responses and filters. */
export const TransactionState = {
  Empty: 0,
  Ongoing: 1,
  PrepareCommit: 2,
  PrepareAbort: 3,
  CompleteCommit: 4,
  CompleteAbort: 5,
  Dead: 6,
  PrepareEpochFence: 7
} as const
export type TransactionState = (typeof TransactionState)[keyof typeof TransactionState]

/**
 * The protocol version in which ending a transaction bumps the epoch. The coordinator also uses it for its own aborts.
 */
export const TRANSACTIONS_V2 = 2

export const NO_PRODUCER_ID = -1
export const NO_EPOCH = -1
const EPOCH_MAX = 32_767
/** The timeout value for a transaction that an external coordinator ends, and that therefore never times out. */
export const NO_TIMEOUT = 2_147_483_647

export interface Transaction {
  readonly state: TransactionState
  readonly producerId: number
  /** The producer id before the last id rotation, used to recognize a retry across the rotation. */
  readonly previousProducerId: number
  /** The producer id to switch to when the transaction completes, or -1 to keep the current one. */
  readonly nextProducerId: number
  readonly producerEpoch: number
  /**
   * The epoch before the last bump that the producer requested, used to recognize a retry. It is not in the log, so a
   * retry across a failover is rejected.
   */
  readonly lastProducerEpoch: number
  readonly timeoutMs: number
  readonly partitions: PartitionSet
  /** When the first partition was added, or -1 outside a transaction. */
  readonly startedAt: number
  readonly updatedAt: number
  /** The transaction protocol version of the client that made the last transition. */
  readonly clientVersion: number
}

/** Returns a new producer id that is unique in the cluster, or -1 if none is available yet. */
export type TakeProducerId = () => number

export interface ProducerIdentity {
  readonly producerId: number
  readonly producerEpoch: number
}

const isExhausted = (epoch: number): boolean => epoch >= EPOCH_MAX - 1

/** Whether no transaction is in progress, so the id can expire. */
export const isIdle = ({ state }: Transaction): boolean =>
  state === TransactionState.Empty ||
  state === TransactionState.CompleteCommit ||
  state === TransactionState.CompleteAbort

export const isEnding = ({ state }: Transaction): boolean =>
  state === TransactionState.PrepareCommit || state === TransactionState.PrepareAbort

/** The result of a transition: the new state or an error code. NONE means that the state is already as requested. */
export type Step = Transaction | ErrorCode

/**
 * Initializes or reinitializes a producer. If a transaction is open, it is aborted first and the producer must retry.
 */
export const initialize = (
  current: Transaction | undefined,
  timeoutMs: number,
  expected: ProducerIdentity | undefined,
  stampMs: number,
  takeProducerId: TakeProducerId
): Step => {
  if (current === undefined) {
    const producerId = takeProducerId()
    if (producerId < 0) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    return { ...initialFields(timeoutMs, stampMs), producerId, previousProducerId: NO_PRODUCER_ID, producerEpoch: 0 }
  }
  if (expected !== undefined && !mayReinitialize(current, expected)) return ErrorCode.PRODUCER_FENCED
  if (isEnding(current)) return ErrorCode.CONCURRENT_TRANSACTIONS
  if (current.state === TransactionState.Ongoing) return fence(current, stampMs, takeProducerId)
  const { producerId, producerEpoch, lastProducerEpoch } = current
  const rest = { ...initialFields(timeoutMs, stampMs), previousProducerId: producerId }
  if (isExhausted(producerEpoch) && (expected === undefined || expected.producerEpoch === producerEpoch)) {
    const fresh = takeProducerId()
    if (fresh < 0) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    const last = expected === undefined ? NO_EPOCH : producerEpoch
    return { ...rest, producerId: fresh, producerEpoch: 0, lastProducerEpoch: last }
  }
  if (expected === undefined) return { ...rest, producerId, producerEpoch: producerEpoch + 1 }
  if (expected.producerEpoch === producerEpoch) {
    return { ...rest, producerId, producerEpoch: producerEpoch + 1, lastProducerEpoch: producerEpoch }
  }
  // A request with the previous epoch is a retry after a lost response. If a different producer had initialized since,
  // `lastProducerEpoch` would have been cleared.
  if (expected.producerEpoch === lastProducerEpoch) return { ...rest, producerId, producerEpoch, lastProducerEpoch }
  return ErrorCode.PRODUCER_FENCED
}

const initialFields = (timeoutMs: number, stampMs: number) => ({
  state: TransactionState.Empty,
  nextProducerId: NO_PRODUCER_ID,
  lastProducerEpoch: NO_EPOCH,
  timeoutMs,
  partitions: NO_PARTITIONS,
  startedAt: -1,
  updatedAt: stampMs,
  clientVersion: 0
})

const mayReinitialize = (current: Transaction, expected: ProducerIdentity): boolean =>
  expected.producerId === current.producerId ||
  (expected.producerId === current.previousProducerId && isExhausted(expected.producerEpoch))

/** Adds partitions to the transaction. The first partition starts it. */
export const addPartitions = (
  current: Transaction | undefined,
  producer: ProducerIdentity,
  partitions: PartitionSet,
  clientVersion: number,
  stampMs: number
): Step => {
  const rejected = validateProducer(current, producer)
  if (current === undefined || rejected !== ErrorCode.NONE) return rejected
  const joined = union(current.partitions, partitions)
  const open = current.state === TransactionState.Ongoing
  if (open && joined === current.partitions) return ErrorCode.NONE
  return {
    ...current,
    state: TransactionState.Ongoing,
    previousProducerId: current.producerId,
    partitions: joined,
    startedAt: open ? current.startedAt : stampMs,
    updatedAt: stampMs,
    clientVersion
  }
}

/** Returns the error for a producer that cannot add to or verify the transaction, or NONE if it can. */
export const validateProducer = (current: Transaction | undefined, producer: ProducerIdentity): ErrorCode => {
  if (current === undefined || current.producerId !== producer.producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  if (current.producerEpoch !== producer.producerEpoch) return ErrorCode.PRODUCER_FENCED
  return isEnding(current) ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.NONE
}

/** Commits or aborts the transaction at the producer's request. */
export const end = (
  current: Transaction | undefined,
  producer: ProducerIdentity,
  committed: boolean,
  clientVersion: number,
  stampMs: number,
  takeProducerId: TakeProducerId
): Step => {
  if (current === undefined) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  return clientVersion < TRANSACTIONS_V2
    ? endWithoutBump(current, producer, committed, stampMs)
    : endWithBump(current, producer, committed, stampMs, takeProducerId)
}

const endWithoutBump = (
  current: Transaction,
  producer: ProducerIdentity,
  committed: boolean,
  stampMs: number
): Step => {
  if (current.producerId !== producer.producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  if (current.producerEpoch !== producer.producerEpoch) return ErrorCode.PRODUCER_FENCED
  if (current.state === TransactionState.Ongoing) {
    const previousProducerId = current.producerId
    return { ...current, state: prepareState(committed), previousProducerId, updatedAt: stampMs, clientVersion: 0 }
  }
  return retryResult(current, committed)
}

/** Returns the error code for an EndTxn that arrives when the transaction is already ending or has ended. */
const retryResult = ({ state }: Transaction, committed: boolean): ErrorCode => {
  if (state === prepareState(committed)) return ErrorCode.CONCURRENT_TRANSACTIONS
  return state === completeState(committed) ? ErrorCode.NONE : ErrorCode.INVALID_TXN_STATE
}

const endWithBump = (
  current: Transaction,
  producer: ProducerIdentity,
  committed: boolean,
  stampMs: number,
  takeProducerId: TakeProducerId
): Step => {
  const retriedAcrossIds =
    current.previousProducerId === producer.producerId &&
    producer.producerEpoch === EPOCH_MAX - 1 &&
    current.producerEpoch === 0
  if (current.producerId !== producer.producerId && !retriedAcrossIds) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  const isRetry = retriedAcrossIds || current.producerEpoch === producer.producerEpoch + 1
  const isCurrent = !retriedAcrossIds && current.producerEpoch === producer.producerEpoch
  if (isEnding(current)) {
    if (isRetry) return retryResult(current, committed)
    // Make the current producer retry instead of fencing it: it may end its next, empty transaction before all markers
    // for this one are written.
    return isCurrent ? ErrorCode.CONCURRENT_TRANSACTIONS : ErrorCode.PRODUCER_FENCED
  }
  if (
    isRetry &&
    (current.state === TransactionState.CompleteCommit || current.state === TransactionState.CompleteAbort)
  ) {
    return retryResult(current, committed)
  }
  if (!isCurrent) return ErrorCode.PRODUCER_FENCED
  if (current.state === TransactionState.Ongoing) return prepareWithBump(current, committed, stampMs, takeProducerId)
  // No partitions were added, so a commit is invalid. An abort is accepted and bumps the epoch, because the producer
  // does not know which of its writes reached the partitions.
  if (committed) return ErrorCode.INVALID_TXN_STATE
  const ended = prepareWithBump({ ...current, startedAt: stampMs }, false, stampMs, takeProducerId)
  return typeof ended === "number" ? ended : complete(ended, stampMs)
}

/**
 * Aborts an open transaction because it timed out or another producer initialized. No producer is given the bumped
 * epoch.
 */
export const fence = (current: Transaction, stampMs: number, takeProducerId: TakeProducerId): Step =>
  prepareWithBump(current, false, stampMs, takeProducerId)

const prepareWithBump = (
  current: Transaction,
  committed: boolean,
  stampMs: number,
  takeProducerId: TakeProducerId
): Step => {
  const { producerEpoch } = current
  const nextProducerId = isExhausted(producerEpoch) ? takeProducerId() : NO_PRODUCER_ID
  if (isExhausted(producerEpoch) && nextProducerId < 0) return ErrorCode.CONCURRENT_TRANSACTIONS
  return {
    ...current,
    state: prepareState(committed),
    previousProducerId: current.producerId,
    nextProducerId,
    producerEpoch: Math.min(producerEpoch + 1, EPOCH_MAX),
    lastProducerEpoch: producerEpoch,
    updatedAt: stampMs,
    clientVersion: TRANSACTIONS_V2
  }
}

const prepareState = (committed: boolean): TransactionState =>
  committed ? TransactionState.PrepareCommit : TransactionState.PrepareAbort
const completeState = (committed: boolean): TransactionState =>
  committed ? TransactionState.CompleteCommit : TransactionState.CompleteAbort

/** Completes the transaction once all partitions have its marker. */
export const complete = (current: Transaction, stampMs: number): Transaction => {
  const rotated = current.nextProducerId !== NO_PRODUCER_ID
  return {
    ...current,
    state: completeState(current.state === TransactionState.PrepareCommit),
    producerId: rotated ? current.nextProducerId : current.producerId,
    previousProducerId: current.producerId,
    nextProducerId: NO_PRODUCER_ID,
    producerEpoch: rotated ? 0 : current.producerEpoch,
    partitions: NO_PARTITIONS,
    updatedAt: stampMs
  }
}

/** Returns the id and epoch that the producer uses next, after an EndTxn that bumped the epoch. */
export const nextIdentity = ({ producerId, nextProducerId, producerEpoch }: Transaction): ProducerIdentity =>
  nextProducerId === NO_PRODUCER_ID ? { producerId, producerEpoch } : { producerId: nextProducerId, producerEpoch: 0 }
