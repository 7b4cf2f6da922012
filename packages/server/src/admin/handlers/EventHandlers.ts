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

export const eventHandlers = Effect.gen(function* () {
  const { nodeId: node } = yield* NodeConfig
  const log = yield* Events
  const clock = yield* Effect.clockWith(Effect.succeed)
  const toClusterEvent = ({ id, atMicros, kind, text, facts }: LoggedEvent): ClusterEvent => {
    const atMs = Math.round(clock.currentTimeMillisUnsafe() - (monotonicMicros() - atMicros) / 1_000)
    return { id, atMs, node, kind, text, ...facts }
  }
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
      return missed === 0 ? events : [missedEvent(position + missed - 1, missed), ...events]
    }
  }

  return {
    Events: ({ kinds, last = 0, follow: shouldFollow = true }: Input<"Events">) =>
      Stream.suspend((): Stream.Stream<ClusterEvent, InvalidInput> => {
        const misspelled = kinds?.find(isMisspelled)
        if (misspelled !== undefined) {
          const message = `There is no event kind "${misspelled}". The kinds are ${EVENT_KINDS.join(", ")}.`
          return Stream.fail(new InvalidInput({ message }))
        }
        const from = log.idOfLast(last)
        const events = shouldFollow ? followLog(followed, from) : Stream.fromArray(log.from(from).events)
        const wanted =
          kinds === undefined ? events : Stream.filter(events, ({ kind }) => kinds.some((one) => one === kind))
        return Stream.map(wanted, toClusterEvent)
      })
  }
})
