/**
 * The counts and latencies of a run, both since the measurement began and since the last progress line.
 *
 * Latencies are recorded in microseconds, in an HDR histogram with three significant digits, so percentiles up to p99.9
 * are accurate to 0.1%. The clock is the monotonic `performance.now()`.
 */

import { createHistogram, type RecordableHistogram } from "node:perf_hooks"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"

export interface Latency {
  readonly meanMs: number
  readonly p50Ms: number
  readonly p90Ms: number
  readonly p95Ms: number
  readonly p99Ms: number
  readonly p999Ms: number
  readonly maxMs: number
}

export interface Window {
  readonly seconds: number
  readonly requests: number
  readonly records: number
  readonly bytes: number
  readonly errors: number
  readonly latency: Latency
}

const MICROS_MAX = 3_600_000_000

class Counts {
  requests = 0
  records = 0
  bytes = 0
  errors = 0
  readonly latencies: RecordableHistogram = createHistogram({ highest: MICROS_MAX, figures: 3 })
  startMs: number

  constructor(startMs: number) {
    this.startMs = startMs
  }

  window(nowMs: number): Window {
    const { latencies } = this
    const at = (percentile: number) => latencies.percentile(percentile) / 1_000
    return {
      seconds: (nowMs - this.startMs) / 1_000,
      requests: this.requests,
      records: this.records,
      bytes: this.bytes,
      errors: this.errors,
      latency: {
        meanMs: latencies.count === 0 ? 0 : latencies.mean / 1_000,
        p50Ms: at(50),
        p90Ms: at(90),
        p95Ms: at(95),
        p99Ms: at(99),
        p999Ms: at(99.9),
        maxMs: latencies.max / 1_000
      }
    }
  }
}

export class Meter {
  readonly warmUpEndMs: number
  readonly endMs: number
  /** The count of each error message, for the first 20 distinct messages. */
  readonly problems = new Map<string, number>()
  private readonly total: Counts
  private recent: Counts

  constructor(startMs: number, warmUpMs: number, durationMs: number) {
    this.warmUpEndMs = startMs + warmUpMs
    this.endMs = this.warmUpEndMs + durationMs
    this.total = new Counts(this.warmUpEndMs)
    this.recent = new Counts(startMs)
  }

  /** Records a response that arrived at `nowMs` for a request that was sent, or was due, at `fromMs`. */
  done(fromMs: number, nowMs: number, records: number, bytes: number, requests = 1): void {
    const micros = Math.min(Math.max(1, Math.round((nowMs - fromMs) * 1_000)), MICROS_MAX)
    this.recent.requests += requests
    this.recent.records += records
    this.recent.bytes += bytes
    this.recent.latencies.record(micros)
    // A request sent before the measurement began also waited for warm-up work, so its latency is not recorded.
    // That of a response after the end is recorded, or a stall that lasts until the end would be hidden.
    if (fromMs >= this.warmUpEndMs) this.total.latencies.record(micros)
    if (nowMs < this.warmUpEndMs || nowMs > this.endMs) return
    this.total.requests += requests
    this.total.records += records
    this.total.bytes += bytes
  }

  failed(error: ClientError, count = 1): void {
    this.total.errors += count
    this.recent.errors += count
    const known = this.problems.get(error.message)
    if (known !== undefined || this.problems.size < 20) this.problems.set(error.message, (known ?? 0) + count)
  }

  /** Returns the counts since the last call. */
  progress(nowMs: number): Window {
    const window = this.recent.window(nowMs)
    this.recent = new Counts(nowMs)
    return window
  }

  result(nowMs: number): Window {
    return this.total.window(Math.min(nowMs, this.endMs))
  }
}
