/**
 * How much of what is committed already may be on its way to each replica that catches up.
 *
 * A follower that was away lacks gigabytes, in many partitions at once. Its leader reads them from files in pieces of `PIECE_BYTES`, so
 * many a turn of the event loop that requests hardly feel it, and so many before the peer has confirmed some that neither
 * side keeps more of them than that. What is new is not counted: it is in memory, and somebody waits for it.
 */
import { nextRound } from "../io/Turn.ts"

/** A log that is read for peers. */
export interface HistoryReader {
  /** Sent to the peer and not yet confirmed by it. */
  readonly unconfirmedBytes: (peer: number) => number
  /** It may be read for the peer again. */
  readonly readable: (peer: number) => void
}

export const PIECE_BYTES = 1024 * 1024
const TURN_BYTES_MAX = 2 * PIECE_BYTES
/** What a read counts for at least. The slower of two followers lacks a few committed records of every partition, all the time. */
const READ_BYTES_MIN = 4 * 1024
export const PEER_BYTES_MAX = 16 * PIECE_BYTES

interface Peer {
  /** Of whom something was read, with what was unconfirmed when somebody looked last. */
  readonly under: Map<HistoryReader, number>
  bytes: number
  /** Longest first. Whoever is told to go on keeps his place until he has read. */
  readonly waiting: Set<HistoryReader>
  /** Told in this turn, and not heard of since. */
  readonly told: Set<HistoryReader>
}

export class HistoryReads {
  readonly #peers = new Map<number, Peer>()
  /** Who had a piece in this turn: one each, so that all get on. */
  readonly #served = new Set<HistoryReader>()
  #turnBytes = 0
  #isTurnEnding = false

  /** False: not now; the reader is told when. */
  mayRead(reader: HistoryReader, peer: number): boolean {
    const state = this.#peer(peer)
    if (this.#hasRoomFor(1) && !this.#served.has(reader) && state.bytes < PEER_BYTES_MAX) return true
    state.waiting.add(reader)
    state.told.delete(reader)
    return false
  }

  /** So much was read for the peer and leaves now. */
  wasRead(reader: HistoryReader, peer: number, bytes: number): void {
    const state = this.#peer(peer)
    state.waiting.delete(reader)
    state.told.delete(reader)
    state.under.set(reader, (state.under.get(reader) ?? 0) + bytes)
    state.bytes += bytes
    this.#served.add(reader)
    this.#turnBytes += Math.max(bytes, READ_BYTES_MIN)
    this.#endTurn()
  }

  /** Peers may have confirmed something, or were lost: who waits for that goes on. */
  look(): void {
    for (const [peer, state] of this.#peers) {
      if (state.waiting.size === 0) continue
      if (state.bytes >= PEER_BYTES_MAX) count(state, peer)
      if (state.bytes < PEER_BYTES_MAX) this.#wake(state, peer)
    }
  }

  /** The log is here no longer. */
  forget(reader: HistoryReader): void {
    for (const state of this.#peers.values()) {
      state.waiting.delete(reader)
      state.told.delete(reader)
      state.bytes -= state.under.get(reader) ?? 0
      state.under.delete(reader)
    }
  }

  /** As many as this turn has pieces for. Whoever had one is looked at when the turn is over: he would only ask again. */
  #wake(state: Peer, peer: number): void {
    for (const reader of state.waiting) {
      if (!this.#hasRoomFor(state.told.size + 1)) break
      if (this.#served.has(reader) || state.told.has(reader)) continue
      state.told.add(reader)
      reader.readable(peer)
    }
    if (state.told.size > 0) this.#endTurn()
  }

  #hasRoomFor(pieces: number): boolean {
    return this.#turnBytes + pieces * PIECE_BYTES <= TURN_BYTES_MAX
  }

  #peer(peer: number): Peer {
    let state = this.#peers.get(peer)
    if (state === undefined) {
      state = { under: new Map(), bytes: 0, waiting: new Set(), told: new Set() }
      this.#peers.set(peer, state)
    }
    return state
  }

  #endTurn(): void {
    if (this.#isTurnEnding) return
    this.#isTurnEnding = true
    nextRound(() => {
      this.#isTurnEnding = false
      this.#served.clear()
      this.#turnBytes = 0
      for (const { waiting, told } of this.#peers.values()) {
        // They had nothing to read.
        for (const reader of told) waiting.delete(reader)
        told.clear()
      }
      this.look()
    })
  }
}

const count = (state: Peer, peer: number): void => {
  state.bytes = 0
  for (const reader of state.under.keys()) {
    const bytes = reader.unconfirmedBytes(peer)
    state.bytes += bytes
    if (bytes === 0) state.under.delete(reader)
    else state.under.set(reader, bytes)
  }
}
