/**
 * Estimates which bytes are in the page cache. Recently written data is read on the event loop. If it turns out not to
 * be cached, all reads use the thread pool for a while.
 */
import type { Disk } from "../../io/disk/Disk.ts"

/** A read that takes longer than this went to the disk, or the process got no CPU time meanwhile. */
const SLOW_MICROS = 4_000
/**
 * After a slow read, reads use the pool for this multiple of its duration. That limits the share of event-loop time
 * spent finding out that reads are still slow.
 */
const POOL_DURATION_FACTOR = 20
const POOL_AFTER_ERROR_MICROS = 10_000_000

export class PageCache {
  readonly #disk: Disk["Service"]
  readonly #warmBytes: number
  #writtenBytes = 0
  #poolUntilMicros = 0

  /** Data counts as cached until `warmBytes` more have been written to the files of any partition. */
  constructor(disk: Disk["Service"], warmBytes: number) {
    this.#disk = disk
    this.#warmBytes = warmBytes
  }

  /** Whether even recent data should be read in the thread pool. */
  get isSlow(): boolean {
    return this.#disk.nowMicros() < this.#poolUntilMicros
  }

  /** The mark of the newest written byte. */
  get mark(): number {
    return this.#writtenBytes
  }

  /** Counts written bytes, and returns the mark of their end. */
  wrote(bytes: number): number {
    this.#writtenBytes += bytes
    return this.#writtenBytes
  }

  /** Returns whether the byte that was written `bytesBefore` before `mark` is probably cached. */
  holds(mark: number, bytesBefore: number): boolean {
    return mark >= 0 && this.#writtenBytes - mark + bytesBefore <= this.#warmBytes
  }

  recordRead(startedMicros: number): void {
    const now = this.#disk.nowMicros()
    if (now - startedMicros > SLOW_MICROS) this.#poolUntilMicros = now + POOL_DURATION_FACTOR * (now - startedMicros)
  }

  /**
   * Handles a read error that occurred after the response had started, too late to be reported in it. For a while, data
   * is then read before the response starts, so that the client's retry can get the error.
   */
  recordLateError(): void {
    this.#poolUntilMicros = this.#disk.nowMicros() + POOL_AFTER_ERROR_MICROS
  }
}
