/**
 * Lets delayed fetches wait until enough bytes are readable. One reader can wait on many partitions, and many readers
 * on one partition.
 *
 * `ReadableBytes` counts the bytes that become readable in one partition. A `ByteWait` is one reader that needs a total
 * number of bytes from any of its partitions.
 *
 * Checking every reader on every append would cost readers × appends. Instead, a reader splits its missing bytes into
 * one *share* per partition, plus a reserve. The reader cannot have enough bytes until at least one partition has
 * received its share. Each partition keeps a heap of the byte totals (thresholds) at which its shares are reached, so
 * an append checks only the lowest threshold. When a share is reached, that partition gets a new share of half the
 * reserve. When the reserve runs out, the reader counts what all partitions have received and splits the remainder
 * again. So a reader costs O(partitions × log(missing bytes)) over its whole wait, regardless of the number of appends.
 *
 * A partition contributes at most its `capacity` (`partitionMaxBytes`) to a reader. A share that can never be reached
 * has an infinite threshold.
 *
 * This module knows nothing about offsets, time or responses. `wake` is never late, but it can be early, because
 * readable bytes can disappear again. A woken reader must check, and wait again if necessary.
 *
 * The reader owns its `ByteWait` and must call `cancel`. Until then, it stays in the heaps of its partitions.
 */
import { assert } from "../base/Assert.ts"
import { type DeadlineHandle, DeadlineHeap } from "../base/DeadlineHeap.ts"

/** A counter of the bytes that have become readable in one partition since a reader started waiting on it. */
export class ReadableBytes {
  #total = 0
  /** The shares by threshold. The heap's "deadlines" are byte totals. */
  readonly #shares = new DeadlineHeap<Share>()

  get total(): number {
    return this.#total
  }
  /** The number of waiting shares. A reader that lists the partition twice counts twice. */
  get waiting(): number {
    return this.#shares.size
  }

  /** Adds newly readable bytes, and wakes the readers that now have enough. */
  addBytes(bytes: number): void {
    assert(bytes >= 0, "the number of newly readable bytes must not be negative")
    this.#total += bytes
    let share = this.#shares.popExpired(this.#total)
    while (share !== undefined) {
      share.reached()
      share = this.#shares.popExpired(this.#total)
    }
  }

  /** Wakes every reader, for events such as a change of the log start offset or the partition closing. */
  wakeAll(): void {
    for (const share of this.#shares.items()) share.wait.wake()
  }

  /** Internal to this module. */
  add(threshold: number, share: Share): DeadlineHandle<Share> {
    return this.#shares.add(threshold, share)
  }
  /** Internal to this module. */
  remove(handle: DeadlineHandle<Share>): void {
    this.#shares.remove(handle)
  }
}

/** One reader's share of the wait in one partition. */
class Share {
  readonly wait: ByteWait
  readonly partition: ReadableBytes
  /** The number of bytes that this partition can still contribute. */
  capacity: number
  /** The partition's byte total at the last count. */
  countedTo: number
  /** This share's part of the missing bytes. */
  bytes = 0
  handle: DeadlineHandle<Share> | undefined

  constructor(wait: ByteWait, partition: ReadableBytes, capacity: number) {
    this.wait = wait
    this.partition = partition
    this.capacity = capacity
    this.countedTo = partition.total
  }

  /** Counts the bytes that arrived since the last count, and returns how many of them the reader can use. */
  count(): number {
    const counted = Math.min(this.partition.total - this.countedTo, this.capacity)
    this.countedTo = this.partition.total
    this.capacity -= counted
    return counted
  }

  /** Sets the threshold. A share larger than the remaining capacity can never be reached. */
  setThreshold(bytes: number): void {
    this.remove()
    this.bytes = bytes
    const reachable = bytes > 0 && bytes <= this.capacity
    this.handle = this.partition.add(reachable ? this.countedTo + bytes : Number.POSITIVE_INFINITY, this)
  }

  reached(): void {
    this.wait.reached(this)
  }

  remove(): void {
    if (this.handle !== undefined) this.partition.remove(this.handle)
    this.handle = undefined
  }
}

export class ByteWait {
  /** Called when enough bytes may have arrived. `wakeAll` also calls it, possibly more than once. */
  readonly wake: () => void
  #missing = 0
  /** The reserve: the part of `#missing` that is not assigned to a share. */
  #reserve = 0
  #shares: Array<Share> = []

  constructor(wake: () => void) {
    this.wake = wake
  }

  /** Adds a partition to wait on. `capacity` is the most that it can contribute. */
  addPartition(partition: ReadableBytes, capacity: number): void {
    this.#shares.push(new Share(this, partition, Math.max(0, capacity)))
  }

  /** Starts waiting for `missing` bytes in the partitions added with `addPartition`. */
  waitFor(missing: number): void {
    assert(missing > 0, "a reader must be missing at least one byte to wait")
    this.#missing = missing
    this.#distribute()
  }

  /** Removes the reader from all heaps. The object can then be reused. */
  cancel(): void {
    for (const share of this.#shares) share.remove()
    this.#shares = []
  }

  /** Internal to this module. Called when a share has reached its threshold and left the heap. */
  reached(share: Share): void {
    share.handle = undefined
    const counted = share.count()
    this.#missing -= counted
    this.#reserve += share.bytes - counted
    if (this.#missing <= 0) {
      share.setThreshold(0)
      return this.wake()
    }
    if (this.#reserve < 2) return this.#countAll(share)
    const bytes = Math.ceil(this.#reserve / 2)
    this.#reserve -= bytes
    share.setThreshold(bytes)
  }

  #countAll(reached: Share): void {
    for (const share of this.#shares) this.#missing -= share.count()
    if (this.#missing > 0) return this.#distribute()
    reached.setThreshold(0)
    this.wake()
  }

  /** Divides half of the missing bytes evenly among the shares, and keeps the other half in reserve. */
  #distribute(): void {
    let capacity = 0
    for (const share of this.#shares) capacity += share.capacity
    const parts = this.#shares.length
    const reachable = capacity >= this.#missing
    // Rounding up to one byte is safe: until a one-byte share is reached, its partition has received nothing.
    const shareBytes = parts === 1 ? this.#missing : Math.max(1, Math.floor(this.#missing / (2 * parts)))
    const bytes = reachable ? shareBytes : 0
    this.#reserve = Math.max(0, this.#missing - bytes * parts)
    for (const share of this.#shares) share.setThreshold(bytes)
  }
}
