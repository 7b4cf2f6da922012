/** Sends a call about many partitions to their leaders, all leaders concurrently. One leader's failure affects no other. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { forEachInSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { brokerError, ClientError, errorFor } from "./ClientError.ts"
import { type BrokerAddress, keyOf } from "./ClientOptions.ts"
import type { Connection } from "./Connection.ts"
import { type KafkaClient, noLeader, type Placements, partitionIn, topicsOf } from "./KafkaClient.ts"
import { asLeader, inRole } from "./Silence.ts"

export interface Place {
  readonly topic: string
  readonly partition: number
  /** The epoch in which the broker must be the leader. Without it, a deposed leader may respond. */
  readonly leaderEpoch?: number
}

/** A result for each place, in order. */
export type Results<A> = ReadonlyArray<A | ClientError>

export type LeaderCall<A, P extends Place = Place> = (
  connection: Connection,
  led: ReadonlyArray<P>
) => Effect.Effect<Results<A>, ClientError>

export interface LeaderOptions {
  /** The most partitions in one call, which bounds how long it occupies a broker. Default: all that the broker leads. */
  readonly partitionsMax?: number
  /** Limits all calls at one leader together. The results of its earlier calls remain. */
  readonly timeoutMs?: number
  /** Whether to wait for a broker that the client regards as silent. Default: `"skip"`. */
  readonly silent?: "await" | "skip"
}

/** Returns the error for a partition that the metadata does not list. */
export function notPlaced(metadata: Placements, { topic, partition }: Place): ClientError {
  const code = topicsOf(metadata).get(topic)?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  return code === ErrorCode.NONE
    ? brokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `Partition ${partition} of ${topic}`)
    : brokerError(code, `Topic ${topic}`, null, [onTopic("DESCRIBE", topic)])
}

/** Asks the leaders that the metadata names, and each of them once. The call gets the places with their epochs. */
export const atLeadersIn = Effect.fnUntraced(function* <A, P extends Place = Place>(
  client: KafkaClient,
  metadata: Placements,
  places: ReadonlyArray<P>,
  {
    call,
    partitionsMax = places.length,
    timeoutMs,
    silent = "skip"
  }: LeaderOptions & { readonly call: LeaderCall<A, P> }
): Effect.fn.Return<Results<A>> {
  const results = new Array<A | ClientError>(places.length)
  const byLeader = new Map(metadata.brokers.map(({ nodeId }) => [nodeId, [] as Array<P & { at: number }>]))
  yield* forEachInSlices(places.entries(), ([at, place]) => {
    const found = partitionIn(metadata, place)
    if (found === undefined) results[at] = notPlaced(metadata, place)
    else if (!byLeader.has(found.leaderId)) results[at] = noLeader(place.topic, found)
    else byLeader.get(found.leaderId)!.push({ ...place, leaderEpoch: found.leaderEpoch, at })
  })
  const ask = (broker: BrokerAddress): Effect.Effect<void> => {
    const [led, address] = [byLeader.get(broker.nodeId)!, client.reach(broker)]
    const calls = Effect.fnUntraced(function* (connection: Connection) {
      for (const batch of chunksOf(led, partitionsMax)) {
        yield* pace
        for (const [index, result] of (yield* call(connection, batch)).entries()) results[batch[index]!.at] = result
      }
    })
    const asked = inRole(
      asLeader(keyOf(address), led),
      silent === "skip" ? client.unlessSilent(address, calls) : Effect.flatMap(client.advertised(address), calls)
    )
    const orElse = () => Effect.fail(errorFor({ _tag: "broker-timeout", address: keyOf(address) }))
    const limited = timeoutMs === undefined ? asked : Effect.timeoutOrElse(asked, { duration: timeoutMs, orElse })
    return Effect.catch(limited, (error) => forEachInSlices(led, ({ at }) => (results[at] ??= error)))
  }
  const leaders = metadata.brokers.filter(({ nodeId }) => byLeader.get(nodeId)!.length > 0)
  yield* Effect.forEach(leaders, ask, { concurrency: "unbounded", discard: true })
  return results
})

/**
 * Runs a call on a connection of its own to a leader, for a session that outlasts requests. If that broker is silent,
 * the call's requests fail once all `places` have other leaders.
 */
export const atLeaderAlone = <A>(
  client: KafkaClient,
  leader: BrokerAddress,
  places: () => ReadonlyArray<Place>,
  call: (connection: Connection) => Effect.Effect<A, ClientError>
): Effect.Effect<A, ClientError> =>
  Effect.scoped(
    inRole({ _tag: "Leader", address: keyOf(leader), places }, Effect.flatMap(client.dedicated(leader), call))
  )

/** Reads again the places whose results `isWanted` selects, and returns all results. */
export const readAgain = Effect.fnUntraced(function* <A, E, P extends Place>(
  places: ReadonlyArray<P>,
  results: Results<A>,
  isWanted: (result: A | ClientError) => boolean,
  read: (places: ReadonlyArray<P>) => Effect.Effect<Results<A>, E>
): Effect.fn.Return<Results<A>, E> {
  const wanted = results.flatMap((result, at) => (isWanted(result) ? at : []))
  if (wanted.length === 0) return results
  const all = [...results]
  for (const [index, result] of (yield* read(wanted.map((at) => places[at]!))).entries()) all[wanted[index]!] = result
  return all
})

export const isError = (result: unknown): result is ClientError => result instanceof ClientError

const isOtherEpoch = (result: unknown): boolean =>
  isError(result) && (result.code === ErrorCode.FENCED_LEADER_EPOCH || result.code === ErrorCode.UNKNOWN_LEADER_EPOCH)

const topicsIn = (places: ReadonlyArray<Place>): Array<string> => [...new Set(places.map(({ topic }) => topic))]

/**
 * Like `atLeadersIn`, by the cached metadata. A broker can still be the leader in another epoch than the cached one, so
 * a rejected epoch gets a second attempt at once, with fresh metadata.
 */
export const atLeaders = Effect.fnUntraced(function* <A, P extends Place = Place>(
  client: KafkaClient,
  places: ReadonlyArray<P>,
  options: LeaderOptions & { readonly call: LeaderCall<A, P>; readonly fresh?: boolean }
): Effect.fn.Return<Results<A>, ClientError> {
  const afresh = (asked: ReadonlyArray<P>) =>
    Effect.flatMap(client.metadata(topicsIn(asked)), (metadata) => atLeadersIn(client, metadata, asked, options))
  const cached = options.fresh ? undefined : client.cachedPlacements(topicsIn(places))
  if (cached === undefined) return yield* afresh(places)
  return yield* readAgain(places, yield* atLeadersIn(client, cached, places, options), isOtherEpoch, (asked) =>
    Effect.catch(afresh(asked), (error) => Effect.succeed(asked.map(() => error)))
  )
})

/** Fails unless every place has a result. A final error comes before a retriable one. */
export function requireAll<A>(results: Results<A>): Effect.Effect<ReadonlyArray<A>, ClientError> {
  const errors = results.filter(isError)
  const error = errors.find(({ retriable }) => !retriable) ?? errors[0]
  return error === undefined ? Effect.succeed(results as ReadonlyArray<A>) : Effect.fail(error)
}

/** Returns the address of each place's leader, for a caller that keeps its own connections. It prefers the cache. */
export const leadersOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  places: ReadonlyArray<Place>
): Effect.fn.Return<Results<BrokerAddress>, ClientError> {
  const metadata = client.cachedPlacements(topicsIn(places)) ?? (yield* client.metadata(topicsIn(places)))
  const brokers = new Map(metadata.brokers.map((broker) => [broker.nodeId, client.reach(broker)]))
  return places.map((place) => {
    const found = partitionIn(metadata, place)
    return found === undefined
      ? notPlaced(metadata, place)
      : (brokers.get(found.leaderId) ?? noLeader(place.topic, found))
  })
})

/** Like `atLeaders`, until every place has a result. A retry asks only for those that are missing, with fresh metadata. */
export const atEveryLeader = <A, P extends Place = Place>(
  client: KafkaClient,
  places: ReadonlyArray<P>,
  options: LeaderOptions & { readonly call: LeaderCall<A, P> }
): Effect.Effect<ReadonlyArray<A>, ClientError> =>
  Effect.suspend(() => {
    let results: Results<A> | undefined
    return client.retry(
      Effect.fnUntraced(function* (tries) {
        const ask = (asked: ReadonlyArray<P>) =>
          atLeaders(client, asked, { silent: "await", ...options, fresh: tries > 0 })
        results = yield* results === undefined ? ask(places) : readAgain(places, results, isError, ask)
        return yield* requireAll(results)
      })
    )
  })
