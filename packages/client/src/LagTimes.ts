/**
 * Measures consumer lag as time: the age of the first record that a group has yet to read, by that record's timestamp.
 * Transaction markers and aborted records do not count. Records of an open transaction do.
 *
 * **Bounds** Kafka's protocol returns an offset's timestamp only with the whole batch. A timestamp is therefore
 * remembered until the group's offset moves, and one measurement makes a limited number of reads. The partitions take
 * turns, so repeated measurements find every partition in which a group is stuck.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { EARLIEST, LATEST } from "./Admin.ts"
import { type ClientError, clientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"
import { fetchOnce, recordsOf, visitBatches } from "./Fetch.ts"
import type { BrokerAddress, KafkaClient } from "./KafkaClient.ts"

const REMEMBERED_MAX = 100_000
/** A read counts once more for each of these that it returns or decompresses. */
const READ_BYTES = 128 * 1024
const RECHECK_AFTER_MS = 10_000
const RECHECKS_MAX = 20
/** A timestamp that is further in the future says nothing about the record's age. */
const CLOCK_SKEW_MS_MAX = 5_000
const OFFSETS_PER_REQUEST = 1_000

interface Bounds {
  readonly start: number
  readonly end: number
}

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
  readonly bounds?: Bounds | undefined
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

const keyOf = ({ group, topicId, topic, partition }: LagPlace): string => `${topicId} ${topic} ${partition} ${group}`

const boundsAt = Effect.fnUntraced(function* (connection: Connection, places: ReadonlyArray<LagPlace>) {
  const distinct = [...new Map(places.map((one) => [`${one.topic} ${one.partition}`, one])).values()]
  const offsets = new Map<string, number>()
  for (let at = 0; at < distinct.length; at += OFFSETS_PER_REQUEST) {
    const byTopic = Map.groupBy(distinct.slice(at, at + OFFSETS_PER_REQUEST), ({ topic }) => topic)
    for (const timestamp of [EARLIEST, LATEST]) {
      const topics = Array.from(byTopic, ([name, all]) => ({
        name,
        partitions: all.map(({ partition }) => ({ partitionIndex: partition, timestamp }))
      }))
      const response = yield* connection.request(ListOffsetsApi, { replicaId: -1, topics })
      for (const { name, partitions } of response.topics)
        for (const { partitionIndex, errorCode, offset } of partitions)
          if (errorCode === ErrorCode.NONE) offsets.set(`${name} ${partitionIndex} ${timestamp}`, offset)
    }
  }
  return ({ topic, partition }: LagPlace): Bounds | undefined => {
    const [start, end] = [EARLIEST, LATEST].map((timestamp) => offsets.get(`${topic} ${partition} ${timestamp}`))
    return start === undefined || end === undefined ? undefined : { start, end }
  }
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
  /** Least recently read first. */
  readonly #searches = new Map<string, Search>()

  /** Returns each place's lag in milliseconds. A place is missing if its lag is unknown. */
  measure(
    client: KafkaClient,
    places: ReadonlyArray<LagPlace>,
    { readsPerLeader, timeoutMs }: LagLimits
  ): Effect.Effect<ReadonlyMap<LagPlace, number>> {
    return Effect.gen({ self: this }, function* () {
      const bounds = new Map<LagPlace, Bounds>()
      const startMs = yield* Clock.currentTimeMillis
      yield* Effect.forEach(
        Map.groupBy(places, ({ leader }) => leader.nodeId),
        ([node, led]) =>
          this.#askLeader(client, led, bounds, readsPerLeader).pipe(
            Effect.timeout(timeoutMs),
            Effect.scoped,
            Effect.catch((error) => Effect.logDebug(`Cannot measure the lag on node ${node}.`, error))
          ),
        { concurrency: "unbounded", discard: true }
      )
      const nowMs = yield* Clock.currentTimeMillis
      const lags = new Map<LagPlace, number>()
      for (const [place, log] of bounds) {
        const { offset, timestamp = -1 } = this.#known(place, log, startMs)
        if (offset >= log.end) lags.set(place, 0)
        else if (timestamp >= 0 && timestamp <= nowMs + CLOCK_SKEW_MS_MAX)
          lags.set(place, Math.max(0, nowMs - timestamp))
      }
      return lags
    })
  }

  /** Returns what still holds of the last search. An open transaction counts only if it was seen since `sinceMs`. */
  #known(place: LagPlace, { start }: Bounds, sinceMs = Number.POSITIVE_INFINITY): Search {
    const last = this.#searches.get(keyOf(place))
    const { offset: from, leaderEpoch } = place
    if (last?.from === from && last.leaderEpoch === leaderEpoch && last.offset >= start)
      return last.isInOpenTransaction && last.atMs < sinceMs ? { ...last, timestamp: undefined } : last
    const offset = Math.max(from, start)
    return { from, leaderEpoch, atMs: last?.atMs ?? 0, offset, timestamp: undefined, isInOpenTransaction: false }
  }

  #remember(place: LagPlace, search: Search): void {
    this.#searches.delete(keyOf(place))
    this.#searches.set(keyOf(place), search)
    if (this.#searches.size > REMEMBERED_MAX) this.#searches.delete(this.#searches.keys().next().value!)
  }

  #askLeader(
    client: KafkaClient,
    places: ReadonlyArray<LagPlace>,
    bounds: Map<LagPlace, Bounds>,
    readsMax: number
  ): Effect.Effect<void, ClientError, Scope.Scope> {
    return Effect.gen({ self: this }, function* () {
      // On a shared connection, a slow or throttled read would delay the client's other calls.
      const connect = yield* Effect.cached(client.dedicated(client.reach(places[0]!.leader)))
      const unbounded = places.filter((place) => place.bounds === undefined)
      const listed = unbounded.length === 0 ? undefined : yield* boundsAt(yield* connect, unbounded)
      const lagging = places.flatMap((place) => {
        const log = place.bounds ?? listed?.(place)
        if (log === undefined) return []
        bounds.set(place, log)
        const known = this.#known(place, log)
        return known.offset < log.end ? [{ place, known, end: log.end, lag: log.end - known.offset }] : []
      })
      lagging.sort((a, b) => a.known.atMs - b.known.atMs || b.lag - a.lag)
      const atMs = yield* Clock.currentTimeMillis
      let [reads, rechecks] = [0, 0]
      for (const { place, known, end } of lagging) {
        if (reads >= readsMax) return
        const isStale = place.mayCompact && atMs - known.atMs >= RECHECK_AFTER_MS
        if (known.timestamp !== undefined && !(isStale && rechecks++ < RECHECKS_MAX)) continue
        // A read that fails or hangs has had its turn too.
        this.#remember(place, { ...known, atMs })
        // The first batch usually has the record, and is returned whole.
        for (let { offset } = known, maxBytes = 1; offset < end && reads < readsMax; maxBytes = READ_BYTES) {
          const read = yield* Effect.catch(readOnce(yield* connect, place, offset, maxBytes), (error) =>
            Effect.as(Effect.logDebug("Cannot read a group's first unread record.", error), undefined)
          )
          reads += read?.reads ?? 1
          if (read === undefined) break
          this.#remember(place, { ...known, ...read.found, atMs })
          if (read.found.timestamp !== undefined || read.found.offset === offset) break
          offset = read.found.offset
        }
      }
    })
  }
}
