/**
 * A leader's side of proposals. While a follower has been sent the whole log, each new batch goes straight into the next
 * proposal to its node. Otherwise the leader plans append requests, and reads the log for them.
 */
import type { FollowerProgress } from "./FollowerProgress.ts"
import type { OwnEntry } from "./PeerChannel.ts"
import type { ReplicaContext } from "./ReplicaContext.ts"
import type { LogRead } from "./SendPlan.ts"

/** An entry takes no more batches beyond this size, so that the follower can begin before everything has arrived. */
const ENTRY_BYTES_MAX = 256 * 1024

/** Reads the batch that is being appended. Returns undefined if it is not in memory. */
export type ReadAppended<D> = (baseOffset: number, endOffset: number) => LogRead<D> | undefined

/**
 * Proposes the log from `baseOffset` to its end, or only the high watermark if `read` is undefined. Returns false if the
 * follower needs an append request instead (rule 39).
 */
export function propose<D>(
  nowMs: number,
  context: ReplicaContext<D>,
  follower: FollowerProgress,
  baseOffset: number,
  heldByAll: number,
  read: ReadAppended<D> | undefined
): boolean {
  const { options } = context
  const { end, watermarks } = context.log
  if (!follower.isSteadyAt(end.epoch, baseOffset, watermarks.logStartOffset)) return false
  const { inflight } = follower
  const last = inflight.length === 0 ? undefined : inflight[inflight.length - 1]
  const open = last?.isSent === false && last.bytes < ENTRY_BYTES_MAX ? (last as OwnEntry<D>) : undefined
  if (open === undefined && inflight.length >= options.inflightRequestsMax) return false
  const sender = context.senderTo(follower.replica.node)
  if (sender?.takesEntries !== true || follower.inflightBytes >= options.inflightBytesMax) return false
  const appended = read?.(baseOffset, end.offset)
  if (appended === undefined && baseOffset < end.offset) return false
  if (appended !== undefined) sender.inbox.hold(appended)
  if (open !== undefined && appended !== undefined) {
    open.batches.push(appended.batches[0]!)
    open.end = end
    open.endOffset = end.offset
    open.highWatermark = watermarks.highWatermark
    open.bytes += appended.bytes
    follower.extended(end, appended.bytes)
    return true
  }
  const entry: OwnEntry<D> = {
    _tag: "ProposalEntry",
    topicId: context.topicId,
    partition: context.partition,
    epoch: end.epoch,
    session: follower.session,
    baseOffset,
    endOffset: end.offset,
    batches: appended === undefined ? [] : [appended.batches[0]!],
    highWatermark: watermarks.highWatermark,
    heldByAll,
    to: follower.replica,
    createdMs: nowMs,
    end,
    bytes: appended?.bytes ?? 0,
    logStart: -1,
    isSent: false
  }
  follower.track(nowMs, entry, options)
  sender.inbox.add(entry)
  return true
}

/** Counts the followers that get the whole log without delay: they are in the steady state, and not spare. */
export function promptCount<D>(
  nowMs: number,
  context: ReplicaContext<D>,
  followers: ReadonlyArray<FollowerProgress>
): number {
  const { end, watermarks } = context.log
  let count = 0
  for (const follower of followers) {
    if (!follower.isSteadyAt(end.epoch, end.offset, watermarks.logStartOffset)) continue
    if (context.senderTo(follower.replica.node)?.isSpare(nowMs) === false) count++
  }
  return count
}
