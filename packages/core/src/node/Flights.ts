/**
 * When replicas may speak to a peer. What all of them have for it leaves together, as one flight, and while `FLIGHTS_MAX` flights with
 * records are not answered, what comes up joins the next one: so each flight is as large as the peer's disk is slow, and a record
 * among many costs little more than its bytes. Who has nothing on the way sends at once.
 *
 * No answer is waited for longer than `WAIT_MS_MAX`: a frame may be lost, and the others are not to wait until it is sent again.
 */
import { empty } from "../base/Lists.ts"
import type { Point } from "../replication/Point.ts"

export const FLIGHTS_MAX = 2
export const WAIT_MS_MAX = 50

/** By its last frame with records: a peer makes durable what it received, in that order. */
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

  /** `isAwaited`: the peer has not confirmed the sender's log up to there, and may still do so. */
  constructor(isAwaited: (sender: H, peer: number, end: Point) => boolean) {
    this.#isAwaited = isAwaited
  }

  /** Whether something may be sent to the peer now. If so, everything up to `over` is one flight. */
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

  /** A frame with records up to `end` has joined the flight. */
  sent(node: number, sender: H, end: Point): void {
    this.#peers.get(node)!.last = { sender, end }
  }

  /** The flights that were begun are complete. */
  over(nowMs: number): void {
    for (const peer of this.#leaving) {
      if (peer.last !== undefined)
        peer.unanswered.push({ sender: peer.last.sender, end: peer.last.end, untilMs: nowMs + WAIT_MS_MAX })
      peer.isLeaving = false
      peer.last = undefined
    }
    empty(this.#leaving)
  }

  /** When something may leave for a peer that must wait now, if it answers nothing. */
  leavesAtMs(node: number): number {
    return this.#peers.get(node)?.unanswered[0]?.untilMs ?? Number.NEGATIVE_INFINITY
  }
}
