/**
 * The reassignment throttle. It limits what this node sends to replicas that are being added: in total to
 * `leader.replication.throttled.rate`, and per peer to this node's share of that peer's
 * `follower.replication.throttled.rate`.
 *
 * Replicas that count toward a quorum are never throttled, because acks=all may be waiting for them. A chunk is charged
 * after it is read, so the rate holds on average and a batch of any size gets through.
 */
import { TokenBucket } from "@chronik-effect/core/quota/TokenBucket.ts"
import type { Alarm } from "../actor/Alarm.ts"
import type { CatchUpReader } from "./CatchUpThrottle.ts"

/**
 * The delay before a throttled reader retries. The retry also picks up changes to the rate or to the replica's
 * membership.
 */
const PAUSE_MS = 100
/**
 * The maximum burst, in seconds at the full rate. It must be longer than `PAUSE_MS`, or pausing would lower the
 * effective rate.
 */
const BURST_SECONDS = 0.25

export interface ThrottlePorts<R> {
  readonly nowMs: () => number
  readonly alarm: (onAlarm: () => void) => Alarm
  /** Returns the total rate limit, or undefined if there is none. */
  readonly bytesPerSecond: () => number | undefined
  readonly bytesPerSecondTo: (peer: number) => number | undefined
  readonly isLearner: (reader: R, peer: number) => boolean
}

export class ReassignmentThrottle<R extends CatchUpReader> {
  readonly #ports: ThrottlePorts<R>
  readonly #alarm: Alarm
  /** Token buckets for the active limits: one per peer, and one for the total. */
  readonly #buckets = new Map<number | "all", TokenBucket>()
  /** The throttled readers, each with the peers it was throttled for. */
  #throttled = new Map<R, Set<number>>()

  constructor(ports: ThrottlePorts<R>) {
    this.#ports = ports
    this.#alarm = ports.alarm(() => {
      const throttled = this.#throttled
      this.#throttled = new Map()
      for (const [reader, peers] of throttled) for (const peer of peers) reader.readable(peer)
    })
  }

  /** Returns whether the reader is throttled. If so, it is notified when to retry. */
  isThrottled(reader: R, peer: number): boolean {
    if (!this.#ports.isLearner(reader, peer)) return false
    const { bytesPerSecond, bytesPerSecondTo, nowMs } = this.#ports
    if (this.#allows("all", bytesPerSecond()) && this.#allows(peer, bytesPerSecondTo(peer))) return false
    this.#throttled.set(reader, (this.#throttled.get(reader) ?? new Set<number>()).add(peer))
    this.#alarm.set(nowMs() + PAUSE_MS)
    return true
  }

  #allows(to: number | "all", rate: number | undefined): boolean {
    if (rate === undefined) {
      this.#buckets.delete(to)
      return true
    }
    const nowMs = this.#ports.nowMs()
    const bucket = this.#buckets.getOrInsertComputed(to, () => new TokenBucket(rate, rate * BURST_SECONDS, nowMs))
    bucket.limit(rate, rate * BURST_SECONDS, nowMs)
    return bucket.tokens(nowMs) > 0
  }

  recordRead(reader: R, peer: number, bytes: number): void {
    if (this.#buckets.size === 0 || !this.#ports.isLearner(reader, peer)) return
    for (const to of ["all", peer] as const) this.#buckets.get(to)?.take(bytes, this.#ports.nowMs())
  }

  stop(): void {
    this.#alarm.stop()
  }
}
