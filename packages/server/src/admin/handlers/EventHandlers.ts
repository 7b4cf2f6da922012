/**
 * The admin handler for `Events`. Each reader has a position in the node's event log; nothing is buffered per reader.
 */

import { InvalidInput } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { type ClusterEvent, EVENT_KINDS } from "@chronik-effect/core/admin/EventRpcs.ts"
import { nearMiss } from "@chronik-effect/core/base/Suggest.ts"
import { Effect, Stream } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { Events, type LoggedEvent } from "../../observe/EventLog.ts"
import { type FollowedLog, followLog } from "../../observe/Following.ts"

/** Any other unknown kind may be from a newer release. */
const isMisspelled = (kind: string): boolean => kind.includes(",") || (nearMiss(kind, EVENT_KINDS) ?? kind) !== kind

type Kinds = ReadonlyArray<string> | undefined

export function checkKinds(kinds: Kinds): Effect.Effect<void, InvalidInput> {
  const misspelled = kinds?.find(isMisspelled)
  if (misspelled === undefined) return Effect.void
  const message = `There is no event kind "${misspelled}". The kinds are ${EVENT_KINDS.join(", ")}.`
  return Effect.fail(new InvalidInput({ message }))
}

export const isOfKind =
  (kinds: Kinds) =>
  ({ kind }: { readonly kind: string }): boolean =>
    kinds?.includes(kind) ?? true

export const makeEventViews = Effect.gen(function* () {
  const { nodeId: node } = yield* NodeConfig
  const clock = yield* Effect.clockWith(Effect.succeed)
  const msOf = (atMicros: number): number =>
    Math.round(clock.currentTimeMillisUnsafe() - (monotonicMicros() - atMicros) / 1_000)
  /** Reads the clocks once, so that the times keep the order of the events. */
  const toClusterEvents = (events: ReadonlyArray<LoggedEvent>): ReadonlyArray<ClusterEvent> => {
    const originMs = msOf(0)
    return events.map(({ id, atMicros, kind, text, facts }) => ({
      id,
      atMs: originMs + Math.round(atMicros / 1_000),
      node,
      kind,
      text,
      ...facts
    }))
  }
  return { msOf, toClusterEvents }
})

export const eventHandlers = Effect.gen(function* () {
  const log = yield* Events
  const { toClusterEvents } = yield* makeEventViews
  const missedEvent = (id: number, missed: number): LoggedEvent => ({
    id,
    atMicros: monotonicMicros(),
    kind: "missed",
    text: `${missed} events were dropped because the reader was too slow.`,
    facts: {}
  })

  const followed: FollowedLog<LoggedEvent> = {
    listen: (listener) => log.listen(listener),
    next: () => log.next,
    from: (position) => {
      const { events, missed } = log.from(position)
      return missed === 0 ? events : [missedEvent(position, missed), ...events]
    }
  }

  return {
    Events: ({ kinds, last = 0, follow: shouldFollow = true }: Input<"Events">) =>
      Stream.unwrap(
        Effect.map(checkKinds(kinds), () => {
          const isWanted = isOfKind(kinds)
          const [recent, next] = [log.last(last, isWanted), log.next]
          const past = Stream.fromArray(toClusterEvents(recent))
          if (!shouldFollow) return past
          const coming = Stream.chunks(Stream.filter(followLog(followed, next), isWanted))
          return Stream.concat(past, Stream.flattenIterable(Stream.map(coming, toClusterEvents)))
        })
      )
  }
})
