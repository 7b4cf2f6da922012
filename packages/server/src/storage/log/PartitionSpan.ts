/** Spans for background work on one partition. */
import { Effect } from "effect"
import type { LogView } from "./StoreContext.ts"

export const withPartitionSpan = <A, E>(
  name: string,
  { identity }: LogView,
  effect: Effect.Effect<A, E>
): Effect.Effect<A, E> =>
  Effect.withSpan(effect, name, {
    attributes: {
      "messaging.destination.name": identity.topic,
      "messaging.destination.partition.id": String(identity.partition)
    },
    captureStackTrace: false
  })
