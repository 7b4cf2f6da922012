/**
 * Limits how much committed data a node reads for its followers in one event-loop tick, so that a follower that is
 * gigabytes behind barely affects client requests. Each peer's replicator limits what is in flight.
 */
import { afterNextPoll } from "../io/process/EventLoopTick.ts"

/** A log that is read on behalf of followers. */
export interface CatchUpReader {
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
/** The number of logs that are woken per tick. Most of them wait again if the first ones read whole chunks. */
const WAKES_MAX = 32

export class CatchUpThrottle {
  /** The waiting logs with their peers, longest wait first. */
  readonly #waiting = new Map<CatchUpReader, Set<number>>()
  #tickBytes = 0
  #isTickEnding = false

  /** Returns whether the reader may read now. If not, its `readable` is called once it may. */
  mayRead(reader: CatchUpReader, peer: number): boolean {
    if (this.#tickBytes + CHUNK_BYTES <= TICK_BYTES_MAX) return true
    this.#waiting.set(reader, (this.#waiting.get(reader) ?? new Set<number>()).add(peer))
    return false
  }

  recordRead(bytes: number): void {
    this.#tickBytes += Math.max(bytes, READ_BYTES_MIN)
    this.#endTick()
  }

  /** Removes a log that is no longer on this node. */
  remove(reader: CatchUpReader): void {
    this.#waiting.delete(reader)
  }

  #endTick(): void {
    if (this.#isTickEnding) return
    this.#isTickEnding = true
    afterNextPoll(() => {
      this.#isTickEnding = false
      this.#tickBytes = 0
      let wakes = 0
      for (const [reader, peers] of this.#waiting) {
        if (wakes++ === WAKES_MAX) return this.#endTick()
        this.#waiting.delete(reader)
        for (const peer of peers) reader.readable(peer)
      }
    })
  }
}
