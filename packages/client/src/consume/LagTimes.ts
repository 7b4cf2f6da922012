/**
 * Measures consumer lag as time: the age of the first record that a group has yet to read, by that record's timestamp.
 * Transaction markers and aborted records do not count. Records of an open transaction do.
 *
 * **Bounds** Kafka's protocol returns an offset's timestamp only with the whole batch. A timestamp is therefore
 * remembered until the group's offset moves, and one measurement makes a limited number of reads. Pairs of a group
 * and a topic take turns, and so do the partitions of a pair. Each pair therefore gets a value early, and repeated
 * measurements find every partition in which a group is stuck.
 */
import { grouping } from "@chronik-effect/core/base/Work.ts"
import type { LogSpan } from "@chronik-effect/core/model/Lag.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { forEachInSlices, inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { END, offsetsOn, PARTITIONS_PER_REQUEST, START } from "../admin/LogOffsets.ts"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { BrokerAddress } from "../connection/ClientOptions.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError } from "../connection/Leaders.ts"
import { type Fetched, fetchMany, fetchOnce, recordsOf, visitBatches } from "./Fetch.ts"

const REMEMBERED_MAX = 100_000
/** A read counts once more for each of these that it returns or decompresses. */
const READ_BYTES = 128 * 1024
/** The limit per partition in a shared request. It is the default batch size of the Java producer. */
const SHARED_BYTES = 16 * 1024
const RECHECK_AFTER_MS = 10_000
const RECHECKS_MAX = 20
/** A timestamp that is further in the future says nothing about the record's age. */
const CLOCK_SKEW_MS_MAX = 5_000

/** A group's offset in one partition. */
export interface LagPlace {
  readonly group: string
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  readonly leader: BrokerAddress
  readonly leaderEpoch: number
  /** Whether compaction may remove a remembered record, which is then read again from time to time. */
  readonly mayCompact: boolean
  /** The log's current offsets, if the caller knows them. */
  readonly bounds?: LogSpan | undefined
}

export interface LagLimits {
  readonly readsPerLeader: number
  readonly timeoutMs: number
  /** How many reads share a request. That saves round trips, but fetches more than the first batch. Default: 1. */
  readonly readsPerRequest?: number
}

/** A search for the first unread record. The next measurement continues it. */
interface Search {
  readonly from: number
  readonly leaderEpoch: number
  readonly atMs: number
  /** The record's offset or, without a timestamp, the offset below which there is no such record. */
  readonly offset: number
  readonly timestamp: number | undefined
  readonly isInOpenTransaction: boolean
}

/** A place during one measurement. */
interface Reading {
  readonly place: LagPlace
  readonly end: number
  search: Search
}

const pairOf = ({ group, topicId, topic }: LagPlace): string => `${topicId} ${topic} ${group}`

/** Returns what still holds of the last search. An open transaction may have been aborted since. */
const resume = (last: Search | undefined, { offset: from, leaderEpoch }: LagPlace, start: number): Search => {
  if (last?.from === from && last.leaderEpoch === leaderEpoch && last.offset >= start)
    return last.isInOpenTransaction ? { ...last, timestamp: undefined } : last
  const offset = Math.max(from, start)
  return { from, leaderEpoch, atMs: last?.atMs ?? 0, offset, timestamp: undefined, isInOpenTransaction: false }
}

/** Least recently read first, and then the largest lag. */
const byUrgency = (a: Reading, b: Reading): number =>
  a.search.atMs - b.search.atMs || b.end - b.search.offset - (a.end - a.search.offset)

/** Yields what needs a read, one of each pair per round. The rechecks count as one more pair. */
function* inTurns(pairs: ReadonlyArray<ReadonlyArray<Reading>>, nowMs: number): Generator<Reading> {
  const isStale = ({ place, search }: Reading): boolean =>
    place.mayCompact && search.timestamp !== undefined && nowMs - search.atMs >= RECHECK_AFTER_MS
  const stale = pairs.flatMap((pair) => pair.filter(isStale)).sort(byUrgency)
  let queues = pairs.map((pair) => ({
    atMs: pair.reduce((latest, { search }) => Math.max(latest, search.atMs), 0),
    due: pair.filter(({ search, end }) => search.timestamp === undefined && search.offset < end)
  }))
  queues.push({ atMs: stale[0]?.search.atMs ?? 0, due: stale.slice(0, RECHECKS_MAX) })
  queues.sort((a, b) => a.atMs - b.atMs)
  for (let round = 0; queues.length > 0; round++) {
    queues = queues.filter(({ due }) => round < due.length)
    for (const { due } of queues) yield (round === 0 ? due.sort(byUrgency) : due)[round]!
  }
}

/** Unlike `Iterator.take`, it leaves the iterator open. */
function takeFrom<A>(items: Iterator<A>, count: number): Array<A> {
  const taken: Array<A> = []
  while (taken.length < count) {
    const next = items.next()
    if (next.done) break
    taken.push(next.value)
  }
  return taken
}

const logKey = ({ topic, partition }: LagPlace): string => `${topic} ${partition}`

/** Leaves out the logs for which the broker returns an error. */
const logsAt = Effect.fnUntraced(function* (connection: Connection, places: ReadonlyArray<LagPlace>) {
  const logs = new Map<string, LogSpan>()
  for (const batch of chunksOf(new Map(places.map((one) => [logKey(one), one])).values(), PARTITIONS_PER_REQUEST)) {
    yield* pace
    for (const [at, log] of (yield* offsetsOn(connection, batch, { start: START, end: END })).entries())
      if (!isError(log)) logs.set(logKey(batch[at]!), log)
  }
  return logs
})

const hasWholeBatch = ({ records }: Fetched): boolean =>
  records.length >= RecordBatch.HEADER_BYTES && RecordBatch.sizeInBytes(records, 0) <= records.length

/** Fetches for several readings with one request. Returns the responses that have a batch. The others need a read alone. */
const fetchShared = Effect.fnUntraced(function* (connection: Connection, readings: ReadonlyArray<Reading>) {
  const asked = [...new Map(readings.map((one) => [logKey(one.place), one])).values()]
  const served = new Map<Reading, Fetched>()
  if (asked.length === 1) return served
  const places = asked.map(({ place, search }) => ({ ...place, offset: search.offset, maxBytes: SHARED_BYTES }))
  const limits = { maxBytes: SHARED_BYTES * places.length, minBytes: 0, maxWaitMs: 0 }
  const all = yield* Effect.catch(fetchMany(connection, places, limits), (error) =>
    Effect.as(Effect.logDebug("Cannot read the first unread records of several partitions.", error), [])
  )
  for (const [at, one] of all.entries()) if (!isError(one) && hasWholeBatch(one)) served.set(asked[at]!, one)
  return served
})

/** Looks for the first record from `offset` in one response, which a shared request may have brought already. */
const readOnce = Effect.fnUntraced(function* (
  connection: Connection,
  place: LagPlace,
  { offset, maxBytes, shared }: { offset: number; maxBytes: number; shared: Fetched | undefined }
) {
  const request = { ...place, offset, maxBytes, minBytes: 0, maxWaitMs: 0 }
  const stable = shared ?? (yield* fetchOnce(connection, request))
  const isInOpenTransaction = stable.lastStableOffset <= offset && offset < stable.highWatermark
  const fetched = isInOpenTransaction ? yield* fetchOnce(connection, { ...request, isolationLevel: 0 }) : stable
  const found = { offset, timestamp: undefined as number | undefined, isInOpenTransaction }
  let bytes = fetched.records.length
  const next = visitBatches(fetched, offset, (batches, pos) => {
    if (found.timestamp !== undefined) return undefined
    const reader = recordsOf(batches, pos)
    if (!("next" in reader)) return reader
    if (reader.bytes !== batches) bytes += reader.bytes.length
    while (found.timestamp === undefined && reader.next())
      if (reader.offset >= offset) [found.offset, found.timestamp] = [reader.offset, reader.timestamp]
    return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : undefined
  })
  if (typeof next !== "number") return yield* next
  if (found.timestamp === undefined) found.offset = next
  return { found, reads: 1 + Math.floor(bytes / READ_BYTES) }
})

export class LagTimes {
  /** By pair, least recently read first, and then by partition. */
  readonly #searches = new Map<string, Map<number, Search>>()
  #remembered = 0

  /** Returns each place's lag in milliseconds. A place is missing if its lag is unknown. */
  measure(
    client: KafkaClient,
    places: ReadonlyArray<LagPlace>,
    limits: LagLimits
  ): Effect.Effect<ReadonlyMap<LagPlace, number>> {
    return Effect.gen({ self: this }, function* () {
      const pairs: Array<ReadonlyArray<Reading>> = []
      yield* Effect.forEach(
        yield* inSlices(grouping(places, ({ leader }) => leader.nodeId)),
        ([node, led]) =>
          this.#askLeader(client, led, pairs, limits).pipe(
            Effect.timeout(limits.timeoutMs),
            Effect.scoped,
            Effect.catch((error) => Effect.logDebug(`Cannot measure the lag on node ${node}.`, error))
          ),
        { concurrency: "unbounded", discard: true }
      )
      const nowMs = yield* Clock.currentTimeMillis
      const lags = new Map<LagPlace, number>()
      yield* forEachInSlices(pairs, (pair) => {
        for (const { place, search, end } of pair) {
          const { offset, timestamp = -1 } = search
          if (offset >= end) lags.set(place, 0)
          else if (timestamp >= 0 && timestamp <= nowMs + CLOCK_SKEW_MS_MAX)
            lags.set(place, Math.max(0, nowMs - timestamp))
        }
      })
      return lags
    })
  }

  #remember(reading: Reading, search: Search): void {
    reading.search = search
    const key = pairOf(reading.place)
    const searches = this.#searches.get(key) ?? new Map<number, Search>()
    if (!searches.has(reading.place.partition)) this.#remembered++
    this.#searches.delete(key)
    this.#searches.set(key, searches.set(reading.place.partition, search))
    if (this.#remembered <= REMEMBERED_MAX) return
    const [oldest, { size }] = this.#searches.entries().next().value!
    this.#searches.delete(oldest)
    this.#remembered -= size
  }

  /** Adds to `results` before it reads, so that they outlast a timeout. */
  #askLeader(
    client: KafkaClient,
    places: ReadonlyArray<LagPlace>,
    results: Array<ReadonlyArray<Reading>>,
    { readsPerLeader, readsPerRequest = 1 }: LagLimits
  ): Effect.Effect<void, ClientError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      // On a shared connection, a slow or throttled read would delay the client's other calls.
      const connect = yield* Effect.cached(client.dedicated(client.reach(places[0]!.leader)))
      const unbounded = places.filter((place) => place.bounds === undefined)
      const listed = unbounded.length === 0 ? undefined : yield* logsAt(yield* connect, unbounded)
      const pairs: Array<ReadonlyArray<Reading>> = []
      yield* forEachInSlices(yield* inSlices(grouping(places, ({ group }) => group)), ([, ofGroup]) => {
        for (const pair of Map.groupBy(ofGroup, ({ topic }) => topic).values()) {
          const searches = this.#searches.get(pairOf(pair[0]!))
          const readings = pair.map((place) => {
            const log = place.bounds ?? listed?.get(logKey(place))
            return log && { place, end: log.end, search: resume(searches?.get(place.partition), place, log.start) }
          })
          pairs.push(readings.filter((reading) => reading !== undefined))
          results.push(pairs.at(-1)!)
        }
      })
      const atMs = yield* Clock.currentTimeMillis
      const turns = inTurns(pairs, atMs)
      for (let left = readsPerLeader; left > 0;) {
        const page = takeFrom(turns, Math.min(readsPerRequest, left))
        if (page.length === 0) return
        // A read that fails or hangs has had its turn too.
        for (const reading of page) this.#remember(reading, { ...reading.search, atMs })
        const shared = yield* fetchShared(yield* connect, page)
        for (const reading of page) left -= yield* this.#search(yield* connect, reading, shared.get(reading), left)
      }
    })
  }

  /** Continues one search. Returns the number of reads that it has used. */
  #search(
    connection: Connection,
    reading: Reading,
    first: Fetched | undefined,
    readsMax: number
  ): Effect.Effect<number> {
    return Effect.gen({ self: this }, function* () {
      yield* pace
      const { place, search: known, end } = reading
      // The first batch usually has the record, and is returned whole.
      let next = { offset: known.offset, maxBytes: 1, shared: first }
      let reads = 0
      while (next.offset < end && reads < readsMax) {
        const read = yield* Effect.catch(readOnce(connection, place, next), (error) =>
          Effect.as(Effect.logDebug("Cannot read a group's first unread record.", error), undefined)
        )
        reads += read?.reads ?? 1
        if (read === undefined) break
        this.#remember(reading, { ...known, ...read.found })
        if (read.found.timestamp !== undefined || read.found.offset === next.offset) break
        next = { offset: read.found.offset, maxBytes: READ_BYTES, shared: undefined }
      }
      return reads
    })
  }
}
