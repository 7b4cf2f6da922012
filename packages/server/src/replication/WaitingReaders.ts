/**
 * Tracks the delayed fetches of one partition. Readers of all records follow the high watermark, and readers of
 * committed records follow the last stable offset.
 *
 * When a watermark advances, the newly readable bytes are counted from the index of batches in the WAL, but only while
 * a reader is waiting. A partition without readers pays one comparison per commit.
 *
 * `core/purgatory` decides which reader is woken and when.
 */
import type { ReadonlyLogIndex } from "@chronik-effect/core/log/LogIndex.ts"
import { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"

/** A log position that readers follow: the high watermark or the last stable offset. */
class FollowedEnd {
  readonly bytes = new ReadableBytes()
  /** The offset up to which bytes have been counted. */
  #countedTo = 0

  at(end: number): ReadableBytes {
    // Restart counting from here, because bytes were not counted while no reader was waiting.
    if (this.bytes.waiting === 0) this.#countedTo = end
    return this.bytes
  }

  moved(end: number, index: ReadonlyLogIndex): void {
    if (this.bytes.waiting === 0 || end === this.#countedTo) return
    const from = this.#countedTo
    this.#countedTo = end
    const bytes = bytesBetween(index, from, end)
    if (bytes === undefined) this.bytes.wakeAll()
    else this.bytes.addBytes(bytes)
  }
}

/** A consumer that has read everything. Unlike a delayed fetch, it also watches between its fetches. */
export interface Watcher {
  /** Whether it has a delayed fetch. */
  readonly isWaiting: boolean
  /** Called for any change of the partition. The watcher must remove itself. */
  changed(): void
}

export class WaitingReaders {
  readonly watchers = new Set<Watcher>()
  readonly #all = new FollowedEnd()
  #committed: FollowedEnd | undefined

  /** Returns the wait list for a reader that has seen everything below `end`. */
  at(end: number, committedOnly: boolean): ReadableBytes {
    if (!committedOnly) return this.#all.at(end)
    this.#committed ??= new FollowedEnd()
    return this.#committed.at(end)
  }

  /** The number of waiting readers. A fetch that names the partition twice counts twice. */
  get waiting(): number {
    const watching = [...this.watchers].filter(({ isWaiting }) => isWaiting).length
    return watching + this.#all.bytes.waiting + (this.#committed?.bytes.waiting ?? 0)
  }

  /** Called when the watermarks may have moved. */
  moved(highWatermark: number, lastStableOffset: number, index: ReadonlyLogIndex): void {
    this.#all.moved(highWatermark, index)
    this.#committed?.moved(lastStableOffset, index)
    this.#notifyWatchers()
  }

  wakeAll(): void {
    this.#all.bytes.wakeAll()
    this.#committed?.bytes.wakeAll()
    this.#notifyWatchers()
  }

  #notifyWatchers(): void {
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.changed()
  }
}

/**
 * Returns the size of the batches in `[from, end)`, or undefined if they are not all in the index or the log was
 * truncated.
 */
const bytesBetween = (index: ReadonlyLogIndex, from: number, end: number): number | undefined => {
  if (end < from || index.size === 0 || from < index.firstOffset) return undefined
  let bytes = 0
  for (let i = index.indexOf(from); i < index.size && index.endOffsetOf(i) <= end; i++) bytes += index.length(i)
  return bytes
}
