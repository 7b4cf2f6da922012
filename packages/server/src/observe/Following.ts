/**
 * Streams the entries of an in-memory log. Each reader has its own position, and nothing is buffered for a slow reader.
 */
import { Effect, Option, Queue, Stream } from "effect"

export interface FollowedLog<A> {
  /** Calls the listener on each write, until the returned function is called. */
  readonly listen: (listener: () => void) => () => void
  /** Returns the position after the newest entry. */
  readonly next: () => number
  /** Returns the entries from a position on that are still retained. */
  readonly from: (position: number) => ReadonlyArray<A>
}

export const followLog = <A>({ listen, next, from }: FollowedLog<A>, start: number): Stream.Stream<A> =>
  Stream.unwrap(
    Effect.gen(function* () {
      const notifications = yield* Queue.sliding<void>(1)
      yield* Effect.acquireRelease(
        Effect.sync(() => listen(() => Queue.offerUnsafe(notifications, undefined))),
        (stop) => Effect.sync(stop)
      )
      return Stream.paginate(start, (position) =>
        Effect.gen(function* () {
          while (position === next()) yield* Queue.take(notifications)
          const found = from(position)
          return [found, Option.some(next())] as const
        })
      )
    })
  )
