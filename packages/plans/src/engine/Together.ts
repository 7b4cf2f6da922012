/** Plans or changes many topics, with a number of requests that grows only by pages. */
import { merging } from "@chronik-effect/client/admin/MergedRequests.ts"
import { MERGED_MAX } from "@chronik-effect/client/admin/MergeRules.ts"
import { RequestGate } from "@chronik-effect/client/connection/Connection.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { chunksOf } from "effect/Array"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Result from "effect/Result"
import { LOOK_MS } from "./Engine.ts"

const ALONE_AT_ONCE = 8
const ALL_AT_ONCE = { concurrency: "unbounded" } as const

/** Gives up as soon as the task reads records. A page of such tasks would need too much memory. */
const unlessReadingRecords = Effect.fnUntraced(function* <A>(task: Effect.Effect<A>) {
  const [outer, left] = [yield* RequestGate, yield* Deferred.make<undefined>()]
  const gated = Effect.provideService(task, RequestGate, (connection, api, version, request) =>
    api.key === FetchApi.key
      ? Effect.andThen(Deferred.succeed(left, undefined), Effect.never)
      : outer?.(connection, api, version, request)
  )
  return yield* Effect.raceFirst(gated, Deferred.await(left))
})

/** The results of the tasks before the first that failed, and that task's error. */
export interface Prefix<A, E> {
  readonly results: ReadonlyArray<A>
  readonly failure?: { readonly error: E }
}

/**
 * Runs tasks that change nothing, such as plans, with merged requests. A task that reads records, or has not ended before
 * one of its checks could time out, starts again alone. So no plan knows less because it has shared its requests.
 */
export const readUntilFailure = Effect.fnUntraced(function* <A, E>(
  tasks: ReadonlyArray<Effect.Effect<A, E>>
): Effect.fn.Return<Prefix<A, E>> {
  const results: Array<A> = []
  for (const page of chunksOf(tasks.map(Effect.result), MERGED_MAX)) {
    const shared: Array<Result.Result<A, E> | undefined> = []
    const share = (task: (typeof page)[number], at: number) =>
      Effect.map(unlessReadingRecords(task), (result) => (shared[at] = result))
    if (page.length > 1) yield* Effect.timeoutOption(merging(Effect.forEach(page, share, ALL_AT_ONCE)), LOOK_MS - 100)
    const all = page.map((task, at) => (shared[at] ? Effect.succeed(shared[at]) : task))
    for (const some of chunksOf(all, ALONE_AT_ONCE)) {
      for (const result of yield* Effect.all(some, ALL_AT_ONCE)) {
        if (result._tag === "Failure") return { results, failure: { error: result.failure } }
        results.push(result.success)
      }
    }
  }
  return { results }
})

/** Like `readUntilFailure`, but fails with the first error. */
export const readTogether = <A, E>(tasks: ReadonlyArray<Effect.Effect<A, E>>): Effect.Effect<ReadonlyArray<A>, E> =>
  Effect.flatMap(readUntilFailure(tasks), ({ results, failure }) =>
    failure ? Effect.fail(failure.error) : Effect.succeed(results)
  )

/**
 * Runs changes of distinct topics with merged requests. The changes of one page succeed or fail independently. It starts
 * no further page after a failure, so the results can be fewer than the changes.
 */
export const changeTogether = Effect.fnUntraced(function* <A, E>(
  changes: ReadonlyArray<Effect.Effect<A, E>>
): Effect.fn.Return<ReadonlyArray<Result.Result<A, E>>> {
  const results: Array<Result.Result<A, E>> = []
  for (const page of chunksOf(changes.map(Effect.result), MERGED_MAX)) {
    const all = Effect.all(page, ALL_AT_ONCE)
    results.push(...(yield* page.length > 1 ? merging(all) : all))
    if (results.some(({ _tag }) => _tag === "Failure")) break
  }
  return results
})
