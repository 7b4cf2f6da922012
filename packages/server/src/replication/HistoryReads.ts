/**
 * The catch-up throttle limits how much already committed data may be in flight to each follower that is catching up.
 *
 * A follower that was down can be gigabytes behind, in many partitions at once. The leader reads that data from files
 * in chunks of `PIECE_BYTES`. It limits the chunks per event-loop tick, so that client requests are barely affected,
 * and the unacknowledged chunks per peer, so that neither side buffers too much. New records are not counted: they are
 * in memory, and clients are waiting for them.
 */
import { nextRound } from "../io/Turn.ts"

/** A log that is read on behalf of followers. */
export interface HistoryReader {
  /** Returns the bytes sent to the peer that it has not acknowledged yet. */
  readonly unconfirmedBytes: (peer: number) => number
  /** Called when the log may be read for the peer again. */
  readonly readable: (peer: number) => void
}

export const PIECE_BYTES = 1024 * 1024
const TURN_BYTES_MAX = 2 * PIECE_BYTES
/**
 * The minimum size charged for a read. The slower of two followers is always missing a few committed records in every
 * partition.
 */
const READ_BYTES_MIN = 4 * 1024
export const PEER_BYTES_MAX = 16 * PIECE_BYTES

interface Peer {
  /** The logs that were read for this peer, each with its unacknowledged bytes at the last count. */
  readonly under: Map<HistoryReader, number>
  bytes: number
  /** The waiting logs, longest wait first. A log that has been woken keeps its place until it has read. */
  readonly waiting: Set<HistoryReader>
  /** The logs that were woken in this tick and have not called back since. */
  readonly told: Set<HistoryReader>
}

export class HistoryReads {
  readonly #peers = new Map<number, Peer>()
  /** The logs that read a chunk in this tick. Each gets only one, so that all make progress. */
  readonly #served = new Set<HistoryReader>()
  #turnBytes = 0
  #isTurnEnding = false

  /** Returns whether the reader may read now. If not, it is notified when it may. */
  mayRead(reader: HistoryReader, peer: number): boolean {
    const state = this.#peer(peer)
    if (this.#hasRoomFor(1) && !this.#served.has(reader) && state.bytes < PEER_BYTES_MAX) return true
    state.waiting.add(reader)
    state.told.delete(reader)
    return false
  }

  /** Records that `bytes` were read for the peer and are being sent. */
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

  /** Wakes waiting readers after peers may have acknowledged data or disconnected. */
  look(): void {
    for (const [peer, state] of this.#peers) {
      if (state.waiting.size === 0) continue
      if (state.bytes >= PEER_BYTES_MAX) count(state, peer)
      if (state.bytes < PEER_BYTES_MAX) this.#wake(state, peer)
    }
  }

  /** Removes a log that is no longer on this node. */
  forget(reader: HistoryReader): void {
    for (const state of this.#peers.values()) {
      state.waiting.delete(reader)
      state.told.delete(reader)
      state.bytes -= state.under.get(reader) ?? 0
      state.under.delete(reader)
    }
  }

  /**
   * Wakes as many readers as this tick has chunks for. A reader that already had its chunk waits until the tick ends,
   * because it would only be denied again.
   */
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
        // These readers were woken but had nothing to read.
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
