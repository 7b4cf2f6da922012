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
import { fetchOnce, recordsOf, visitBatches } from "./Fetch.ts"

const REMEMBERED_MAX = 100_000
/** A read counts once more for each of these that it returns or decompresses. */
const READ_BYTES = 128 * 1024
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

/** Looks for the first record from `offset` in one response. */
const readOnce = Effect.fnUntraced(function* (
  connection: Connection,
  place: LagPlace,
  offset: number,
  maxBytes: number
) {
  const request = { ...place, offset, maxBytes, minBytes: 0, maxWaitMs: 0 }
  const stable = yield* fetchOnce(connection, request)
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
    { readsPerLeader, timeoutMs }: LagLimits
  ): Effect.Effect<ReadonlyMap<LagPlace, number>> {
    return Effect.gen({ self: this }, function* () {
      const pairs: Array<ReadonlyArray<Reading>> = []
      yield* Effect.forEach(
        yield* inSlices(grouping(places, ({ leader }) => leader.nodeId)),
        ([node, led]) =>
          this.#askLeader(client, led, pairs, readsPerLeader).pipe(
            Effect.timeout(timeoutMs),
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
    readsMax: number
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
      let reads = 0
      for (const reading of inTurns(pairs, atMs)) {
        if (reads >= readsMax) return
        yield* pace
        const { place, search: known, end } = reading
        // A read that fails or hangs has had its turn too.
        this.#remember(reading, { ...known, atMs })
        // The first batch usually has the record, and is returned whole.
        for (let { offset } = known, maxBytes = 1; offset < end && reads < readsMax; maxBytes = READ_BYTES) {
          const read = yield* Effect.catch(readOnce(yield* connect, place, offset, maxBytes), (error) =>
            Effect.as(Effect.logDebug("Cannot read a group's first unread record.", error), undefined)
          )
          reads += read?.reads ?? 1
          if (read === undefined) break
          this.#remember(reading, { ...known, ...read.found, atMs })
          if (read.found.timestamp !== undefined || read.found.offset === offset) break
          offset = read.found.offset
        }
      }
    })
  }
}
