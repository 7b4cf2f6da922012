/**
 * The catch-up throttle limits how much already committed data may be in flight to each follower that is catching up.
 *
 * A follower that was down can be gigabytes behind, in many partitions at once. The leader reads that data from files
 * in chunks of `CHUNK_BYTES`. It limits the chunks per event-loop tick, so that client requests are barely affected,
 * and the unacknowledged chunks per peer, so that neither side buffers too much. New records are not counted: they are
 * in memory, and clients are waiting for them.
 */
import { afterNextPoll } from "../io/EventLoopTick.ts"

/** A log that is read on behalf of followers. */
export interface CatchUpReader {
  /** Returns the bytes sent to the peer that it has not acknowledged yet. */
  readonly unconfirmedBytes: (peer: number) => number
  /** Called when the log may be read for the peer again. */
  readonly readable: (peer: number) => void
}

export const CHUNK_BYTES = 1024 * 1024
const TICK_BYTES_MAX = 2 * CHUNK_BYTES
/**
 * The minimum size charged for a read. Tiny reads are common, because the slower of two followers is always missing a
 * few committed records in every partition.
 */
const READ_BYTES_MIN = 4 * 1024
export const PEER_BYTES_MAX = 16 * CHUNK_BYTES

interface Peer {
  /** The logs that were read for this peer, each with its unacknowledged bytes at the last count. */
  readonly inFlight: Map<CatchUpReader, number>
  bytes: number
  /** The waiting logs, longest wait first. A log that has been woken keeps its place until it has read. */
  readonly waiting: Set<CatchUpReader>
  /** The logs that were woken in this tick and have not called back since. */
  readonly woken: Set<CatchUpReader>
}

export class CatchUpThrottle {
  readonly #peers = new Map<number, Peer>()
  /**
   * The logs that have read a chunk in this tick. Each log gets only one chunk per tick, so that all logs make
   * progress.
   */
  readonly #served = new Set<CatchUpReader>()
  #tickBytes = 0
  #isTickEnding = false

  /** Returns whether the reader may read now. If not, its `readable` is called once it may. */
  mayRead(reader: CatchUpReader, peer: number): boolean {
    const state = this.#peer(peer)
    if (this.#hasBudgetFor(1) && !this.#served.has(reader) && state.bytes < PEER_BYTES_MAX) return true
    state.waiting.add(reader)
    state.woken.delete(reader)
    return false
  }

  /** Records that `bytes` were read for the peer and are being sent. */
  recordRead(reader: CatchUpReader, peer: number, bytes: number): void {
    const state = this.#peer(peer)
    state.waiting.delete(reader)
    state.woken.delete(reader)
    state.inFlight.set(reader, (state.inFlight.get(reader) ?? 0) + bytes)
    state.bytes += bytes
    this.#served.add(reader)
    this.#tickBytes += Math.max(bytes, READ_BYTES_MIN)
    this.#endTick()
  }

  /** Wakes waiting readers after peers may have acknowledged data or disconnected. */
  wakeWaiting(): void {
    for (const [peer, state] of this.#peers) {
      if (state.waiting.size === 0) continue
      if (state.bytes >= PEER_BYTES_MAX) recountInFlight(state, peer)
      if (state.bytes < PEER_BYTES_MAX) this.#wake(state, peer)
    }
  }

  /** Removes a log that is no longer on this node. */
  remove(reader: CatchUpReader): void {
    for (const state of this.#peers.values()) {
      state.waiting.delete(reader)
      state.woken.delete(reader)
      state.bytes -= state.inFlight.get(reader) ?? 0
      state.inFlight.delete(reader)
    }
  }

  /**
   * Wakes as many readers as this tick has chunks for. A reader that already had its chunk waits until the tick ends,
   * because it would only be denied again.
   */
  #wake(state: Peer, peer: number): void {
    for (const reader of state.waiting) {
      if (!this.#hasBudgetFor(state.woken.size + 1)) break
      if (this.#served.has(reader) || state.woken.has(reader)) continue
      state.woken.add(reader)
      reader.readable(peer)
    }
    if (state.woken.size > 0) this.#endTick()
  }

  #hasBudgetFor(chunks: number): boolean {
    return this.#tickBytes + chunks * CHUNK_BYTES <= TICK_BYTES_MAX
  }

  #peer(peer: number): Peer {
    let state = this.#peers.get(peer)
    if (state === undefined) {
      state = { inFlight: new Map(), bytes: 0, waiting: new Set(), woken: new Set() }
      this.#peers.set(peer, state)
    }
    return state
  }

  #endTick(): void {
    if (this.#isTickEnding) return
    this.#isTickEnding = true
    afterNextPoll(() => {
      this.#isTickEnding = false
      this.#served.clear()
      this.#tickBytes = 0
      for (const { waiting, woken } of this.#peers.values()) {
        // Remove the readers that were woken but had nothing to read.
        for (const reader of woken) waiting.delete(reader)
        woken.clear()
      }
      this.wakeWaiting()
    })
  }
}

const recountInFlight = (state: Peer, peer: number): void => {
  state.bytes = 0
  for (const reader of state.inFlight.keys()) {
    const bytes = reader.unconfirmedBytes(peer)
    state.bytes += bytes
    if (bytes === 0) state.inFlight.delete(reader)
    else state.inFlight.set(reader, bytes)
  }
}
