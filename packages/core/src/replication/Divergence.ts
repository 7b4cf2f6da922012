/**
 * Divergence detection: compares an append request with the local log, using only epoch start records. Within one
 * epoch, two logs have the same content at the same offsets, so they can differ only in which epochs they have and
 * where those epochs end.
 *
 * These functions have no side effects. The follower truncates, resets or appends based on their results.
 */
import type { AppendRequest } from "./AppendRequest.ts"
import type { EpochStart } from "./EpochStart.ts"
import { comparePositions, NO_POSITION, type OffsetAndEpoch } from "./OffsetAndEpoch.ts"
import type { ReplicaLog } from "./ReplicaLog.ts"

export interface Agreement {
  /** The last position that the request and the log share, scanning from the request's `previous`. */
  readonly agreed: OffsetAndEpoch
  /**
   * Whether the request conflicts with the local entry after `agreed`, which is the only reason to truncate (rule 2).
   */
  readonly contradicted: boolean
}

/**
 * Returns whether this log contains the position that the request continues from. A position before the local log start
 * counts as contained, because that prefix is committed and every later leader has it. That does not apply if this log
 * has missed an unclean election (rule 21).
 */
export function containsPrevious<D>(log: ReplicaLog<D>, request: AppendRequest<D>): boolean {
  if (log.contains(request.previous)) return true
  const { start } = log
  const before = comparePositions(request.previous, start) < 0 && request.previous.offset <= start.offset
  return before && !log.markers.lacksUnclean(request.uncleanEpoch)
}

/** Scans the request and the log side by side from `previous`, which the log must contain. */
export function lastAgreed<D>(log: ReplicaLog<D>, request: AppendRequest<D>): Agreement {
  const { start } = log
  const logEnd = log.end.offset
  // Logs that share an epoch start agree up to it, even if they have evicted different epochs before it.
  const shared = request.markers.findLastIndex(({ epoch, offset }) => log.markers.startOf(epoch) === offset)
  let epoch = shared < 0 ? request.previous.epoch : request.markers[shared]!.epoch
  for (let i = shared + 1; ; i++) {
    const remoteStart = request.markers[i]
    // The request has records of `epoch` up to this offset, where either the next epoch starts or the request ends.
    const until = remoteStart?.offset ?? request.end.offset
    if (epoch < start.epoch) {
      // This epoch was deleted locally, so only data beyond the local log start can conflict.
      if (until > start.offset) return { agreed: { epoch, offset: start.offset }, contradicted: true }
      if (remoteStart === undefined) return { agreed: { epoch, offset: until }, contradicted: false }
      if (remoteStart.epoch > start.epoch) return { agreed: { epoch, offset: until }, contradicted: true }
    } else {
      const localStart = log.markers.after(epoch)
      const localUntil = localStart?.offset ?? logEnd
      if (until < localUntil) return { agreed: { epoch, offset: until }, contradicted: remoteStart !== undefined }
      if (until > localUntil) return { agreed: { epoch, offset: localUntil }, contradicted: localStart !== undefined }
      const differs = localStart !== undefined && remoteStart !== undefined && localStart.epoch !== remoteStart.epoch
      if (remoteStart === undefined || localStart === undefined || differs) {
        return { agreed: { epoch, offset: until }, contradicted: differs }
      }
    }
    epoch = remoteStart.epoch
  }
}

/**
 * Returns the hint for a mismatch: the largest local epoch <= the requested epoch, and its end offset. Each probe
 * therefore skips at least one epoch (rule 8).
 */
export function hintFor<D>(log: ReplicaLog<D>, previous: OffsetAndEpoch): OffsetAndEpoch {
  const epoch = log.markers.largestTo(previous.epoch)
  return epoch < 0 ? NO_POSITION : { epoch, offset: log.markers.endOf(epoch, log.end.offset) }
}

/**
 * Returns the highest position in the leader's log that a follower with this hint may have, or the log start if there
 * is none (rules 7 and 8).
 */
export function nextProbePosition(
  markers: EpochStart,
  start: OffsetAndEpoch,
  logEnd: number,
  hint: OffsetAndEpoch
): OffsetAndEpoch {
  let epoch = markers.largestTo(hint.epoch)
  while (epoch >= 0) {
    const end = markers.endOf(epoch, logEnd)
    const offset = epoch === hint.epoch ? Math.min(hint.offset, end) : end
    if (offset >= Math.max(markers.startOf(epoch), start.offset)) return { epoch, offset }
    epoch = markers.largestTo(epoch - 1)
  }
  return start
}

/** Returns whether an append request is well formed: its entries are in order and within its bounds. */
export function isWellFormed<D>(request: AppendRequest<D>): boolean {
  let epoch = request.previous.epoch
  let offset = request.previous.offset
  for (const remoteStart of request.markers) {
    if (remoteStart.epoch <= epoch || remoteStart.offset < offset) return false
    epoch = remoteStart.epoch
    offset = remoteStart.offset
  }
  if (request.end.epoch !== epoch || request.end.offset < offset || epoch > request.epoch) return false
  let end = request.previous.offset
  for (let i = 0; i < request.batches.length; i++) {
    const batch = request.batches[i]!
    // The first batch may start before `previous` if it covers compacted offsets; see `Batch`.
    if ((i > 0 && batch.baseOffset < end) || batch.endOffset <= Math.max(end, batch.baseOffset)) return false
    if (batch.epoch > request.end.epoch) return false
    end = batch.endOffset
  }
  return end <= request.end.offset
}
