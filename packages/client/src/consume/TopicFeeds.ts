/** Takes from the feeds of one topic's partitions in turn, for a caller that handles all of them in one fiber. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import * as Effect from "effect/Effect"
import { ClientError } from "../connection/ClientError.ts"
import type { Range, RangeRead } from "./RangeRead.ts"
import type { Feed, Reader } from "./Reader.ts"

export interface Taken {
  /** It starts where the read starts. */
  readonly range: Range
  readonly read: RangeRead | ClientError
}

const ROUND_BYTES = 2 * 1024 * 1024

export class TopicFeeds {
  readonly #reader: Reader
  /** In the order of their turns. */
  readonly #open = new Map<number, { readonly range: Range; readonly feed: Feed }>()

  constructor(reader: Reader) {
    this.#reader = reader
  }

  /** The number of partitions that have yet to reach their ends, or to fail. */
  get size(): number {
    return this.#open.size
  }

  /** Does nothing if the range is empty, or if its partition is open. */
  open(range: Range): void {
    if (range.from < range.end && !this.#open.has(range.partition))
      this.#open.set(range.partition, { range, feed: this.#reader.open(range) })
  }

  close(partition: number): void {
    this.#open.get(partition)?.feed.close()
    this.#open.delete(partition)
  }

  /**
   * A finite range keeps its turn unless it is stalled, so that the order does not depend on which leader is faster.
   * Returns the feed that holds up the rest.
   */
  *#due(): Generator<{ readonly range: Range; readonly feed: Feed }, Feed | undefined> {
    for (const one of this.#open.values()) {
      if (one.feed.isReady) yield one
      else if (one.range.end < Number.POSITIVE_INFINITY && !one.feed.isStalled) return one.feed
    }
    return undefined
  }

  readonly #isDue = (): boolean => {
    const next = this.#due().next()
    if (next.done) next.value?.demand()
    return !next.done
  }

  /** Completes once `round` has a read. */
  readonly ready: Effect.Effect<void> = Effect.suspend(() =>
    // The rest of a response arrives in the same turn.
    Effect.andThen(this.#reader.until(this.#isDue), Effect.yieldNow)
  )

  /** Returns at most one read per partition, without waiting. */
  readonly round: Effect.Effect<ReadonlyArray<Taken>> = Effect.gen({ self: this }, function* (this: TopicFeeds) {
    const taken: Array<Taken> = []
    let bytes = 0
    for (const { range, feed } of [...this.#due()]) {
      assert(feed.isReady, "a round does not wait")
      const read = yield* Effect.catch(feed.take, Effect.succeed)
      taken.push({ range, read })
      this.#open.delete(range.partition)
      if (read instanceof ClientError || read.nextOffset >= range.end) feed.close()
      else this.#open.set(range.partition, { range: { ...range, from: read.nextOffset }, feed })
      bytes += read instanceof ClientError ? 0 : read.receivedBytes
      if (bytes >= ROUND_BYTES) break
    }
    return taken
  })
}
