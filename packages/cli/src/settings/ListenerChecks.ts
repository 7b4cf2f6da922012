/** Settings of listeners that only make sense together. */
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeConfig.ts"
import * as Result from "effect/Result"
import type { Settling } from "./Settling.ts"

export function checkListeners(values: NodeConfigValues, { draft, problems }: Settling): void {
  const several = values.listeners !== undefined || values.broker.has("listeners")
  if (several && (draft.kafkaPort !== undefined || draft.advertised !== undefined)) {
    const flag = draft.kafkaPort === undefined ? "--advertised-addr" : "--kafka-port"
    problems.push(
      `${flag} is about the one listener that a node has unless it is given others, and here others are given: put the address there.`
    )
  }
  const listeners = listenersOf(values, values.broker)
  if (Result.isFailure(listeners)) problems.push(listeners.failure)
}
