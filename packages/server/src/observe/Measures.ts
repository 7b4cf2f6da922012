/**
 * The measurements that the node's components record as they work: plain numbers and preallocated histograms, one set
 * per node.
 *
 * The set holds only values that cannot be computed later. Values that a service knows anyway (connections, log end
 * offsets, in-sync replicas) are read from that service on a scrape (`admin/metrics`), and cost nothing until then.
 * Times are in microseconds.
 *
 * `Measures` is a context reference, not a service, so it has a default. A component that is built without a node, as
 * in a test, writes to that default set, which nothing reads.
 */
import { ClientLoads, type LoadSource } from "@chronik-effect/core/quota/ClientLoads.ts"
import { Context } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { durations, Histogram } from "./Histogram.ts"
import { loopWatch } from "./LoopWatch.ts"

/** API keys are small numbers. Larger keys are counted in the last slot. */
const API_KEYS = 128
/** An fsync that takes longer than this counts as a stall, because clients notice it. */
export const STALL_MICROS = 250_000

export class MeasureSet {
  /** Whether to record. Only benchmarks turn it off, to measure the overhead. */
  enabled = true
  /** The time from writing a block until it is durable. */
  readonly walSync = durations()
  readonly walBytes = new Histogram(9, 24)
  readonly walRecords = new Histogram(0, 14)
  /** The number of fsyncs that took longer than `STALL_MICROS`. */
  walStalls = 0
  /** The time from the arrival of a produce request until its last batch is in the in-memory log. */
  readonly produceAppend = durations()
  /** The time from that append until the batch's block is written. */
  readonly produceWrite = durations()
  readonly produceSync = durations()
  /** The time from locally durable until committed, which is the wait for the other replicas. */
  readonly produceCommit = durations()
  /** The time that delayed fetches waited for enough data. */
  readonly fetchDelayed = durations()
  fetchedBytes = 0
  /** The time from proposing a metadata command until this node has applied it. */
  readonly proposals = durations()
  /**
   * The time from being elected a partition's leader until the leader knows the committed offset and serves clients.
   */
  readonly takeovers = durations()
  /** The bytes appended to partitions that are no longer on this node. */
  pastBytes = 0
  pastRecords = 0
  /** The topics that have per-topic metrics. */
  readonly namedTopics: Set<string> = new Set()
  /** Each topic's bytes in and out as of the last scrape, and when a scrape last saw them change. */
  readonly topicActivity: Map<string, { readonly bytes: number; readonly changedMs: number }> = new Map()
  readonly clients: ClientLoads = new ClientLoads(() => monotonicMicros() / 1_000)
  readonly #requests: Array<Histogram | undefined> = []
  readonly #errors = new Map<number, Map<number, number>>()

  /** Records that a WAL block is durable. Times are from `monotonicMicros`. */
  committed(writtenMicros: number, durableMicros: number, bytes: number, frames: number): void {
    if (!this.enabled) return
    const syncMicros = durableMicros - writtenMicros
    this.walSync.record(syncMicros)
    this.walBytes.record(bytes)
    this.walRecords.record(frames)
    if (syncMicros > STALL_MICROS) this.walStalls++
    loopWatch.touch()
  }

  /** Records the stages of a produce request that was written. All times are from the same clock. */
  produced(received: number, appended: number, written: number, durable: number, committed: number): void {
    if (!this.enabled || appended === 0) return
    this.produceAppend.record(appended - received)
    // Skip the remaining stages if the times are out of order. The times come from the WAL block that completed the
    // request. If the request completed for another reason, they belong to a different block.
    if (written < appended || durable < written || committed < durable) return
    this.produceWrite.record(written - appended)
    this.produceSync.record(durable - written)
    this.produceCommit.record(committed - durable)
  }

  /** Records a completed fetch. `delayedMicros` is 0 if it found enough data at once. */
  fetched(bytes: number, delayedMicros: number): void {
    if (!this.enabled) return
    this.fetchedBytes += bytes
    if (delayedMicros > 0) this.fetchDelayed.record(delayedMicros)
  }

  /** Records the time from the arrival of a request until its response. */
  responded(apiKey: number, micros: number): void {
    if (!this.enabled) return
    const key = apiKey < API_KEYS ? apiKey : API_KEYS - 1
    const known = this.#requests[key]
    if (known !== undefined) return known.record(micros)
    const first = durations()
    this.#requests[key] = first
    first.record(micros)
  }

  /** Counts a request for its client. `pauseMs` is the throttle time of its response. */
  requested(request: LoadSource, topic: string | null, pauseMs: number): void {
    if (this.enabled) this.clients.requested(request, topic, pauseMs)
  }

  /** Counts the bytes of the records that a client writes. */
  received(request: LoadSource, topic: string, bytes: number): void {
    if (this.enabled) this.clients.received(request, topic, bytes)
  }

  /** Counts the bytes of the records that a client reads. */
  sent(request: LoadSource, topic: string, bytes: number): void {
    if (this.enabled) this.clients.sent(request, topic, bytes)
  }

  partitionRemoved(partition: { readonly appendedBytes: number; readonly appendedRecords: number }): void {
    this.pastBytes += partition.appendedBytes
    this.pastRecords += partition.appendedRecords
  }

  /** Counts an error response, and ignores NONE. Memory is bounded by the number of error codes. */
  rejected(apiKey: number, errorCode: number): void {
    if (errorCode === 0) return
    const known = this.#errors.get(apiKey)
    if (known === undefined) this.#errors.set(apiKey, new Map([[errorCode, 1]]))
    else known.set(errorCode, (known.get(errorCode) ?? 0) + 1)
  }

  requests(): ReadonlyArray<readonly [apiKey: number, micros: Histogram]> {
    return this.#requests.flatMap((histogram, key) => (histogram === undefined ? [] : [[key, histogram] as const]))
  }

  errors(): ReadonlyArray<readonly [apiKey: number, errorCode: number, count: number]> {
    return [...this.#errors].flatMap(([key, codes]) => [...codes].map(([code, count]) => [key, code, count] as const))
  }
}

export class Measures extends Context.Service<Measures, MeasureSet>()("chronik/Measures") {}

/** The client id with which a node reads records to measure lag. Those bytes do not count as sent to consumers. */
export const METRICS_CLIENT_ID = "chronik-effect-metrics"

/** How full a limit is, and a sentence that says how to make room. */
export type LimitUsage = readonly [limit: string, used: number, max: number, advice: string]
