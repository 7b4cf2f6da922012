/**
 * Builds the response to a fetch from its partition reads: which partitions it includes, and which buffers carry their
 * records.
 *
 * Leases keep the records' memory from being reused until the connection has handed the bytes to the kernel.
 * @see KIP-227 (the partitions in an incremental response)
 */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { RecordSlices } from "@chronik-effect/core/protocol/codec/RecordSlices.ts"
import { batchesForConsumer, isFitForConsumer, sizeOf } from "@chronik-effect/core/record/EmptyBatches.ts"
import type { Lease } from "../../network/RequestHandler.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { CurrentLeaders } from "../request/CurrentLeaders.ts"
import type { FetchContext } from "./FetchContext.ts"
import { type PartitionRead, releaseReads } from "./FetchRead.ts"
import { FetchSpans } from "./FetchSpans.ts"
import type { FetchTarget, PartitionResponse } from "./FetchTargets.ts"
import { gathered } from "./GatheredReads.ts"

interface TopicResponse {
  readonly topic: string
  readonly topicId: string
  readonly partitions: Array<PartitionResponse>
}

export interface FetchResult {
  readonly responses: ReadonlyArray<TopicResponse>
  /** The leases on the records' memory. The caller must release them. */
  readonly leases: ReadonlyArray<Lease>
  /**
   * Set if some records are placeholders for file spans (ranges that are sent directly from a file). The response must
   * then be sent through this object.
   */
  readonly spans: FetchSpans | undefined
  /** The total size of the records. */
  readonly bytes: number
  /** The first partition error, or NONE. */
  readonly errorCode: ErrorCode
}

/** Whether the client should be redirected, because it contacted the wrong node or has a stale leader epoch. */
export const isLedElsewhere = ({ errorCode }: PartitionRead): boolean =>
  errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER || errorCode === ErrorCode.FENCED_LEADER_EPOCH

/** Counts the records that leave the node. A node's own reads have none. */
export interface Consumer {
  sent(partition: Partition, bytes: number): void
}

/**
 * Builds the response. Takes ownership of the leases in `reads`, and records in the session what was sent. `leaders`
 * supplies the leader hints, and is undefined if the response needs none or has no field for them.
 */
export const buildFetchResult = (
  reads: ReadonlyArray<PartitionRead>,
  context: FetchContext,
  committedOnly: boolean,
  leaders?: CurrentLeaders,
  consumer?: Consumer
): FetchResult => {
  const leases: Array<Lease> = []
  let spans: FetchSpans | undefined
  let bytes = 0
  let errorCode: ErrorCode = ErrorCode.NONE
  const topics = new TopicResponses(context.named ?? [])
  for (const found of reads) {
    topics.addIdleBefore(found.target)
    const partitionRead = committedOnly && isOutdated(found) ? withoutRecords(found) : forConsumer(found)
    const { target, read } = partitionRead
    if (costlyAssertions) assert(isFitForConsumer(read?.slices ?? []), "a reader must report its empty batches")
    if (errorCode === ErrorCode.NONE) errorCode = partitionRead.errorCode
    if (read !== undefined && read.bytes > 0) {
      bytes += read.bytes
      if (partitionRead.partition !== undefined) consumer?.sent(partitionRead.partition, read.bytes)
      context.served(target)
    }
    if (context.incremental && !hasUpdate(partitionRead)) {
      releaseReads([partitionRead])
      continue
    }
    remember(partitionRead)
    if (read?.span !== undefined) spans ??= new FetchSpans()
    const records = read?.span === undefined ? recordsOf(partitionRead, leases) : spans!.placeholder(read.span)
    const response = responseOf(partitionRead, records, committedOnly)
    const currentLeader = isLedElsewhere(partitionRead)
      ? leaders?.of({ name: target.topic, topicId: target.topicId }, target.partition)
      : undefined
    topics.add(target, currentLeader === undefined ? response : { ...response, currentLeader })
  }
  topics.addIdleBefore(undefined)
  // A session has only one full response.
  if (context.sessionId !== 0 && context.named) for (const target of context.named) target.idleResponse = undefined
  return { responses: topics.list, leases, spans, bytes, errorCode }
}

/** Groups adjacent partitions of a response by topic. As in Kafka, a topic can appear several times. */
class TopicResponses {
  readonly list: Array<TopicResponse> = []
  readonly #named: ReadonlyArray<FetchTarget>
  #next = 0
  #last: TopicResponse | undefined

  constructor(named: ReadonlyArray<FetchTarget>) {
    this.#named = named
  }

  add({ topic, topicId }: FetchTarget, response: PartitionResponse): void {
    let last = this.#last
    if (last?.topic !== topic || last.topicId !== topicId) {
      last = { topic, topicId, partitions: [] }
      this.list.push(last)
      this.#last = last
    }
    last.partitions.push(response)
  }

  /** Adds the targets of a full response that were not read, up to the next one that was. */
  addIdleBefore(read: FetchTarget | undefined): void {
    while (this.#next < this.#named.length) {
      const target = this.#named[this.#next++]!
      if (target === read) return
      assert(target.idleResponse !== undefined, "a target that was not read must have been idle")
      this.add(target, target.idleResponse)
    }
  }
}

/**
 * Makes the target idle if its consumer has read everything and knows all offsets. Returns whether it did. A follower's
 * target stays active, because a follower that fails has no event for its readers.
 */
export const makeIdle = (found: PartitionRead, context: FetchContext, committedOnly: boolean): boolean => {
  const { target, partition } = found
  if (found.countedBytes > 0 || partition?.leads !== true) return false
  if (target.fetchOffset < (committedOnly ? partition.lastStableOffset : partition.highWatermark)) return false
  if (!context.incremental) {
    remember(found)
    target.idleResponse = responseOf(found, EMPTY, committedOnly)
  } else if (hasUpdate(found)) return false
  target.watch(partition.watchers)
  return true
}

/**
 * Whether compaction or a new log start offset has removed aborted transactions from the partition's state after the
 * records were read. The aborted records among them can then no longer be identified, so the records are dropped. The
 * client fetches again and gets the cleaned log.
 */
const isOutdated = ({ partition, cleanings, cached }: PartitionRead): boolean =>
  cached === undefined && partition !== undefined && partition.store.producers.transactions.cleanings !== cleanings

/** Leaves out the empty batches that a consumer must not get. The limits of the fetch have counted the stored bytes. */
const forConsumer = (found: PartitionRead): PartitionRead => {
  if (found.read?.hasEmptyBatch !== true) return found
  const slices = batchesForConsumer(found.read.slices)
  return { ...found, read: { ...found.read, slices, bytes: sizeOf(slices) } }
}

const withoutRecords = (partitionRead: PartitionRead): PartitionRead => {
  releaseReads([partitionRead])
  return { ...partitionRead, read: undefined }
}

/**
 * brod takes an empty response below the last stable offset for a gap, and skips a record. It fetches each partition
 * separately, so an error delays no other one. Unlike KAFKA_STORAGE_ERROR, this error does not stop its consumer.
 */
export const withoutFalseGap = (reads: ReadonlyArray<PartitionRead>): ReadonlyArray<PartitionRead> => {
  const [only] = reads
  if (only?.partition?.tier === undefined || only.errorCode !== ErrorCode.NONE) return reads
  const hasRecords = only.read !== undefined && only.read.bytes > 0 && !isOutdated(only)
  if (hasRecords || only.target.fetchOffset >= only.partition.lastStableOffset) return reads
  return [{ ...withoutRecords(only), errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }]
}

/**
 * Whether an incremental response must include the partition (KIP-227). An error is sent every time, and so is the
 * first result after an error.
 */
const hasUpdate = ({ target, errorCode, diverging, preferredReplica, read, partition }: PartitionRead): boolean =>
  errorCode !== ErrorCode.NONE ||
  target.sentError ||
  diverging !== undefined ||
  preferredReplica !== -1 ||
  (read !== undefined && read.bytes > 0) ||
  (partition !== undefined &&
    (partition.highWatermark !== target.sentHighWatermark || partition.logStartOffset !== target.sentLogStartOffset))

const remember = ({ target, errorCode, partition }: PartitionRead): void => {
  target.sentError = errorCode !== ErrorCode.NONE
  target.sentHighWatermark = partition?.highWatermark ?? -1
  target.sentLogStartOffset = partition?.logStartOffset ?? -1
}

/**
 * Returns the records for the response. Leases that the returned records still need are added to `leases`, and all
 * other leases are released.
 */
const recordsOf = ({ partition, read }: PartitionRead, leases: Array<Lease>): Uint8Array | RecordSlices => {
  if (read === undefined || partition === undefined) return EMPTY
  const { slices, leases: needed } = gathered(read, partition)
  leases.push(...needed)
  return slices.length > 1 ? new RecordSlices(slices) : (slices[0] ?? EMPTY)
}

const EMPTY = new Uint8Array(0)

/**
 * Returns the aborted transactions in the read. A read_committed consumer skips their records, from the first offset to
 * the abort marker.
 */
const abortedIn = ({ target, partition, read, cached }: PartitionRead) => {
  if (cached !== undefined) return cached.aborted()
  const transactions = partition?.store.producers.transactions
  if (transactions === undefined || transactions.isEmpty || read === undefined || read.bytes === 0) return []
  return transactions
    .abortedBetween(target.fetchOffset, read.nextOffset)
    .map(({ producerId, firstOffset }) => ({ producerId, firstOffset }))
}

/** A follower can adopt its leader's local start before it learns of the tier. -1 means unknown. */
const reportedStartOf = (log: Partition): number =>
  log.settings.isTiered && !log.leads ? (log.tier?.startOffset ?? -1) : log.logStartOffset

const responseOf = (
  partitionRead: PartitionRead,
  records: Uint8Array | RecordSlices,
  committedOnly: boolean
): PartitionResponse => {
  const { target, errorCode, partition, diverging, preferredReplica } = partitionRead
  const known = partition !== undefined && errorCode === ErrorCode.NONE
  return {
    partitionIndex: target.partition,
    errorCode,
    highWatermark: known ? partition.highWatermark : -1,
    lastStableOffset: known ? partition.lastStableOffset : -1,
    logStartOffset: known ? reportedStartOf(partition) : -1,
    divergingEpoch: diverging,
    // As in Kafka: an empty list for a partition that is not hosted here, and null for other errors and for a diverging
    // epoch.
    abortedTransactions:
      partition === undefined || (committedOnly && known && diverging === undefined) ? abortedIn(partitionRead) : null,
    preferredReadReplica: preferredReplica,
    records
  }
}
