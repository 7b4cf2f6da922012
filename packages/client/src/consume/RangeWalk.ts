/**
 * Walks through a range of one partition in either direction, and passes over deleted records.
 *
 * Kafka's protocol reads only forward, so a backward walk reads windows before its position. Compaction and transactions
 * leave offsets without records, so it widens a window that has few bytes, and bisects one that has too many.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type Range, type Read, readNext } from "./RangeReader.ts"

/** The offsets that one step has passed. The batches are in the order of the walk, and may reach beyond these offsets. */
export interface Stretch {
  readonly from: number
  readonly end: number
  readonly batches: ReadonlyArray<Uint8Array>
}

export interface WalkOptions {
  readonly backward: boolean
  /** An estimate of the offsets that the caller needs. */
  readonly width: number
  readonly isolationLevel?: number
}

const FETCH_BYTES_MIN = 16 * 1024
const FETCH_BYTES_MAX = 1024 * 1024
const RECORD_BYTES_GUESS = 256
const WINDOW_BYTES = 1.5 * FETCH_BYTES_MAX
const WINDOW_BYTES_MAX = 2 * WINDOW_BYTES
const WIDENING = 16

export class RangeWalk {
  readonly #client: KafkaClient
  readonly #options: WalkOptions
  #rest: Range
  #width: number
  #maxBytes: number
  /** Records are known to end at this offset, so a search through a gap stays above it. */
  #floor = Number.POSITIVE_INFINITY

  constructor(client: KafkaClient, range: Range, options: WalkOptions) {
    this.#client = client
    this.#options = options
    this.#rest = range
    this.#width = Math.max(1, options.width)
    this.#maxBytes = Math.max(FETCH_BYTES_MIN, options.width * RECORD_BYTES_GUESS)
  }

  get isDone(): boolean {
    return this.#rest.from >= this.#rest.end
  }

  /** Passes at least one offset, or fails. The walk must not be done. */
  step(): Effect.Effect<Stretch, ClientError> {
    return Effect.gen({ self: this }, function* (this: RangeWalk) {
      const rest = this.#rest
      while (this.#options.backward) {
        const stretch = yield* this.#window()
        if (stretch === undefined) continue
        this.#rest = { ...rest, end: stretch.from }
        return stretch
      }
      const { batches, nextOffset } = yield* this.#read(rest.from)
      this.#rest = { ...rest, from: Math.min(nextOffset, rest.end) }
      return { from: rest.from, end: this.#rest.from, batches }
    })
  }

  #read(from: number): Effect.Effect<Read, ClientError> {
    const maxBytes = Math.min(FETCH_BYTES_MAX, this.#maxBytes)
    this.#maxBytes = 4 * maxBytes
    const { isolationLevel = 1 } = this.#options
    return readNext(this.#client, { ...this.#rest, from }, { maxBytes, isolationLevel, skipsGap: true })
  }

  /** Returns undefined if the window was too large. */
  #window(): Effect.Effect<Stretch | undefined, ClientError> {
    return Effect.gen({ self: this }, function* (this: RangeWalk) {
      const { from: first, end } = this.#rest
      const start = Math.max(first, end - this.#width)
      let batches: ReadonlyArray<Uint8Array> = []
      for (let [at, received] = [start, 0]; at < end;) {
        if (received >= WINDOW_BYTES_MAX) {
          this.#floor = at
          this.#width = Math.ceil((end - at) / 2)
          return undefined
        }
        const read = yield* this.#read(at)
        batches = batches.concat(read.batches)
        received += read.receivedBytes
        at = read.nextOffset
      }
      const from = Math.max(first, Math.min(start, batches[0] ? RecordBatch.baseOffset(batches[0], 0) : start))
      const bytes = batches.reduce((sum, batch) => sum + batch.length, 0)
      const wider = (end - from) * Math.min(WIDENING, WINDOW_BYTES / bytes)
      this.#width = Math.ceil(bytes === 0 && this.#floor < from ? (from - this.#floor) / 2 : wider)
      return { from, end, batches: batches.toReversed() }
    })
  }
}
