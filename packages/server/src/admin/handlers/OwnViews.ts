/** This node's load, metrics, fibers and events, for its own admin port and for other nodes. */
import { startsOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import type { PayloadOf, SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { DateTime, Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { Events } from "../../observe/EventLog.ts"
import { Measures } from "../../observe/Measures.ts"
import { isOfKind, makeEventViews } from "./EventHandlers.ts"
import { nodeHandlers } from "./NodeHandlers.ts"

type Gaps = SuccessOf<"OwnEvents">["gaps"]

const timeText = (atMs: number): string => `${DateTime.formatIso(DateTime.makeUnsafe(atMs)).slice(0, 19)}Z`

const makeOwnEvents = Effect.gen(function* () {
  const [{ nodeId }, { image }, log] = [yield* NodeConfig, yield* MetadataStore, yield* Events]
  const { msOf, toClusterEvents } = yield* makeEventViews
  const restart = (): Gaps => {
    const untilMs = msOf(log.startedMicros)
    return [{ untilMs, text: `Node ${nodeId} restarted at ${timeText(untilMs)}, and has no events from before that.` }]
  }
  return ({ kinds, last, after }: PayloadOf<"OwnEvents">): SuccessOf<"OwnEvents"> => {
    const isWanted = isOfKind(kinds)
    const isSameRun = after?.run === log.startedMicros
    const from = isSameRun ? after.next : 0
    const hasRestarted = after === undefined ? startsOf(image().brokers.get(nodeId)?.incarnation ?? 0) > 1 : !isSameRun
    const dropped = log.dropped().filter((one) => isWanted(one) && one.lastId >= from)
    const gaps = dropped.map(({ kind, count, lastMicros }) => ({
      untilMs: msOf(lastMicros),
      text: `Node ${nodeId} no longer keeps ${plural(count, `${kind} event`)}. The last of them was at ${timeText(msOf(lastMicros))}.`
    }))
    return {
      run: log.startedMicros,
      next: log.next,
      events: toClusterEvents(after === undefined ? log.last(last, isWanted) : log.from(from).events.filter(isWanted)),
      gaps: [...(hasRestarted ? restart() : []), ...gaps]
    }
  }
})

export const ownViews = Effect.gen(function* () {
  const [{ clients }, { startedMicros: run }] = [yield* Measures, yield* Events]
  const [{ Fibers, Metrics }, events] = [yield* nodeHandlers, yield* makeOwnEvents]
  return {
    OwnLoad: () => Effect.sync(() => ({ run, ...clients.read() })),
    OwnFibers: Fibers,
    OwnMetrics: (filter: PayloadOf<"OwnMetrics">) => Effect.map(Metrics(filter), (found) => ({ run, ...found })),
    OwnEvents: (payload: PayloadOf<"OwnEvents">) => Effect.sync(() => events(payload))
  }
})
