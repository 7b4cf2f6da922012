/**
 * Flow control for replication to each peer. Everything that the replicas have for a peer is sent together, as one
 * in-flight request. While `FLIGHTS_MAX` requests with records are unacknowledged, new data accumulates for the next
 * request. Requests therefore grow as the peer's disk slows down, which makes the overhead per record small. If nothing
 * is in flight, data is sent immediately.
 *
 * A request holds its slot for at most `WAIT_MS_MAX`, because an append may be lost and other partitions should not
 * wait for its retry.
 */
import { empty } from "../base/Lists.ts"
import type { Point } from "../replication/Point.ts"

export const FLIGHTS_MAX = 2
export const WAIT_MS_MAX = 50

/**
 * An in-flight request, tracked by its last append with records. That is enough because a peer persists appends in the
 * order received.
 */
interface Flight<H> {
  readonly sender: H
  readonly end: Point
  readonly untilMs: number
}

interface Peer<H> {
  readonly unanswered: Array<Flight<H>>
  isLeaving: boolean
  last: { readonly sender: H; readonly end: Point } | undefined
}

export class Flights<H> {
  readonly #peers = new Map<number, Peer<H>>()
  readonly #leaving: Array<Peer<H>> = []
  readonly #isAwaited: (sender: H, peer: number, end: Point) => boolean

  /** `isAwaited` returns whether the peer's acknowledgement of the sender's log up to `end` is still outstanding. */
  constructor(isAwaited: (sender: H, peer: number, end: Point) => boolean) {
    this.#isAwaited = isAwaited
  }

  /**
   * Returns whether data may be sent to the peer now. If so, everything sent until the next `over` forms one request.
   */
  mayLeave(nowMs: number, node: number): boolean {
    let peer = this.#peers.get(node)
    if (peer === undefined) {
      peer = { unanswered: [], isLeaving: false, last: undefined }
      this.#peers.set(node, peer)
    }
    if (peer.isLeaving) return true
    const { unanswered } = peer
    while (unanswered.length > 0) {
      const { sender, end, untilMs } = unanswered[0]!
      if (nowMs < untilMs && this.#isAwaited(sender, node, end)) break
      unanswered.shift()
    }
    if (unanswered.length >= FLIGHTS_MAX) return false
    peer.isLeaving = true
    this.#leaving.push(peer)
    return true
  }

  /** Adds an append with records up to `end` to the current request. */
  sent(node: number, sender: H, end: Point): void {
    this.#peers.get(node)!.last = { sender, end }
  }

  /** Closes the requests that are being assembled. */
  over(nowMs: number): void {
    for (const peer of this.#leaving) {
      if (peer.last !== undefined)
        peer.unanswered.push({ sender: peer.last.sender, end: peer.last.end, untilMs: nowMs + WAIT_MS_MAX })
      peer.isLeaving = false
      peer.last = undefined
    }
    empty(this.#leaving)
  }

  /** Returns when a blocked peer can be sent to again, even if it never responds. */
  leavesAtMs(node: number): number {
    return this.#peers.get(node)?.unanswered[0]?.untilMs ?? Number.NEGATIVE_INFINITY
  }
}
