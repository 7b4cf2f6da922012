/**
 * Wakes the movers of a queue when their wait topics get records, with one long poll per broker for all of them.
 *
 * A pending poll cannot take more partitions, so a mover that is in none is woken after a short time. Any error also
 * just wakes the movers, whose own fetches then handle it.
 */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { BrokerAddress } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { leadersOf, requireAll } from "@chronik-effect/client/connection/Leaders.ts"
import { type Range, readAt } from "@chronik-effect/client/consume/RangeReader.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { localMs } from "./Turns.ts"

const LONG_POLL = { maxBytes: 1, maxWaitMs: 2_000 }
export const UNWATCHED_MS_MAX = 100
/** The longest wait for the movers that a poll has woken. It is also the average time between polls under load. */
const PAUSE_MS = 80
/** A test broker ends an empty poll early. */
const EMPTY_PAUSE_MS = 10
/** After a quiet time, this many polls can follow each other as soon as their movers are back. */
const BURST_POLLS_MAX = 25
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
  #added: Deferred.Deferred<void> = Deferred.makeUnsafe()

  constructor(client: KafkaClient, scope: Scope.Scope) {
    this.#client = client
    this.#scope = scope
  }

  /** Completes soon after one of the ranges has a record, and sometimes without one. */
  watch(ranges: ReadonlyArray<Range>): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      const woken = Deferred.makeUnsafe<void>()
      const leaders = yield* Effect.flatMap(leadersOf(this.#client, ranges), requireAll)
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
      if (known !== undefined) {
        const added = this.#added
        this.#added = Deferred.makeUnsafe()
        known.add(watch)
        return Effect.as(Deferred.succeed(added, undefined), known)
      }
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
      let earliestMs = Number.NEGATIVE_INFINITY
      for (let unused = 0; unused < UNUSED_PAUSES_MAX; unused = watches.size > 0 ? 0 : unused + 1) {
        const polled = [...watches].flatMap((watch) => watch.ranges.map((range) => ({ watch, range })))
        for (const watch of watches) watch.isPolled = true
        const movers = Math.max(1, watches.size)
        const ranges = polled.map(({ range }) => range)
        const reads = ranges.length > 0 ? yield* readAt(connection, ranges, LONG_POLL) : []
        const arrived = reads.flatMap((read, at) =>
          read instanceof ClientError || read.state !== "current" ? polled[at]! : []
        )
        for (const { watch } of arrived) wake(watch)
        if (arrived.length > 0) earliestMs = Math.max(earliestMs, localMs() - BURST_POLLS_MAX * PAUSE_MS) + PAUSE_MS
        else if (polled.length > 0) yield* Effect.sleep(EMPTY_PAUSE_MS)
        yield* Effect.timeoutOption(this.#untilWaiting(watches, movers), PAUSE_MS)
        yield* Effect.sleep(Math.max(0, earliestMs - localMs()))
      }
    }).pipe(Effect.scoped)
  }

  #untilWaiting(watches: ReadonlySet<Watch>, movers: number): Effect.Effect<void> {
    return Effect.gen({ self: this }, function* () {
      while ([...watches].filter(({ woken }) => !Deferred.isDoneUnsafe(woken)).length < movers)
        yield* Deferred.await(this.#added)
    })
  }
}
