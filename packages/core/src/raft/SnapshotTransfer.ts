/**
 * The leader side of a snapshot transfer: sends the latest durable snapshot in ordered chunks, with a bounded number in
 * flight.
 *
 * If a chunk is lost, the transfer rewinds to the receiver's offset. A transfer keeps its snapshot while the entries
 * after it are cached, because a busy leader can save snapshots faster than a thin link carries them. This module takes
 * no snapshots; `snapshotWanted` tells the caller when a peer needs a newer one.
 */
import { assert } from "../base/Assert.ts"
import type { Leadership } from "./Leadership.ts"
import type { SnapshotResponse } from "./Message.ts"
import type { Participant } from "./Participant.ts"
import type { Progress, SnapshotSend } from "./Progress.ts"

/**
 * Returns whether the latest snapshot helps the peer: it is ahead of the peer's log, and the entries after it are still
 * cached.
 */
function isLatestUseful(p: Participant, peer: Progress): boolean {
  const { index } = p.log.snapshot
  return index > peer.match && p.log.canServeFrom(index + 1)
}

/** Returns whether some peer lags too much for the cache, and the latest snapshot does not bridge the gap. */
export function snapshotWanted(p: Participant): boolean {
  const leadership = p.leadership
  if (leadership === undefined) return false
  for (const peer of leadership.peers) {
    if (peer.state === "snapshot" && peer.transfer === undefined && !isLatestUseful(p, peer)) return true
  }
  return false
}

/** Sends as many chunks as may be in flight. Returns whether anything was sent. */
export function sendChunks(p: Participant, leadership: Leadership, peer: Progress): boolean {
  assert(peer.state === "snapshot", "chunks must be sent only to a peer that needs a snapshot")
  peer.transfer ??= startTransfer(p, peer)
  const transfer = peer.transfer
  if (transfer === undefined) return false
  // Rule 43: the chunks may only be late, unless the peer has responded to a heartbeat that was sent after them.
  const isOverdue = p.nowMs - transfer.progressAtMs >= p.options.electionTimeoutMs
  if (isOverdue && peer.acknowledgedRound > transfer.sentRound) rewind(p, transfer, transfer.acknowledgedBytes)
  let sent = false
  while (!transfer.complete) {
    const size = Math.min(p.options.snapshotChunkBytes, transfer.totalBytes - transfer.nextOffset)
    if (peer.inflightBytes > 0 && peer.inflightBytes + size > p.options.inflightBytesMax) break
    if (transfer.index < p.log.snapshot.index && !p.log.canServeFrom(transfer.index + 1)) {
      // The peer could not continue from this snapshot. The next tick starts over with the latest snapshot.
      peer.transfer = undefined
      break
    }
    sendChunk(p, leadership, peer, transfer, transfer.payload.subarray(transfer.nextOffset, transfer.nextOffset + size))
    sent = true
  }
  return sent
}

function startTransfer(p: Participant, peer: Progress): SnapshotSend | undefined {
  if (!isLatestUseful(p, peer)) return undefined
  const { index, term, configuration, totalBytes } = p.log.snapshot
  const payload = p.snapshots.read(index)
  if (payload === undefined) return undefined
  assert(payload.length === totalBytes, "a snapshot source must return the whole snapshot")
  return {
    index,
    term,
    configuration,
    payload,
    totalBytes,
    acknowledgedBytes: 0,
    nextOffset: 0,
    complete: false,
    sentRound: 0,
    rewoundTo: -1,
    restartedAtMs: Number.NEGATIVE_INFINITY,
    progressAtMs: p.nowMs
  }
}

function sendChunk(
  p: Participant,
  leadership: Leadership,
  peer: Progress,
  transfer: SnapshotSend,
  bytes: Uint8Array
): void {
  const offset = transfer.nextOffset
  assert(bytes.length > 0 || transfer.totalBytes === 0, "only an empty snapshot may have an empty chunk")
  transfer.nextOffset = offset + bytes.length
  transfer.complete = transfer.nextOffset === transfer.totalBytes
  transfer.sentRound = leadership.round
  p.send({
    _tag: "SnapshotChunk",
    from: p.self,
    to: peer.member,
    term: p.term,
    round: leadership.round,
    snapshotIndex: transfer.index,
    snapshotTerm: transfer.term,
    configuration: transfer.configuration,
    offset,
    totalBytes: transfer.totalBytes,
    bytes
  })
}

function rewind(p: Participant, transfer: SnapshotSend, offset: number): void {
  // If the peer has all bytes but never confirmed the installation, resend the last chunk to get a new response.
  const lastChunk = Math.max(0, transfer.totalBytes - p.options.snapshotChunkBytes)
  transfer.acknowledgedBytes = offset === transfer.totalBytes ? lastChunk : offset
  transfer.nextOffset = transfer.acknowledgedBytes
  transfer.complete = false
  transfer.rewoundTo = offset
  transfer.progressAtMs = p.nowMs
}

/** Handles the response to a chunk. Returns whether the peer has installed the snapshot. */
export function onChunkResponse(p: Participant, peer: Progress, m: SnapshotResponse): boolean {
  const transfer = peer.transfer
  if (m.installed) {
    assert(m.snapshotIndex <= p.log.lastIndex, "a peer must not hold more of this leader's log than the leader")
    peer.matched(m.snapshotIndex)
    return peer.state === "snapshot" && (transfer === undefined || peer.match >= transfer.index)
  }
  if (transfer === undefined || m.snapshotIndex !== transfer.index || m.receivedBytes > transfer.totalBytes)
    return false
  if (m.receivedBytes > transfer.acknowledgedBytes) {
    transfer.acknowledgedBytes = m.receivedBytes
    transfer.nextOffset = Math.max(transfer.nextOffset, m.receivedBytes)
    transfer.complete = transfer.nextOffset === transfer.totalBytes
    transfer.rewoundTo = -1
    transfer.progressAtMs = p.nowMs
  } else if (m.receivedBytes < transfer.nextOffset && m.receivedBytes !== transfer.rewoundTo) {
    if (m.receivedBytes >= transfer.acknowledgedBytes) rewind(p, transfer, m.receivedBytes)
    // Fewer bytes than before: either the receiver restarted, or this response is late. Rewind at most once per
    // heartbeat interval, or each resent chunk could trigger more resends.
    else if (p.nowMs - transfer.restartedAtMs >= p.options.heartbeatMs) {
      transfer.restartedAtMs = p.nowMs
      rewind(p, transfer, m.receivedBytes)
    }
  }
  return false
}
