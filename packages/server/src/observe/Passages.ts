/**
 * When this node stored, replicated and served which offsets, and when its groups committed them. `admin/way` reads it
 * to show a record's way. Times are from `monotonicMicros`, and nothing survives a restart.
 */
import { shortened } from "@chronik-effect/core/base/Printable.ts"
import { OffsetHistory, type Passage } from "./OffsetHistory.ts"

/**
 * | Step | who | detail |
 * |---|---|---|
 * | stored | leader epoch | microseconds since the request may have arrived |
 * | throttled, at the end of the producer's last throttle | | its start |
 * | durable | | the follower that completed the quorum, or `OWN_DISK` |
 * | stable, only if a transaction held the offsets back | | the transaction's first offset |
 * | fetched, acknowledged | the reader's number | |
 */
export const Step = { stored: 0, throttled: 1, durable: 2, stable: 3, fetched: 4, acknowledged: 5 } as const
export type Step = (typeof Step)[keyof typeof Step]
const STEPS = 6
/** The key of readers' throttles, which belong to no log. `from` and `end` add up their time, and `detail` is their end. */
const THROTTLES = -100

export const OWN_DISK = -1
export const NAME_LENGTH_MAX = 128
/** Throttles that follow each other within this time count as one. */
const THROTTLE_GAP_MICROS = 250_000
/** The time after a throttle in which a connection's batches may still have waited for it. */
const THROTTLE_REACH_MICROS = 60_000_000

/** A client that fetches or commits. */
export interface Reader {
  readonly number: number
  readonly clientId: string
  readonly host: string
  /** The `textHash` of its share group. Other fetches name no group. */
  readonly group: number | undefined
}

/** One throttle, or several that follow each other. `totalMicros` leaves out the time between them. */
export interface Throttles {
  readonly fromMicros: number
  readonly toMicros: number
  readonly totalMicros: number
}

interface Asking {
  readonly connection: { readonly remoteAddress: string }
  readonly clientId: string | null
  readonly receivedAtMicros: number
  readonly stalledMicros: number
}

interface Appended {
  readonly logId: number
  readonly leaderEpoch: number
  readonly baseOffset: number
  readonly endOffset: number
  readonly appendedMicros: number
}

/** Returns 52 bits that stand for a name, so that no row retains a long text. */
export function textHash(text: string): number {
  let low = 0x811c9dc5
  let high = 0x1b873593
  for (let at = 0; at < text.length; at++) {
    low = Math.imul(low ^ text.charCodeAt(at), 0x01000193)
    high = Math.imul(high ^ text.charCodeAt(at), 0x5bd1e995) ^ (high >>> 15)
  }
  return (high >>> 12) * 2 ** 32 + (low >>> 0)
}

export class Passages {
  /** Commits and rebalances. `coordinator/GroupPassages.ts` defines its rows. */
  readonly groups = new OffsetHistory<Reader>()
  readonly #writes = new OffsetHistory<Reader>()
  readonly #reads = new OffsetHistory<Reader>()
  readonly #readers = new WeakMap<object, Reader>()
  readonly #throttles = new WeakMap<object, { fromMicros: number; toMicros: number; totalMicros: number }>()
  readonly #throttledSince = new Map<object, number>()
  #throttlesMatterUntil = 0
  #readerCount = 0
  readonly #recording: { readonly enabled: boolean }

  /** A benchmark turns `recording` off, to measure what it adds to writes and fetches. */
  constructor(recording = { enabled: true }) {
    this.#recording = recording
  }

  stored({ connection, receivedAtMicros, stalledMicros }: Asking, append: Appended): void {
    if (!this.#recording.enabled) return
    const { logId, baseOffset, endOffset, appendedMicros } = append
    const heldMicros = appendedMicros - receivedAtMicros + stalledMicros
    this.#writes.add(logId * STEPS + Step.stored, append.leaderEpoch, baseOffset, endOffset, appendedMicros, heldMicros)
    const throttle = appendedMicros < this.#throttlesMatterUntil ? this.#throttles.get(connection) : undefined
    if (throttle === undefined || appendedMicros - throttle.toMicros > THROTTLE_REACH_MICROS) return
    this.#writes.add(logId * STEPS + Step.throttled, 0, baseOffset, endOffset, throttle.toMicros, throttle.fromMicros)
  }

  /** Records that a quota begins to throttle a connection. `throttled` must follow. */
  throttling(connection: object, nowMicros: number): void {
    this.#throttledSince.set(connection, nowMicros)
  }

  /** Records that a quota has kept the node from reading a connection. */
  throttled(connection: object, fromMicros: number, toMicros: number): void {
    const throttle = this.#throttles.getOrInsertComputed(connection, () => ({ fromMicros, toMicros, totalMicros: 0 }))
    if (fromMicros - throttle.toMicros > THROTTLE_GAP_MICROS) throttle.fromMicros = fromMicros
    throttle.toMicros = toMicros
    this.#throttlesMatterUntil = toMicros + THROTTLE_REACH_MICROS
    this.#throttledSince.delete(connection)
    const [reader, before] = [this.#readers.get(connection), throttle.totalMicros]
    throttle.totalMicros += toMicros - fromMicros
    if (reader) this.#reads.add(THROTTLES, reader.number, before, throttle.totalMicros, fromMicros, toMicros)
  }

  /** Returns the throttles of readers by their number, including those that last. */
  throttlesOfReaders(nowMicros: number): ReadonlyMap<number, ReadonlyArray<Throttles>> {
    const found = new Map<number, Array<Throttles>>()
    for (const { who, from, end, firstMicros, detailMax } of this.#reads.of(THROTTLES))
      found.getOrInsert(who, []).push({ fromMicros: firstMicros, toMicros: detailMax, totalMicros: end - from })
    for (const [connection, fromMicros] of this.#throttledSince) {
      const lasting = { fromMicros, toMicros: nowMicros, totalMicros: nowMicros - fromMicros }
      const reader = this.#readers.get(connection)
      if (reader) found.getOrInsert(reader.number, []).push(lasting)
    }
    return found
  }

  /** Records that a leader's high watermark has moved, because of a follower's acknowledgment or `OWN_DISK`. */
  durable(logId: number, from: number, end: number, nowMicros: number, by: number): void {
    if (this.#recording.enabled) this.#writes.add(logId * STEPS + Step.durable, 0, from, end, nowMicros, by)
  }

  /** Records that the transaction which began at `from` no longer holds back the offsets up to `end`. */
  stable(logId: number, from: number, end: number, nowMicros: number): void {
    this.#writes.add(logId * STEPS + Step.stable, 0, from, end, nowMicros, from)
  }

  fetched(reader: Reader, logId: number, from: number, end: number, nowMicros: number): void {
    this.#reads.add(logId * STEPS + Step.fetched, reader.number, from, end, nowMicros, 0, reader)
  }

  /** Records that a member of a share group has accepted or rejected the offsets. */
  acknowledged(reader: Reader, logId: number, from: number, end: number, nowMicros: number): void {
    this.#reads.add(logId * STEPS + Step.acknowledged, reader.number, from, end, nowMicros, 0, reader)
  }

  /** Returns the reader of a connection or a member. It is created once. */
  readerOf(owner: object, clientId: string | null, host: string, shareGroup?: string): Reader {
    const group = shareGroup === undefined ? undefined : textHash(shareGroup)
    const known = this.#readers.get(owner)
    if (known !== undefined && known.group === group) return known
    const reader = { number: ++this.#readerCount, clientId: shortened(clientId ?? "", NAME_LENGTH_MAX), host, group }
    this.#readers.set(owner, reader)
    return reader
  }

  /** Returns a log's rows of one step, oldest first. With `offset`, only those that contain it. */
  of(step: Step, logId: number, offset?: number): ReadonlyArray<Passage<Reader>> {
    return (step < Step.fetched ? this.#writes : this.#reads).of(logId * STEPS + step, offset)
  }

  /** The time up to which fetches may have been forgotten, or 0. */
  get readsForgottenMicros(): number {
    return this.#reads.forgottenMicros
  }
}
