/**
 * Reads the partitions of a fetch once, and returns the available records or an error for each partition.
 *
 * A result holds leases, which keep the buffers with its records from being reused until the records are sent or
 * released. Reading changes no log, and does not decide whether the fetch waits.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { knowsEnd } from "@chronik-effect/core/node/Standing.ts"
import type { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { Cause, type Effect } from "effect"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import type { CachedRead, TieredLogs, TierMiss } from "../../replication/TieredLogs.ts"
import { emptyRead, type Read } from "../../storage/log/LogReader.ts"
import { readSpan } from "../../storage/log/SpanReader.ts"
import type { TopicAccessCheck } from "../access/RecordAccess.ts"
import type { FetchTarget } from "./FetchTargets.ts"
import { copyOf, isScattered } from "./GatheredReads.ts"
import { endOfEpoch, leaderEpochError } from "./LeaderEpochCheck.ts"
import { logReadError, readErrorCode } from "./ReadErrors.ts"

/** Beside producers, a fetch postpones its other partitions once it has read this much from files or small batches. */
export const STEP_BYTES: number = 768 * 1024

/** The result of reading one partition. */
export interface PartitionRead {
  readonly target: FetchTarget
  readonly errorCode: ErrorCode
  readonly partition: Partition | undefined
  readonly read: Read | undefined
  readonly diverging: { readonly epoch: number; readonly endOffset: number } | undefined
  /** The preferred read replica (KIP-392), or -1 if the client should stay with this node. */
  readonly preferredReplica: number
  /**
   * How often aborted transactions had been removed from the `TransactionTable` at the time of the read. A later change
   * of this count invalidates the read.
   */
  readonly cleanings: number
  /** The bytes that count toward `min.bytes`. Infinite if the fetch must be completed immediately. */
  readonly countedBytes: number
  /** Set if the records come from the archive, or must first be downloaded from it. */
  readonly cached?: Pick<CachedRead, "aborted">
  readonly miss?: TierMiss
  /** Set if the partition has records that must still be read (`LateReads`). */
  readonly isPostponed?: true
}

/** The options for reading the partitions of one request. */
export interface ReadOptions {
  readonly partitions: Partitions["Service"]
  readonly tiered: TieredLogs
  readonly hasArchive?: boolean
  readonly runFork: (effect: Effect.Effect<void>) => void
  /** Returns whether producers are active. Undefined if no read may be postponed. */
  readonly hasProducers?: (() => boolean) | undefined
  readonly byId: boolean
  /**
   * The function that selects the preferred read replica. If it is set, followers serve fetches too. Undefined for
   * request versions before KIP-392.
   */
  readonly closest: ((partition: Partition, offset: number) => number) | undefined
  readonly committedOnly: boolean
  /** Creates the authorization check for one read. Undefined without an authorizer. */
  readonly accessCheck: (() => TopicAccessCheck) | undefined
}

/**
 * Reads the partitions in request order, up to `maxBytes` in total. The first batch may exceed the limit (KIP-74). With
 * `spans`, the result may refer to ranges of segment files (file spans) instead of holding the records in memory.
 */
export const readPartitions = (
  options: ReadOptions,
  targets: ReadonlyArray<FetchTarget>,
  maxBytes: number,
  spans = false
): ReadonlyArray<PartitionRead> => {
  const reads: Array<PartitionRead> = []
  let left = maxBytes
  let any = false
  let costlyBytes = 0
  let postpones = false
  const accessError = options.accessCheck?.()
  for (const target of targets) {
    const rejected = accessError === undefined ? ErrorCode.NONE : accessError(target)
    const result =
      rejected === ErrorCode.NONE
        ? readPartition(options, target, left, !any, spans, postpones)
        : failed(target, undefined, rejected)
    reads.push(result)
    if (result.read !== undefined && result.read.bytes > 0) {
      any = true
      left -= result.read.bytes
      if (result.read.span !== undefined || result.read.pinnedBytes > 0 || isScattered(result.read))
        costlyBytes += result.read.bytes
      postpones ||= costlyBytes >= STEP_BYTES && options.hasProducers?.() === true
    }
  }
  return reads
}

/** Requests the archived records that the reads lack, and returns what to wait on. Returns undefined if they lack none. */
export const requestMisses = (
  { tiered }: ReadOptions,
  reads: ReadonlyArray<PartitionRead>
): ReadonlyArray<ReadableBytes> | undefined => {
  if (reads.every(({ miss }) => miss === undefined)) return undefined
  const misses = reads.flatMap(({ miss }) => miss ?? [])
  const isServed = reads.some(({ cached }) => cached !== undefined)
  return tiered.request(misses, isServed)
}

/** Replaces the reads of topics that the client may no longer read. Call it if the reads have waited for the disk. */
export const withoutRevoked = (
  options: ReadOptions,
  reads: ReadonlyArray<PartitionRead>
): ReadonlyArray<PartitionRead> => {
  const accessError = options.accessCheck?.()
  return reads.map((read) => {
    const errorCode = accessError?.(read.target) ?? ErrorCode.NONE
    if (errorCode === ErrorCode.NONE) return read
    releaseReads([read])
    return failed(read.target, undefined, errorCode)
  })
}

/** `first`: whether the response has no records yet. */
export const readPartition = (
  options: ReadOptions,
  target: FetchTarget,
  left: number,
  first: boolean,
  spans: boolean,
  postpones = false
): PartitionRead => {
  const { closest } = options
  const partition = partitionOf(options, target)
  if (typeof partition === "number") return failed(target, undefined, partition)
  const readable = options.committedOnly ? partition.lastStableOffset : partition.highWatermark
  // This comes first, because a stale replica would take an offset from a newer leader for one that is out of range.
  if (!knowsEnd(partition.standing) && (!partition.leads || target.fetchOffset >= readable))
    return sendAway(options, target, partition)
  if (partition.settings.isRestoring) return notImported(target)
  const errorCode = rejection(target, partition, closest !== undefined)
  if (!partition.leads && options.hasArchive && target.fetchOffset < partition.localStartOffset) {
    // A follower can adopt its leader's local start before it learns that the topic is tiered.
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
      return toLeader(options, target, partition)
  }
  if (errorCode !== ErrorCode.NONE) return failed(target, partition, errorCode)
  if (target.fetchOffset >= readable) partition.noteEndFetched()
  const preferredReplica = closest !== undefined && partition.leads ? closest(partition, target.fetchOffset) : -1
  if (preferredReplica !== -1) {
    return { ...found(target, partition, undefined, undefined, Number.POSITIVE_INFINITY), preferredReplica }
  }
  // Check for divergence first, so that a client that sent its last fetched epoch learns where the logs diverge instead
  // of getting an out-of-range error.
  const diverging = divergence(target, partition)
  if (diverging !== undefined) return found(target, partition, undefined, diverging, Number.POSITIVE_INFINITY)
  const { fetchOffset } = target
  if (fetchOffset > partition.logEndOffset)
    return partition.settings.importSource === ""
      ? failed(target, partition, beyondEnd(partition))
      : notImported(target)
  // On a follower, read no further than the local log. A follower may know of committed records that are still waiting
  // for space in its log.
  const end = partition.leads ? readable : Math.min(readable, partition.store.logEndOffset)
  if (fetchOffset >= end || (left <= 0 && !first)) return found(target, partition, undefined, undefined, 0)
  if (postpones && fetchOffset >= partition.localStartOffset)
    return { ...found(target, partition, undefined, undefined, Number.POSITIVE_INFINITY), isPostponed: true }
  try {
    const limit = Math.min(target.maxBytes, Math.max(left, 0))
    const from =
      fetchOffset < partition.localStartOffset ? readTier(options, target, partition, end, limit, first) : fetchOffset
    if (typeof from !== "number") return from
    const span = spans ? readSpan(partition.store, from, end, limit) : undefined
    const read = span ?? partition.read(from, end, limit, first)
    return found(target, partition, read, undefined, countedBytesOf(read, end, limit))
  } catch (error) {
    options.runFork(logReadError(partition, `A fetch at offset ${fetchOffset}`, Cause.fail(error)))
    return failed(target, partition, readErrorCode(partition, Cause.fail(error)))
  }
}

/** A consumer that is ahead of an import keeps its position and retries. The error waits like an empty response. */
const notImported = (target: FetchTarget): PartitionRead => ({
  ...failed(target, undefined, ErrorCode.OFFSET_NOT_AVAILABLE),
  countedBytes: 0
})

/** Names the leader as the preferred replica, because librdkafka and KafkaJS keep theirs for minutes after an error. */
const toLeader = ({ closest }: ReadOptions, target: FetchTarget, partition: Partition): PartitionRead => {
  const preferredReplica = closest?.(partition, target.fetchOffset) ?? -1
  return preferredReplica === -1
    ? failed(target, partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    : { ...found(target, partition, undefined, undefined, Number.POSITIVE_INFINITY), preferredReplica }
}

/**
 * Sends the consumer of a replica that is behind or cut off to another node. A referral to the leader waits like an empty
 * response, because the leader may refer the consumer back until it has noticed the fault too.
 */
const sendAway = (options: ReadOptions, target: FetchTarget, partition: Partition): PartitionRead => {
  if (partition.leads) return failed(target, partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  const referral = toLeader(options, target, partition)
  return referral.errorCode === ErrorCode.NONE ? { ...referral, countedBytes: 0 } : referral
}

/** Returns an offset in the local log instead if the rest of the tier has only empty batches. */
const readTier = (
  { tiered }: ReadOptions,
  target: FetchTarget,
  log: Partition,
  end: number,
  maxBytes: number,
  first: boolean
): PartitionRead | number => {
  const cached = tiered.readCached(log, target.fetchOffset, end, maxBytes, first)
  const nothing = found(target, log, undefined, undefined, 0)
  if (typeof cached === "number") return { ...nothing, miss: { log, offset: cached, maxBytes } }
  const { nextOffset, hasRecords, hasEmptyBatch, slices, bytes } = cached
  if (!hasRecords && nextOffset < end)
    return nextOffset < log.localStartOffset ? { ...nothing, countedBytes: maxBytes } : nextOffset
  const read = copyOf({ ...emptyRead(nextOffset), slices: [...slices], bytes, hasRecords, hasEmptyBatch }, log)
  return { ...nothing, read, cached, countedBytes: Number.POSITIVE_INFINITY }
}

export const partitionOf = ({ partitions, byId }: ReadOptions, target: FetchTarget): Partition | ErrorCode => {
  const { topic, topicId, partition } = target
  return byId ? partitions.readableById(topicId, partition) : partitions.readable(topic, partition)
}

/**
 * Returns the error for an offset beyond the log end. A follower returns OFFSET_NOT_AVAILABLE, because it may just be
 * lagging, and OFFSET_OUT_OF_RANGE would make the client reset its position. So may a leader that has been replaced.
 */
const beyondEnd = (partition: Partition): ErrorCode => {
  if (!partition.leads) return ErrorCode.OFFSET_NOT_AVAILABLE
  return partition.mayBeDeposed ? ErrorCode.NOT_LEADER_OR_FOLLOWER : ErrorCode.OFFSET_OUT_OF_RANGE
}

/** Returns the error that prevents the read, or NONE. */
const rejection = (target: FetchTarget, partition: Partition, followersServe: boolean): ErrorCode => {
  if (partition.closedWith !== ErrorCode.NONE) return partition.closedWith
  // In Fetch, any negative epoch means "not set". In ListOffsets and OffsetForLeaderEpoch, only -1 does.
  const stale = leaderEpochError(Math.max(-1, target.currentLeaderEpoch), partition.epoch)
  if (stale !== ErrorCode.NONE) return stale
  if (!followersServe && !partition.leads) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (target.fetchOffset < partition.logStartOffset) return ErrorCode.OFFSET_OUT_OF_RANGE
  // Treat a last fetched epoch in the future as out of range. Such a record cannot have come from this log, and this
  // log cannot tell where the client's log diverged from it.
  return target.lastFetchedEpoch > partition.epoch ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE
}

/**
 * Returns the bytes that a read counts toward `min.bytes`. A read that was stopped by its limit counts as the full
 * limit, because waiting would add nothing. A cold read (one that needs the disk) has the rest of a file ahead of it
 * and counts as enough, like a read from an older segment in Kafka.
 */
const countedBytesOf = (read: Read, end: number, limit: number): number => {
  if (read.cold !== undefined) return Number.POSITIVE_INFINITY
  return read.nextOffset < end ? Math.max(read.bytes, limit) : read.bytes
}

const failed = (target: FetchTarget, partition: Partition | undefined, errorCode: ErrorCode): PartitionRead => ({
  target,
  errorCode,
  partition,
  read: undefined,
  diverging: undefined,
  preferredReplica: -1,
  cleanings: 0,
  countedBytes: Number.POSITIVE_INFINITY
})

const found = (
  target: FetchTarget,
  partition: Partition,
  read: Read | undefined,
  diverging: PartitionRead["diverging"],
  countedBytes: number
): PartitionRead => ({
  target,
  errorCode: ErrorCode.NONE,
  partition,
  read,
  diverging,
  preferredReplica: -1,
  cleanings: partition.store.producers.transactions.cleanings,
  countedBytes
})

/**
 * Returns the epoch and offset at which the client's log diverges from this log, if that is before the fetch offset
 * (the rule of KIP-595, applied to consumers).
 *
 * Some clients send the latest epoch that they know of instead of the epoch of their last record. They also ignore a
 * diverging epoch, so they would retry forever. Therefore no divergence is reported if this log has no records of the
 * client's epoch and the fetch offset is not beyond the end of the preceding epoch. An epoch starts where the previous
 * one ended, so such a client has read nothing from its epoch. The exception is an unclean election, which may have put
 * other records there.
 */
const divergence = (target: FetchTarget, partition: Partition): PartitionRead["diverging"] => {
  const { lastFetchedEpoch } = target
  // Only the leader reports a divergence, because a follower may lack the end of an epoch that its leader has.
  if (lastFetchedEpoch < 0 || !partition.leads) return undefined
  const { leaderEpoch, endOffset } = endOfEpoch(partition, lastFetchedEpoch)
  if (leaderEpoch === -1 || (leaderEpoch === lastFetchedEpoch && endOffset >= target.fetchOffset)) return undefined
  const hasReadNothingOfIt = leaderEpoch < lastFetchedEpoch && target.fetchOffset <= endOffset
  if (hasReadNothingOfIt && partition.store.epochs.uncleanEpoch <= leaderEpoch) return undefined
  return { epoch: leaderEpoch, endOffset }
}

export const releaseReads = (reads: ReadonlyArray<PartitionRead>): void => {
  for (const result of reads) for (const lease of result.read?.leases ?? []) lease.release()
}
