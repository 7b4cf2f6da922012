/**
 * Holds what this node copies to replicas that are being added to `leader.replication.throttled.rate`, and what it copies to each
 * peer to its part of that one's `follower.replication.throttled.rate`.
 *
 * Replicas that count for a quorum are never held back: acks=all may be waiting for them. A piece is paid for after it was read, so
 * the rate holds on average and a batch of any size gets through.
 */
import { TokenBucket } from "@chronik-effect/core/quota/TokenBucket.ts"
import type { Alarm } from "../actor/Alarm.ts"
import type { HistoryReader } from "./HistoryReads.ts"

/** Readers that are held back ask again so much later: by then the rate or the replica's standing may be another one, too. */
const PAUSE_MS = 100
/** What may be saved up: more than a pause, which would otherwise cost rate. */
const BURST_SECONDS = 0.25

export interface ThrottlePorts<R> {
  readonly nowMs: () => number
  readonly alarm: (ring: () => void) => Alarm
  /** Undefined: no limit. */
  readonly bytesPerSecond: () => number | undefined
  readonly bytesPerSecondTo: (peer: number) => number | undefined
  readonly isLearner: (reader: R, peer: number) => boolean
}

export class MoveThrottle<R extends HistoryReader> {
  readonly #ports: ThrottlePorts<R>
  readonly #alarm: Alarm
  /** Of the limits in force: by peer, and for all together. */
  readonly #buckets = new Map<number | "all", TokenBucket>()
  /** With the peers for which each was held back. */
  #held = new Map<R, Set<number>>()

  constructor(ports: ThrottlePorts<R>) {
    this.#ports = ports
    this.#alarm = ports.alarm(() => {
      const held = this.#held
      this.#held = new Map()
      for (const [reader, peers] of held) for (const peer of peers) reader.readable(peer)
    })
  }

  /** True: not now; the reader is told when to ask again. */
  holdsBack(reader: R, peer: number): boolean {
    if (!this.#ports.isLearner(reader, peer)) return false
    const { bytesPerSecond, bytesPerSecondTo, nowMs } = this.#ports
    if (this.#allows("all", bytesPerSecond()) && this.#allows(peer, bytesPerSecondTo(peer))) return false
    this.#held.set(reader, (this.#held.get(reader) ?? new Set<number>()).add(peer))
    this.#alarm.set(nowMs() + PAUSE_MS)
    return true
  }

  #allows(to: number | "all", rate: number | undefined): boolean {
    if (rate === undefined) {
      this.#buckets.delete(to)
      return true
    }
    const nowMs = this.#ports.nowMs()
    const bucket = this.#buckets.get(to) ?? new TokenBucket(rate, rate * BURST_SECONDS, nowMs)
    this.#buckets.set(to, bucket)
    bucket.limit(rate, rate * BURST_SECONDS, nowMs)
    return bucket.tokens(nowMs) > 0
  }

  wasRead(reader: R, peer: number, bytes: number): void {
    if (this.#buckets.size === 0 || !this.#ports.isLearner(reader, peer)) return
    for (const to of ["all", peer] as const) this.#buckets.get(to)?.take(bytes, this.#ports.nowMs())
  }

  stop(): void {
    this.#alarm.stop()
  }
}
