/**
 * One look at the partitions that a fetch names: what may be read there now, or what is wrong.
 *
 * A look holds leases on the bytes that it found until they are answered or released. It changes nothing, and it does not
 * decide whether to wait.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { Partition } from "../replication/Partition.ts"
import type { Partitions } from "../replication/Partitions.ts"
import { readSpan } from "../storage/log/FileSpan.ts"
import type { Read } from "../storage/log/PartitionStore.ts"
import type { Refusal } from "./access/RecordAccess.ts"
import type { FetchTarget } from "./FetchSessions.ts"
import { endOfEpoch, leaderEpochError } from "./LeaderEpochCheck.ts"

/** What was found in one partition. */
export interface Look {
  readonly target: FetchTarget
  readonly errorCode: ErrorCode
  readonly partition: Partition | undefined
  readonly read: Read | undefined
  readonly diverging: { readonly epoch: number; readonly endOffset: number } | undefined
  /** The node that the client is to read from instead of this one (KIP-392); -1: none. */
  readonly closerNode: number
  /** Of `TransactionTable`, when it was read. */
  readonly cleanings: number
  /** What it counts towards `min.bytes`; infinite when there is a reason to answer at once. */
  readonly counts: number
}

/** How a request is to be looked at. */
export interface Looking {
  readonly partitions: Partitions["Service"]
  readonly runFork: (effect: Effect.Effect<void>) => void
  readonly byId: boolean
  /** Followers answer, too, and whoever leads sends a client to the closest of them: undefined for versions that know nothing of it. */
  readonly closest: ((partition: Partition, offset: number) => number) | undefined
  readonly committedOnly: boolean
  readonly maxBytes: number
  /** Undefined: everybody may read everything. */
  readonly refusals: (() => Refusal) | undefined
}

/** KIP-74: in the order of the request, within `maxBytes` but for the first batch that there is. `spans`: records may stay in their files. */
export const lookAll = (looking: Looking, targets: ReadonlyArray<FetchTarget>, spans = false): ReadonlyArray<Look> => {
  const looks: Array<Look> = []
  let left = looking.maxBytes
  let any = false
  const mayNot = looking.refusals?.()
  for (const target of targets) {
    const refused = mayNot === undefined ? ErrorCode.NONE : mayNot(target)
    const look =
      refused === ErrorCode.NONE ? lookAt(looking, target, left, !any, spans) : failed(target, undefined, refused)
    looks.push(look)
    if (look.read !== undefined && look.read.bytes > 0) {
      any = true
      left -= look.read.bytes
    }
  }
  return looks
}

const lookAt = (looking: Looking, target: FetchTarget, left: number, first: boolean, spans: boolean): Look => {
  const { closest } = looking
  const partition = partitionOf(looking, target)
  if (typeof partition === "number") return failed(target, undefined, partition)
  const errorCode = refusal(target, partition, closest !== undefined)
  if (errorCode !== ErrorCode.NONE) return failed(target, partition, errorCode)
  const closerNode = closest !== undefined && partition.leads ? closest(partition, target.fetchOffset) : -1
  if (closerNode !== -1) {
    return { ...found(target, partition, undefined, undefined, Number.POSITIVE_INFINITY), closerNode }
  }
  // A place beyond the end is told where the logs part, when the client says which epoch it comes from.
  const diverging = divergence(target, partition)
  if (diverging !== undefined) return found(target, partition, undefined, diverging, Number.POSITIVE_INFINITY)
  const { fetchOffset } = target
  if (fetchOffset > partition.logEndOffset) return failed(target, partition, beyondEnd(partition))
  const readable = looking.committedOnly ? partition.lastStableOffset : partition.highWatermark
  // What a follower has heard of may still wait for room in its log.
  const end = partition.leads ? readable : Math.min(readable, partition.store.logEndOffset)
  if (fetchOffset >= end || (left <= 0 && !first)) return found(target, partition, undefined, undefined, 0)
  try {
    const limit = Math.min(target.maxBytes, Math.max(left, 0))
    const span = spans ? readSpan(partition.store, fetchOffset, end, limit) : undefined
    const read = span ?? partition.read(fetchOffset, end, limit, first)
    return found(target, partition, read, undefined, countOf(read, end, limit))
  } catch (cause) {
    looking.runFork(
      Effect.logError(`A fetch from ${partition.topic}-${partition.partition} at offset ${fetchOffset} failed`, cause)
    )
    return failed(target, partition, ErrorCode.KAFKA_STORAGE_ERROR)
  }
}

const partitionOf = ({ partitions, byId }: Looking, target: FetchTarget): Partition | ErrorCode => {
  const { topic, topicId, partition } = target
  return byId ? partitions.readableById(topicId, partition) : partitions.readable(topic, partition)
}

/** A follower may not have it yet: a client that is told that there is no such offset would begin anew somewhere else. */
const beyondEnd = (partition: Partition): ErrorCode =>
  partition.leads ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.OFFSET_NOT_AVAILABLE

/** Why nothing is read, or NONE. */
const refusal = (target: FetchTarget, partition: Partition, followersAnswer: boolean): ErrorCode => {
  if (partition.closedWith !== ErrorCode.NONE) return partition.closedWith
  // In a fetch any negative epoch says nothing, in ListOffsets and OffsetForLeaderEpoch only -1 does.
  const stale = leaderEpochError(Math.max(-1, target.currentLeaderEpoch), partition.epoch)
  if (stale !== ErrorCode.NONE) return stale
  if (!followersAnswer && !partition.leads) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (target.fetchOffset < partition.logStartOffset) return ErrorCode.OFFSET_OUT_OF_RANGE
  // A record of an epoch that has not begun cannot have come from this log: nothing here says where the two parted.
  return target.lastFetchedEpoch > partition.epoch ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE
}

/**
 * A read that a limit cut at a whole batch counts as the limit: waiting would bring no more. One that is not in memory has
 * the rest of a file before it, and counts as enough, as an older segment does with Kafka.
 */
const countOf = (read: Read, end: number, limit: number): number => {
  if (read.cold !== undefined) return Number.POSITIVE_INFINITY
  return read.nextOffset < end ? Math.max(read.bytes, limit) : read.bytes
}

const failed = (target: FetchTarget, partition: Partition | undefined, errorCode: ErrorCode): Look => ({
  target,
  errorCode,
  partition,
  read: undefined,
  diverging: undefined,
  closerNode: -1,
  cleanings: 0,
  counts: Number.POSITIVE_INFINITY
})

const found = (
  target: FetchTarget,
  partition: Partition,
  read: Read | undefined,
  diverging: Look["diverging"],
  counts: number
): Look => ({
  target,
  errorCode: ErrorCode.NONE,
  partition,
  read,
  diverging,
  closerNode: -1,
  cleanings: partition.store.producers.transactions.cleanings,
  counts
})

/**
 * The client's log and ours part before what it asks for: where, in our terms (KIP-595's rule for consumers).
 *
 * Some clients name the epoch that they last heard of instead of that of their last record, and take no notice of this answer: they would
 * ask in vain for ever. Where this log knows nothing of that epoch, whoever is no further than the one before it has read nothing of it,
 * since an epoch begins where the last one ended. Only an unclean election can have put something else there.
 */
const divergence = (target: FetchTarget, partition: Partition): Look["diverging"] => {
  const { lastFetchedEpoch } = target
  // A follower may lack the end of an epoch that its leader has.
  if (lastFetchedEpoch < 0 || !partition.leads) return undefined
  const { leaderEpoch, endOffset } = endOfEpoch(partition, lastFetchedEpoch)
  if (leaderEpoch === -1 || (leaderEpoch === lastFetchedEpoch && endOffset >= target.fetchOffset)) return undefined
  const hasReadNothingOfIt = leaderEpoch < lastFetchedEpoch && target.fetchOffset <= endOffset
  if (hasReadNothingOfIt && partition.store.epochs.uncleanEpoch <= leaderEpoch) return undefined
  return { epoch: leaderEpoch, endOffset }
}

export const releaseLooks = (looks: ReadonlyArray<Look>): void => {
  for (const look of looks) for (const lease of look.read?.leases ?? []) lease.release()
}
