/**
 * Fetches once from ranges of offsets, for `Reader.ts` and for callers that need one page or keep their own positions.
 * A response without records never ends a range, because a moved leader, a quota and a slow archive all cause one.
 * A range names its topic's id, so it cannot continue in a new topic.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { askingFirst } from "../admin/AskingFirst.ts"
import { offsetsOn, START } from "../admin/LogOffsets.ts"
import { topicConfigs } from "../admin/TopicAdmin.ts"
import { brokerError, ClientError, clientError, notRetriable } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atEveryLeader } from "../connection/Leaders.ts"
import { fetchMany, noRecordsError } from "./Fetch.ts"
import { TIMEOUTS } from "./Lane.ts"
import {
  type BatchOptions,
  classify,
  deletedUpTo,
  explainsGap,
  hasMoved,
  type Range,
  type RangeRead,
  resemblesGap
} from "./RangeRead.ts"
import { unlessTruncated } from "./Truncation.ts"

export type { Range }

export interface Read extends RangeRead {
  readonly connection: Connection
}

export interface ReadOptions extends BatchOptions {
  /** The limit per partition. Only the first partition with records may exceed it. */
  readonly maxBytes: number
  /** The limit per response. Default: `maxBytes` for each range, up to 16 MiB. */
  readonly responseBytes?: number
  readonly maxWaitMs?: number
  readonly onThrottle?: ((throttleMs: number) => void) | undefined
  /** Whether `readNext` passes over offsets that compaction has left without a batch at the end of a log. */
  readonly skipsGap?: boolean | undefined
  /** Copies the records, for a connection that reuses its buffers. A read then keeps no other read in memory. */
  readonly copy?: (records: Uint8Array) => Uint8Array
  readonly fetch?: typeof fetchMany
}

const RESPONSE_BYTES_MAX = 16 * 1024 * 1024
export const GAP_RESPONSES = 3
const THROTTLE_MS_MAX = 300_000
const ERROR_PAUSE_MS = 50

const nowMs: Effect.Effect<number> = Effect.map(Clock.Clock, (clock) => Number(clock.monotonicTimeNanosUnsafe()) / 1e6)

/** Returns whether it had to wait. */
const awaitQuota = Effect.fnUntraced(function* (connection: Connection): Effect.fn.Return<boolean> {
  const pauseMs = connection.throttledUntilMs - (yield* nowMs)
  if (pauseMs > 0) yield* Effect.sleep(Math.ceil(pauseMs))
  return pauseMs > 0
})

/** Finds out, with one request, why offsets are out of range. */
const explained = Effect.fnUntraced(function* (
  connection: Connection,
  ranges: ReadonlyArray<Range>,
  reads: Array<RangeRead | ClientError>
): Effect.fn.Return<Array<RangeRead | ClientError>, ClientError> {
  const code = ErrorCode.OFFSET_OUT_OF_RANGE
  const outside = reads.flatMap((read, at) => (read instanceof ClientError && read.code === code ? at : []))
  if (outside.length === 0) return reads
  const places = outside.map((at) => ({ topic: ranges[at]!.topic, partition: ranges[at]!.partition }))
  const reason = "the log was truncated or replaced during the read. Start the read again."
  for (const [index, log] of (yield* offsetsOn(connection, places, { start: START })).entries()) {
    const range = ranges[outside[index]!]!
    const what = `Fetching ${range.topic}-${range.partition} at ${range.from}`
    reads[outside[index]!] =
      log instanceof ClientError ? log : (deletedUpTo(range, log.start) ?? brokerError(code, what, reason))
  }
  return reads
})

/** Fetches once from distinct partitions at one broker. Returns a result for each range, in order. */
export const readAt = Effect.fnUntraced(function* (
  connection: Connection,
  ranges: ReadonlyArray<Range & { readonly maxBytes?: number }>,
  options: ReadOptions
): Effect.fn.Return<Array<Read | ClientError>, ClientError> {
  const { maxBytes, maxWaitMs = 0, isolationLevel = 1, fetch = fetchMany } = options
  const { responseBytes = Math.min(RESPONSE_BYTES_MAX, maxBytes * ranges.length) } = options
  yield* awaitQuota(connection)
  const places = ranges.map(({ topic, topicId, partition, from, maxBytes: own = maxBytes }) => ({
    topic,
    topicId,
    partition,
    offset: from,
    maxBytes: own
  }))
  const all = yield* fetch(connection, places, { maxBytes: responseBytes, minBytes: 1, maxWaitMs, isolationLevel })
  const throttleMs = all.find((one) => "throttleMs" in one)?.throttleMs ?? 0
  if (throttleMs > 0) {
    connection.throttledUntilMs = (yield* nowMs) + Math.min(throttleMs, THROTTLE_MS_MAX)
    options.onThrottle?.(throttleMs)
  }
  const reads = all.map((one, at) =>
    one instanceof ClientError
      ? one
      : classify(ranges[at]!, options.copy ? { ...one, records: options.copy(one.records) } : one, options)
  )
  const results = yield* unlessTruncated(connection, ranges, yield* explained(connection, ranges, reads))
  return results.map((read) => (read instanceof ClientError ? read : { ...read, connection }))
})

/** Like `readAt`, at all leaders concurrently. It repeats a request that fails, and leaves a range's error to the caller. */
export const readAtLeaders = (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>,
  options: ReadOptions
): Effect.Effect<Array<Read | ClientError>, ClientError> =>
  atEveryLeader(client, ranges, {
    call: (connection, led) => Effect.map(readAt(connection, led, options), (reads) => reads.map((read) => ({ read })))
  }).pipe(Effect.map((all) => all.map(({ read }) => read)))

/** Like `readAtLeaders`, for a loop. After a retriable error of a range, the next round has fresh metadata. */
export const readRound = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>,
  options: ReadOptions
): Effect.fn.Return<Array<Read | ClientError>, ClientError> {
  const reads = yield* readAtLeaders(client, ranges, options)
  const failed = ranges.filter((_, at) => reads[at] instanceof ClientError)
  if (failed.length > 0) client.askAnother()
  for (const [topic, topicId] of new Map(failed.map((range) => [range.topic, range.topicId])))
    if ((yield* client.retry(() => client.placement(topic, true))).topicId !== topicId)
      return yield* notRetriable(brokerError(ErrorCode.UNKNOWN_TOPIC_ID, `Topic ${topic}`, "it was deleted."))
  // An error ends a long poll at once.
  if (failed.length > 0 && !reads.some(hasMoved)) yield* Effect.sleep(ERROR_PAUSE_MS)
  return reads
})

/** A broker passes over a gap that a batch follows, so a batch at the log's last offset shows that it withholds records. */
export const endsInGap = Effect.fnUntraced(function* (
  client: KafkaClient,
  range: Range,
  { connection, stableOffset }: Read,
  options: ReadOptions
): Effect.fn.Return<boolean, ClientError> {
  // Configs that cannot be read explain nothing, and the missing records are the error to report.
  if (!explainsGap(yield* Effect.orElseSucceed(askingFirst(topicConfigs(client, range.topic)), () => []))) return false
  const last = { ...range, from: stableOffset - 1, end: stableOffset }
  const read = (yield* readAt(connection, [last], options))[0]!
  return "state" in read && resemblesGap(last, read)
})

/** Returns a read that moves the offset of a range that is not empty, across leader changes. Otherwise it fails. */
export const readNext = Effect.fnUntraced(function* (
  client: KafkaClient,
  range: Range,
  options: ReadOptions
): Effect.fn.Return<Read, ClientError> {
  const { topic, partition, from, end } = range
  let gaps = 0
  const attempt = Effect.fnUntraced(function* (connection: Connection) {
    // Returning nothing restarts the client's timeout, which a quota must not use up.
    if (yield* awaitQuota(connection)) return undefined
    const read = (yield* readAt(connection, [range], options))[0]!
    gaps = "state" in read && resemblesGap(range, read) ? gaps + 1 : 0
    if (read instanceof ClientError) return yield* read
    if (hasMoved(read)) return read
    if (read.state === "throttled") return undefined
    // The caller's limit on retries must not cut this count short.
    if (options.skipsGap && gaps > 0 && gaps < GAP_RESPONSES) return undefined
    const isGap = gaps >= GAP_RESPONSES && (yield* endsInGap(client, range, read, options))
    if (isGap && options.skipsGap) return { ...read, state: "advanced", nextOffset: end } satisfies Read
    return yield* noRecordsError(topic, partition, from, isGap)
  })
  const deadlineMs = (yield* nowMs) + TIMEOUTS.throttled * client.timeoutMs
  do {
    const [read] = yield* atEveryLeader(client, [range], { call: (at) => Effect.map(attempt(at), (one) => [one]) })
    if (read !== undefined) return read
  } while ((yield* nowMs) < deadlineMs)
  return yield* throttledError(client, range)
})

export const throttledError = ({ clientId }: KafkaClient, { topic, partition }: Range): ClientError =>
  clientError(
    "timeout",
    `The broker throttles every read of ${topic}-${partition}. ` +
      `Raise the quota consumer_byte_rate or request_percentage of this user or of client id ${clientId}.`
  )
