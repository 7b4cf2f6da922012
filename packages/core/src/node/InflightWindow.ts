/**
 * Flow control for replication to each peer. Everything that the replicas have for a peer is sent together, as one
 * in-flight request. While `INFLIGHT_MAX` requests with records are unacknowledged, new data accumulates for the next
 * request. Requests therefore grow as the peer's disk slows down, which makes the overhead per record small. If nothing
 * is in flight, data is sent immediately.
 *
 * A request holds its slot for at most `WAIT_MS_MAX`, because an append may be lost and other partitions should not
 * wait for its retry.
 */
import { clearList } from "../base/Lists.ts"
import type { OffsetAndEpoch } from "../replication/OffsetAndEpoch.ts"

export const INFLIGHT_MAX = 2
export const WAIT_MS_MAX = 50

/**
 * An in-flight request. Only its last append with records is tracked, because a peer persists appends in the order
 * received.
 */
interface InflightRequest<H> {
  readonly sender: H
  readonly end: OffsetAndEpoch
  readonly untilMs: number
}

interface Peer<H> {
  readonly unacknowledged: Array<InflightRequest<H>>
  isSending: boolean
  last: { readonly sender: H; readonly end: OffsetAndEpoch } | undefined
}

export class InflightWindow<H> {
  readonly #peers = new Map<number, Peer<H>>()
  readonly #sending: Array<Peer<H>> = []
  readonly #isAwaited: (sender: H, peer: number, end: OffsetAndEpoch) => boolean

  /** `isAwaited` returns whether the peer's acknowledgement of the sender's log up to `end` is still outstanding. */
  constructor(isAwaited: (sender: H, peer: number, end: OffsetAndEpoch) => boolean) {
    this.#isAwaited = isAwaited
  }

  /**
   * Returns whether data may be sent to the peer now. If so, everything sent until the next `endRequests` forms one
   * request.
   */
  maySend(nowMs: number, node: number): boolean {
    let peer = this.#peers.get(node)
    if (peer === undefined) {
      peer = { unacknowledged: [], isSending: false, last: undefined }
      this.#peers.set(node, peer)
    }
    if (peer.isSending) return true
    const { unacknowledged } = peer
    while (unacknowledged.length > 0) {
      const { sender, end, untilMs } = unacknowledged[0]!
      if (nowMs < untilMs && this.#isAwaited(sender, node, end)) break
      unacknowledged.shift()
    }
    if (unacknowledged.length >= INFLIGHT_MAX) return false
    peer.isSending = true
    this.#sending.push(peer)
    return true
  }

  /** Adds an append with records up to `end` to the current request. */
  sent(node: number, sender: H, end: OffsetAndEpoch): void {
    this.#peers.get(node)!.last = { sender, end }
  }

  /** Closes the requests that are being assembled. */
  endRequests(nowMs: number): void {
    for (const peer of this.#sending) {
      if (peer.last !== undefined)
        peer.unacknowledged.push({ sender: peer.last.sender, end: peer.last.end, untilMs: nowMs + WAIT_MS_MAX })
      peer.isSending = false
      peer.last = undefined
    }
    clearList(this.#sending)
  }

  /** Returns the time at which sending to a blocked peer may resume, even if the peer never responds. */
  unblocksAtMs(node: number): number {
    return this.#peers.get(node)?.unacknowledged[0]?.untilMs ?? Number.NEGATIVE_INFINITY
  }
}
