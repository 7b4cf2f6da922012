/**
 * Wakes the movers of a queue when their wait topics get records, with one long poll per broker for all of them.
 *
 * A pending poll cannot take more partitions, so a mover that is in none is woken after a short time. Any error also
 * just wakes the movers, whose own fetches then handle it.
 */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { BrokerAddress } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type Range, readAt } from "@chronik-effect/client/consume/RangeReader.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"

const LONG_POLL = { maxBytes: 1, maxWaitMs: 2_000 }
export const UNWATCHED_MS_MAX = 100
/** Lets a mover that was woken finish in time for the next poll. */
const PAUSE_MS = 80
/** A connection is closed after this many pauses without a mover. */
const UNUSED_PAUSES_MAX = 100

/** One mover's partitions at one broker. */
interface Watch {
  readonly ranges: ReadonlyArray<Range>
  readonly woken: Deferred.Deferred<void>
  isPolled: boolean
}

const wake = ({ woken }: Watch): boolean => Deferred.doneUnsafe(woken, Effect.void)

export class Arrivals {
  readonly #client: KafkaClient
  readonly #scope: Scope.Scope
  /** The watches of each broker that is being polled. */
  readonly #brokers: Map<number, Set<Watch>> = new Map()

  constructor(client: KafkaClient, scope: Scope.Scope) {
    this.#client = client
    this.#scope = scope
  }

  /** Completes soon after one of the ranges has a record, and sometimes without one. */
  watch(ranges: ReadonlyArray<Range>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      const woken = Deferred.makeUnsafe<void>()
      const leaders = yield* Effect.forEach(ranges, (one) => this.#client.leaderAddress(one.topic, one.partition))
      const own: Array<Watch> = []
      for (const leader of new Map(leaders.map((one) => [one.nodeId, one])).values()) {
        const watch = {
          ranges: ranges.filter((_, at) => leaders[at]!.nodeId === leader.nodeId),
          woken,
          isPolled: false
        }
        own.push(watch)
        yield* Effect.acquireRelease(this.#add(leader, watch), (watches) => Effect.sync(() => watches.delete(watch)))
      }
      yield* Effect.timeoutOption(Deferred.await(woken), UNWATCHED_MS_MAX)
      if (own.every(({ isPolled }) => isPolled)) yield* Deferred.await(woken)
    }).pipe(
      Effect.scoped,
      Effect.catch(() => Effect.sleep(UNWATCHED_MS_MAX))
    )
  }

  #add(leader: BrokerAddress, watch: Watch): Effect.Effect<Set<Watch>> {
    return Effect.suspend(() => {
      const known = this.#brokers.get(leader.nodeId)
      if (known !== undefined) return Effect.succeed(known.add(watch))
      const watches = new Set([watch])
      this.#brokers.set(leader.nodeId, watches)
      const end = Effect.sync(() => {
        this.#brokers.delete(leader.nodeId)
        for (const one of [...watches]) wake(one)
      })
      return this.#poll(leader, watches).pipe(
        Effect.catch(() => Effect.sleep(UNWATCHED_MS_MAX)),
        Effect.ensuring(end),
        Effect.forkIn(this.#scope),
        Effect.as(watches)
      )
    })
  }

  #poll(leader: BrokerAddress, watches: ReadonlySet<Watch>): Effect.Effect<void, ClientError> {
    return Effect.gen({ self: this }, function* () {
      const connection = yield* this.#client.dedicated(leader)
      for (let unused = 0; unused < UNUSED_PAUSES_MAX; unused = watches.size > 0 ? 0 : unused + 1) {
        const polled = [...watches].flatMap((watch) => watch.ranges.map((range) => ({ watch, range })))
        for (const watch of watches) watch.isPolled = true
        const ranges = polled.map(({ range }) => range)
        const reads = ranges.length > 0 ? yield* readAt(connection, ranges, LONG_POLL) : []
        for (const [at, read] of reads.entries())
          if (read instanceof ClientError || read.state !== "current") wake(polled[at]!.watch)
        yield* Effect.sleep(PAUSE_MS)
      }
    }).pipe(Effect.scoped)
  }
}
